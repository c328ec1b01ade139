/* Reading the state: one key, keys in order, and a hash over all. */
#include "store/state/state_internal.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#include "base/crc32c.h"
#include "store/state/state_cursor.h"

int state_decode_record(struct bytes data, struct state_record *ret) {
    uint64_t header[4] = {0}, version;
    size_t size = STATE_RECORD_HEADER_SIZE;

    if (data.size < size)
        return -EIO;
    memcpy(header, data.data, size);
    version = le64toh(header[2]);
    if (version & STATE_RECORD_HAS_LEASE) {
        size = STATE_RECORD_HEADER_SIZE_MAX;
        if (data.size < size)
            return -EIO;
        memcpy(header, data.data, size);
    }
    *ret = (struct state_record){
        .create_revision = le64toh(header[0]),
        .modify_revision = le64toh(header[1]),
        .version = version & ~STATE_RECORD_HAS_LEASE,
        .lease = le64toh(header[3]),
        .value = data.data + size,
        .value_size = data.size - size,
    };
    return 0;
}

/* The same of a record of which only so many bytes were read. */
static int decode_part(struct bytes data, uint32_t size, struct state_record *ret) {
    int r = state_decode_record(data, ret);

    if (r == 0 && size == STATE_RECORD_HEADER_SIZE_MAX)
        ret->value_size = 0;
    return r;
}

static int get(struct state *state, struct bytes key, uint32_t size, struct state_record *ret) {
    int r;

    state_shrink(&state->value);
    r = state_read(state, STATE_TREE_KEYS, key, size, &state->value);
    if (r != 0)
        return r;
    /* A transaction reads what it replaces, and only here is the size known. */
    if (state->in_transaction && state->last_read_size >= STATE_LARGE_RECORD)
        state->active.replaced += state->last_read_size;
    return decode_part(buffer_bytes(&state->value), size, ret);
}

int state_get(struct state *state, const void *key, size_t key_size, struct state_record *ret) {
    return get(state, (struct bytes){key, key_size}, UINT32_MAX, ret);
}

int state_get_header(struct state *state, const void *key, size_t key_size,
                     struct state_record *ret) {
    return get(state, (struct bytes){key, key_size}, STATE_RECORD_HEADER_SIZE_MAX, ret);
}

enum walk_flags { BACKWARDS = 1, HEADERS = 2, DELETING = 4 };

static int walk(struct state *state, struct bytes from, unsigned flags, state_visit visit,
                void *data) {
    const struct state_scan scan = {
        .tree = STATE_TREE_KEYS,
        .from = from,
        .backwards = flags & BACKWARDS,
        .size = flags & HEADERS ? STATE_RECORD_HEADER_SIZE_MAX : UINT32_MAX,
    };
    struct state_cursor cursor;
    int r = state_cursor_open(&cursor, state, &scan);

    while (r == 0) {
        struct state_record record;

        r = decode_part(cursor.value, scan.size, &record);
        if (r != 0 || !visit(data, cursor.key.data, cursor.key.size, &record))
            break;
        if (flags & DELETING)
            r = state_remove(state, STATE_TREE_KEYS, cursor.key, cursor.value.size);
        if (r == 0)
            r = state_cursor_next(&cursor);
    }
    return state_cursor_close(&cursor, r);
}

int state_walk(struct state *state, const void *from, size_t from_size, state_visit visit,
               void *data) {
    return walk(state, (struct bytes){from, from_size}, 0, visit, data);
}

int state_walk_headers(struct state *state, const void *from, size_t from_size, state_visit visit,
                       void *data) {
    return walk(state, (struct bytes){from, from_size}, HEADERS, visit, data);
}

int state_walk_deleting(struct state *state, const void *from, size_t from_size, state_visit visit,
                        void *data) {
    return walk(state, (struct bytes){from, from_size}, DELETING, visit, data);
}

int state_walk_back(struct state *state, const void *before, size_t before_size, state_visit visit,
                    void *data) {
    return walk(state, (struct bytes){before, before_size}, BACKWARDS, visit, data);
}

int state_walk_back_headers(struct state *state, const void *before, size_t before_size,
                            state_visit visit, void *data) {
    return walk(state, (struct bytes){before, before_size}, BACKWARDS | HEADERS, visit, data);
}

/* The finalizer of MurmurHash3: every bit of the input reaches every bit of the output. */
static uint64_t mix(uint64_t hash, uint64_t number) {
    hash = (hash ^ number) * 0xff51afd7ed558ccdULL;
    hash = (hash ^ (hash >> 33)) * 0xc4ceb9fe1a85ec53ULL;
    return hash ^ (hash >> 33);
}

uint64_t state_hash_begin(const struct state *state) {
    return mix(1, state->applied_index);
}

uint64_t state_hash_add(uint64_t hash, const uint8_t *key, size_t key_size,
                        const struct state_record *record) {
    hash = mix(hash, key_size);
    hash = mix(hash, crc32c(0, key, key_size));
    hash = mix(hash, record->create_revision);
    hash = mix(hash, record->modify_revision);
    if (record->lease != 0)
        hash = mix(mix(hash, STATE_RECORD_HAS_LEASE), record->lease);
    hash = mix(hash, record->version);
    hash = mix(hash, record->value_size);
    return mix(hash, crc32c(0, record->value, record->value_size));
}

uint64_t state_hash_add_shared(uint64_t hash, struct bytes name, struct bytes data) {
    hash = mix(hash, name.size);
    hash = mix(hash, crc32c(0, name.data, name.size));
    hash = mix(hash, data.size);
    return mix(hash, crc32c(0, data.data, data.size));
}

static bool add_to_hash(void *data, const uint8_t *key, size_t key_size,
                        const struct state_record *record) {
    uint64_t *hash = data;

    *hash = state_hash_add(*hash, key, key_size, record);
    return true;
}

static bool add_shared_to_hash(void *data, struct bytes name, struct bytes content) {
    uint64_t *hash = data;

    *hash = state_hash_add_shared(*hash, name, content);
    return true;
}

int state_hash(struct state *state, uint64_t *ret_hash) {
    uint64_t hash = state_hash_begin(state);
    int r;

    r = state_walk(state, NULL, 0, add_to_hash, &hash);
    if (r == 0)
        r = state_walk_shared(state, (struct bytes){0}, add_shared_to_hash, &hash);
    if (r == 0)
        *ret_hash = hash;
    return r;
}

/* ---- statistics ---- */

static int measure_tree(DB *tree, uint64_t *ret_bytes) {
    DB_BTREE_STAT *statistics;
    int r = tree->stat(tree, NULL, &statistics, DB_FAST_STAT);

    if (r != 0)
        return state_page_error(r);
    *ret_bytes = (uint64_t)statistics->bt_pagecnt * statistics->bt_pagesize;
    free(statistics);
    return 0;
}

int state_get_stats(struct state *state, struct state_stats *ret) {
    struct state_stats stats = {.keys = state->key_count};
    DB_MPOOL_STAT *cache;
    int r = state_is_open(state) ? measure_tree(state->keys, &stats.bytes) : -EIO;

    if (r != 0)
        return r;
    r = state_error(state->environment->memp_stat(state->environment, &cache, NULL, 0));
    if (r != 0)
        return r;
    stats.cache_hits = cache->st_cache_hit;
    stats.cache_misses = cache->st_cache_miss;
    free(cache);
    *ret = stats;
    return 0;
}
