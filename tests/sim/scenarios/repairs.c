/*
 * Members lose files and disks while clients write, also during a repair, with crashes, pauses and
 * partitions. A majority of the logs and one state always stay intact, so all must end up well
 * without an administrator. Each run then tries one special case.
 */
#include <inttypes.h>
#include <sys/param.h>

#include "admin.h"
#include "advice.h"
#include "clients.h"
#include "damage.h"
#include "node/parts.h"
#include "oracle.h"
#include "proto/health.h"
#include "repairs.h"
#include "rollbacks.h"
#include "rot.h"
#include "scenario.h"
#include "store/fs/files.h"
#include "store/log/log_files.h"

static struct patient {
    unsigned blows;
    uint64_t struck_at;
    /* The machine's life and its number of scrub passes, when it was last damaged or started. */
    uint64_t life, passes;
    uint64_t id, applied; /* the most that this member is known to have stored */
    bool rolled_back;
    bool was_restored; /* at any time */
} patients[MACHINES_MAX + 1];

static struct machine *subject; /* the machine that the special case is about */
static bool rolls_back;         /* this seed belongs to rollbacks.c */

static struct member_view view_of(const struct machine *machine) {
    struct member_view view;

    member_get_view(node_member(machine->node), &view);
    return view;
}

bool has_alarm(const struct machine *machine, enum alarm alarm) {
    Raftkv__V1__MemberStatus *status = service_local_status(node_service(machine->node));
    bool raised = health_has_alarm(status, alarm);

    raftkv__v1__member_status__free_unpacked(status, NULL);
    return raised;
}

void scenario_check(void) {
    if (rolls_back)
        return;
    for (unsigned i = 1; i <= machine_count; i++) {
        struct patient *patient = &patients[i];
        struct member_view view;

        if (!machines[i].node || node_identity(machines[i].node)->cluster_id == 0)
            continue;
        view = view_of(&machines[i]);
        if (view.id != patient->id) {
            patient->id = view.id;
            patient->applied = 0;
            patient->rolled_back = false;
        }
        must(view.last_index >= patient->applied || (patient->rolled_back && view.leader == 0),
             "%s can vote, but has forgotten entry %" PRIu64, machines[i].name, patient->applied);
        patient->applied = MAX(patient->applied, view.applied_index);
        must(!machines[i].node->repair->lost.look_at || patient->was_restored,
             "%s raises writes-lost after an ordinary repair", machines[i].name);
    }
}

/* ---- which members are well ---- */

/* Whether the machine is healthy again. Some damage is harmless or gets overwritten, so it is
 * enough that two passes of the scrub have found none. */
static bool has_recovered(const struct machine *machine) {
    const struct server *self = scenario_own_server(machine);
    struct patient *patient = &patients[machine->number];
    const struct scrub_status *scrub;

    if (!self)
        return false;
    scrub = &machine->node->storage->scrubbing.status;
    if (patient->life != machine->life) {
        patient->life = machine->life;
        patient->passes = scrub->passes;
    }
    /* Speed up the scrub once the damage has had three seconds in which to stay unnoticed. */
    if (!node_is_in_repair(machine->node) && scrub->passes < patient->passes + 2 &&
        world_now() >= patient->struck_at + 3 * SECOND)
        machine->node->storage->scrubbing.interval = 1;
    else
        machine->node->storage->scrubbing.interval = ROT_SCRUB_MS;
    return scrub->passes >= patient->passes + 2 && scrub->damaged_files == 0 &&
           self->role == MEMBER_VOTER && view_of(machine).leader != 0 &&
           !node_is_in_repair(machine->node) && !has_alarm(machine, ALARM_DATA_DIFFERS);
}

/* Whether the last log file has damage after its durable end. The scrub finds such damage only once
 * the file is full, which may be never. A restart removes it. */
static bool has_latent_damage(const struct machine *machine) {
    const struct node *node = machine->node;
    struct log_rest rest;

    return log_file_search(node->directory.log_path, log_store_durable_end(node->log), &rest) < 0 ||
           rest.nonzero;
}

static unsigned count_damaged(void) {
    unsigned count = 0;

    for (unsigned i = 1; i <= machine_count; i++) {
        bool recovered = machines[i].damaged && has_recovered(&machines[i]);

        if (recovered && has_latent_damage(&machines[i])) {
            machine_crash(&machines[i], "it has damage after the end of its log");
        } else if (recovered) {
            record("%s is well", machines[i].name);
            machines[i].damaged = false;
        }
        count += machines[i].damaged;
    }
    return count;
}

static bool are_all_well(void) {
    for (unsigned i = 1; i <= machine_count; i++)
        if (!machines[i].node || node_is_in_repair(machines[i].node) ||
            has_alarm(&machines[i], ALARM_DATA_DIFFERS))
            return false;
    return count_damaged() == 0 && admin_voters() == machine_count && oracle_agree();
}

