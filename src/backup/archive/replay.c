/*
 * archive_replay() writes the cluster's state at a requested time or revision into a temporary
 * backup. It sorts the changes since the newest earlier base by key, in bounded memory, and merges
 * them with that base in one pass.
 *
 * Each archived change holds the result of a write, so a replay executes no command again. All
 * changes of a revision have the same time, so a restore never splits a transaction.
 *
 * After the cluster is rolled back or its clock is set, the same revision or time can occur twice
 * in an archive, in different timelines. The replay refuses to restore such a point, because it
 * cannot know which one is meant. It refuses even if only one of the two timelines is intact.
 *
 * When a client retries a write in a session, the cluster returns the stored answer instead of
 * writing again. An archive does not hold these answers, so after a restore a retried write could
 * take effect twice. The replay therefore turns each session into a plain lease: its keys remain,
 * but clients can no longer write in that session.
 */
#include "backup/archive/replay.h"

#include <inttypes.h>
#include <sys/param.h>

#include "backup/archive/merge.h"
#include "backup/archive/route.h"
#include "backup/archive/skew.h"
#include "base/cleanup.h"
#include "base/released_phrases.h"
#include "base/starts_with.h"

/* One attempt to replay the archive, along one route. */
struct replay {
    struct merge merge;
    struct backup_keys base;
    struct archive_position last; /* of the last change, or else of the base */
};

static void replay_deinit(struct replay *replay) {
    close_descriptor(&replay->base.fd);
    backup_keys_deinit(&replay->base);
    merge_deinit(&replay->merge);
}

static int take_change(void *data, const Raftkv__V1__Change *change, struct failure *failure) {
    struct replay *replay = data;

    replay->last = (struct archive_position){change->revision, change->time};
    return merge_add_change(&replay->merge, change, failure);
}

static int write_backup(struct replay *replay, int fd, struct failure *failure) {
    struct backup_header header = replay->base.summary.header;

    header.snapshot.index = replay->last.revision;
    header.snapshot.protocol = MAX(header.snapshot.protocol, (uint32_t)PROTOCOL_V5);
    header.taken = replay->last.time;
    header.stale = false;
    return merge_write(&replay->merge, &replay->base, &header, fd, failure);
}

/* Finds the last span before the timeline of `base` that is of another cluster, or else the last
 * span before that timeline. */
static bool find_earlier_span(const struct archive *archive, const struct archive_file *base,
                              struct archive_span *ret) {
    size_t count;
    _cleanup_free_ struct archive_span *spans = archive_spans(archive, &count);
    const struct archive_span *other = NULL;

    for (size_t i = 0; i < count; i++)
        if (spans[i].timeline < base->timeline &&
            (!other || other->cluster_id == base->cluster_id ||
             spans[i].cluster_id != base->cluster_id))
            other = &spans[i];
    if (other)
        *ret = *other;
    return other;
}

/* The newest cluster may come from a node that has lost its data and created an empty one. So its
 * end is the default point only if it replaces the cluster before it. */
static int check_default_point(const struct archive *archive, const struct route *route,
                               const struct backup_header *header, struct failure *failure) {
    struct archive_span other;

    if (!find_earlier_span(archive, &route->base, &other) ||
        other.cluster_id == route->base.cluster_id ||
        cluster_ids_have(&header->replaces, other.cluster_id))
        return 0;
    return failure_set(
        failure, ERROR_INVALID_ARGUMENT,
        "The archive's end is ambiguous: cluster %016" PRIx64 " ends at revision %" PRIu64
        " (%s), but does not replace cluster %016" PRIx64 ", which ends at revision %" PRIu64
        " (%s). Name a revision or a time; \"raftkvctl check\" lists them.",
        route->base.cluster_id, route->position.revision,
        moment_format((int64_t)route->position.time).text, other.cluster_id, other.last.revision,
        moment_format((int64_t)other.last.time).text);
}

/* Writes the state at the end of the route to `fd`. Writes nothing if the route is blocked.
 * `is_default`: no point was named. */
static int replay_route(struct archive *archive, struct route *route, bool is_default, int fd,
                        const struct backup_context *context, struct archive_position *ret,
                        struct failure *failure) {
    _cleanup_(replay_deinit) struct replay replay = {
        .base = {.context = context, .shared = merge_add_shared},
        .last = route->base.after,
    };
    struct archive_file *base = route_base(archive, route);
    int r;

    merge_init(&replay.merge, context);
    replay.base.data = &replay.merge;
    r = archive_read_base(archive, base, &replay.base, failure);
    route->blocked = base->health == ARCHIVE_DAMAGED;
    if (r == 0)
        r = route_follow(archive, route, context, take_change, &replay, failure);
    if (r == 0 && is_default)
        r = check_default_point(archive, route, &replay.base.summary.header, failure);
    if (r != 0)
        return r;
    if (route->until.revision > 0)
        replay.last.revision = route->until.revision;
    else
        replay.last.time = (uint64_t)route->until.time;
    *ret = replay.last;
    return write_backup(&replay, fd, failure);
}

