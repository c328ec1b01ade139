#include "backup/archive/route.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"

/* Whether the state at the point has all changes up to the position. */
static bool includes(struct point point, struct archive_position position) {
    return point.revision > 0 ? position.revision <= point.revision
                              : (int64_t)position.time < point.time;
}

/* Whether the state at the point has no changes after the position. */
static bool is_reached(struct point point, struct archive_position position) {
    return point.revision > 0 ? position.revision >= point.revision
                              : (int64_t)position.time >= point.time;
}

static bool holds(const struct archive_span *span, struct point point) {
    return includes(point, span->first) && is_reached(point, span->last);
}

static bool is_in_timeline(const struct archive_file *file, const struct archive_span *span) {
    return file->timeline == span->timeline && file->cluster_id == span->cluster_id;
}

struct point_text {
    char text[64];
};

static struct point_text describe(struct point point) {
    struct point_text text = {"The end of the archive"};

    if (point.revision > 0)
        snprintf(text.text, sizeof text.text, "Revision %" PRIu64, point.revision);
    else if (point.time != 0)
        snprintf(text.text, sizeof text.text, "The time %s", moment_format(point.time).text);
    return text;
}

/* ---- finding ---- */

/* Returns a span that covers the whole timeline that starts with the file at index `first`, judging
 * only by file names. The span's `base` is the timeline's first base. */
static struct archive_span timeline_extent(const struct archive *archive, size_t first) {
    const struct archive_file *files = archive->files;
    struct archive_span extent = {
        .cluster_id = files[first].cluster_id,
        .timeline = files[first].timeline,
        .first = files[first].after,
    };

    for (size_t i = first, end = archive_timeline_end(archive, first); i < end; i++) {
        if (archive_position_compare(files[i].through, extent.last) > 0)
            extent.last = files[i].through;
        if (files[i].kind == ARCHIVE_BASE && !extent.base)
            extent.base = &files[i];
    }
    return extent;
}

static struct archive_span last_extent(const struct archive *archive) {
    size_t first = archive->count - 1;

    while (first > 0 && archive_same_timeline(&archive->files[first - 1], &archive->files[first]))
        first--;
    return timeline_extent(archive, first);
}

static int refuse_ambiguous(struct point point, const struct archive_span *a,
                            const struct archive_span *b, struct failure *failure) {
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "%s is ambiguous, because the archive has it twice: in the files %" PRIu64
                       "-%016" PRIx64 "-* and %" PRIu64 "-%016" PRIx64
                       "-*. Name a %s instead, or use a directory with only one of these sets.",
                       describe(point).text, a->timeline, a->cluster_id, b->timeline, b->cluster_id,
                       point.revision > 0 ? "time" : "revision");
}

/* Fails if another timeline covers the point too. Only file names are considered, so that damage
 * cannot move the point to another timeline. A timeline of the same cluster is ignored if it has no
 * base, because an interrupted start of the archiver leaves such a timeline behind. */
static int check_unique(const struct archive *archive, const struct archive_span *span,
                        struct point point, struct failure *failure) {
    for (size_t i = 0; i < archive->count; i = archive_timeline_end(archive, i)) {
        const struct archive_span other = timeline_extent(archive, i);

        if (!is_in_timeline(&archive->files[i], span) && holds(&other, point) &&
            (other.base || other.cluster_id != span->cluster_id))
            return refuse_ambiguous(point, span, &other, failure);
    }
    return 0;
}

/* Returns a route to the point from the newest usable base of `span`, which must cover the point.
 */
static struct route route_in(const struct archive *archive, const struct archive_span *span,
                             struct point point) {
    const struct archive_file *base = span->base, *end = archive->files + archive->count;

    for (const struct archive_file *file = base; file < end && is_in_timeline(file, span); file++)
        if (file->kind == ARCHIVE_BASE && file->health != ARCHIVE_DAMAGED &&
            file->after.revision <= span->last.revision && includes(point, file->after))
            base = file;
    return (struct route){.until = point, .base = *base, .position = base->after};
}

