/*
 * revoked_set: the entries of a CRL, without a signature. A set is a buffer of entries.
 * tls/certificates/serial.h explains the serial numbers, which may also stand for names and keys.
 */
#pragma once

#include "cluster/certificate_id.h"
#include "base/memory.h"

/* Entries beyond REVOCATIONS_MAX that the removal of a user may not take, so that nodes can still
 * be revoked. They fit into ACCESS_RECORD_MAX too. */
constexpr int REVOCATIONS_RESERVED = 1000;

struct revoked_entry {
    uint64_t date; /* in seconds since 1970; not 0 */
    uint8_t serial[CERTIFICATE_SERIAL_SIZE];
    uint32_t padding; /* 0, so that sets can be compared as bytes */
};

/* Stores the serial number that stands for all certificates of a user, or of root on a machine. */
typedef void user_serial_function(const char *name, uint8_t ret[static CERTIFICATE_SERIAL_SIZE]);

static inline size_t revoked_set_count(const struct buffer *set) {
    return set->size / sizeof(struct revoked_entry);
}

static inline const struct revoked_entry *revoked_set_at(const struct buffer *set, size_t index) {
    return (const struct revoked_entry *)(const void *)set->data + index;
}

/* Call revoked_set_sort() before the next lookup. */
void revoked_set_add(struct buffer *set, const uint8_t serial[static CERTIFICATE_SERIAL_SIZE],
                     uint64_t date);
/* Also merges the entries of one serial number into that with the latest date. */
void revoked_set_sort(struct buffer *set);
/* Returns 0 if the set lacks the serial number. */
uint64_t revoked_set_date(const struct buffer *set,
                          const uint8_t serial[static CERTIFICATE_SERIAL_SIZE]);
/* Whether `set`, which must be sorted, has each entry of `other` with the same or a later date. */
bool revoked_set_covers(const struct buffer *set, const struct buffer *other);
/* Removes entries from before `date`, the oldest first, until `limit` are left. Leaves the set
 * sorted, and returns whether it is within the limit. */
bool revoked_set_shorten(struct buffer *set, size_t limit, uint64_t date);
