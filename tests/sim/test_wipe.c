/*
 * Tests admin_may_wipe(): the loss of one voter's disk must leave a majority of the current
 * configuration.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <db.h>

#include <stdio.h>
#include <unistd.h>

#include "admin.h"
#include "machine.h"
#include "node/parts.h"
#include "oracle.h"
#include "store/fs/hooks.h"

enum { LIMIT = 60 };

static bool formed(void) {
    return admin_settled() && oracle_agree();
}

static struct machine *paused;
static bool looked;

static bool another_leads(void) {
    return oracle_leader() && oracle_leader() != paused;
}

static bool has_looked(void) {
    return looked;
}

/* Runs when the pause is over, and the old leader still considers itself the leader. */
static void look(struct happening *happening) {
    (void)happening;
    assert_ptr_equal(oracle_leader(), paused);
    for (unsigned i = 1; i <= machine_count; i++)
        assert_false(admin_may_wipe(&machines[i]));
    looked = true;
}

static void run_until(bool (*condition)(void)) {
    uint64_t end = world_now() + LIMIT * (uint64_t)SECOND;

    while (!condition()) {
        assert_true(world_now() < end);
        assert_true(world_step());
    }
}

static int begin(void **fixture) {
    (void)fixture;
    world_init(1, false);
    oracle_init();
    machine_count = 3;
    for (unsigned i = 1; i <= machine_count; i++) {
        machine_init(&machines[i], i);
        machines[i].bootstrap = i == 1;
    }
    for (unsigned i = 1; i <= machine_count; i++)
        machine_start(&machines[i]);
    admin_start(3, false);
    run_until(formed);
    return 0;
}

static void no_disk_is_lost_until_the_configuration_has_all_new_addresses(void **fixture) {
    struct machine *leader = oracle_leader();
    struct machine *mover = leader == &machines[1] ? &machines[2] : &machines[1];

    (void)fixture;
    assert_true(admin_may_wipe(leader));
    machine_move(mover);
    assert_false(admin_may_wipe(leader));
    machine_start(mover);
    run_until(admin_addresses_are_current);
    run_until(formed);
    assert_true(admin_may_wipe(leader));
}

/* A deposed leader may not know that a voter was removed, after which the cluster needs all
 * remaining voters. */
static void a_deposed_leader_does_not_know_whose_disk_may_be_wiped(void **fixture) {
    static struct happening happening;
    const uint64_t pause = 20 * (uint64_t)SECOND;

    (void)fixture;
    paused = oracle_leader();
    assert_true(admin_may_wipe(paused));

    world_after(pause, &happening, look);
    machine_pause(paused, pause);
    run_until(another_leads);
    for (unsigned i = 1; i <= machine_count; i++)
        if (&machines[i] != paused)
            machine_crash(&machines[i], "power");
    run_until(has_looked);
}

int main(int argc, char **argv) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_disk_is_lost_until_the_configuration_has_all_new_addresses),
        cmocka_unit_test(a_deposed_leader_does_not_know_whose_disk_may_be_wiped),
    };

    int failed;

    (void)argc;
    world_fix_addresses(argv);
    store_hooks_init();
    failed = cmocka_run_group_tests(tests, begin, NULL);
    /* Crashed nodes leave Berkeley DB's memory behind, so skip the leak check. */
    fflush(NULL);
    _exit(failed);
}
