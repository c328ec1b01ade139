/*
 * Images of running or stopped members are taken one after the other, with writes and elections in
 * between. One, several or all disks are restored, and the machines start in any order. No member
 * may miss a write that was acknowledged since, and all must end up equal without an administrator.
 *
 * The oracle knows only one history, so these seeds have their own checks. Each write has a new
 * key.
 */
#include "rollbacks.h"

#include <stdio.h>
#include <string.h>

#include "admin.h"
#include "advice.h"
#include "tests/defects/defects.h"
#include "damage.h"
#include "network.h"
#include "node/parts.h"
#include "oracle.h"
#include "proto/bytes.h"
#include "proto/copy.h"
#include "proto/requests.h"
#include "scenario.h"
#include "service/condition.h"

enum { WRITES_MAX = 4096, KEY_SIZE = 16, STEP = 200 * MS };

enum imaging { IMAGE_RUNNING, IMAGE_STOPPED, IMAGE_MIXED };

static struct {
    unsigned voters; /* machines 1 to `voters` are the voters */
    struct disk *images[MACHINES_MAX + 1];
    /* `oldest_first` selects the hardest order: a majority with older images runs alone at first,
     * and the machines with `is_late` start afterwards. */
    bool oldest_first, is_late[MACHINES_MAX + 1];
    bool must_exist[WRITES_MAX]; /* by key */
    /* The number of writes so far, and the number before the last image of a voter was taken. */
    unsigned writes, imaged_writes;
    unsigned unanswered; /* the number of reads in flight */
} story;

/* ---- requests ---- */

static struct machine *any_machine(void) {
    return &machines[chance_between(1, machine_count)];
}

static void ask(struct machine *machine, const Raftkv__V1__Request *request, service_reply reply,
                void *data) {
    if (!machine || !machine_up(machine))
        return;
    service_handle_for(
        node_service(machine->node), message_copy(&request->base),
        &(struct service_caller){.door = "", .asker.machine = true, .reply = reply, .data = data});
    machine_turn(machine);
}

static ProtobufCBinaryData key_of(unsigned number, char text[static KEY_SIZE]) {
    snprintf(text, KEY_SIZE, "%u", number);
    return bytes_field_of(text);
}

static void note_success(void *data, const Raftkv__V1__Response *response) {
    if (data)
        *(bool *)data = !response->error;
}

static void write_key(struct machine *machine) {
    static const char value[4096];
    Raftkv__V1__PutRequest body = RAFTKV__V1__PUT_REQUEST__INIT;
    char key[KEY_SIZE];

    must(story.writes < WRITES_MAX, "the scenario writes too many keys");
    body.key = key_of(story.writes, key);
    body.value = bytes_field(value, chance_below(sizeof value));
    ask(machine, REQUEST_OF(PUT, put, &body, .timeout_ms = 1000), note_success,
        &story.must_exist[story.writes++]);
}

static void check_read(void *data, const Raftkv__V1__Response *response) {
    const struct machine *machine = data;

    must(!response->error || (int)response->error->code != ERROR_NOT_FOUND,
         "a linearizable read on %s misses an acknowledged write", machine->name);
    story.unanswered -= !response->error;
}

static void read_key(struct machine *machine, unsigned number) {
    Raftkv__V1__GetRequest body = RAFTKV__V1__GET_REQUEST__INIT;
    char key[KEY_SIZE];

    if (!story.must_exist[number])
        return;
    body.key = key_of(number, key);
    story.unanswered++;
    ask(machine, REQUEST_OF(GET, get, &body, .timeout_ms = 1000), check_read, machine);
}

/* ---- the cluster ---- */

static bool is_well(const struct machine *machine) {
    const struct server *self = scenario_own_server(machine);

    return self && (self->role == MEMBER_VOTER) == (machine->number <= story.voters) &&
           node_identity(machine->node)->standing.accepted && !node_is_in_repair(machine->node) &&
           !records_busy(machine->node);
}

