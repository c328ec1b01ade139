/*
 * A file's mode (compare/file_modes.h) must be deleted with the file's key. Otherwise a later key
 * of that name would be pulled as private or executable.
 *
 * Most keys have no mode, so the cluster is asked first, and their deletes are sent unchanged. If a
 * mode is pushed in between, it is left behind until the next push, revert or import of its key.
 */
#pragma once

#include "raftkvctl/core/invocation.h"

struct mode_deletes {
    /* A shallow copy of the caller's transaction, with further deletes at the end of each branch.
     */
    Raftkv__V1__TransactionRequest transaction;
    struct mode_delete *list;
    size_t count;
};

/* Fills the zeroed `deletes` for a transaction, which must have no nested ones. `kind` names the
 * user's request in a message. Returns an exit status. */
[[nodiscard]] int mode_deletes_add(struct mode_deletes *deletes, struct invocation *invocation,
                                   const Raftkv__V1__TransactionRequest *transaction,
                                   const char *kind);
void mode_deletes_deinit(struct mode_deletes *deletes);
