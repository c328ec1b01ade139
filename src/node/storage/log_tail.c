/*
 * log_tail: examines the entries that a starting member does not know to be committed. It may have
 * applied them before the restart. If one of them takes access away, an answer from the older state
 * would give that access back.
 */
#include "node/storage/storage.h"
#include "raft/standing.h"

enum { READ_ENTRIES_MAX = 256, READ_BYTES_MAX = 4 * 1024 * 1024 };

uint64_t log_tail_find_restriction(struct node *node, uint64_t last_index) {
    uint64_t index = member_last_committed(node->member).index + 1, found = 0;

    while (index <= last_index) {
        _cleanup_free_ struct log_entry *entries = NULL;
        size_t count;

        if (log_store_read(node->log, index, READ_ENTRIES_MAX, READ_BYTES_MAX, &entries, &count) !=
            0)
            return last_index;
        for (size_t i = 0; i < count; i++, index++)
            if (kv_may_restrict_reads(&entries[i]))
                found = index;
    }
    return found;
}
