/* Removes the files of an archive that no retained point needs. */
#pragma once

#include "archive/archive.h"

/*
 * Keeps everything from the base on that a restore to `horizon` would use, or else the next one.
 * That base is verified before anything is removed. Files that have lost their base stay too, until
 * they are older than the horizon. *ret_needs_base: the newest base is damaged.
 */
int archive_expire(struct archive *archive, uint64_t horizon, bool *ret_needs_base,
                   struct failure *failure);

/* The newest base of a span that is not later than this time, or else its first one. */
struct archive_file *archive_base_by(const struct archive *archive, const struct archive_span *span,
                                     uint64_t time);
