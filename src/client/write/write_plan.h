/*
 * The writes that bring the selected keys back to a point or, for push, to the files of a
 * directory. The plan holds the values, beyond a limit in temporary files, so the history is not
 * needed once it is made. Functions that return an int return an exit status.
 */
#pragma once

#include "base/sorter.h"
#include "client/output/output_changes.h"
#include "client/write/batch.h"
#include "client/write/directory_keys.h"
#include "client/write/revert_locks.h"

enum { PLAN_EXAMPLES_MAX = 20 };

struct plan_step {
    enum key_action action;
    struct batch_item item;
};

/* Zeroed, it is empty. */
struct write_plan {
    struct invocation *invocation;
    const struct directory_keys *files; /* what a push writes; NULL for a revert */
    uint64_t to_revision;               /* for a push, once it is written */
    bool has_points; /* the old keys are from the history or an archive, and not from a backup */
    bool foreign;    /* they are another cluster's */
    bool pushes;     /* they are files, and current keys with a lease are left alone */
    uint64_t preview_revision;   /* at which the current keys were read */
    uint64_t keys_without_lease; /* how many were selected then */
    struct action_counts counts;
    uint64_t steps;
    uint64_t writes, writes_size; /* as for batch_holds() */
    struct {
        enum key_action action;
        struct buffer key;
    } examples[PLAN_EXAMPLES_MAX]; /* the first steps */
    struct broken_locks locks;

    /* The keys of compare/unfinished.h that are to be deleted. */
    struct {
        struct buffer key;
        uint64_t revision; /* of its last write before the preview, or 0 */
    } * markers;
    size_t marker_count;

    /* Where the printed revert command leads. It is set beforehand if the keys are those of an
     * unfinished run or a stopped rollout. Otherwise plan_run() sets it, if it writes a key. */
    uint64_t undo_revision;

    struct sorter *store, *postponed;
    uint64_t postponed_steps;
    struct buffer record;
};

/* Takes the keys and the point from the arguments. */
int write_plan_make_revert(struct write_plan *plan, struct invocation *invocation);
int write_plan_make_push(struct write_plan *plan, struct invocation *invocation,
                         struct directory_keys *files);
/* Call it once for each step. They are in key order, and valid until the next call. */
int write_plan_next(struct write_plan *plan, struct plan_step *ret);
int write_plan_postpone(struct write_plan *plan, const struct batch_item *item);
/* After the last step, makes write_plan_next() go on with the postponed ones. */
void write_plan_resume(struct write_plan *plan);
/* Returns false if the plan already has that marker. */
bool write_plan_add_marker(struct write_plan *plan, struct bytes key, uint64_t revision);
void write_plan_deinit(struct write_plan *plan);

/* The action of an item that is written. */
enum key_action write_plan_action_of(const struct write_plan *plan, const struct batch_item *item);
