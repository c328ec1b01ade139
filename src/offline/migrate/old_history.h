/* An old state lists the changes for watches, but their values are only in the raft log. */
#pragma once

#include "offline/migrate/old_state.h"
#include "store/log/log.h"

/*
 * Loads the changes after the revision old->summary.floor. Also loads each version of a key that
 * one of these changes wrote and a later one replaced or deleted. `log` must contain the entries of
 * these changes. A negative result is the errno of a failed write.
 */
[[nodiscard]] int old_history_load(struct old_state *old, struct log_store *log,
                                   struct loader *loader);
