/*
 * archiver: in half of the seeds whose commands have a time, a client reads all changes with the
 * request `changes`, moving from node to node. It must get every change of the model exactly once.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

void archiver_start(uint64_t seed);
/* The archiver ends once it has caught up. */
void archiver_stop(void);
bool archiver_behind(void);
/* The last revision that it has received. */
uint64_t archiver_revision(void);
