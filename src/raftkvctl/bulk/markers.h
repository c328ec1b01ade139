/* A marker is a key that flags a folder as half written, while a push or revert writes it in
 * several transactions. A pull that sees a marker keeps its current files. Functions that return an
 * int return an exit status. */
#pragma once

#include "raftkvctl/bulk/write_plan.h"

/* The markers of one push or revert. While the struct is zeroed, markers_split() and markers_end()
 * do nothing. */
struct markers {
    struct write_plan *plan;
    struct batch *batch; /* writes the markers; NULL if the plan needs none */
    char *name;          /* a marker's key is its folder followed by this name */
    char *top;           /* the marker key that covers the whole prefix, or NULL */
    char token[33];      /* the value of the marker keys; random for each push or revert */
};

/* Call it before the plan's first write. If the plan needs markers, writes the marker key for the
 * whole prefix. It also sets writes->guard, so that later batches fail if another writer takes that
 * marker over. Fails with CompareFailed if the keys have changed since the plan was made. */
[[nodiscard]] int markers_begin(struct markers *markers, struct write_plan *plan,
                                struct batch *writes);
/* Call it before writing each batch except the last. `last` is this batch's last key, and `next` is
 * the next batch's first key. If both are in one subfolder, that folder will be half written
 * between the batches. This function then writes a marker key into the deepest such folder, so that
 * pulls of that folder wait. */
[[nodiscard]] int markers_split(struct markers *markers, struct bytes last, struct bytes next);
/* Deletes all marker keys, including those that an interrupted push or revert has left. */
[[nodiscard]] int markers_end(struct markers *markers);
void markers_deinit(struct markers *markers);
