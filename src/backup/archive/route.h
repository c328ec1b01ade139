/*
 * Chooses the files that lead to a point, and reads them. Private to src/backup/archive.
 *
 * A route starts from the newest base before the point. Where several files overlap, it takes the
 * one that reaches farthest, or another if that one proves damaged or missing, and skips the
 * repeated changes.
 */
#pragma once

#include "backup/archive/read.h"
#include "base/moment.h"

/* A route leads from a base, through files of changes, to the point `until`. It holds no pointers,
 * so it stays valid when the directory is listed again. */
struct route {
    struct point until;
    struct archive_file base;
    struct archive_position position; /* where the files that have been read so far end */
    bool blocked;                     /* a file is damaged or gone; another route may exist */
};

/*
 * Finds a route to the point from the newest possible base. Reads no file: it judges only by file
 * names and by damage that is already known. If the point is empty, the route leads to the end of
 * the last timeline. ERROR_NOT_FOUND, without a message: there is no route. ERROR_INVALID_ARGUMENT:
 * the point is in two timelines.
 */
[[nodiscard]] int route_find(const struct archive *archive, struct point point, struct route *ret,
                             struct failure *failure);
/* Likewise, to the last revision of one cluster that can be restored. */
[[nodiscard]] int route_find_end(const struct archive *archive, uint64_t cluster_id,
                                 struct route *ret);

/* The route's base in the current list, or NULL. */
struct archive_file *route_base(const struct archive *archive, const struct route *route);
/* Passes the changes after the base, up to the point, to `visit`. They can be trusted only if the
 * result is 0. With `visit` NULL, it only verifies the files. */
[[nodiscard]] int route_follow(struct archive *archive, struct route *route,
                               const struct backup_context *context, archive_visit visit,
                               void *data, struct failure *failure);

/* Says why route_find() found nothing, and names the nearest points whose files it has verified.
 * Returns ERROR_NOT_FOUND, or the error of that verification. */
[[nodiscard]] int route_refuse(struct archive *archive, struct point point,
                               const struct backup_context *context, struct failure *failure);
