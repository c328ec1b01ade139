#include "store/lsm/file/row.h"

#include <endian.h>
#include <sys/param.h>

#include "base/crc32c.h"
#include "base/varint.h"

enum { FLAG_DELETED = 1, FLAG_FRESH = 2, FLAG_LEASE = 4, FLAG_APART = 8 };

uint32_t row_key_hash(const struct row_key *key) {
    uint64_t sum = crc32c(key->space, key->bytes.data, key->bytes.size);

    return (uint32_t)(sum * 0x9e3779b97f4a7c15ULL >> 32);
}

size_t key_common_prefix(struct bytes a, struct bytes b) {
    size_t size = 0, limit = MIN(a.size, b.size);

    while (size + 8 <= limit && memcmp(a.data + size, b.data + size, 8) == 0)
        size += 8;
    while (size < limit && a.data[size] == b.data[size])
        size++;
    return size;
}

void saved_key_set(struct saved_key *saved, const struct row_key *key) {
    if (!saved->memory || key->bytes.size >= saved->capacity) {
        saved->capacity = key->bytes.size + 1;
        saved->memory = xrealloc(saved->memory, saved->capacity);
    }
    if (key->bytes.size > 0)
        memcpy(saved->memory, key->bytes.data, key->bytes.size);
    saved->key = (struct row_key){key->space, {saved->memory, key->bytes.size}, key->number};
}

void saved_key_set_after(struct saved_key *saved, const struct row_key *key) {
    saved_key_set(saved, key);
    saved->memory[saved->key.bytes.size++] = 0;
    saved->key.number = 0;
}

void saved_key_deinit(struct saved_key *saved) {
    free(saved->memory);
    *saved = (struct saved_key){0};
}

size_t row_encode_header(const struct row *row, uint8_t ret[static ROW_HEADER_MAX]) {
    const struct state_record *record = &row->record;
    uint8_t *at = ret;

    *at++ = (row->deleted ? FLAG_DELETED : 0) | (row->fresh ? FLAG_FRESH : 0) |
            (record->lease ? FLAG_LEASE : 0) | (row->value_id ? FLAG_APART : 0);
    if (row->key.space != SPACE_KEYS || row->deleted)
        return 1;
    at = varint_put(at, record->modify_revision);
    at = varint_put(at, record->modify_revision - record->create_revision);
    at = varint_put(at, record->version);
    if (record->lease)
        at = varint_put(at, record->lease);
    if (row->value_id)
        at = varint_put(varint_put(at, row->value_id), record->value_size);
    return (size_t)(at - ret);
}

static bool decode_record(struct bytes *rest, uint8_t flags, struct state_record *record) {
    uint64_t age;

    if (!varint_take(rest, &record->modify_revision) || !varint_take(rest, &age) ||
        !varint_take(rest, &record->version))
        return false;
    record->create_revision = record->modify_revision - age;
    return !(flags & FLAG_LEASE) || varint_take(rest, &record->lease);
}

bool row_decode(const struct row_key *key, struct bytes payload, struct row *ret) {
    uint64_t size;
    uint8_t flags;

    if (payload.size == 0)
        return false;
    flags = *payload.data++;
    payload.size--;
    ret->key = *key;
    ret->record = (struct state_record){0};
    ret->value_id = 0;
    ret->deleted = flags & FLAG_DELETED;
    ret->fresh = flags & FLAG_FRESH;
    if (key->space == SPACE_KEYS && !ret->deleted && !decode_record(&payload, flags, &ret->record))
        return false;
    if (!(flags & FLAG_APART)) {
        ret->record.value = payload.data;
        ret->record.value_size = payload.size;
        return true;
    }
    if (key->space != SPACE_KEYS || ret->deleted)
        return false;
    if (!varint_take(&payload, &ret->value_id) || !varint_take(&payload, &size))
        return false;
    ret->record.value_size = size;
    return ret->value_id != 0;
}

uint64_t row_end(const struct row_key *key) {
    uint64_t revision;

    if (key->space != SPACE_CHANGES || key->bytes.size != sizeof revision)
        return key->number;
    memcpy(&revision, key->bytes.data, sizeof revision);
    return be64toh(revision);
}

struct row_key row_key_of_changes(uint64_t revision, uint32_t number, uint64_t *memory) {
    *memory = htobe64(revision);
    return (struct row_key){SPACE_CHANGES, {(const uint8_t *)memory, sizeof *memory}, number};
}
