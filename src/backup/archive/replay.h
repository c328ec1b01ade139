/*
 * Reconstructs the state at a point (a revision or a time) from an archive, and checks whole
 * archives. The directory may be written, pruned or copied meanwhile. Each damaged file is reported
 * to context->warn.
 */
#pragma once

#include "backup/archive/archive.h"
#include "backup/format/backup_context.h"
#include "cluster/cluster_ids.h"
#include "base/moment.h"

/* Describes the state that a point has selected. */
struct archive_point {
    uint64_t cluster_id;
    /* position.time is the requested time. If none was requested, it is the time of the requested
     * revision, or of the archive's end. */
    struct archive_position position;
    struct archive_position newest; /* the highest revision and the latest time of any file */
    uint64_t last_revision;         /* of this cluster, in the point's timeline or a later one */
    bool doubtful_time;       /* the point is a time, and the cluster's clock was set afterwards */
    uint64_t last_cluster_id; /* that of the archive's last timeline */
    uint64_t timeline;
    struct cluster_ids clusters; /* all that the archive has */
};

/*
 * Writes the state at the point to `fd` as a backup, in bounded memory. Without a point, it writes
 * the end of the last timeline, and warns if there are other timelines. That end is ambiguous if
 * its cluster does not replace the cluster before it.
 *
 * ERROR_NOT_FOUND: the point cannot be restored, and the failure names the nearest points that can.
 * ERROR_INVALID_ARGUMENT: the point is ambiguous, or it is a time that cannot be trusted, because
 * the cluster's clock was later set back or disagreed with the archiver's. Other errors are as in
 * backup/archive/archive.h and backup/format/backup_builder.h.
 */
[[nodiscard]] int archive_replay(const char *path, struct point point, int fd,
                                 const struct backup_context *context, struct archive_point *ret,
                                 struct failure *failure);
/* Likewise, for the last state of one cluster that can be restored, which is never ambiguous. */
[[nodiscard]] int archive_replay_end(const char *path, uint64_t cluster_id, int fd,
                                     const struct backup_context *context,
                                     struct archive_point *ret, struct failure *failure);

struct archive_totals {
    uint64_t files, bytes;
    uint64_t faults; /* damaged files, and places where files are missing */
};

/* Reads every file, so that archive_spans() then returns what can be restored. Damaged or missing
 * files are counted in ret->faults, and do not make the function fail. ERROR_NOT_FOUND: the
 * directory has no files of an archive. */
[[nodiscard]] int archive_check(struct archive *archive, const struct backup_context *context,
                                struct archive_totals *ret, struct failure *failure);

/* How many times to list the directory before a missing file counts as lost. A single listing can
 * include a new file, but miss the file that was written before it. */
enum { ARCHIVE_LISTINGS = 3 };
