/* cmocka fixtures that start a member_world with a stable leader, and what their tests share. */
#pragma once

#include "tests/support/worlds/member_world.h"

extern uint64_t first_leader; /* the leader at the start of the test */

/* Each fixture clears these proposals. */
extern struct world_proposal proposals[4];
extern struct world_change change;

int start_one(void **state);
int start_two(void **state);
int start_three(void **state);
int start_five(void **state);

/* Whether a member other than first_leader leads. */
bool another_leads(void);
