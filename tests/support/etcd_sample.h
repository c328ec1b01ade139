/* Writes a small database of etcd with pages of 512 bytes, for unit tests and fuzz seeds. */
#pragma once

#include "base/memory.h"

enum {
    SAMPLE_PAGE_SIZE = 512,
    SAMPLE_REVISION = 9,
    SAMPLE_LEASE = 0x77,
    SAMPLE_LARGE_VALUE = 700,
};

/* The bcrypt hash of "secret", with the lowest cost. */
#define SAMPLE_PASSWORD_HASH "$2a$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"

/*
 * Options for the sample database. The database has the keys "a" (version 2), "large", "leased" and
 * "orphan" (whose lease is missing), a key that was deleted, the user "root", and the user "app"
 * with the role "app". Authentication is on.
 */
struct etcd_sample {
    const char *storage_version; /* NULL: none, as before etcd 3.6 */
    const char *app_password;    /* NULL: SAMPLE_PASSWORD_HASH */
    /* The number of the role's permissions for single keys. The role also has one for a prefix, and
     * one that allows nothing. */
    unsigned app_permissions;
    bool bumped;  /* its last change is empty, as after --bump-revision */
    bool corrupt; /* it has etcd's alarm CORRUPT */
};

struct buffer etcd_sample_write(const struct etcd_sample *sample);
/* Makes the checksums of the meta pages fit their contents. */
void etcd_sample_seal(struct buffer *file);
