#include "store/lsm/row_cache.h"

#include <sys/param.h>

enum { ROW_SIZE_MAX = 1024, SIZE_STEP = 16 };

/* The block cache holds each row as a block with one entry. That block has the file number
 * FILE_OF_ROWS, which no real file uses, and the row's hash as its offset. */
constexpr uint64_t FILE_OF_ROWS = UINT64_MAX;

bool row_cache_find(struct row_cache *cache, const struct row_key *key, uint32_t hash,
                    struct found_row *found) {
    struct block *block = block_cache_find(cache->blocks, FILE_OF_ROWS, hash);
    struct row_key cached;

    if (!block)
        return false;
    cached = block_key(block, 0);
    if (row_key_compare(&cached, key) != 0 ||
        !row_decode(&cached, block_payload(block, 0), &found->row)) {
        block_unref(block);
        return false;
    }
    found_row_deinit(found);
    found->block = block;
    return true;
}

void row_cache_prefetch(struct row_cache *cache, const uint32_t *hashes, size_t count,
                        unsigned depth) {
    futex_lock_acquire(&cache->blocks->lock);
    for (size_t i = 0; i < count; i++)
        block_cache_prefetch(cache->blocks, FILE_OF_ROWS, hashes[i], depth);
    futex_lock_release(&cache->blocks->lock);
}

/* Caches the row in place of `block`, which may be NULL. The block is reused if it has the right
 * size and no reader. */
static void store(struct row_cache *cache, struct block *block, const struct row *row,
                  uint32_t hash) {
    struct bytes key = row->key.bytes, value = row_inline_value(row);
    uint8_t header[ROW_HEADER_MAX];
    size_t header_size = row_encode_header(row, header), size = header_size + value.size;
    struct block_address address = {hash, roundup(key.size + size, SIZE_STEP), .count = 1};
    bool wanted = !row->deleted && address.size <= ROW_SIZE_MAX;
    bool reuses = wanted && block && block->references == 1 && block->address.size == address.size;

    if (block && !reuses)
        block_cache_remove(cache->blocks, block);
    if (!wanted)
        return;
    if (!reuses)
        block = block_new(FILE_OF_ROWS, &address);
    block->entries[0] = (struct block_entry){
        .number = row->key.number,
        .payload_at = (uint32_t)key.size,
        .payload_size = (uint32_t)size,
        .key_size = (uint16_t)key.size,
        .space = row->key.space,
    };
    memmove(block->data, key.data, key.size);
    memmove(block->data + key.size, header, header_size);
    if (value.size > 0)
        memmove(block->data + key.size + header_size, value.data, value.size);
    if (!reuses) {
        block_cache_add(cache->blocks, block);
        block_unref(block);
    }
}

void row_cache_add(struct row_cache *cache, const struct row *row, uint32_t hash) {
    futex_lock_acquire(&cache->blocks->lock);
    store(cache, block_cache_peek(cache->blocks, FILE_OF_ROWS, hash), row, hash);
    futex_lock_release(&cache->blocks->lock);
}

void row_cache_update(struct row_cache *cache, const struct row *row, uint32_t hash) {
    struct block *block;

    futex_lock_acquire(&cache->blocks->lock);
    block = block_cache_peek(cache->blocks, FILE_OF_ROWS, hash);
    if (block)
        store(cache, block, row, hash);
    futex_lock_release(&cache->blocks->lock);
}

void row_cache_remove(struct row_cache *cache, const struct row_key *key) {
    row_cache_update(cache, &(struct row){.key = *key, .deleted = true}, row_key_hash(key));
}
