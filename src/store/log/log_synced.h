/*
 * log_synced: the file that names the last synced record, so that a starting node can distinguish a
 * damaged end of the log from a torn write. It is overwritten after each flush, and synced later.
 * After the process was killed, this file and the log's floor file (log_files.h) together name
 * exactly the last synced record. After a power failure they may name an earlier record, but never
 * a later one.
 *
 * Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage" (FAST 2018), call this a
 * persist record. The file also names the last entry that is known to be committed
 * (docs/internals/repair.md#the-saved-commit-index). All functions return a negative errno on
 * failure.
 */
#pragma once

#include "cluster/log_position.h"
#include "store/log/log_files.h"

#define LOG_SYNCED_NAME "synced"

struct log_synced {
    uint64_t sequence;
    struct log_position committed; /* zero: unknown */
};

/* Durably puts a new file in the place of the old one, if any. */
[[nodiscard]] int log_synced_replace(const char *directory, struct log_synced synced);
/* Returns a descriptor for log_synced_write(). */
[[nodiscard]] int log_synced_open(const char *directory);
/* Overwrites the file, without syncing it. */
[[nodiscard]] int log_synced_write(int fd, struct log_synced synced);
/* -EBADMSG: the file is damaged. */
[[nodiscard]] int log_synced_read(const char *directory, struct log_synced *ret);
/* Reads the position of the last entry that is known to be committed. *ret is zero after an error,
 * or if the log belongs to another member. A `member_id` of 0 matches any member. */
[[nodiscard]] int log_synced_read_committed(const char *directory, uint64_t member_id,
                                            struct log_position *ret);
/* Raises floor->sequence to the sequence in this file. Skips that if the floor was written by a
 * release that does not keep this file. `ret_committed` may be NULL. */
[[nodiscard]] int log_synced_raise_floor(const char *directory, struct log_floor *floor,
                                         struct log_position *ret_committed);