static struct archive_position newest_of(const struct archive *archive) {
    struct archive_position newest = {0};

    for (size_t i = 0; i < archive->count; i++) {
        newest.revision = MAX(newest.revision, archive->files[i].through.revision);
        newest.time = MAX(newest.time, archive->files[i].through.time);
    }
    return newest;
}

static uint64_t last_revision_of(const struct archive *archive, const struct archive_file *base) {
    uint64_t last = 0;

    for (const struct archive_file *file = archive->files; file < archive->files + archive->count;
         file++)
        if (file->cluster_id == base->cluster_id && file->timeline >= base->timeline)
            last = MAX(last, file->through.revision);
    return last;
}

/* Warns if the archive has timelines before that of `base`. */
static void warn_of_other_timelines(const struct archive *archive, const struct archive_file *base,
                                    const struct backup_context *context) {
    struct archive_span other;

    if (!find_earlier_span(archive, base, &other))
        return;
    backup_warn(
        context,
        "The archive holds several %s. This is the end of the newest, with cluster ID %016" PRIx64
        ". An earlier one, with cluster ID %016" PRIx64 ", ends at revision %" PRIu64
        " (%s). To use another, name one of its times or revisions; \"raftkvctl check\" lists "
        "them.",
        other.cluster_id == base->cluster_id ? "timelines, with gaps between them" : "clusters",
        base->cluster_id, other.cluster_id, other.last.revision,
        moment_format((int64_t)other.last.time).text);
}

/* ---- steps of the clock ---- */

static bool is_clock_step(const struct archive *archive, struct archive_file *file) {
    struct archive_reason reason;
    struct failure failure;

    return file->kind == ARCHIVE_GAP && archive_read_gap(archive, file, &reason, &failure) == 0 &&
           starts_with(reason.text, CLOCK_WAS_SET);
}

/* Finds the last time that the cluster's clock was set after the base. Returns the time at which
 * the archive continued afterwards, or UINT64_MAX if no file follows. Returns 0 if the clock was
 * not set. */
static uint64_t time_after_steps(const struct archive *archive, const struct archive_file *base) {
    for (size_t i = archive->count; i-- > 0 && archive->files[i].timeline >= base->timeline;) {
        size_t next;

        if (!is_clock_step(archive, &archive->files[i]))
            continue;
        next = archive_timeline_end(archive, i);
        return next < archive->count ? archive->files[next].after.time : UINT64_MAX;
    }
    return 0;
}

/*
 * Checks a requested time against later steps of the cluster's clock. A step causes a warning,
 * because the clock may have been wrong before it. The time is refused as ambiguous if the clock
 * was set back to before the end of the route's files.
 */
static int check_time(const struct archive *archive, const struct route *route, uint64_t revision,
                      const struct backup_context *context, bool *ret_doubtful,
                      struct failure *failure) {
    const uint64_t continued = route->until.time ? time_after_steps(archive, &route->base) : 0;

    *ret_doubtful = continued > 0;
    if (continued == 0)
        return 0;
    if (route->position.time > continued)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The time %s is ambiguous, because the cluster's clock was later set "
                           "back to %s. Name a revision instead. If the clock was right until "
                           "then, it is %" PRIu64 ".",
                           moment_format(route->until.time).text,
                           moment_format((int64_t)continued).text, revision);
    backup_warn(
        context,
        "The cluster's clock was set after %s. If it was wrong until then, revision %" PRIu64
        " is the data of another time.",
        moment_format(route->until.time).text, revision);
    return 0;
}

/* ---- clocks that disagree ---- */

/* The revisions that were current at the start (`first`) and end (`last`) of a time interval. */
struct interval {
    uint64_t from_time;
    uint64_t first, last;
};

static int extend_interval(void *data, const Raftkv__V1__Change *change, struct failure *) {
    struct interval *interval = data;

    if (change->time < interval->from_time)
        interval->first = change->revision;
    interval->last = change->revision;
    return 0;
}

/* Finds the revisions at the times `from` and `to`. Returns false unless the timeline of `base`
 * covers both times. */
