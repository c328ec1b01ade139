/* Decodes and validates the records of an old state (docs/internals/disk-format.md#migration). */
#pragma once

#include "offline/migrate/old_state.h"

/* Fills old->summary and old->keys. Call it first. */
[[nodiscard]] int old_records_read_summary(struct old_state *old);

/* Callbacks may be NULL. One that returns other than 0 ends the walk with that result. */
struct old_visitor {
    int (*key)(void *data, struct bytes key, const struct state_record *record);
    int (*shared)(void *data, struct bytes name, struct bytes content);
    int (*changes)(void *data, struct change_place last, struct bytes changes);
    void *data;
    /* If this callback is set, the walk skips damaged records and calls it for each gap. `after` is
     * the last readable key before the gap, and `before` is the first one after the gap. Each is
     * empty if there is no such key. */
    void (*gap)(void *data, enum old_tree tree, struct bytes after, struct bytes before);
};

/* Visits the keys, the shared records, and the pieces of changes above old->summary.floor. */
[[nodiscard]] int old_records_walk(struct old_state *old, const struct old_visitor *visitor);
