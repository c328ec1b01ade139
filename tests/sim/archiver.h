/*
 * archiver: a client that reads all changes with the request `changes`, moving from node to node.
 * It must get every change of the model exactly once. It runs in half of the seeds in which
 * commands carry a time.
 */
#pragma once

#include <stdint.h>

void archiver_start(uint64_t seed);
/* Tells the archiver to end once it has caught up. */
void archiver_stop(void);
bool archiver_behind(void);
/* The last revision that the archiver has received. */
uint64_t archiver_revision(void);
