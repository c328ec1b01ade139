/*
 * compacted_deletes: a summary of the deletes that have left the history, as a bounded list of key
 * ranges. It may cover keys that were not deleted, but never omits one that was. The leader extends
 * it with each automatic history compaction, and kv/mvcc/gaps.h uses it. On the state lane.
 */
#pragma once

#include "kv/mvcc/list.h"

/*
 * Returns the summary for a history compaction to *floor, which must be above the present floor.
 * Lowers *floor if that is too much work for one call. If the history cannot be read, the summary
 * covers no revision. Free it with kv_compacted_deletes_free().
 */
Raftkv__V1__CompactedDeletes *kv_summarize_deletes(struct state *state, uint64_t *floor);
void kv_compacted_deletes_free(Raftkv__V1__CompactedDeletes **deletes);

/* The stored summary, or NULL unless it reaches up to the state's floor. `stored` may be NULL. */
const Raftkv__V1__CompactedDeletes *kv_compacted_deletes(const struct state *state,
                                                         const Raftkv__V1__StoredHistory *stored);