/* All members have applied the leader's whole log, and have links with each other. */
static bool is_settled(void) {
    const struct machine *leader = oracle_leader();

    for (unsigned i = 1; i <= machine_count; i++)
        if (!leader || !is_well(&machines[i]))
            return false;
    for (unsigned i = 1; i <= machine_count; i++) {
        uint64_t applied, term;

        state_applied(machines[i].node->state, &applied, &term);
        if (applied != node_identity(leader->node)->standing.last_index)
            return false;
    }
    return scenario_all_linked();
}

static void settle(void) {
    scenario_wait_for(is_settled, 180, "the members do not become one cluster");
}

static void demote_last(void) {
    Raftkv__V1__DemoteVoterRequest body;

    raftkv__v1__demote_voter_request__init(&body);
    body.name = machines[story.voters--].name;
    ask(oracle_leader(), REQUEST_OF(DEMOTE_VOTER, demote_voter, &body), note_success, NULL);
    settle();
}

static void form_cluster(void) {
    bool compacts = !chance_one_in(3);

    story.voters = machine_count = chance_one_in(2) ? 3 : (unsigned)chance_between(2, 5);
    for (unsigned i = 1; i <= machine_count; i++) {
        struct machine *machine = &machines[i];

        machine_init(machine, i);
        machine->bootstrap = i == 1;
        machine->repair = REPAIR_YES;
        machine->never_scrubs = true;
        machine->log_file_size = 16 * 1024;
        machine->state_file_size = machine->state_table_size = 64 * 1024;
        machine->snapshot_entries = compacts ? chance_between(8, 40) : 0;
        machine->trailing_entries = compacts ? chance_latency(1, 100) : 0;
        machine->lanes[LANE_BACKGROUND].latency_high = 50 * MS;
    }
    admin_start(machine_count, false);
    scenario_wait_for(admin_settled, 120, "the cluster does not form");
    admin_stop();
    machines[1].bootstrap = false;
    settle();
    if (machine_count > 3 && chance_one_in(2))
        demote_last();
}

/* ---- before the restore ---- */

static void work(void) {
    Raftkv__V1__TransferLeadershipRequest body;

    raftkv__v1__transfer_leadership_request__init(&body);
    for (uint64_t rounds = chance_below(story.oldest_first ? 6 : 3); rounds > 0; rounds--) {
        if (chance_one_in(2))
            ask(oracle_leader(), REQUEST_OF(TRANSFER_LEADERSHIP, transfer_leadership, &body),
                note_success, NULL);
        for (uint64_t count = chance_below(12); count > 0; count--)
            write_key(any_machine());
        scenario_pass(chance_between(MS, STEP));
    }
}

static void take_image(struct machine *machine, bool stopped) {
    if (stopped) {
        scenario_pass(SECOND); /* the last writes are answered */
        settle();
        machine_crash(machine, "an image is made");
    }
    record("an image is made of %s", machine->name);
    story.images[machine->number] = disk_new(MACHINES_MAX + machine->number);
    disk_copy(story.images[machine->number], machine->disk);
    if (machine->number <= story.voters)
        story.imaged_writes = story.writes;
    if (stopped)
        settle();
}

/* Replaces the member by removing its log, so that earlier and later images have different member
 * lists. */
static void replace_member(struct machine *machine) {
    settle();
    damage_remove(machine, "log");
    settle();
}

static void take_images(enum imaging imaging) {
    bool replaces = imaging == IMAGE_RUNNING && story.voters >= 3 && chance_one_in(3);
    uint64_t replaces_after = replaces ? chance_between(1, machine_count) : 0;

    for (unsigned taken = 0; taken < machine_count;) {
        struct machine *machine = any_machine();

        if (story.images[machine->number])
            continue;
        take_image(machine,
                   imaging == IMAGE_STOPPED || (imaging == IMAGE_MIXED && chance_one_in(2)));
        story.is_late[machine->number] = taken > machine_count / 2;
        if (++taken == replaces_after)
            replace_member(any_machine());
        work();
    }
    if (!replaces && chance_one_in(4))
        machine_crash(any_machine(), "it restarts after its image");
    scenario_pass(1200 * MS);
    settle();
}

/* ---- the restore ---- */

