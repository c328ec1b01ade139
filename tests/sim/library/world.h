/*
 * The simulator of libraftkv: runs the real library against a model of a cluster, in virtual time.
 * It replaces the library's system calls at link time, and opens no socket. README.md describes it.
 *
 * world: the clock, the queue of events, randomness and failed checks. Times are milliseconds.
 */
#pragma once

#include <stdint.h>

enum { SECOND = 1000, MINUTE = 60 * SECOND };
enum { WORLD_START = 1000 * SECOND }; /* the library takes the time 0 for "never" */

#define NEVER UINT64_MAX

struct world {
    uint64_t seed, now;
    bool traces;
};

extern struct world world;

void world_init(uint64_t seed, bool traces);
/* Schedules run(data). Events with equal times run in the order in which they were scheduled. */
void world_at(uint64_t when, void (*run)(void *data), void *data);
/* Runs the next event. If there is none up to `until`, advances the clock and returns false. */
bool world_step(uint64_t until);

/* Returns a random number from `low` to `high`, inclusive. */
uint32_t between(uint32_t low, uint32_t high);
bool chance(unsigned percent);

void trace(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Ends the seed with this message unless the condition holds. */
void must(bool condition, const char *format, ...) __attribute__((format(printf, 2, 3)));
