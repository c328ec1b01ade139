/* fence: stops a unit by its deadlines. The supervisor and the guard may do so at the same time. */
#pragma once

#include "client/singleton/manager.h"
#include "client/singleton/run_files.h"

/* Zero it for each stop. */
struct fence {
    uint64_t repeat_at, kill_again_at;
    bool is_urgent;
    uint64_t killed_after[2]; /* the `answers` of each unit at its last kill */
};

/* Whether the units had ended when systemd last answered, and have no processes. */
bool fence_has_nothing_to_stop(const struct manager *manager);
/* The same, and that answer is current. */
bool fence_is_done(const struct manager *manager);
/*
 * Call it until fence_is_done(), at the latest at the time that it returns. Before `stop_at` this
 * is an ordinary stop, from then on it does not wait for other units, and from `kill_at` it kills.
 */
uint64_t fence_step(struct fence *fence, struct manager *manager, struct deadlines deadlines);
