/*
 * A machine boots after the cluster has gone on without it. If it was removed or only lags, no node
 * may give false advice (advice.h). If the other machines were restored without it, they must keep
 * serving, provided that it cannot be part of a second cluster.
 */
#include "advice.h"
#include "excuses.h"
#include "images.h"
#include "ledger.h"
#include "network.h"
#include "node/parts.h"
#include "oracle.h"
#include "proto/requests.h"
#include "requests.h"
#include "scenario.h"
#include "serving.h"

enum { VOTERS = 3, WAIT_S = 40 };

void scenario_check(void) {
    for (unsigned i = 1; i <= machine_count; i++)
        if (machines[i].node)
            ledger_look(&machines[i]);
}

static void configure(struct machine *machine) {
    machine->repair = REPAIR_YES;
    machine->never_scrubs = true;
}

static void form_cluster(unsigned voters) {
    scenario_form_cluster(voters, configure);
    scenario_wait_for(oracle_agree, 60, "the members do not agree");
}

static void switch_off(struct machine *machine) {
    machine_crash(machine, "it is switched off");
    scenario_start_at[machine->number] = UINT64_MAX;
}

static void switch_on(const struct machine *machine) {
    scenario_start_at[machine->number] = 0;
}

static void write_for(unsigned seconds) {
    for (unsigned i = 0; i < seconds; i++) {
        scenario_start_those_due();
        scenario_write();
        scenario_pass(SECOND);
    }
}

static struct machine *follower(unsigned n) {
    return &machines[(oracle_leader()->number + n) % machine_count + 1];
}

static void remove_member(struct machine *machine) {
    Raftkv__V1__RemoveServerRequest body;

    raftkv__v1__remove_server_request__init(&body);
    body.name = machine->name;
    scenario_complete(requests_copy(REQUEST_OF(REMOVE_SERVER, remove_server, &body)));
}

static void demote(struct machine *machine) {
    Raftkv__V1__DemoteVoterRequest body;

    raftkv__v1__demote_voter_request__init(&body);
    body.name = machine->name;
    scenario_complete(requests_copy(REQUEST_OF(DEMOTE_VOTER, demote_voter, &body)));
}

static struct machine *add_nonvoter(void) {
    struct machine *machine = &machines[++machine_count];
    Raftkv__V1__AddNonvoterRequest body;

    machine_init(machine, machine_count);
    configure(machine);
    machine_start(machine);
    raftkv__v1__add_nonvoter_request__init(&body);
    body.name = machine->name;
    body.peer_address = machine->address;
    scenario_complete(requests_copy(REQUEST_OF(ADD_NONVOTER, add_nonvoter, &body)));
    return machine;
}

/* ---- with intact disks ---- */

static void restart_removed_member(void) {
    struct machine *removed;

    form_cluster(VOTERS);
    removed = follower(0);
    remove_member(removed);
    write_for(3);
    machine_crash(removed, "it is rebooted");
    write_for(WAIT_S);
}

static void return_to_minority(void) {
    struct machine *late;

    form_cluster(5);
    late = follower(0);
    switch_off(late);
    write_for(3);
    for (unsigned i = 1; i <= 3; i++)
        switch_off(follower(i));
    switch_on(late);
    write_for(WAIT_S);
}

/* Cuts a follower off from the leader. Its links to two other followers stay up, so it has only
 * their old hellos. A third follower restarts, and sends a new hello. */
static void lose_link_to_leader(void) {
    form_cluster(5);
    network_block(oracle_leader()->number, follower(0)->number, true);
    machine_crash(follower(0), "it is rebooted");
    write_for(5);
    machine_crash(follower(1), "it is rebooted");
    write_for(WAIT_S);
}

/* ---- after a restore ---- */

static bool has_leader(void) {
    return oracle_leader();
}

/* Restores images that were taken before a non-voter was added, and then boots a machine that was
 * not restored. With `is_voter`, that machine is a voter. Otherwise it is the non-voter, whose
 * member list may lack one of the restored voters. */
static void boot_after_restore(bool is_voter) {
    struct machine *leftover;
    struct disk *images[VOTERS + 1];

    form_cluster(VOTERS);
    for (unsigned i = 1; i <= VOTERS; i++) {
        images[i] = disk_new(MACHINES_MAX + i);
        disk_copy(images[i], machines[i].disk);
    }
    leftover = add_nonvoter();
    if (is_voter)
        leftover = &machines[VOTERS];
    else if (!chance_one_in(3))
        remove_member(follower((unsigned)chance_below(VOTERS)));
    write_for(5);
    oracle_stop();
    advice_excuse(EXCUSE_IMAGE);
    for (unsigned i = 1; i <= machine_count; i++) {
        switch_off(&machines[i]);
        if (i < leftover->number) {
            disk_copy(machines[i].disk, images[i]);
            switch_on(&machines[i]);
        }
    }
    scenario_wait_for(has_leader, 60, "the restored members elect no leader");
    write_for(5);
    switch_on(leftover);
    write_for(WAIT_S);
    for (unsigned i = 1; i <= VOTERS; i++)
        must(!serving_obstacle(&machines[i]) &&
                 !serving_has_alarm(&machines[i], ALARM_OTHER_CLUSTER),
             "the leftover %s disturbs n%u", leftover->name, i);
}

/* Restores the last member to a time before the other voters were removed. The cluster then has no
 * leader, and no node may give advice. Random seeds rarely reach this state. */
static void restore_last_member(void) {
    struct disk *image = disk_new(MACHINES_MAX + 1);
    struct figures figures = {0};
    struct machine *last;

    form_cluster(VOTERS);
    last = oracle_leader();
    disk_copy(image, last->disk);
    for (unsigned i = 0; i < VOTERS - 1; i++) {
        demote(follower(i));
        write_for(1);
        remove_member(follower(i));
        write_for(3);
        machine_crash(follower(i), "it is rebooted");
    }
    oracle_stop();
    advice_excuse(EXCUSE_IMAGE);
    machine_crash(last, "its image is restored");
    disk_copy(last->disk, image);
    scenario_start_those_due();
    images_check_outcome(WAIT_S * SECOND);
    excuses_gather(&figures);
    must(figures.count[FIGURE_EXCUSED_REMOVALS], "the removed majority is not the excuse");
}

/* Restores a majority from images, while one follower keeps running. The ledger checks that the
 * next leader has that follower's writes. */
static void restore_majority(void) {
    struct disk *images[VOTERS - 1];
    struct machine *restored[VOTERS - 1];

    form_cluster(VOTERS);
    for (unsigned i = 0; i < VOTERS - 1; i++) {
        restored[i] = i == 0 ? oracle_leader() : follower(i);
        images[i] = disk_new(MACHINES_MAX + 1 + i);
        disk_copy(images[i], restored[i]->disk);
    }
    oracle_stop();
    ledger_start();
    scenario_pass(15 * SECOND);
    advice_excuse(EXCUSE_IMAGE);
    for (unsigned i = 0; i < VOTERS - 1; i++) {
        machine_crash(restored[i], "its image is restored");
        disk_copy(restored[i]->disk, images[i]);
        ledger_forget(restored[i]);
    }
    write_for(15);
}

void scenario_run(void) {
    uint64_t story = world_seed() % 8;

    if (story == 0)
        restart_removed_member();
    else if (story == 1)
        return_to_minority();
    else if (story == 2)
        lose_link_to_leader();
    else if (story == 6)
        restore_last_member();
    else if (story == 7)
        restore_majority();
    else
        boot_after_restore(story == 3);
}
