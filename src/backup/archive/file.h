/*
 * The layout of change files and gap files (docs/internals/disk-format.md): a header, records, and
 * a trailer with the checksum. Private to src/backup/archive.
 */
#pragma once

#include "backup/archive/archive.h"
#include "base/file.h"
#include "base/limits.h"
#include "proto/unpack.h"

enum {
    ARCHIVE_FORMAT = 1,
    ARCHIVE_RECORD_MAX = VALUE_SIZE_MAX + 3 * KEY_SIZE_MAX,
};

/* Returns NULL if the change may be stored in an archive. Otherwise returns the reason why not,
 * phrased as the end of a sentence. */
const char *change_fault(const Raftkv__V1__Change *change);

/* A file that is being written. */
struct file_output {
    const struct archive *archive;
    struct archive_file file;
    struct new_file temporary;
    uint32_t checksum;
    struct buffer pending;
};

/* Starts to write a file. file->through need not be set yet. Call file_output_discard() afterwards,
 * even after an error. */
[[nodiscard]] int file_output_begin(struct file_output *output, const struct archive *archive,
                                    const struct archive_file *file, struct failure *failure);
/* Appends a record, which must have 1 to ARCHIVE_RECORD_MAX bytes. */
[[nodiscard]] int file_output_add(struct file_output *output, struct bytes record,
                                  struct failure *failure);
[[nodiscard]] int file_output_finish(struct file_output *output, struct archive_position through,
                                     struct failure *failure);
/* Removes the file unless it was finished. */
void file_output_discard(struct file_output *output);

/* Opens a regular file of any kind and sets its size. Errors as for file_read(). */
[[nodiscard]] int file_open(const struct archive *archive, struct archive_file *file, int *ret,
                            struct failure *failure);

/* Marks the file as ARCHIVE_DAMAGED, sets the failure, and returns ERROR_INVALID_ARGUMENT. */
[[nodiscard]] int file_damaged(struct archive_file *file, struct failure *failure,
                               const char *format, ...) __attribute__((format(printf, 3, 4)));

/*
 * Calls `visit` for each record of the file. If `visit` returns nonzero, stops and returns that
 * result. The checksum is verified only at the end. If the file is damaged, unreadable or gone, its
 * health is set accordingly.
 */
typedef int (*file_visit)(void *data, struct bytes record, struct failure *failure);
[[nodiscard]] int file_read(const struct archive *archive, struct archive_file *file,
                            file_visit visit, void *data, struct failure *failure);
