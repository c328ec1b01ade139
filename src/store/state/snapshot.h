/*
 * snapshot: reads a view of the state in the chunks of backup/format/snapshot.h, while transactions
 * continue. A follower that is too far behind receives the chunks, and a backup file holds them.
 * The rules of view.h say where its functions may run.
 */
#pragma once

#include "backup/format/snapshot.h"
#include "store/state/state.h"

enum { SNAPSHOT_CHUNK_BYTES = 256 * 1024 }; /* a good max_bytes for snapshot_next() */

struct snapshot;

/* Starts a snapshot of the keys and shared records. It holds a view, so callers limit the number.
 * ERROR_UNAVAILABLE: nothing was applied yet. */
int snapshot_open(struct snapshot **ret, struct state *state);
/* Takes NULL; returns NULL. */
struct snapshot *snapshot_close(struct snapshot *snapshot);

/* Before the first chunk: adds the history. */
void snapshot_include_history(struct snapshot *snapshot);
/* Before the first chunk: omits shared records. */
void snapshot_restrict(struct snapshot *snapshot, bool (*omits)(struct bytes name));

/* Owned by the snapshot. */
const struct snapshot_header *snapshot_header(const struct snapshot *snapshot);

/*
 * Appends the next chunk to *ret_chunk: about max_bytes (1 to SNAPSHOT_CHUNK_BYTES_MAX), and at
 * least one item unless the state is empty. Do not call it again after *ret_last. After a failure
 * nothing was appended, and the snapshot can only be closed. -ESTALE: the state was replaced or
 * closed; -EIO: it is damaged.
 */
int snapshot_next(struct snapshot *snapshot, size_t max_bytes, struct buffer *ret_chunk,
                  bool *ret_last);