static void restore(enum imaging imaging) {
    unsigned count = story.oldest_first || chance_one_in(3)
                         ? machine_count
                         : (unsigned)chance_between(1, machine_count);
    unsigned first = any_machine()->number, voters = 0, safe = 0;
    bool all_restart = chance_one_in(2);

    for (unsigned i = 0; i < (all_restart ? machine_count : count); i++) {
        struct machine *machine = &machines[(first + i) % machine_count + 1];

        machine_crash(machine, i < count ? "its image is restored" : "the power fails");
        scenario_start_at[machine->number] =
            world_now() + (chance_one_in(2) ? 0 : chance_below(8 * SECOND));
        if (story.oldest_first)
            scenario_start_at[machine->number] = story.is_late[machine->number] ? UINT64_MAX : 0;
        if (i >= count)
            continue;
        advice_excuse(EXCUSE_IMAGE);
        disk_copy(machine->disk, story.images[machine->number]);
        voters += machine->number <= story.voters;
    }
    /* Find the writes that must survive. If at most half of the voters were restored, every
     * majority has a current voter. Otherwise, with images of stopped nodes, all members refuse
     * each other and the newest log wins. */
    if (voters <= story.voters / 2)
        safe = story.writes;
    else if (imaging == IMAGE_STOPPED)
        safe = story.imaged_writes;
    for (unsigned i = safe; i < story.writes; i++)
        story.must_exist[i] = false;
}

/* Crashes some or all machines. The delay first lets the voters record that the leader's term is
 * committed. */
static void crash_some(void) {
    bool all = chance_one_in(2);

    scenario_pass(2 * SECOND);
    for (unsigned i = 1; i <= machine_count; i++)
        if (machines[i].node && (all || chance_one_in(3)))
            machine_crash(&machines[i], "the power fails");
}

static void check_suspects(void) {
    for (unsigned i = 1; i <= machine_count; i++)
        must(!machines[i].node || !rollback_is_suspected(machines[i].node) ||
                 service_refuses(node_service(machines[i].node), USE_STALE_READ),
             "%s serves although it is suspect", machines[i].name);
}

static void run_restored(void) {
    uint64_t end = world_now() + 5 * SECOND;
    bool has_faults = chance_one_in(2);

    while (world_now() < end) {
        scenario_start_those_due();
        write_key(any_machine());
        read_key(any_machine(), (unsigned)chance_below(story.writes));
        scenario_pass(STEP);
        check_suspects();
        if (has_faults && chance_one_in(20))
            crash_some();
        else if (has_faults && chance_one_in(20))
            scenario_isolate(any_machine()->number, true);
        else if (chance_one_in(8))
            network_heal();
    }
    network_heal();
}

/* Starts the remaining restored machines. They find a leader or, after some crashes, an
 * election. */
static void start_late_images(void) {
    if (chance_one_in(2))
        crash_some();
    for (unsigned i = 1; i <= machine_count; i++)
        scenario_start_at[i] = 0;
}

/* Whether all keys can be read. The caller retries, because the last fault may still cause an
 * election. */
static bool reads_all_keys(void) {
    story.unanswered = 0;
    for (unsigned i = 0; i < story.writes; i++)
        read_key(any_machine(), i);
    scenario_pass(SECOND);
    return story.unanswered == 0;
}

static void check_result(void) {
    uint64_t hashes[MACHINES_MAX + 1];

    for (unsigned i = 1; i <= machine_count; i++)
        must(state_hash(machines[i].node->state, &hashes[i]) == 0 && hashes[i] == hashes[1],
             "n1 and %s disagree silently", machines[i].name);
    scenario_wait_for(reads_all_keys, 1, "reads keep failing");
}

bool rollbacks_choose(void) {
    if (!defect_chosen)
        return chance_one_in(3);
    return strcmp(defect_chosen->variant, "rollbacks") == 0;
}

void rollbacks_run(void) {
    enum imaging imaging = chance_one_in(2)   ? IMAGE_RUNNING
                           : chance_one_in(2) ? IMAGE_STOPPED
                                              : IMAGE_MIXED;

    story.oldest_first = chance_one_in(2);
    form_cluster();
    oracle_stop();
    take_images(imaging);
    restore(imaging);
    run_restored();
    if (story.oldest_first)
        start_late_images();
    run_restored();
    scenario_pass(SECOND);
    settle();
    check_result();
}
