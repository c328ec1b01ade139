/* log_check: verifies the files of an open log on the disk, without Berkeley DB. On any thread. */
#pragma once

#include <sys/types.h>

#include "base/memory.h"
#include "store/log/log.h"

/* Whether `data` consists of a file header followed by whole, intact records. `data` is the start
 * of the log file with the number `file`. */
bool log_check_records(uint32_t file, struct bytes data);

/* Set position.file and zero the rest. */
struct log_check {
    struct position position; /* of the next record */
    uint64_t sequence;        /* of the previous record; 0: none */
    bool finished;
};

/*
 * Verifies about `budget` more bytes of a file, up to `end` from log_store_durable_end(). Returns
 * the number of bytes that it has read, or a negative errno; -EBADMSG: the file is damaged.
 */
ssize_t log_check_continue(const char *directory, struct log_check *check, struct position end,
                           size_t budget);
