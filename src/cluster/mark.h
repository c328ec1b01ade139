/* The point up to which the log may be compacted: the state includes all entries up to and
 * including this index. Each snapshot has one. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct log_mark {
    uint64_t index; /* 0: none */
    uint64_t term;
    uint64_t configuration_index; /* of the newest configuration up to index */
    uint8_t *configuration;       /* raft's encoding, malloc'd */
    size_t configuration_size;
};

/* Returns a deep copy. Free it with log_mark_deinit(). */
struct log_mark log_mark_copy(const struct log_mark *mark);
void log_mark_deinit(struct log_mark *mark);