int route_find(const struct archive *archive, struct point point, struct route *ret,
               struct failure *failure) {
    size_t count;
    _cleanup_free_ struct archive_span *spans = archive_spans(archive, &count);

    if (count > 0 && point_is_empty(point)) {
        const struct archive_span extent = last_extent(archive), *span = &spans[count - 1];

        point.revision = extent.last.revision;
        if (!is_in_timeline(span->base, &extent) || !holds(span, point))
            return ERROR_NOT_FOUND;
        *ret = route_in(archive, span, point);
        return 0;
    }
    for (size_t i = 0; i < count; i++) {
        if (!holds(&spans[i], point))
            continue;
        *ret = route_in(archive, &spans[i], point);
        return check_unique(archive, &spans[i], point, failure);
    }
    return ERROR_NOT_FOUND;
}

int route_find_end(const struct archive *archive, uint64_t cluster_id, struct route *ret) {
    size_t count;
    _cleanup_free_ struct archive_span *spans = archive_spans(archive, &count);

    while (count > 0 && spans[count - 1].cluster_id != cluster_id)
        count--;
    if (count == 0)
        return ERROR_NOT_FOUND;
    *ret = route_in(archive, &spans[count - 1],
                    (struct point){.revision = spans[count - 1].last.revision});
    return 0;
}

/* ---- following ---- */

struct archive_file *route_base(const struct archive *archive, const struct route *route) {
    for (size_t i = 0; i < archive->count; i++) {
        struct archive_file *file = &archive->files[i];

        if (file->kind == ARCHIVE_BASE && archive_same_timeline(file, &route->base) &&
            archive_position_compare(file->after, route->base.after) == 0)
            return file;
    }
    return NULL;
}

/* Returns the file that leads farthest from the route's position. The files before *index have
 * already been passed. */
static struct archive_file *next_file(const struct archive *archive, const struct route *route,
                                      size_t *index) {
    struct archive_position farthest = route->position;
    struct archive_file *best = NULL;

    for (; *index < archive->count; ++*index) {
        struct archive_file *file = &archive->files[*index];

        if (!archive_same_timeline(file, &route->base))
            continue;
        if (file->after.revision > route->position.revision)
            break;
        if (file->kind == ARCHIVE_CHANGES && file->health != ARCHIVE_DAMAGED &&
            archive_position_compare(file->through, farthest) > 0) {
            best = file;
            farthest = file->through;
        }
    }
    return best;
}

struct filter {
    const struct route *route;
    archive_visit visit;
    void *data;
};

static int filter_change(void *data, const Raftkv__V1__Change *change, struct failure *failure) {
    const struct filter *filter = data;
    const struct route *route = filter->route;

    if (change->revision <= route->position.revision ||
        !includes(route->until, (struct archive_position){change->revision, change->time}))
        return 0;
    return filter->visit(filter->data, change, failure);
}

int route_follow(struct archive *archive, struct route *route, const struct backup_context *context,
                 archive_visit visit, void *data, struct failure *failure) {
    struct filter filter = {route, visit, data};
    uint64_t bytes = 0;
    size_t index = 0;

    while (!is_reached(route->until, route->position)) {
        struct archive_file *file = next_file(archive, route, &index);
        int r = 0;

        if (!file) {
            route->blocked = true;
            return failure_set(failure, ERROR_NOT_FOUND,
                               "The changes after revision %" PRIu64 " are gone.",
                               route->position.revision);
        }
        if (visit || file->health != ARCHIVE_SOUND)
            r = archive_read_changes(archive, file, visit ? filter_change : NULL, &filter, failure);
        if (r == 0) {
            route->position = file->through;
            bytes += file->size;
            backup_show_progress(context, "reading the changes", bytes, 0);
            continue;
        }
        if (r != ERROR_NOT_FOUND) {
            route->blocked = file->health == ARCHIVE_DAMAGED;
            return r;
        }
        /* The file could not be opened. The archiver may have combined it with others, so list the
         * files again. */
        index = 0;
        r = archive_list(archive, failure);
        if (r != 0)
            return r;
    }
    return 0;
}

/* ---- refusing ---- */

/* The last span that ends before a point, and the first span that starts after it. */
struct neighbours {
    const struct archive_span *before, *after;
};

static uint64_t distance(struct point point, struct archive_position position) {
    uint64_t a = point.revision ?: (uint64_t)point.time;
    uint64_t b = point.revision ? position.revision : position.time;

    return a > b ? a - b : b - a;
}

