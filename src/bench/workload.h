/* What is written and read: keys and values from a seeded generator. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bench/zipf.h"

enum { WORKLOAD_KEY_SIZE = 14 }; /* "key-0000000042" */

struct operation {
    bool get; /* else put */
    bool stale;
    const uint8_t *key;
    size_t key_size;
    const uint8_t *value; /* of a put; valid as long as the workload */
    size_t value_size;
    uint64_t ttl_ms; /* of a put; 0: none */
};

/* Which keys are chosen how often. */
enum distribution {
    DISTRIBUTION_UNIFORM,
    DISTRIBUTION_SEQUENTIAL, /* one after the other, and from the first one again */
    DISTRIBUTION_ZIPF,       /* few of them often; those lie far from each other */
};

struct workload {
    uint64_t random;
    enum distribution distribution;
    uint32_t next; /* of a sequence */
    struct zipf zipf;
    uint32_t keys;
    size_t value_size;
    uint8_t *pool; /* random bytes, out of which the values are cut */
    uint8_t key[WORKLOAD_KEY_SIZE + 1];
};

void workload_init(struct workload *workload, uint64_t seed, uint32_t keys, size_t value_size);
/* Uniform until then. */
void workload_distribute(struct workload *workload, enum distribution distribution);
void workload_deinit(struct workload *workload);
uint64_t workload_random(struct workload *workload);
/* The number of a key. */
uint32_t workload_choose(struct workload *workload);
/* Whether the next operation reads, of which so many percent do. */
bool workload_reads(struct workload *workload, unsigned percent);
/* The operation on the key of this number; its key is valid until the next one is made. */
struct operation workload_put(struct workload *workload, uint32_t number);
struct operation workload_get(struct workload *workload, uint32_t number, bool stale);
