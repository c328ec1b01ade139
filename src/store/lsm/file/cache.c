#include "store/lsm/file/cache.h"

#include "base/prefetch.h"

enum { BYTES_PER_BUCKET = 512, BUCKETS_PER_REFUSAL = 4, LARGEST_SHARE = 8 };

void block_cache_init(struct block_cache *cache, size_t memory_max) {
    *cache = (struct block_cache){.bucket_count = 64, .memory_max = memory_max};
    while (cache->bucket_count < memory_max / BYTES_PER_BUCKET)
        cache->bucket_count *= 2;
    cache->buckets = xcalloc(cache->bucket_count, sizeof(struct block *));
    cache->refused = xcalloc(cache->bucket_count / BUCKETS_PER_REFUSAL, sizeof *cache->refused);
    list_init(&cache->by_use);
}

static uint32_t hash_of(uint64_t file_number, uint64_t offset) {
    return (uint32_t)(((file_number << 24) + offset) * 0x9e3779b97f4a7c15ULL >> 32);
}

static struct block **bucket_of(struct block_cache *cache, uint64_t file_number, uint64_t offset) {
    return &cache->buckets[hash_of(file_number, offset) & (cache->bucket_count - 1)];
}

void block_cache_remove(struct block_cache *cache, struct block *block) {
    struct block **link = bucket_of(cache, block->file_number, block->address.offset);

    while (*link != block)
        link = &(*link)->next_in_bucket;
    *link = block->next_in_bucket;
    list_remove(&block->by_use);
    cache->memory -= block->memory;
    block_unref(block);
}

/* Evicts blocks until at most `memory` bytes are left, but gives a recently used block a second
 * chance. With this policy, unlike exact LRU, a cache hit touches no other block. */
static void shrink(struct block_cache *cache, size_t memory) {
    while (cache->memory > memory) {
        struct block *block = container_of(list_pop(&cache->by_use), struct block, by_use);

        if (block->used) {
            block->used = false;
            list_append(&cache->by_use, &block->by_use);
        } else {
            block_cache_remove(cache, block);
        }
    }
}

void block_cache_clear(struct block_cache *cache) {
    futex_lock_acquire(&cache->lock);
    shrink(cache, 0);
    futex_lock_release(&cache->lock);
}

void block_cache_deinit(struct block_cache *cache) {
    block_cache_clear(cache);
    free(TAKE(cache->refused));
    free(TAKE(cache->buckets));
}

struct block *block_cache_peek(struct block_cache *cache, uint64_t file_number, uint64_t offset) {
    struct block *block = *bucket_of(cache, file_number, offset);

    while (block && (block->file_number != file_number || block->address.offset != offset))
        block = block->next_in_bucket;
    return block;
}

void block_cache_prefetch(struct block_cache *cache, uint64_t file_number, uint64_t offset,
                          unsigned depth) {
    struct block **bucket = bucket_of(cache, file_number, offset);

    if (depth == 0) {
        prefetch_bytes(bucket, sizeof(struct block *));
    } else if (*bucket && depth == 1) {
        prefetch_bytes(*bucket, 2 * sizeof **bucket);
    } else if (*bucket) {
        bool found = (*bucket)->file_number == file_number && (*bucket)->address.offset == offset;

        if (found)
            prefetch_bytes(*bucket, (*bucket)->memory);
        else if ((*bucket)->next_in_bucket)
            prefetch_bytes((*bucket)->next_in_bucket, 2 * sizeof **bucket);
    }
}

struct block *block_cache_find(struct block_cache *cache, uint64_t file_number, uint64_t offset) {
    struct block *block;

    futex_lock_acquire(&cache->lock);
    block = block_cache_peek(cache, file_number, offset);
    if (block) {
        cache->hits++;
        block->used = true;
        block_ref(block);
    }
    futex_lock_release(&cache->lock);
    return block;
}

static bool admits(struct block_cache *cache, const struct block *block) {
    uint32_t hash = hash_of(block->file_number, block->address.offset);
    uint32_t *refused = &cache->refused[hash & (cache->bucket_count / BUCKETS_PER_REFUSAL - 1)];

    if (*refused == hash || cache->memory < cache->memory_max - cache->memory_max / LARGEST_SHARE)
        return true;
    *refused = hash;
    return false;
}

void block_cache_add(struct block_cache *cache, struct block *block) {
    struct block **bucket = bucket_of(cache, block->file_number, block->address.offset);

    if (block->memory > cache->memory_max / LARGEST_SHARE)
        return;
    shrink(cache, cache->memory_max - block->memory);
    block->next_in_bucket = *bucket;
    *bucket = block_ref(block);
    list_append(&cache->by_use, &block->by_use);
    cache->memory += block->memory;
}

/* Skips a block that is already cached: another lane may have read it meanwhile. */
void block_cache_offer(struct block_cache *cache, struct block *block, enum caching caching) {
    futex_lock_acquire(&cache->lock);
    cache->misses++;
    if ((caching == CACHE_ALWAYS || (caching == CACHE_IF_ADMITTED && admits(cache, block))) &&
        !block_cache_peek(cache, block->file_number, block->address.offset))
        block_cache_add(cache, block);
    futex_lock_release(&cache->lock);
}

void block_cache_count(struct block_cache *cache, uint64_t *ret_hits, uint64_t *ret_misses) {
    futex_lock_acquire(&cache->lock);
    *ret_hits = cache->hits;
    *ret_misses = cache->misses;
    futex_lock_release(&cache->lock);
}
