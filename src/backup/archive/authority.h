/*
 * The record of the cluster's CA. A rotation changes no data, so no file of changes shows it, and
 * the base may be a day older.
 */
#pragma once

#include "backup/archive/archive.h"

enum { ARCHIVE_FINGERPRINT_SIZE = 32 };

struct archive_authority {
    uint64_t time; /* on the cluster's clock: when the cluster reported this CA */
    uint8_t fingerprint[ARCHIVE_FINGERPRINT_SIZE];
};

/* Records `seen`, unless *recorded has the same CA and minute. Updates *recorded if that works. */
void archive_note_authority(const struct archive *archive, const struct archive_authority *seen,
                            struct archive_authority *recorded);
/* Finds the CA that the cluster had at the end of the archive at `path`. Returns false if that is
 * unknown, for example because a release without this record has continued the archive. */
bool archive_find_authority(const char *path, uint8_t ret[static ARCHIVE_FINGERPRINT_SIZE]);
