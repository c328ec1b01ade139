/*
 * row_cache: the latest versions of recently used keys. A hit saves the search through filters and
 * indexes, and unlike a block, a row stays valid when its file is merged. Rows are entries of the
 * block cache, so that both share one limit. Only one lane uses the rows, but any lane may evict
 * them.
 */
#pragma once

#include "store/lsm/lookup.h"

struct row_cache {
    struct block_cache *blocks;
};

/* `hash` is the key's row_key_hash(). */
bool row_cache_find(struct row_cache *cache, const struct row_key *key, uint32_t hash,
                    struct found_row *found);
/* See block_cache_prefetch(). */
void row_cache_prefetch(struct row_cache *cache, const uint32_t *hashes, size_t count,
                        unsigned depth);
/* Adds a copy of a row that was read. */
void row_cache_add(struct row_cache *cache, const struct row *row, uint32_t hash);
/* Must be called for each row that is written, including tombstones. */
void row_cache_update(struct row_cache *cache, const struct row *row, uint32_t hash);
/* Must be called for each write that is undone. */
void row_cache_remove(struct row_cache *cache, const struct row_key *key);
