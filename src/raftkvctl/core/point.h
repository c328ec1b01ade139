/* Turns the times that commands accept in place of a revision into revisions of the cluster. */
#pragma once

#include "base/moment.h"
#include "raftkvctl/core/invocation.h"

/* Stores the revision of a point in *ret_revision. If the point is a time, asks the cluster for the
 * revision at that time, and tells the user which it is. Returns an exit status. */
[[nodiscard]] int point_resolve(struct invocation *invocation, struct point point,
                                uint64_t *ret_revision);
/* Tells the user at which time and revision an archive was read. Prints nothing if the point was
 * given as a revision. */
void point_show_archived(struct point point, uint64_t time, uint64_t revision);
struct backup_source;
/* Tells the user which cluster the source is from, and how old it is. With `compares`, also asks
 * the connected cluster for its ID, and says if that is another one. Returns an exit status. */
[[nodiscard]] int point_show_origin(struct invocation *invocation,
                                    const struct backup_source *source, bool compares);
struct archive_point;
/* Checks that a time given by the user reliably identifies the revision `found` in an archive. It
 * does not if the cluster's clock was set after that time, or if the leader's clock now differs
 * from this machine's. A point given as a revision always passes. Call this before writing the
 * archive's data to the cluster. Returns an exit status. */
[[nodiscard]] int point_confirm_archived(struct invocation *invocation, struct point point,
                                         const struct archive_point *found);

/* Resolves the options --revision and --from-revision with point_resolve(), and sets `revision` and
 * `from_revision` in the arguments. */
[[nodiscard]] int points_resolve(struct invocation *invocation, struct arguments *arguments);
