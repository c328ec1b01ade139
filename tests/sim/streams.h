/*
 * streams: in two fifths of the seeds, clients stream lists in small pages, and pause between them.
 * All pages must show one revision and add up to the announced extent, whatever happens meanwhile.
 */
#pragma once

#include "machine.h"

void streams_start(uint64_t seed);
void streams_stop(void);
/* Cancels the streams on a machine that has died. */
void streams_lose(struct machine *machine);
/* The number of pages that were read at a compacted revision. */
uint64_t streams_count(void);