void await_repairs(void) {
    scenario_wait_for(are_all_well, 300, "a member is not repaired");
}

void run_for(unsigned seconds) {
    for (unsigned i = 0; i < 10 * seconds; i++) {
        scenario_start_those_due();
        scenario_pass(100 * MS);
    }
}

/* ---- random damage ---- */

static void strike(struct machine *machine) {
    struct patient *patient = &patients[machine->number];

    if (patient->blows == REPAIRS_MAX ||
        count_damaged() + !machine->damaged > (machine_count - 1) / 2)
        return;
    patient->blows++;
    patient->life = 0;
    patient->struck_at = world_now();
    damage_anything(machine);
}

/* Damages all members but one at once. A minority of them may lose more than their state. */
static void strike_most(void) {
    unsigned spared = (unsigned)chance_between(1, machine_count);
    uint64_t logs = chance_below((machine_count + 1) / 2);

    for (unsigned i = 1; i < machine_count; i++) {
        struct machine *machine = &machines[(spared + i - 1) % machine_count + 1];

        patients[machine->number].life = 0;
        patients[machine->number].struck_at = world_now();
        if (i <= logs)
            damage_anything(machine);
        else
            damage_state(machine);
    }
}

/* Schedules crashes of stand-in nodes, because random faults seldom hit a machine while it moves
 * its files. */
static void aim_at_stand_ins(void) {
    for (unsigned i = 1; i <= machine_count; i++)
        if (machines[i].node && node_identity(machines[i].node)->repair.stands_in &&
            chance_one_in(40))
            machine_crash_at_write(&machines[i], chance_between(1, 50));
}

static void damage_with_faults(bool strikes_most) {
    uint64_t end = world_now() + chance_between(10, 40) * SECOND;
    uint64_t rarity = chance_latency(20, 600), interval = chance_between(30, 200);

    if (strikes_most)
        strike_most();
    /* To save time, cause new damage or stop as soon as no member is damaged. */
    while (world_now() < end && (!strikes_most || count_damaged() > 0)) {
        scenario_start_those_due();
        if (chance_one_in(rarity))
            scenario_inject_fault();
        if (!strikes_most && (count_damaged() == 0 || chance_one_in(interval)))
            strike(&machines[chance_between(1, machine_count)]);
        aim_at_stand_ins();
        for (unsigned i = 1; i <= machine_count; i++)
            must(machines[i].damaged || !machines[i].node || !node_is_in_repair(machines[i].node),
                 "%s is repaired without damage", machines[i].name);
        scenario_pass(20 * MS);
    }
    scenario_heal();
}

/* ---- special cases ---- */

static void expect_success(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    must(!response->error, "a request fails: %s", response->error->message);
}

/* Marks the data of the first `count` machines as different, or clears the marks, as verify
 * would. */
static void set_differs(unsigned count, bool differs) {
    Raftkv__V1__UpdateMembersRequest body = RAFTKV__V1__UPDATE_MEMBERS_REQUEST__INIT;
    Raftkv__V1__MemberUpdate updates[MACHINES_MAX], *pointers[MACHINES_MAX];
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;

    for (unsigned i = 0; i < count; i++) {
        raftkv__v1__member_update__init(pointers[i] = &updates[i]);
        updates[i].id = patients[i + 1].id;
        updates[i].attribute_case = RAFTKV__V1__MEMBER_UPDATE__ATTRIBUTE_DIFFERS;
        updates[i].differs = differs;
    }
    body.updates = pointers;
    body.n_updates = count;
    request.body_case = RAFTKV__V1__REQUEST__BODY_UPDATE_MEMBERS;
    request.update_members = &body;
    scenario_ask(oracle_leader(), &request, expect_success);
}

static void most_differ(void) {
    unsigned count = (unsigned)chance_between((machine_count + 1) / 2, machine_count);

    advice_excuse(EXCUSE_DAMAGE);
    set_differs(count, true);
    scenario_pass(20 * SECOND);
    for (unsigned i = 1; i <= count; i++)
        must(machines[i].node && has_alarm(&machines[i], ALARM_REPAIR_BLOCKED),
             "%s does not wait for a healthy majority", machines[i].name);
    set_differs(count, false);
    await_repairs();
}

static void few_differ(void) {
    uint64_t id = patients[1].id;

    advice_excuse(EXCUSE_DAMAGE);
    set_differs((machine_count - 1) / 2, true);
    for (unsigned step = 0; step < 300; step++) {
        unsigned stateless = 0;

        scenario_start_those_due();
        scenario_pass(100 * MS);
        for (unsigned i = 1; i <= machine_count; i++)
            stateless += !scenario_own_server(&machines[i]);
        must(stateless <= 1, "two members are repaired at once");
    }
    await_repairs();
    must(patients[1].id == id && has_alarm(&machines[1], ALARM_REPAIRED),
         "n1 did not get a fresh state");
}