static bool find_interval(struct archive *archive, const struct archive_file *base, int64_t from,
                          int64_t to, const struct backup_context *context, struct interval *ret) {
    struct failure ignored;
    struct route route;

    if (from <= 0 || route_find(archive, (struct point){.time = from}, &route, &ignored) != 0 ||
        !archive_same_timeline(&route.base, base))
        return false;
    route.until.time = to;
    *ret = (struct interval){(uint64_t)from, route.position.revision, route.position.revision};
    return route_follow(archive, &route, context, extend_interval, ret, &ignored) == 0;
}

/* Refuses a time that selects different revisions by the leader's clock and by the archiver's.
 * Either of the two clocks may have been wrong. */
static int check_skew(struct archive *archive, const struct route *route, uint64_t revision,
                      const struct backup_context *context, struct failure *failure) {
    const int64_t time = route->until.time;
    _cleanup_free_ char *other = NULL;
    struct archive_skew skew = {0};
    struct interval interval;
    int r = 0;

    if (time > 0)
        r = archive_find_skew(archive, route->base.timeline, (uint64_t)time, &skew, failure);
    if (r != 0 || skew.seconds == 0)
        return r;
    if (!find_interval(archive, &route->base, time + MIN(skew.seconds, 0),
                       time + MAX(skew.seconds, 0), context, &interval))
        other = xstrdup("the archive does not have that time");
    else if (interval.first != interval.last)
        other = xasprintf("it is %" PRIu64, skew.seconds < 0 ? interval.first : interval.last);
    else
        return 0;
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "The time %s is not certain, because the leader's clock was %jd s %s the "
                       "archiver's. Name a revision instead. By the leader's clock, it is %" PRIu64
                       ". By the archiver's, %s.",
                       moment_format(time).text, imaxabs(skew.seconds),
                       skew.seconds > 0 ? "ahead of" : "behind", revision, other);
}

/* ---- replaying ---- */

static int find_route(struct archive *archive, struct point point,
                      const struct backup_context *context, struct route *ret,
                      struct failure *failure) {
    for (int listings = 1;; listings++) {
        int r = route_find(archive, point, ret, failure);

        if (r != ERROR_NOT_FOUND)
            return r;
        if (listings == ARCHIVE_LISTINGS)
            return route_refuse(archive, point, context, failure);
        r = archive_list(archive, failure);
        if (r != 0)
            return r;
    }
}

static struct archive_point describe_point(const struct archive *archive, const struct route *route,
                                           struct archive_position position) {
    struct archive_point point = {
        .cluster_id = route->base.cluster_id,
        .position = position,
        .newest = newest_of(archive),
        .last_revision = last_revision_of(archive, &route->base),
        .last_cluster_id = archive->files[archive->count - 1].cluster_id,
        .timeline = route->base.timeline,
    };

    for (size_t i = 0; i < archive->count; i++)
        cluster_ids_add(&point.clusters, archive->files[i].cluster_id);
    return point;
}

int archive_replay(const char *path, struct point point, int fd,
                   const struct backup_context *context, struct archive_point *ret,
                   struct failure *failure) {
    _cleanup_(archive_deinit) struct archive archive = ARCHIVE_NULL;
    struct archive_position position;
    struct route route;
    bool doubtful;
    int r = archive_open(&archive, path, failure);

    /* Each blocked route rules out a file, so this loop ends. */
    for (;;) {
        if (r == 0)
            r = find_route(&archive, point, context, &route, failure);
        if (r != 0)
            return r;
        r = replay_route(&archive, &route, point_is_empty(point), fd, context, &position, failure);
        if (!route.blocked)
            break;
        backup_warn(context, "%s", failure->message);
        r = 0;
    }
    if (r == 0)
        r = check_skew(&archive, &route, position.revision, context, failure);
    if (r == 0)
        r = check_time(&archive, &route, position.revision, context, &doubtful, failure);
    if (r != 0)
        return r;
    if (point_is_empty(point)) {
        position.time = route.position.time;
        warn_of_other_timelines(&archive, &route.base, context);
    }
    *ret = describe_point(&archive, &route, position);
    ret->doubtful_time = doubtful;
    return 0;
}

int archive_replay_end(const char *path, uint64_t cluster_id, int fd,
                       const struct backup_context *context, struct archive_point *ret,
                       struct failure *failure) {
    _cleanup_(archive_deinit) struct archive archive = ARCHIVE_NULL;
    struct archive_position position;
    struct route route;
    int r = archive_open(&archive, path, failure);

    if (r != 0)
        return r;
    do {
        if (route_find_end(&archive, cluster_id, &route) != 0)
            return archive_fail_empty(&archive, failure);
        r = replay_route(&archive, &route, false, fd, context, &position, failure);
    } while (route.blocked);
    if (r == 0)
        *ret = describe_point(&archive, &route, position);
    return r;
}
