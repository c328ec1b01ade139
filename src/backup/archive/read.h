/*
 * Reads single files of an archive completely, and sets their health. If an error is caused by the
 * file itself, its health becomes ARCHIVE_DAMAGED. Errors are as in backup/archive/archive.h.
 */
#pragma once

#include "backup/archive/write.h"
#include "backup/format/backup_keys.h"

/* Verifies a file of any kind. */
[[nodiscard]] int archive_verify_file(const struct archive *archive, struct archive_file *file,
                                      struct failure *failure);

/* Whether the trailer of a file of changes has the `through` position that is in the file's name.
 * Reads only the trailer, and does not set the file's health. */
bool archive_has_trailer(const struct archive *archive, struct archive_file file);

/* Receives valid changes, in the order of their revisions and times. They can be trusted only once
 * the whole file has been read. A result other than 0 ends the reading, and is returned. */
typedef int (*archive_visit)(void *data, const Raftkv__V1__Change *change, struct failure *failure);
[[nodiscard]] int archive_read_changes(const struct archive *archive, struct archive_file *file,
                                       archive_visit visit, void *data, struct failure *failure);

/* Opens a base as keys->fd, and verifies it with backup_keys_verify(). The caller closes keys->fd
 * unless it is -1. If keys->shared returns ERROR_INVALID_ARGUMENT, the base is marked as damaged,
 * so that callback must not do so for a sound base. */
[[nodiscard]] int archive_read_base(const struct archive *archive, struct archive_file *file,
                                    struct backup_keys *keys, struct failure *failure);

struct archive_reason {
    char text[ARCHIVE_REASON_MAX + 1]; /* not escaped */
};
[[nodiscard]] int archive_read_gap(const struct archive *archive, struct archive_file *file,
                                   struct archive_reason *ret, struct failure *failure);
