/*
 * old_leaves: reads the records of a damaged B-tree from its leaf pages. A cursor cannot find a
 * leaf whose parent is damaged, or tell where to continue after a damaged leaf.
 */
#pragma once

#include <db.h>

#include "base/memory.h"

struct leaf_visitor {
    /* Called for each record. A result other than 0 ends the walk, and old_leaves_walk() returns
     * it. */
    int (*record)(void *data, struct bytes key, struct bytes value);
    /* Called where records may be missing between the previous record and the next. */
    void (*damage)(void *data);
    void *data;
};

/* Visits the leaves in the order of their first keys. */
[[nodiscard]] int old_leaves_walk(DB *tree, const struct leaf_visitor *visitor);
