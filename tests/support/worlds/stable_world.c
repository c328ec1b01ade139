#include "tests/support/worlds/stable_world.h"

#include <string.h>

uint64_t first_leader;
struct world_proposal proposals[4];
struct world_change change;

static int start(unsigned voters) {
    memset(proposals, 0, sizeof proposals);
    change = (struct world_change){0};
    first_leader = world_start_stable(voters);
    return 0;
}

int start_one(void **state) {
    (void)state;
    return start(1);
}

int start_two(void **state) {
    (void)state;
    return start(2);
}

int start_three(void **state) {
    (void)state;
    return start(3);
}

int start_five(void **state) {
    (void)state;
    return start(5);
}

bool another_leads(void) {
    return world_has_leader() && world_leader() != first_leader;
}
