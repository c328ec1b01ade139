/*
 * compare: finds the differences between two states of the selected keys, in bounded memory. It
 * never writes a key. May use core and the folders below it, and backup_source.
 *
 * Functions that return an int return an exit status.
 */
#pragma once

#include "client/compare/key_stream.h"

/* Must not be moved once it is open. Zeroed, it is closed. */
struct comparison {
    struct key_stream before, after;
    /* The current difference. NULL: that side lacks the key. Both are NULL at the end. */
    const Raftkv__V1__KeyValue *old_item, *new_item;
    uint64_t keys;              /* that have been compared */
    uint64_t new_without_lease; /* how many of them have no lease in the new state */
};

/* Moves to the first difference. `from` is read from --source, or else from the cluster. `to` is
 * read from the cluster, unless it is not empty and --source is an archive. An empty point means
 * the latest state. */
int comparison_open(struct comparison *comparison, struct invocation *invocation, struct point from,
                    struct point to);
/* The same for the keys of a sorter, which is borrowed, and the cluster's latest state. */
int comparison_open_sorted(struct comparison *comparison, struct invocation *invocation,
                           struct sorter *before);
/* Moves to the next key whose existence, value or lease differs. */
int comparison_next(struct comparison *comparison);
void comparison_close(struct comparison *comparison);

static inline bool comparison_ended(const struct comparison *comparison) {
    return !comparison->old_item && !comparison->new_item;
}
