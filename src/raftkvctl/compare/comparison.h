/*
 * compare: finds the differences between two states of the selected keys, in bounded memory. It
 * never writes a key. May use routing and the folders below it, and backup_source.
 *
 * Functions that return an int return an exit status.
 */
#pragma once

#include "raftkvctl/compare/file_modes.h"
#include "raftkvctl/compare/key_source.h"
#include "raftkvctl/output/output_changes.h"

/* Two sorted streams of keys that are being compared. An open comparison must not be moved in
 * memory. A zeroed one is closed. */
struct comparison {
    struct key_source source; /* of --source= or --source-cluster=, if given */
    struct key_stream before, after;
    struct file_modes old_modes, new_modes; /* the modes of pushed files on each side */
    /* The old and the new version of the key that currently differs. One is NULL if its side lacks
     * the key, and both are NULL after the last difference. */
    const Raftkv__V1__KeyValue *old_item, *new_item;
    uint64_t keys;              /* how many keys have been compared */
    uint64_t new_without_lease; /* how many compared keys have no lease in the new state */
};

/*
 * Opens a comparison between the keys at `from` and those at `to`, and moves to the first
 * difference. Each point is a revision or a time; an empty point means the latest state. The source
 * (compare/key_source.h) decides where the keys are read:
 *
 * - Without one, both sides come from the cluster.
 * - With a backup, an export or another cluster, `from` comes from there, and `to` from the
 * cluster.
 * - With an archive, both sides come from the archive, but an empty `to` means the cluster.
 */
[[nodiscard]] int comparison_open(struct comparison *comparison, struct invocation *invocation,
                                  struct point from, struct point to);
/* Opens a comparison between the keys in a sorter and the cluster's latest state, and moves to the
 * first difference. The sorter is borrowed. The caller sets `old_modes` first. */
[[nodiscard]] int comparison_open_sorted(struct comparison *comparison,
                                         struct invocation *invocation, struct sorter *before);
/* Moves to the next key whose existence, value, lease or mode differs. */
[[nodiscard]] int comparison_next(struct comparison *comparison);
void comparison_close(struct comparison *comparison);

/* Whether the old side is an export or another cluster. Unlike a backup, it says nothing about the
 * leases of this cluster. */
static inline bool comparison_is_of_copy(const struct comparison *comparison) {
    return comparison->source.kind == KEY_SOURCE_EXPORT ||
           comparison->source.kind == KEY_SOURCE_CLUSTER;
}

static inline bool comparison_ended(const struct comparison *comparison) {
    return !comparison->old_item && !comparison->new_item;
}

/* Returns an item, which may be NULL, with its mode in one side's table. */
static inline struct compared_key comparison_side(const struct file_modes *modes,
                                                  const Raftkv__V1__KeyValue *item) {
    return (struct compared_key){item, item ? file_modes_find(modes, bytes_in(item->key)) : 0};
}
