/*
 * HistoryRevisions= and HistorySec=infinity, with crashes, pauses, partitions and snapshots. No
 * member may discard what these settings keep, and the rest must expire. Many entries are not
 * changes, so the last change is often well before the end of the log.
 */
#include <inttypes.h>

#include "admin.h"
#include "config/options.h"
#include "node/storage/storage.h"
#include "oracle.h"
#include "requests.h"
#include "scenario.h"

enum { VOTERS = 3, KEYS = 8, VALUE_SIZE = 24, ROUNDS = 4 };

#define YEAR_MS (UINT64_C(365) * 24 * 3600 * 1000)

static struct {
    uint64_t revisions; /* HistoryRevisions=; 0 with HistorySec=infinity */
    uint64_t examined, last_change;
    uint64_t puts;
} story;

static uint64_t oldest_to_keep(void) {
    while (story.examined < model_last())
        if (model_changes(++story.examined).put)
            story.last_change = story.examined;
    if (story.revisions == 0 || story.last_change <= story.revisions)
        return 1;
    return story.last_change - story.revisions;
}

static uint64_t oldest_kept(const struct machine *machine) {
    return machine->node->storage->history.extent.state.compacted_revision;
}

void scenario_check(void) {
    uint64_t oldest = oldest_to_keep();

    for (const struct machine *machine = machines + 1; machine <= machines + VOTERS; machine++)
        must(!machine->node || oldest_kept(machine) <= oldest,
             "the history of %s starts at %" PRIu64 ", but must include %" PRIu64, machine->name,
             oldest_kept(machine), oldest);
}

static bool has_expired(void) {
    for (unsigned i = 1; i <= VOTERS; i++)
        if (!machines[i].node || oldest_kept(&machines[i]) != oldest_to_keep())
            return false;
    return true;
}

static void ignore_response(void *data, const Raftkv__V1__Response *response) {
    (void)data, (void)response;
}

static void put(void) {
    Raftkv__V1__Request *request =
        requests_put(++story.puts, (unsigned)chance_below(KEYS), VALUE_SIZE);

    if (oracle_leader())
        scenario_ask(oracle_leader(), request, ignore_response);
    requests_free(request);
}

static void write_with_faults(void (*write)(void)) {
    for (uint64_t steps = chance_between(10, 100); steps > 0; steps--) {
        scenario_start_those_due();
        if (chance_one_in(40))
            scenario_inject_fault();
        write();
        scenario_pass(chance_latency(MS, 200 * MS));
    }
}

/* Crashes all machines, so that each node has to find the last change in its state when it
 * starts. */
static void crash_all(void) {
    for (unsigned i = 1; i <= VOTERS; i++)
        if (machines[i].node)
            machine_crash(&machines[i], "the power fails");
}

static void let_years_pass(void) {
    uint64_t time = chance_between(2, 5) * YEAR_MS;

    for (unsigned i = 1; i <= VOTERS; i++)
        machine_jump(&machines[i], time);
}

static void form_cluster(uint64_t history_ms) {
    machine_count = VOTERS;
    for (unsigned i = 1; i <= VOTERS; i++) {
        machine_init(&machines[i], i);
        machines[i].bootstrap = i == 1;
        machines[i].snapshot_entries = chance_between(5, 50);
        machines[i].trailing_entries = chance_between(1, 10);
        machines[i].history_ms = history_ms;
        machines[i].history_revisions = story.revisions;
    }
    scenario_start_those_due();
    admin_start(VOTERS, false);
    scenario_wait_for(admin_settled, 60, "the cluster does not form");
}

void scenario_run(void) {
    story.revisions = chance_one_in(3) ? 0 : chance_between(1, 60);
    form_cluster(story.revisions > 0 ? chance_between(1000, 4000) : SPAN_INFINITY);
    for (unsigned round = 0; round < ROUNDS; round++) {
        write_with_faults(put);
        write_with_faults(scenario_write);
        if (chance_one_in(2))
            crash_all();
        scenario_heal();
        scenario_wait_for(oracle_agree, 120, "the members do not agree");
        if (story.revisions == 0)
            let_years_pass();
        scenario_pass(5 * SECOND);
        scenario_wait_for(has_expired, 60, "the history keeps more than HistoryRevisions=");
    }
}
