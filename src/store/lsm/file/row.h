/*
 * row: the unit of tables and files, its order, and its encoding.
 *
 * Each row records whether an older table or file has a row for the same key. A tombstone is needed
 * only to hide such older rows, so if the deleted row has none, its tombstone can be dropped at
 * once. A short-lived lock thus never reaches a key file.
 */
#pragma once

#include "backup/format/state_record.h"
#include "base/memory.h"

/* The numbers are part of the disk format. */
enum row_space {
    SPACE_KEYS,    /* bytes: a user's key; number: the revision at which the version ended */
    SPACE_SHARED,  /* bytes: the name of a shared record */
    SPACE_CHANGES, /* bytes: a revision, big-endian; number: the place within it */
    SPACE_SIZES,   /* number: a revision; see history_bytes_after() */
    SPACE_VALUES,  /* bytes: the user's key if the file is `by_key`; number: a value's id */
    SPACE_OWNERS,  /* bytes and number as for SPACE_VALUES; see value_file.h */
};

/* The number of a key's current version, and of a shared record. */
constexpr uint64_t ROW_CURRENT = UINT64_MAX;

/* Ordered by space, bytes and number. */
struct row_key {
    uint8_t space;
    struct bytes bytes;
    uint64_t number;
};

static inline int row_key_compare(const struct row_key *a, const struct row_key *b) {
    int order = a->space != b->space ? a->space - b->space : bytes_compare(a->bytes, b->bytes);

    return order != 0 ? order : (a->number > b->number) - (a->number < b->number);
}

/* Hashes a key without its number, so that all versions of a key have one hash. Part of the disk
 * format. */
uint32_t row_key_hash(const struct row_key *key);

/* How many leading bytes are equal. */
size_t key_common_prefix(struct bytes a, struct bytes b);

/* A key that owns its bytes. Zero-initialized is the lowest key. */
struct saved_key {
    struct row_key key;
    uint8_t *memory;
    size_t capacity;
};

void saved_key_set(struct saved_key *saved, const struct row_key *key);
/* Sets `saved` to the lowest key that sorts after every key with the same space and bytes as
 * `key`. */
void saved_key_set_after(struct saved_key *saved, const struct row_key *key);
void saved_key_deinit(struct saved_key *saved);

struct row {
    struct row_key key;
    struct state_record record; /* outside SPACE_KEYS, only the value is used */
    /* If not 0, the value is stored separately under this id, and record.value may be NULL. */
    uint64_t value_id;
    bool deleted; /* a tombstone */
    bool fresh;   /* no older table or run has a record that this row hides */
};

enum { ROW_HEADER_MAX = 64 };

/* Encodes the row's header, and returns its size. A row's payload is this header, followed by
 * row_inline_value(). */
size_t row_encode_header(const struct row *row, uint8_t ret[static ROW_HEADER_MAX]);
/* Decodes a row, which then points into `key` and `payload`. Returns false if the payload is
 * invalid. */
bool row_decode(const struct row_key *key, struct bytes payload, struct row *ret);

static inline struct bytes row_inline_value(const struct row *row) {
    return (struct bytes){row->record.value, row->value_id ? 0 : row->record.value_size};
}

/* A weight approximates bytes on disk, but does not depend on a row's neighbours. Sums of weights
 * therefore give the exact fraction of garbage. */
static inline uint64_t weight_of(size_t key_size, size_t value_size) {
    return key_size + value_size + 16;
}

static inline uint64_t row_weight(const struct row *row) {
    return weight_of(row->key.bytes.size, row_inline_value(row).size);
}

/* The weight of a row's value in a value file. */
static inline uint64_t value_weight(const struct row *row) {
    return weight_of(row->key.bytes.size, row->record.value_size);
}

/* The bytes that an old version adds to the history, including the change that ended it. */
static inline uint64_t version_bytes(size_t key_size, size_t value_size) {
    return 2 * key_size + value_size + 48;
}

/* An old version's end revision and its version_bytes(). */
struct ended_version {
    uint64_t end, bytes;
};

/* Returns the revision at which an old version, or a piece of changes, expires: it is dropped once
 * the floor reaches that revision. */
uint64_t row_end(const struct row_key *key);
/* Returns the key of a piece of changes (see state_add_changes()). The key points into *memory. */
struct row_key row_key_of_changes(uint64_t revision, uint32_t number, uint64_t *memory);
