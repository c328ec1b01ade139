/* Names one entry of a log. */
#pragma once

#include <stdint.h>

struct log_position {
    uint64_t term, index;
};

/* The order in which Raft prefers logs (dissertation, section 3.6.1). */
static inline bool log_position_is_before(struct log_position a, struct log_position b) {
    return a.term != b.term ? a.term < b.term : a.index < b.index;
}
