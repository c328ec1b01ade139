/*
 * One of three voters is to be removed while another has a bad disk. That must succeed if the disk
 * is slow, and be refused if it hangs or is full, even before anyone has noticed. Either way, the
 * cluster goes on accepting writes.
 */
#include "node/parts.h"
#include "node/storage/storage.h"
#include "oracle.h"
#include "proto/requests.h"
#include "requests.h"
#include "scenario.h"

enum { VOTERS = 3, WRITE_INTERVAL = 50 * MS };

enum trouble { SLOW, HANGS, HANGS_UNNOTICED, FULL, TROUBLE_COUNT };

static const char *const trouble_names[] = {"slow", "hanging", "newly hanging", "full"};
static bool is_answered;
static enum error_code outcome;

void scenario_check(void) {
}

static void note_outcome(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    is_answered = true;
    outcome = response->error ? (enum error_code)response->error->code : ERROR_OK;
}

static void write_and_wait(void) {
    scenario_write();
    scenario_pass(WRITE_INTERVAL);
}

/* Makes the disk count as full, by restarting the node with a reserve larger than any disk. */
static void fill_disk(struct machine *machine) {
    machine_crash(machine, "its disk fills up");
    machine->reserve_bytes = UINT64_C(1) << 50;
    machine_start(machine);
    scenario_pass(5 * SECOND);
}

static void slow_down_disk(struct machine *machine, bool hangs) {
    const struct slow_disk *disk = &machine->node->storage->slow_disk;
    struct lane_timing *lane = &machine->lanes[LANE_LOG];

    lane->hangs_until = hangs ? UINT64_MAX : 0;
    lane->latency_low = disk->limit * MS * 5 / 4;
    lane->latency_high = disk->limit * MS * 3 / 2;
    for (uint64_t end = world_now() + 5 * SECOND; world_now() < end;)
        write_and_wait();
    must(disk->slow, "%s has no alarm for its disk", machine->name);
}

static void spoil_disk(struct machine *machine, enum trouble trouble) {
    if (trouble == FULL)
        fill_disk(machine);
    else if (trouble == HANGS_UNNOTICED)
        machine->lanes[LANE_LOG].hangs_until = UINT64_MAX;
    else
        slow_down_disk(machine, trouble == HANGS);
}

void scenario_run(void) {
    Raftkv__V1__RemoveServerRequest removal;
    enum trouble trouble = (enum trouble)(world_seed() % TROUBLE_COUNT);
    struct machine *leader;

    scenario_form_cluster(VOTERS, NULL);
    scenario_wait_for(oracle_agree, 60, "the members do not agree");
    leader = oracle_leader();
    spoil_disk(&machines[leader->number % VOTERS + 1], trouble);
    raftkv__v1__remove_server_request__init(&removal);
    removal.name = machines[(leader->number + 1) % VOTERS + 1].name;
    scenario_ask(leader, REQUEST_OF(REMOVE_SERVER, remove_server, &removal), note_outcome);
    while (!is_answered)
        write_and_wait();
    must(outcome == (trouble == SLOW ? ERROR_OK : ERROR_WOULD_LOSE_QUORUM),
         "beside a %s disk, the removal ends with code %d", trouble_names[trouble], outcome);
    scenario_complete(requests_put(1, 0, 100));
}
