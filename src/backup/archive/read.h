/*
 * Reads single files of an archive completely, and sets their health. After an error, it is
 * ARCHIVE_DAMAGED if the file is at fault. Errors are as in backup/archive/archive.h.
 */
#pragma once

#include "backup/archive/write.h"
#include "backup/format/backup_keys.h"

/* Verifies a file of any kind. */
int archive_verify_file(const struct archive *archive, struct archive_file *file,
                        struct failure *failure);

/* Whether a file of changes ends as its name says. Reads nothing else, and sets no health. */
bool archive_has_trailer(const struct archive *archive, struct archive_file file);

/* Receives valid changes, in the order of their revisions and times. They can be trusted only once
 * the whole file has been read. A result other than 0 ends the reading, and is returned. */
typedef int (*archive_visit)(void *data, const Raftkv__V1__Change *change, struct failure *failure);
int archive_read_changes(const struct archive *archive, struct archive_file *file,
                         archive_visit visit, void *data, struct failure *failure);

/* Opens the file as keys->fd, which the caller closes unless it is -1, and calls
 * backup_keys_verify(). keys->shared must not return ERROR_INVALID_ARGUMENT for a sound base. */
int archive_read_base(const struct archive *archive, struct archive_file *file,
                      struct backup_keys *keys, struct failure *failure);

struct archive_reason {
    char text[ARCHIVE_REASON_MAX + 1]; /* not escaped */
};
int archive_read_gap(const struct archive *archive, struct archive_file *file,
                     struct archive_reason *ret, struct failure *failure);
