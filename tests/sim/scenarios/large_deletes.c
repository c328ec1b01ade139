/*
 * Deletes values whose total size exceeds the default size of the history. Crashes, pauses and
 * partitions follow. Every member must keep the deleted values for HistorySec=, and then shrink its
 * history to the default size.
 */
#include "node/storage/storage.h"
#include "oracle.h"
#include "requests.h"
#include "scenario.h"

enum { VOTERS = 3, KEYS = 16, VALUE_SIZE = 2000, HISTORY_BYTES = 8000, HISTORY_SECONDS = 20 };

static uint64_t revision, kept_until;

void scenario_check(void) {
    for (const struct machine *machine = machines + 1; machine <= machines + VOTERS; machine++)
        must(!machine->node || world_now() >= kept_until ||
                 machine->node->storage->history.extent.state.floor <= revision,
             "%s has discarded the deleted values too early", machine->name);
}

static bool has_shrunk(void) {
    for (const struct machine *machine = machines + 1; machine <= machines + VOTERS; machine++)
        if (!machine->node || machine->node->storage->history.extent.state.bytes > HISTORY_BYTES)
            return false;
    return true;
}

static void configure(struct machine *machine) {
    machine->snapshot_entries = chance_between(5, 50);
    machine->trailing_entries = chance_between(1, 10);
    machine->history_ms = HISTORY_SECONDS * UINT64_C(1000);
    machine->history_changes = HISTORY_CHANGES_DEFAULT;
    machine->history_bytes = HISTORY_BYTES;
    machine->history_keeps_recent = true;
}

void scenario_run(void) {
    scenario_form_cluster(VOTERS, configure);
    for (unsigned key = 0; key < KEYS; key++)
        scenario_complete(requests_put(1 + key, key, VALUE_SIZE));
    scenario_pass(chance_below(2 * HISTORY_SECONDS) * SECOND);
    revision = model_last();
    kept_until = world_now() + (HISTORY_SECONDS - 1) * SECOND; /* times are whole seconds */
    for (unsigned key = 0; key < KEYS; key++)
        scenario_complete(requests_delete(1 + KEYS + key, key));
    while (world_now() < kept_until) {
        scenario_start_those_due();
        if (chance_one_in(8))
            scenario_inject_fault();
        scenario_write();
        scenario_pass(200 * MS);
    }
    scenario_heal();
    scenario_wait_for(has_shrunk, 4 * HISTORY_SECONDS, "the history stays above its size");
}
