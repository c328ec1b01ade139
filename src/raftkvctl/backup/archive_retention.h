/* Removes the files of an archive that are not needed to restore any point within the retention
 * period. */
#pragma once

#include "backup/archive/archive.h"

/* Records that no archiver ran between the times `from` and `to`, so that this pause does not count
 * toward the age at which files expire. `timeline` is that of the files around the pause (struct
 * archive_file). */
[[nodiscard]] int archive_write_pause(const struct archive *archive, uint64_t timeline,
                                      uint64_t from, uint64_t to, struct failure *failure);

/*
 * Removes the archive's expired files. `seconds` is the retention period, counted back from the end
 * of the archive. Files that are needed to restore a point in that period stay.
 *
 * The function picks the base backup from which the start of the period can be restored, or else
 * the first base after that start. It verifies that base, and only then removes the files before
 * it. If the base is damaged, the function marks it as such and picks another.
 *
 * Files of changes whose base is missing stay until they are older than the retention period,
 * because that base may be put back.
 */
[[nodiscard]] int archive_expire(struct archive *archive, uint64_t seconds,
                                 struct failure *failure);

/* Returns the newest base backup at or before `time` within `span`, a period that the archive can
 * restore without a gap. If all its bases are later, returns the first one. */
struct archive_file *archive_base_by(const struct archive *archive, const struct archive_span *span,
                                     uint64_t time);
