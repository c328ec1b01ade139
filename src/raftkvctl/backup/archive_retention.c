#include "raftkvctl/backup/archive_retention.h"

#include <errno.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#include "backup/archive/read.h"
#include "backup/archive/skew.h"
#include "backup/archive/write.h"
#include "base/cleanup.h"
#include "raftkvctl/output/notice.h"

/* ---- the age of a point ---- */

/*
 * The age of the points in an archive is computed without trusting any wall clock. While the
 * archiver runs, it checks the cluster's time against its own monotonic clock. It records each
 * period in which it was not running as an empty file, a pause. Pauses do not count toward the age.
 */

/* The point before which files are expired. It covers all earlier timelines, and `timeline` itself
 * up to `time`. */
struct archive_horizon {
    uint64_t timeline, time;
};

static bool archive_is_expired(struct archive_horizon horizon, uint64_t timeline, uint64_t time) {
    return timeline != horizon.timeline ? timeline < horizon.timeline : time <= horizon.time;
}

struct pause {
    uint64_t timeline, from, to;
};

static char *name_of(struct pause pause) {
    return xasprintf("%" PRIu64 "-%" PRIu64 "-%" PRIu64 ".pause", pause.timeline, pause.from,
                     pause.to);
}

static bool parse_name(const char *name, struct pause *ret) {
    _cleanup_free_ char *expected = NULL;
    struct pause pause;
    char *end;

    pause.timeline = strtoull(name, &end, 10);
    pause.from = *end == '-' ? strtoull(end + 1, &end, 10) : 0;
    pause.to = *end == '-' ? strtoull(end + 1, &end, 10) : 0;
    expected = name_of(pause);
    if (strcmp(name, expected) != 0 || pause.from >= pause.to)
        return false;
    *ret = pause;
    return true;
}

int archive_write_pause(const struct archive *archive, uint64_t timeline, uint64_t from,
                        uint64_t to, struct failure *failure) {
    _cleanup_free_ char *name = name_of((struct pause){timeline, from, to});

    return archive_write_empty(archive, name, failure);
}

static int latest_end_first(const void *first, const void *second) {
    const struct pause *a = first, *b = second;

    return (a->to < b->to) - (a->to > b->to);
}

static int list_pauses(const struct archive *archive, struct buffer *pauses,
                       struct failure *failure) {
    _cleanup_closedir_ DIR *directory = opendir(archive->path);
    const struct archive_horizon start = {archive->files[0].timeline, archive->files[0].after.time};
    const struct dirent *entry;
    struct archive_skew skew;
    struct pause pause;

    if (!directory)
        return archive_fail(archive, "list", NULL, errno, failure);
    for (errno = 0; (entry = readdir(directory)); errno = 0) {
        if (archive_skew_parse(entry->d_name, &skew) && skew.timeline < start.timeline)
            (void)unlinkat(archive->fd, entry->d_name, 0);
        if (!parse_name(entry->d_name, &pause))
            continue;
        if (archive_is_expired(start, pause.timeline, pause.to))
            (void)unlinkat(archive->fd, entry->d_name, 0);
        else
            buffer_append(pauses, &pause, sizeof pause);
    }
    if (errno != 0)
        return archive_fail(archive, "list", NULL, errno, failure);
    if (pauses->size > 0)
        qsort(pauses->data, pauses->size / sizeof pause, sizeof pause, latest_end_first);
    return 0;
}

/* Moves *time back by up to *seconds, but not before `start`, and subtracts the distance from
 * *seconds. */
static void count_back(uint64_t start, uint64_t *time, uint64_t *seconds) {
    uint64_t counted = MIN(*seconds, *time - MIN(*time, start));

    *time -= counted;
    *seconds -= counted;
}

/* Sets *ret to the last point that is at least `seconds` older than the end of the archive, or to
 * all zeros if there is none. The archive's files must have been listed. Also removes the records
 * of pauses and of clock differences (skews) that precede all files. */
static int archive_find_horizon(const struct archive *archive, uint64_t seconds,
                                struct archive_horizon *ret, struct failure *failure) {
    _cleanup_(buffer_deinit) struct buffer list = BUFFER_NULL;
    int r = archive->count > 0 ? list_pauses(archive, &list, failure) : 0;
    const struct pause *pauses = (const struct pause *)list.data;

    if (r != 0)
        return r;
    for (size_t end = archive->count; end > 0;) {
        const uint64_t timeline = archive->files[end - 1].timeline;
        uint64_t start = 0, time = 0;

        for (; end > 0 && archive->files[end - 1].timeline == timeline; end--) {
            start = archive->files[end - 1].after.time;
            time = MAX(time, archive->files[end - 1].through.time);
        }
        for (size_t i = 0; i < list.size / sizeof *pauses; i++) {
            if (pauses[i].timeline != timeline)
                continue;
            count_back(MAX(start, pauses[i].to), &time, &seconds);
            if (seconds > 0)
                time = MIN(time, pauses[i].from);
        }
        count_back(start, &time, &seconds);
        if (seconds == 0) {
            *ret = (struct archive_horizon){timeline, time};
            return 0;
        }
    }
    *ret = (struct archive_horizon){0};
    return 0;
}

