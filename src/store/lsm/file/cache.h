/* cache: recently used blocks. Index and filter blocks are in the same cache as data blocks, so
 * memory does not grow with the state. Any lane may use it. */
#pragma once

#include "store/lsm/file/block.h"
#include "store/lsm/file/futex_lock.h"

struct block_cache {
    struct futex_lock lock;
    struct block **buckets;
    size_t bucket_count; /* a power of two */
    struct list by_use;  /* the next candidate for eviction first */
    uint32_t *refused;   /* hashes of blocks that were not admitted; see CACHE_IF_ADMITTED */
    size_t memory, memory_max;
    uint64_t hits, misses;
};

void block_cache_init(struct block_cache *cache, size_t memory_max);
void block_cache_deinit(struct block_cache *cache);
void block_cache_clear(struct block_cache *cache);

/* Returns a new reference, or NULL. */
struct block *block_cache_find(struct block_cache *cache, uint64_t file_number, uint64_t offset);

enum caching {
    CACHE_ALWAYS,
    /* For data blocks. A full cache takes one only when it is read a second time, so that scans and
     * scattered gets do not displace indexes, filters and rows. */
    CACHE_IF_ADMITTED,
    CACHE_NEVER,
};

/* Counts a miss, and may add the block that was read for it. */
void block_cache_offer(struct block_cache *cache, struct block *block, enum caching caching);
void block_cache_count(struct block_cache *cache, uint64_t *ret_hits, uint64_t *ret_misses);

/* ---- with the lock held ---- */

/* Adds the block, unless it is so large that it would displace too much. The cache takes its own
 * reference. */
void block_cache_add(struct block_cache *cache, struct block *block);
/* Like block_cache_find(), but takes no reference and does not count as a use. */
struct block *block_cache_peek(struct block_cache *cache, uint64_t file_number, uint64_t offset);
void block_cache_remove(struct block_cache *cache, struct block *block);

/* A lookup follows a chain of pointers. A batch of lookups is prefetched in passes, each of which
 * goes one pointer further. */
enum { PREFETCH_DEPTHS = 3 };
/* Prefetches a small block's bucket (depth 0), its header (1) or its data (2). */
void block_cache_prefetch(struct block_cache *cache, uint64_t file_number, uint64_t offset,
                          unsigned depth);
