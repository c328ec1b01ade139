/*
 * bolt: reads the B+ trees of a bbolt file, version 2, from a little-endian machine. It trusts
 * nothing in the file, needs memory for one value and a few pages, and reads no more pages in one
 * walk than the file has. Buckets within buckets, which etcd does not use, are refused.
 *
 * Errors come with a message: ERROR_INVALID_ARGUMENT for damage, or a negative errno.
 */
#pragma once

#include "base/error.h"
#include "base/memory.h"

enum {
    BOLT_KEY_MAX = 32768,
    BOLT_VALUE_MAX = 64 * 1024 * 1024, /* raftkv's own limit; bbolt allows 2 GiB */
};

struct bolt {
    int fd;
    uint32_t page_size;
    uint64_t pages; /* in use; the file may be longer */
    uint64_t root;
    bool lost_meta; /* one of the two meta pages is damaged, and it may have been the newer one */
};

/* An item of a bucket, valid during a visit. */
struct bolt_item {
    struct bytes key, value;
    uint64_t offset; /* of the value, in the file */
};

/* A result other than 0 ends the walk. */
typedef int bolt_visitor(void *data, const struct bolt_item *item, struct failure *failure);

/* Whether a file that starts with these bytes may be a bbolt file. */
bool bolt_matches(struct bytes head);
/* Opens the database in the first `size` bytes of the file. Borrows `fd`. */
[[nodiscard]] int bolt_open(struct bolt *ret, int fd, uint64_t size, struct failure *failure);

/* Visits the buckets in the order of their names. Each is passed as an item whose key is its name.
 */
[[nodiscard]] int bolt_walk_buckets(const struct bolt *bolt, bolt_visitor *visit, void *data,
                                    struct failure *failure);
/* Visits the items of a bucket from bolt_walk_buckets(), in key order. */
[[nodiscard]] int bolt_walk_bucket(const struct bolt *bolt, const struct bolt_item *bucket,
                                   bolt_visitor *visit, void *data, struct failure *failure);
/* Visits the items of the named bucket in key order. A bucket that does not exist is empty. */
[[nodiscard]] int bolt_walk(const struct bolt *bolt, const char *name, bolt_visitor *visit,
                            void *data, struct failure *failure);

/* Replaces the contents of the buffer with a part of the file. */
[[nodiscard]] int bolt_read(int fd, uint64_t offset, size_t size, struct buffer *buffer,
                            struct failure *failure);
/* Sets the failure "... is damaged at byte N: ", followed by the formatted text. Returns
 * ERROR_INVALID_ARGUMENT. */
int bolt_damaged(struct failure *failure, uint64_t offset, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