static void disk_keeps_failing(void) {
    for (unsigned i = 0; i < REPAIRS_MAX; i++) {
        damage_remove(subject, chance_one_in(2) ? "log" : "state");
        await_repairs();
    }
    damage_remove(subject, "state");
    run_for(30);
    must(subject->node && has_alarm(subject, ALARM_REPAIR_BLOCKED), "%s is repaired without end",
         subject->name);
}

static void successor_stays_down(void) {
    damage_remove(subject, "log");
    machine_start(subject);
    scenario_pass(90 * SECOND);
    must(!subject->node, "%s is not replaced", subject->name);
    await_repairs();
}

bool has_grant(const struct machine *machine) {
    const struct last_repair last = last_repair_read(machine->directory);

    return !machine->node && last_repair_is_unfinished(&last);
}

static bool subject_has_grant(void) {
    return has_grant(subject);
}

static bool lacks_state(void) {
    return subject->node && (view_of(subject).impairments & IMPAIRMENT_NO_STATE);
}

static bool is_repaired(void) {
    return subject->node && !node_is_in_repair(subject->node);
}

/* With three voters, the next leader needs the vote of the member that has no state. */
static void leader_fails_meanwhile(void) {
    struct machine *leader;

    damage_remove(subject, "state");
    /* If the subject was the leader, it may have to return and vote in an election before its
     * repair is granted. */
    scenario_wait_for(subject_has_grant, 10, "the repair does not begin");
    scenario_pass(5 * SECOND);
    machine_start(subject);
    must(lacks_state(), "%s has not kept its log", subject->name);
    scenario_write();
    scenario_pass(chance_between(MS, 300 * MS));
    leader = oracle_leader();
    machine_crash(leader, "it fails for good");
    scenario_start_at[leader->number] = UINT64_MAX;
    scenario_wait_for(is_repaired, 60, "a repair does not survive its leader");
}

static void disk_is_wiped_again_and_again(void) {
    for (unsigned i = 0; i <= REPAIRS_MAX; i++) {
        await_repairs();
        machine_wipe(subject);
    }
    run_for(30);
    must(subject->node && has_alarm(subject, ALARM_REPAIR_BLOCKED), "%s is replaced without end",
         subject->name);
}

static bool has_no_damaged_files(void) {
    return store_is_missing(subject->directory, REPAIR_DAMAGED_DIRECTORY);
}

static void space_runs_short(void) {
    damage_remove(subject, "log");
    await_repairs();
    must(!has_no_damaged_files(), "%s has not kept its damaged files", subject->name);
    disk_faults(subject->disk)->state_full = true;
    scenario_wait_for(has_no_damaged_files, 30, "damaged files stay on a full disk");
}

static void disk_is_rolled_back(void) {
    struct disk *image = disk_new(0);
    uint64_t id = patients[subject->number].id;

    machine_crash(subject, "an image is made");
    disk_copy(image, subject->disk);
    run_for(10);
    machine_crash(subject, "the image is put back");
    advice_excuse(EXCUSE_IMAGE);
    disk_copy(subject->disk, image);
    patients[subject->number].rolled_back = subject->damaged = true;
    patients[subject->number].was_restored = true;
    await_repairs();
    must(patients[subject->number].id != id, "%s runs on an old disk", subject->name);
}

/* A bare majority stores some writes and goes down. One of these members returns with a damaged
 * log, and can reach only the members that lack the writes. */
static void last_writes_are_damaged(void) {
    const unsigned majority = machine_count / 2 + 1;
    const bool power_fails = chance_one_in(2);
    uint64_t id = patients[1].id;

    for (unsigned i = majority + 1; i <= machine_count; i++)
        machine_crash(&machines[i], "it is to miss writes");
    scenario_pass(10 * SECOND);
    /* Stall the flushes of n1's state, so that only its log has the writes on disk. Otherwise n1
     * could detect the damage just by finding that its state is ahead of its log. */
    machines[1].lanes[LANE_MERGE].hangs_until = world_now() + 4 * SECOND;
    for (uint64_t count = chance_between(1, 5); count > 0; count--) {
        scenario_write();
        scenario_pass(100 * MS);
    }
    if (power_fails)
        scenario_pass(3 * SECOND);
    for (unsigned i = 1; i <= majority; i++) {
        if (!power_fails)
            disk_kill(machines[i].disk);
        machine_crash(&machines[i], power_fails ? "the power fails" : "it is killed");
        scenario_start_at[i] = i == 1 ? 0 : world_now() + 10 * SECOND;
    }
    damage_log_end(&machines[1]);
    await_repairs();
    must(patients[1].id != id, "n1 runs on a damaged log");
}

