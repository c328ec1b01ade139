/*
 * compacted_deletes: a summary of the deletes that history compaction has discarded, as a bounded
 * list of key ranges. The ranges may cover keys that were not deleted, but never omit a deleted
 * key. The leader extends the summary with each automatic history compaction, and kv/mvcc/gaps.h
 * uses it. These functions run on the state lane.
 */
#pragma once

#include "kv/mvcc/list.h"

/*
 * Returns the summary for a history compaction to *floor, which must be above the present floor.
 * Lowers *floor if summarizing that far is too much work for one call. If the history cannot be
 * read, the summary covers no revision. Free the summary with kv_compacted_deletes_free().
 */
Raftkv__V1__CompactedDeletes *kv_summarize_deletes(struct state *state, uint64_t *floor);
void kv_compacted_deletes_free(Raftkv__V1__CompactedDeletes **deletes);

/* Returns the summary in `stored` if it reaches up to the state's floor, and otherwise NULL.
 * `stored` may be NULL. */
const Raftkv__V1__CompactedDeletes *kv_compacted_deletes(const struct state *state,
                                                         const Raftkv__V1__StoredHistory *stored);
