/*
 * input: reads transactions, exports and passwords. It never sends a request. May use output.
 *
 * A source is a file or pipe that is read piece by piece, with the line and column for messages.
 */
#pragma once

#include <stdint.h>
#include <stdio.h>

#include "base/error.h"
#include "base/memory.h"

/* A position in the input. Lines and columns start at 1, and columns count characters, not
 * bytes. */
struct place {
    uint64_t line, column;
};

enum { SOURCE_END = -1, SOURCE_BROKEN = -2 };

struct source {
    int fd;
    FILE *warnings; /* where warnings are printed; NULL discards them */
    int error;      /* the error of read(), once SOURCE_BROKEN was returned */
    bool ended;
    struct place place; /* the line and column of the next byte */
    uint64_t offset;    /* the offset of the next byte in the input, from 0 */
    /* The approximate maximum size of the input in bytes, or 0 for no limit. Reading beyond it
     * fails with EFBIG. */
    uint64_t limit;
    struct buffer buffer;
    size_t at;          /* the next byte in the buffer */
    bool is_incomplete; /* the reader has warned that keys are missing from the input */
};

/* Initializes a source that reads from `fd`. The caller still owns the descriptor. */
void source_init(struct source *source, int fd, FILE *warnings);
void source_deinit(struct source *source);
/* Skips a byte order mark, which some editors write. Returns ERROR_INVALID_ARGUMENT for an encoding
 * other than UTF-8. */
[[nodiscard]] int source_begin(struct source *source, struct failure *failure);
/* Returns the next byte without consuming it, SOURCE_END at the end of the input, or SOURCE_BROKEN
 * after a read error. */
[[nodiscard]] int source_peek(struct source *source);
/* Skips bytes that are already in the buffer. */
void source_skip(struct source *source, size_t size);
/* Skips spaces, tabs and carriage returns, and with `lines` also newlines. Returns the result of
 * source_peek(). */
int source_skip_blanks(struct source *source, bool lines);

/* Sets a failure whose message begins with the line and column, and returns ERROR_INVALID_ARGUMENT.
 * The message must not quote the input, because a misplaced word may be part of a secret value. */
[[nodiscard]] int fail_at(struct failure *failure, struct place place, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Reports input that is valid but probably not what was meant. */
void source_warn(const struct source *source, struct place place, const char *message);