/* ---- expiry ---- */

struct archive_file *archive_base_by(const struct archive *archive, const struct archive_span *span,
                                     uint64_t time) {
    struct archive_file *found = &archive->files[span->base - archive->files];

    for (struct archive_file *file = archive->files; file < archive->files + archive->count; file++)
        if (file->kind == ARCHIVE_BASE && file->health != ARCHIVE_DAMAGED &&
            archive_same_timeline(file, found) && file > found && file->through.time <= time &&
            file->through.revision <= span->last.revision)
            found = file;
    return found;
}

/* Returns the oldest base backup that must be kept, or NULL if the archive has no base. */
static struct archive_file *find_oldest_needed(const struct archive *archive,
                                               struct archive_horizon horizon) {
    size_t count, i = 0;
    _cleanup_free_ struct archive_span *spans = archive_spans(archive, &count);

    if (count == 0)
        return NULL;
    while (i + 1 < count && archive_is_expired(horizon, spans[i].timeline, spans[i].last.time))
        i++;
    if (spans[i].timeline == horizon.timeline)
        return archive_base_by(archive, &spans[i], horizon.time);
    return archive_base_by(archive, &spans[i],
                           spans[i].timeline < horizon.timeline ? UINT64_MAX : 0);
}

static bool precedes(const struct archive_file *file, const struct archive_file *base) {
    if (!archive_same_timeline(file, base))
        return file->timeline < base->timeline;
    return archive_position_compare(file->through, base->through) < 0;
}

/* Returns how many files at the start of the archive's list are candidates for removal. Of these,
 * the caller removes only those that precede `base`. Changes whose own base is missing are kept
 * until they expire, because that base may be put back. */
static size_t count_old_files(const struct archive *archive, const struct archive_file *base,
                              struct archive_horizon horizon) {
    size_t first = 0;

    if (archive_is_expired(horizon, base->timeline, base->through.time))
        return archive->count;
    while (!archive_same_timeline(&archive->files[first], base)) {
        size_t end = archive_timeline_end(archive, first);

        for (size_t i = first; i < end; i++)
            if (!archive_is_expired(horizon, archive->files[i].timeline,
                                    archive->files[i].through.time))
                return first;
        first = end;
    }
    return first;
}

static bool has_expired_files(const struct archive *archive, const struct archive_file *base,
                              struct archive_horizon horizon) {
    for (size_t i = count_old_files(archive, base, horizon); i-- > 0;)
        if (precedes(&archive->files[i], base))
            return true;
    return false;
}

/* Removes the expired files that precede `base`. Base backups are removed first, so that an
 * interruption cannot leave a base without its changes. */
static int remove_before(const struct archive *archive, const struct archive_file *base,
                         struct archive_horizon horizon, struct failure *failure) {
    static const enum archive_kind order[] = {ARCHIVE_BASE, ARCHIVE_CHANGES, ARCHIVE_GAP};
    size_t count = count_old_files(archive, base, horizon), removed = 0;

    for (size_t k = 0; k < countof(order); k++) {
        for (size_t i = 0; i < count; i++) {
            int r;

            if (archive->files[i].kind != order[k] || !precedes(&archive->files[i], base))
                continue;
            r = archive_remove(archive, &archive->files[i], failure);
            if (r != 0)
                return r;
            removed++;
        }
    }
    service_log(LOG_INFO, NULL, "Removed %zu expired files. The oldest base is now %s.", removed,
                archive_name_of(base).text);
    return 0;
}

int archive_expire(struct archive *archive, uint64_t seconds, struct failure *failure) {
    struct archive_horizon horizon = {0};
    struct archive_file *base;
    int r = archive_find_horizon(archive, seconds, &horizon, failure);

    if (r != 0)
        return r;

    while ((base = find_oldest_needed(archive, horizon)) &&
           has_expired_files(archive, base, horizon)) {
        r = archive_verify_file(archive, base, failure);
        if (r == 0)
            return remove_before(archive, base, horizon, failure);
        if (base->health != ARCHIVE_DAMAGED)
            return r;
        service_log(LOG_ERR, MESSAGE_ARCHIVE_FAILING,
                    "Keeping older files, because a base is damaged: %s", failure->message);
    }
    return 0;
}
