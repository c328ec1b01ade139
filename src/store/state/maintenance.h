/*
 * maintenance: flushes and merges, in steps that each write about one table or file. A step is
 * prepared and finished on the state lane, between transactions. In between it runs on any other
 * lane, and reads only what is immutable. There is one step at a time.
 */
#pragma once

#include "store/lsm/merge/mode.h"
#include "store/state/state.h"

struct state_backlog {
    uint64_t durable_index; /* the applied index of the files */
    uint64_t weight;        /* state_weight() of the active table; 0 if it has no commits */
    /* The part of `weight` that is copies of small values which were overwritten or deleted. */
    uint64_t copied;
    uint64_t merge_weight; /* about where state_step_progress() ends in a merge step */
    unsigned merge_steps;  /* the steps needed between two flushes for merges to keep up */
    bool changes_header;   /* a flush would store a new floor, configuration or protocol */
};
struct state_backlog state_get_backlog(const struct state *state);

/* On any thread. Whether scans have spent more time skipping the table's tombstones than a flush
 * would take. */
bool state_wants_flush(const struct state *state);
/* On any thread. Whether a merge step may have something to do. */
bool state_wants_merge(const struct state *state);
/* On any thread. About how many bytes the step has written. */
uint64_t state_step_progress(const struct state *state);

struct state_step_options {
    /* If true, the step flushes the frozen table, or the active table if none is frozen. If false,
     * it merges. */
    bool flush;
    enum merge_mode mode;
    uint64_t scratch; /* bytes of disk that a merge may use; a flush is not limited */
};

void state_prepare_step(struct state *state, const struct state_step_options *options);
void state_run_step(struct state *state);
/* Makes the step's result current. After a negative errno the files are as before, nothing is lost,
 * and the step can be repeated. ERROR_NO_SPACE: a merge is due, but needs more scratch space. */
[[nodiscard]] int state_finish_step(struct state *state);

/* Prepares, runs and finishes a step on the calling thread. */
[[nodiscard]] int state_take_step(struct state *state, const struct state_step_options *options);
/*
 * A flush may have failed for lack of space for its old versions. If the floor has risen since,
 * this flushes both tables in one step, which omits what has expired. On the state lane.
 */
[[nodiscard]] int state_flush_without_expired(struct state *state);
