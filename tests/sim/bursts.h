/*
 * bursts: in a fifth of the seeds, one connection sends many large writes at once, and a write of
 * another connection must not wait for them. In some of these seeds a user also sends more reads
 * than the user's quota allows. None of those reads may be refused immediately.
 */
#pragma once

#include "machine.h"

void bursts_start(uint64_t seed);
void bursts_stop(void);
/* Closes the connections to a machine that has died. */
void bursts_lose(struct machine *machine);
/* The number of writes that were sent. None of them changes a key. */
uint64_t bursts_writes(void);
/* Whether a node still counts a write as waiting or in flight. */
bool bursts_leave_work(void);
