/*
 * A member returns after most others have moved, so its questions to their addresses time out. It
 * must still learn that it was removed, or that its disk is an older image and needs a repair.
 */
#include "admin.h"
#include "advice.h"
#include "node/parts.h"
#include "oracle.h"
#include "proto/requests.h"
#include "requests.h"
#include "scenario.h"

enum { VOTERS = 5 };

static struct machine *returning;
static uint64_t former_id;

void scenario_check(void) {
}

static void configure(struct machine *machine) {
    machine->repair = REPAIR_YES;
    machine->never_scrubs = true;
}

static void switch_off(void) {
    machine_crash(returning, "it is switched off");
    scenario_start_at[returning->number] = UINT64_MAX;
}

static void remove_member(void) {
    Raftkv__V1__RemoveServerRequest body;

    raftkv__v1__remove_server_request__init(&body);
    body.name = returning->name;
    switch_off();
    scenario_complete(requests_copy(REQUEST_OF(REMOVE_SERVER, remove_server, &body)));
}

static void restore_image(void) {
    struct disk *image = disk_new(0);

    machine_crash(returning, "an image is made");
    disk_copy(image, returning->disk);
    scenario_wait_for(oracle_agree, 60, "the member does not return");
    scenario_pass(10 * SECOND); /* the others record its incarnation */
    switch_off();
    advice_excuse(EXCUSE_IMAGE);
    disk_copy(returning->disk, image);
    oracle_stop();
}

static void move_all_but(const struct machine *staying) {
    for (unsigned i = 1; i <= VOTERS; i++) {
        if (&machines[i] == returning || &machines[i] == staying)
            continue;
        machine_move(&machines[i]);
        scenario_wait_for(admin_addresses_are_current, 60, "a member cannot move");
        scenario_pass(5 * SECOND);
    }
}

static bool knows_of_removal(void) {
    return returning->node && node_exit(returning->node) == NODE_EXIT_REMOVED;
}

static bool is_repaired(void) {
    const struct server *self = scenario_own_server(returning);

    return self && self->id != former_id && !node_is_in_repair(returning->node);
}

void scenario_run(void) {
    bool is_removed = chance_one_in(2);

    scenario_form_cluster(VOTERS, configure);
    scenario_wait_for(oracle_agree, 60, "the members do not agree");
    returning = &machines[oracle_leader()->number % VOTERS + 1];
    former_id = node_identity(returning->node)->member_id;
    if (is_removed)
        remove_member();
    else
        restore_image();
    move_all_but(&machines[(returning->number + chance_below(VOTERS - 1)) % VOTERS + 1]);
    scenario_start_at[returning->number] = 0;
    scenario_wait_for(is_removed ? knows_of_removal : is_repaired, 90, "the member stays stuck");
}
