/*
 * A plan lists the writes that make the selected keys equal to an earlier state (revert) or to a
 * directory (push). It holds copies of the values, so a later history compaction does not affect
 * it. A large plan uses temporary files. Functions that return an int return an exit status.
 */
#pragma once

#include "base/sorter.h"
#include "raftkvctl/bulk/batch.h"
#include "raftkvctl/bulk/directory_keys.h"
#include "raftkvctl/output/output_changes.h"

enum { PLAN_EXAMPLES_MAX = 20 };

struct plan_step {
    enum key_action action;
    struct batch_item item;
};

/* A zeroed plan has no steps. */
struct write_plan {
    struct invocation *invocation;
    /* For a revert: the revision whose keys are restored. For a push, once it has finished: a
     * revision at which the keys were equal to the files. */
    uint64_t to_revision;
    /* Whether the revert's source has several revisions that --to= can select. This is true for the
     * history of a cluster and for an archive, and false for a backup or an export. */
    bool has_points;
    bool foreign; /* the keys to restore come from a backup of another cluster */
    bool pushes;  /* the plan is for a push, so the wanted keys come from files */
    /* Current keys with a lease are left alone. They belong to programs that are running here, of
     * which files, an export or another cluster know nothing. */
    bool keeps_leased;
    uint64_t preview_revision;   /* the revision at which the current keys were read */
    uint64_t keys_without_lease; /* how many selected keys had no lease at `preview_revision` */
    uint64_t keys_needing_ttl;   /* how many skipped keys a revert with --ttl= would write */
    uint64_t keys_of_locks;      /* how many differ, and are left alone by a revert */
    uint64_t keys_with_lease;    /* the same, for a revert with `keeps_leased` */
    struct action_counts counts;
    uint64_t steps;
    /* The number of writes and their total size, as arguments for batch_holds(). */
    uint64_t writes, writes_size;
    struct {
        enum key_action action;
        struct buffer key;
    } examples[PLAN_EXAMPLES_MAX]; /* the first steps, shown at the confirmation prompt */

    /* The marker keys to delete after the last write. A marker flags a folder as half written by a
     * push or revert; see compare/unfinished.h. */
    struct {
        struct buffer key;
        uint64_t revision; /* the key's modify revision when the plan was made, or 0 */
    } *markers;
    size_t marker_count;

    /* The revision for the "revert --to=REVISION" command that push and revert print, with which
     * the user can undo their changes. Normally plan_run() sets it to a revision just before its
     * first write. It is set in advance to an older, good revision in two cases: if an interrupted
     * command has left the keys half written, or if they hold a version that has stopped a
     * rollout. */
    uint64_t undo_revision;

    struct sorter *store, *postponed;
    uint64_t postponed_steps;
    struct buffer record;
};

/* These two functions make a plan for the keys that the invocation's arguments select. A push
 * takes the modes out of `files`. */
[[nodiscard]] int write_plan_make_revert(struct write_plan *plan, struct invocation *invocation);
[[nodiscard]] int write_plan_make_push(struct write_plan *plan, struct invocation *invocation,
                                       struct directory_keys *files);
/* Returns the next step in `ret`, which is valid until the next call. Call it once for each step.
 * The steps are in key order. */
[[nodiscard]] int write_plan_next(struct write_plan *plan, struct plan_step *ret);
[[nodiscard]] int write_plan_postpone(struct write_plan *plan, const struct batch_item *item);
/* Call it after write_plan_next() has returned the last step. Further calls of write_plan_next()
 * then return the steps that were passed to write_plan_postpone(). */
void write_plan_resume(struct write_plan *plan);
/* Adds a marker key to those that are deleted after the plan's last write. Returns false if the
 * plan already has that marker. */
bool write_plan_add_marker(struct write_plan *plan, struct bytes key, uint64_t revision);
void write_plan_deinit(struct write_plan *plan);

/* Returns what writing the item does to its key, such as ACTION_OVERWRITE. */
enum key_action write_plan_action_of(const struct write_plan *plan, const struct batch_item *item);