static void power_fails_everywhere(void) {
    for (unsigned round = 0; round < 3; round++) {
        for (unsigned i = 1; i <= machine_count; i++)
            machine_crash_at_write(&machines[i], chance_between(1, 10));
        for (unsigned i = 0; i < 10; i++) {
            scenario_write();
            scenario_pass(20 * MS);
        }
        for (unsigned i = 1; i <= machine_count; i++) {
            if (machines[i].node)
                machine_crash(&machines[i], "the power fails");
            machine_start(&machines[i]);
            must(machines[i].node && !node_is_in_repair(machines[i].node),
                 "%s takes a torn write for damage", machines[i].name);
        }
        await_repairs();
    }
}

static void administrator_removes_it(void) {
    Raftkv__V1__RemoveServerRequest body;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;

    damage_remove(subject, chance_one_in(2) ? "log" : "state");
    if (chance_one_in(3))
        machine_wipe(subject);
    scenario_pass(10 * SECOND);
    raftkv__v1__remove_server_request__init(&body);
    body.name = subject->name;
    request.body_case = RAFTKV__V1__REQUEST__BODY_REMOVE_SERVER;
    request.remove_server = &body;
    scenario_ask(oracle_leader(), &request, expect_success);
    run_for(30);
    must(admin_voters() == machine_count - 1 && !scenario_own_server(subject),
         "%s has returned after its removal", subject->name);
}

/* Advances the clocks by a day, so that earlier repairs no longer count towards the limit. */
static void skip_a_day(void) {
    for (unsigned i = 1; i <= machine_count; i++) {
        machine_crash(&machines[i], "a day passes");
        machines[i].host.wall_clock_error += REPAIR_PERIOD_MS;
    }
    run_for(1);
    await_repairs();
    run_for(1); /* until the leader has heard from all */
}

/* Forms the cluster. With `keeps_entries`, the logs keep their entries, because an intact state is
 * of no use once it is older than the beginning of every log. */
static void form_cluster(bool keeps_entries) {
    bool compacts = !chance_one_in(4);

    machine_count = chance_one_in(2) ? 3 : (unsigned)chance_between(4, 6);
    for (unsigned i = 1; i <= machine_count; i++) {
        struct machine *machine = &machines[i];

        machine_init(machine, i);
        machine->bootstrap = i == 1;
        machine->repair = REPAIR_EMPTY;
        machine->allow_join = JOIN_VOTER;
        machine->state_file_size = MAX(machine->state_file_size, 16 * 1024);
        machine->snapshot_entries = compacts ? chance_latency(5, 200) : 0;
        machine->trailing_entries = compacts && !keeps_entries ? chance_latency(1, 100) : 0;
        machine->snapshot_chunk_bytes = chance_latency(1024, 16 * 1024);
        machine->history_ms = 10 * 1000;
        machine->lanes[LANE_BACKGROUND].latency_high = 100 * MS;
    }
    admin_start(machine_count, false);
    scenario_wait_for(admin_settled, 120, "the cluster does not form");
    await_repairs();
    machines[1].bootstrap = false;
}

void scenario_run(void) {
    static void (*const cases[])(void) = {
        most_differ,
        few_differ,
        disk_keeps_failing,
        successor_stays_down,
        disk_is_rolled_back,
        administrator_removes_it,
        leader_fails_meanwhile,
        disk_is_wiped_again_and_again,
        space_runs_short,
        last_writes_are_damaged,
        last_writes_are_damaged,
        power_fails_everywhere,
        needed_voter_reads_damage,
        needed_voter_loses_its_state,
        leader_loads_a_damaged_entry,
        one_state_is_intact,
        intact_state_is_behind,
        no_state_is_intact,
        power_fails_after_the_grant,
    };
    bool strikes_most = chance_one_in(3);

    rolls_back = rollbacks_choose();
    if (rolls_back) {
        rollbacks_run();
        return;
    }
    form_cluster(strikes_most);
    clients_start(&(struct clients_options){
        .count = (unsigned)chance_between(1, 4),
        .pause = chance_between(100 * MS, SECOND),
        .requests = {.keys = (unsigned)chance_between(2, 12), .value_max = 2048},
    });
    run_for(3);
    damage_with_faults(strikes_most);
    clients_stop();
    scenario_wait_for(clients_idle, 120, "requests stay without an answer");
    await_repairs();
    clients_check();
    skip_a_day();
    subject = &machines[chance_between(1, machine_count)];
    cases[chance_below(sizeof cases / sizeof *cases)]();
}