static struct neighbours neighbours_of(const struct archive_span *spans, size_t count,
                                       struct point point) {
    struct neighbours found = {0};

    for (size_t i = 0; i < count; i++) {
        const struct archive_span *span = &spans[i];

        if (!point_is_empty(point) && !includes(point, span->first)) {
            if (!found.after || distance(point, span->first) < distance(point, found.after->first))
                found.after = span;
        } else if (point_is_empty(point) || !found.before ||
                   distance(point, span->last) <= distance(point, found.before->last)) {
            found.before = span;
        }
    }
    return found;
}

/* Appends to `routes` a route to the revision of `position`. If the span has restorable times, also
 * appends a route to the time of `position`. */
static void add_routes(const struct archive *archive, const struct archive_span *span,
                       struct archive_position position, struct route *routes, size_t *count) {
    routes[(*count)++] = route_in(archive, span, (struct point){.revision = position.revision});
    if (archive_span_has_times(span))
        routes[(*count)++] =
            route_in(archive, span, (struct point){.time = (int64_t)position.time});
}

static int verify_route(struct archive *archive, struct route *route,
                        const struct backup_context *context, struct failure *failure) {
    struct archive_file *base = route_base(archive, route);
    int r;

    if (!base)
        r = failure_set(failure, ERROR_NOT_FOUND, "The file %s is gone.",
                        archive_name_of(&route->base).text);
    else
        r = base->health == ARCHIVE_SOUND ? 0 : archive_verify_file(archive, base, failure);
    route->blocked = !base || base->health == ARCHIVE_DAMAGED;
    return r ?: route_follow(archive, route, context, NULL, NULL, failure);
}

static void describe_position(FILE *stream, const struct archive_span *span,
                              struct archive_position position) {
    fprintf(stream, "revision %" PRIu64, position.revision);
    if (archive_span_has_times(span))
        fprintf(stream, " (%s)", moment_format((int64_t)position.time).text);
}

static const char *cause_of(const struct archive *archive, struct point point,
                            struct neighbours near) {
    if (point_is_empty(point))
        return "a file is missing or damaged";
    for (size_t i = 0; i < archive->count; i = archive_timeline_end(archive, i)) {
        const struct archive_span extent = timeline_extent(archive, i);

        if (extent.base && includes(point, extent.base->after) && is_reached(point, extent.last))
            return "a file is missing or damaged";
    }
    if (near.before && near.after)
        return "it is in a gap";
    return near.before ? "the archive ends before it" : "the archive begins after it";
}

static void write_refusal(const struct archive *archive, struct point point, struct neighbours near,
                          struct failure *failure) {
    _cleanup_free_ char *text = NULL;
    size_t size;
    FILE *stream = open_memstream(&text, &size);

    check(stream);
    if (near.before)
        describe_position(stream, near.before, near.before->last);
    if (near.before && near.after)
        fputs(" and ", stream);
    if (near.after)
        describe_position(stream, near.after, archive_span_start(near.after));
    fclose(stream);
    failure_set(failure, ERROR_NOT_FOUND, "%s cannot be restored: %s. The nearest %s %s.",
                describe(point).text, cause_of(archive, point, near),
                near.before && near.after ? "points that work are" : "point that works is", text);
}

/* Sets `failure` to a refusal that names the nearest restorable points. Stores the routes to those
 * points in `routes`, for the caller to verify, and returns their number. */
static size_t draft_refusal(const struct archive *archive, struct point point,
                            struct route routes[4], struct failure *failure) {
    size_t spans_count, count = 0;
    _cleanup_free_ struct archive_span *spans = archive_spans(archive, &spans_count);
    const struct neighbours near = neighbours_of(spans, spans_count, point);

    if (near.before)
        add_routes(archive, near.before, near.before->last, routes, &count);
    if (near.after)
        add_routes(archive, near.after, archive_span_start(near.after), routes, &count);
    if (count > 0)
        write_refusal(archive, point, near, failure);
    else
        archive_fail_empty(archive, failure);
    return count;
}

int route_refuse(struct archive *archive, struct point point, const struct backup_context *context,
                 struct failure *failure) {
    for (;;) {
        struct route routes[4];
        const size_t count = draft_refusal(archive, point, routes, failure);
        struct failure why = {0};
        size_t done = 0;
        int r = 0;

        while (r == 0 && done < count)
            r = verify_route(archive, &routes[done++], context, &why);
        if (r == 0)
            return ERROR_NOT_FOUND;
        if (!routes[done - 1].blocked) {
            *failure = why;
            return r;
        }
        backup_warn(context, "%s", why.message);
    }
}
