/* Members with the faults of libraft 0.22.0, which a wrapper of raft_step() adds to 0.22.1. */
#include "tests/support/worlds/member_world.h"

#include <endian.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static struct world_proposal proposals[20];
static raft_index barrier_index; /* of the last barrier that libraft has created itself */

int real_step(struct raft *, struct raft_event *, struct raft_update *) __asm__("__real_raft_step");
int old_step(struct raft *, struct raft_event *, struct raft_update *) __asm__("__wrap_raft_step");

int old_step(struct raft *raft, struct raft_event *event, struct raft_update *update) {
    int r;

#if RAFT_VERSION_RELEASE > 0
    if (event->type == RAFT_SNAPSHOT)
        event->snapshot.trailing = raft->legacy.snapshot_trailing ?: 2048;
#endif
    r = real_step(raft, event, update);
    if ((update->flags & (RAFT_UPDATE_ENTRIES)) && update->entries.batch == &raft->barrier) {
        memset(raft->barrier.buf.base, 0xa5, raft->barrier.buf.len);
        barrier_index = update->entries.index;
    }
    return r;
}

static void libraft_forgets_the_entries_that_are_cut_from_the_log(void **state) {
    uint64_t leader = world_leader();
    const struct world_node *node = world_node(leader);

    (void)state;
    for (size_t i = 0; i < sizeof proposals / sizeof *proposals; i++)
        world_propose(leader, &proposals[i]);
    world_pass(ELECTION_MS);
    world_compact(leader, 5);
    assert_int_not_equal(libraft_term_of(&node->member->raft, node->applied - 4), 0);
    assert_int_equal(libraft_term_of(&node->member->raft, node->applied - 5), 0);
}

static void an_uninitialized_barrier_does_not_reach_the_log(void **state) {
    const struct world_node *leader;
    uint64_t term_id;

    (void)state;
    for (uint64_t id = 1; id <= 3; id++)
        world_crash(id);
    barrier_index = 0;
    for (uint64_t id = 1; id <= 3; id++)
        world_restart(id);
    assert_true(world_run(world_has_leader, 10 * ELECTION_MS));
    assert_int_not_equal(barrier_index, 0);
    leader = world_node(world_leader());
    term_id = htole64(member_term_id(leader->member));
    assert_memory_equal(leader->log[barrier_index].data, &term_id, sizeof term_id);
}

#define THREE(test) cmocka_unit_test_setup_teardown(test, world_setup_three, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        THREE(libraft_forgets_the_entries_that_are_cut_from_the_log),
        THREE(an_uninitialized_barrier_does_not_reach_the_log),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
