/* block: a sorted sequence of keys with payloads. On disk each key omits the prefix that it shares
 * with the previous one; in memory keys are whole, for binary search. */
#pragma once

#include <stdatomic.h>

#include "base/list.h"
#include "base/varint.h"
#include "store/lsm/file/row.h"

/* Where a block is in a file's content, and how much memory its decoded form needs. */
struct block_address {
    uint64_t offset, size;
    uint64_t count, key_bytes; /* both are 0 for a block of raw bytes, without keys */
};

enum { BLOCK_ADDRESS_MAX = 4 * VARINT_SIZE_MAX };

size_t block_address_encode(const struct block_address *address,
                            uint8_t ret[static BLOCK_ADDRESS_MAX]);
/* Consumes an address from `rest`. False: it is invalid. */
bool block_address_decode(struct bytes *rest, struct block_address *ret);

/* Empty when zeroed. */
struct block_builder {
    struct buffer data;
    struct saved_key last;
    uint64_t count, key_bytes;
};

/* Appends a key; the caller then appends a payload of that size to builder->data. */
void block_builder_add(struct block_builder *builder, const struct row_key *key,
                       size_t payload_size);
/* Starts the next block, and keeps `last`. */
void block_builder_reset(struct block_builder *builder);
void block_builder_deinit(struct block_builder *builder);

/* An entry as it is stored: its key lacks the prefix that it shares with the previous one. */
struct stored_entry {
    uint64_t space, shared, number;
    struct bytes suffix, payload;
};

/* Consumes an entry from `rest`. False: it is incomplete. */
static inline bool stored_entry_take(struct bytes *rest, struct stored_entry *ret) {
    uint64_t suffix, size;

    if (!varint_take(rest, &ret->space) || !varint_take(rest, &ret->shared) ||
        !varint_take(rest, &suffix) || !varint_take(rest, &ret->number) ||
        !varint_take(rest, &size) || suffix > rest->size || size > rest->size - suffix)
        return false;
    ret->number--;
    ret->suffix = (struct bytes){rest->data, suffix};
    ret->payload = (struct bytes){rest->data + suffix, size};
    *rest = (struct bytes){rest->data + suffix + size, rest->size - suffix - size};
    return true;
}

/* A block in memory. Lanes may share it once it is decoded. */
struct block {
    atomic_uint references;
    bool used; /* it has been used since the cache last considered evicting it */
    size_t memory;
    uint64_t file_number;
    struct block_address address;
    struct block *next_in_bucket; /* private to the cache */
    struct list by_use;           /* private to the cache */
    uint8_t *data;                /* the bytes from the file, followed by the whole keys */
    struct block_entry {
        uint64_t number;
        uint32_t key_at, payload_at, payload_size;
        uint16_t key_size;
        uint8_t space;
    } entries[];
};

/* After block_new(), the caller fills block->data and calls block_decode(). That returns false if
 * the data is invalid. */
struct block *block_new(uint64_t file_number, const struct block_address *address);
bool block_decode(struct block *block);

static inline struct block *block_ref(struct block *block) {
    block->references++;
    return block;
}

/* Takes NULL; returns NULL. */
struct block *block_unref(struct block *block);

static inline struct row_key block_key(const struct block *block, size_t index) {
    const struct block_entry *entry = &block->entries[index];

    return (struct row_key){
        entry->space, {block->data + entry->key_at, entry->key_size}, entry->number};
}

static inline struct bytes block_payload(const struct block *block, size_t index) {
    const struct block_entry *entry = &block->entries[index];

    return (struct bytes){block->data + entry->payload_at, entry->payload_size};
}

/* The index of the first entry at or after `key`, or the count. */
size_t block_search(const struct block *block, const struct row_key *key);
