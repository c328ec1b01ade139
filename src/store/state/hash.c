/* A hash of the current content, which does not depend on how it is stored. */
#include "store/state/hash.h"

#include "base/crc32c.h"
#include "store/state/state_internal.h"

constexpr uint64_t HAS_LEASE = 1ULL << 63;

/* The finalizer of MurmurHash3: every bit of the input reaches every bit of the output. */
static uint64_t mix(uint64_t hash, uint64_t number) {
    hash = (hash ^ number) * 0xff51afd7ed558ccdULL;
    hash = (hash ^ (hash >> 33)) * 0xc4ceb9fe1a85ec53ULL;
    return hash ^ (hash >> 33);
}

uint64_t state_hash_begin(uint64_t applied_index) {
    return mix(1, applied_index);
}

uint64_t state_hash_add(uint64_t hash, const uint8_t *key, size_t key_size,
                        const struct state_record *record) {
    hash = mix(hash, key_size);
    hash = mix(hash, crc32c(0, key, key_size));
    hash = mix(hash, record->create_revision);
    hash = mix(hash, record->modify_revision);
    if (record->lease != 0)
        hash = mix(mix(hash, HAS_LEASE), record->lease);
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
    uint64_t hash = state_hash_begin(state->header.applied_index);
    int r;

    r = state_walk(state, NULL, 0, add_to_hash, &hash);
    if (r == 0)
        r = state_walk_shared(state, (struct bytes){0}, add_shared_to_hash, &hash);
    if (r == 0)
        *ret_hash = hash;
    return r;
}
