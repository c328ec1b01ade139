/* Which parts of the state go into a backup, and how a new cluster starts from a backup. */
#pragma once

#include "store/state/snapshot.h"

/*
 * Opens a snapshot for a backup, and returns the errors of snapshot_open(). The snapshot omits the
 * history and the records about this cluster's members, which a restored cluster cannot use.
 */
[[nodiscard]] int kv_open_backup(struct snapshot **ret, struct state *state);
/* Whether a backup omits the shared record of this name. */
bool kv_backup_omits(struct bytes name);

/* What kv_begin_cluster() has changed, so that access control is on and ADMINISTRATOR works. */
struct kv_securing {
    bool has_enabled;  /* access control was off */
    bool has_added;    /* the user did not exist */
    bool has_replaced; /* the user was no administrator; its password and account are gone */
};

/* Makes the state the start of a new cluster, and syncs it. The state then looks as if it had been
 * installed from a snapshot that ends at `index` with this encoded configuration. `index` must be
 * above the applied index. The history starts after `index`, and no machine has the turn to
 * restart. If `securing` is NULL, the users and roles stay as they are. */
[[nodiscard]] int kv_begin_cluster(struct state *state, struct bytes configuration, uint64_t index,
                                   uint64_t term, struct kv_securing *securing);
