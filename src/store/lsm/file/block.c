#include "store/lsm/file/block.h"

#include "base/check.h"

enum { BLOCK_SIZE_MAX = 64 * 1024 * 1024 };

size_t block_address_encode(const struct block_address *address,
                            uint8_t ret[static BLOCK_ADDRESS_MAX]) {
    uint8_t *at = varint_put(varint_put(ret, address->offset), address->size);

    return (size_t)(varint_put(varint_put(at, address->count), address->key_bytes) - ret);
}

bool block_address_decode(struct bytes *rest, struct block_address *ret) {
    return varint_take(rest, &ret->offset) && varint_take(rest, &ret->size) &&
           varint_take(rest, &ret->count) && varint_take(rest, &ret->key_bytes) &&
           ret->size <= BLOCK_SIZE_MAX && ret->key_bytes <= BLOCK_SIZE_MAX && ret->count > 0 &&
           ret->count <= ret->size / 4;
}

void block_builder_add(struct block_builder *builder, const struct row_key *key,
                       size_t payload_size) {
    size_t shared = builder->count > 0 ? key_common_prefix(builder->last.key.bytes, key->bytes) : 0;
    size_t suffix = key->bytes.size - shared;
    uint8_t *at = buffer_reserve(&builder->data, 1 + 4 * VARINT_SIZE_MAX + suffix);

    check(key->bytes.size <= UINT16_MAX);
    *at++ = key->space;
    at = varint_put(varint_put(at, shared), suffix);
    at = varint_put(at, key->number + 1); /* so ROW_CURRENT takes one byte */
    at = varint_put(at, payload_size);
    if (suffix > 0)
        memcpy(at, key->bytes.data + shared, suffix);
    builder->data.size = (size_t)(at - builder->data.data) + suffix;
    builder->count++;
    builder->key_bytes += key->bytes.size;
    saved_key_set(&builder->last, key);
}

void block_builder_reset(struct block_builder *builder) {
    builder->data.size = 0;
    builder->count = builder->key_bytes = 0;
}

void block_builder_deinit(struct block_builder *builder) {
    buffer_deinit(&builder->data);
    saved_key_deinit(&builder->last);
}

struct block *block_new(uint64_t file_number, const struct block_address *address) {
    size_t header = sizeof(struct block) + address->count * sizeof(struct block_entry);
    size_t memory = header + address->size + address->key_bytes;
    struct block *block = xmalloc(memory);

    *block = (struct block){
        .references = 1,
        .memory = memory,
        .file_number = file_number,
        .address = *address,
        .data = (uint8_t *)block + header,
    };
    return block;
}

struct block *block_unref(struct block *block) {
    if (block && --block->references == 0)
        free(block);
    return NULL;
}

static bool decode_entry(struct block *block, struct bytes *rest,
                         const struct block_entry *previous, struct block_entry *entry) {
    uint64_t key_at = (uint64_t)previous->key_at + previous->key_size;
    struct stored_entry stored;
    uint64_t key_size;

    if (!stored_entry_take(rest, &stored) || stored.shared > previous->key_size)
        return false;
    key_size = stored.shared + stored.suffix.size;
    if (key_size > UINT16_MAX || key_at + key_size > block->address.size + block->address.key_bytes)
        return false;
    memmove(block->data + key_at, block->data + previous->key_at, stored.shared);
    memmove(block->data + key_at + stored.shared, stored.suffix.data, stored.suffix.size);
    *entry = (struct block_entry){
        .number = stored.number,
        .key_at = (uint32_t)key_at,
        .payload_at = (uint32_t)(stored.payload.data - block->data),
        .payload_size = (uint32_t)stored.payload.size,
        .key_size = (uint16_t)key_size,
        .space = (uint8_t)stored.space,
    };
    return true;
}

bool block_decode(struct block *block) {
    const struct block_entry start = {.key_at = (uint32_t)block->address.size};
    struct bytes rest = {block->data, block->address.size};

    for (size_t i = 0; i < block->address.count; i++)
        if (!decode_entry(block, &rest, i > 0 ? &block->entries[i - 1] : &start,
                          &block->entries[i]))
            return false;
    return block->address.count == 0 || rest.size == 0;
}

size_t block_search(const struct block *block, const struct row_key *key) {
    size_t low = 0, high = block->address.count;

    while (low < high) {
        size_t middle = (low + high) / 2;
        struct row_key found = block_key(block, middle);

        if (row_key_compare(&found, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}
