/* libraft's encoder of configurations, with which tests compare raftkv's own. */
#pragma once

#include <raft.h>
#include <string.h>

#include "base/check.h"

/* Encodes the configuration with libraft, and clears the padding, which libraft 0.22.0 leaves
 * uninitialized. The caller frees the result with raft_free(). */
static inline struct raft_buffer libraft_encoding(const struct raft_configuration *configuration) {
    size_t used = 1 + sizeof(uint64_t); /* the format and the number of servers */
    struct raft_buffer buffer;

    for (unsigned i = 0; i < configuration->n; i++) /* the id, the address, its NUL, the role */
        used += sizeof(uint64_t) + strlen(configuration->servers[i].address) + 2;
    check(raft_configuration_encode(configuration, &buffer) == 0 && used <= buffer.len);
    memset((char *)buffer.base + used, 0, buffer.len - used);
    return buffer;
}
