/*
 * Writes a new bbolt file, one bucket after another, each with its keys in ascending order. It
 * needs memory for one leaf, and for the first key of each leaf of the current bucket.
 *
 * Functions return 0, or a negative errno with a message. After an error, only
 * bolt_writer_deinit() may follow.
 */
#pragma once

#include "base/error.h"
#include "base/memory.h"

/* The elements of one or more pages. */
struct bolt_elements {
    struct buffer list; /* of struct element */
    struct buffer data; /* their keys and values */
};

/* Set `fd` to an empty regular file, which is borrowed, and zero the rest. */
struct bolt_writer {
    int fd;
    /* While this is set, pages are appended to it instead, and leave a hole in the file. */
    struct buffer *diverted;
    uint64_t data_pages;
    struct bolt_elements leaf, leaves, buckets;
    struct buffer page;
};

/* Adds an item to the current bucket. */
[[nodiscard]] int bolt_writer_add(struct bolt_writer *writer, struct bytes key, struct bytes value,
                                  struct failure *failure);
/* Ends the current bucket, and gives it a name. Buckets may come in any order. */
[[nodiscard]] int bolt_writer_end_bucket(struct bolt_writer *writer, const char *name,
                                         struct failure *failure);
/* Completes the file, without syncing it. */
[[nodiscard]] int bolt_writer_finish(struct bolt_writer *writer, uint64_t *ret_size,
                                     struct failure *failure);
/* Returns where in the file the next page will start. */
uint64_t bolt_writer_offset(const struct bolt_writer *writer);
void bolt_writer_deinit(struct bolt_writer *writer);

/* Writes a part of the file. */
[[nodiscard]] int bolt_write(int fd, uint64_t offset, struct bytes data, struct failure *failure);
