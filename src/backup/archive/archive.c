#include "backup/archive/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>
#include <time.h>

#include "backup/format/backup.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/shortage.h"
#include "base/starts_with.h"

#define COMPARE(a, b) (((a) > (b)) - ((a) < (b)))

int archive_position_compare(struct archive_position a, struct archive_position b) {
    return COMPARE(a.revision, b.revision) ?: COMPARE(a.time, b.time);
}

int archive_fail(const struct archive *archive, const char *action, const char *name, int error,
                 struct failure *failure) {
    enum error_code code = ERROR_INTERNAL;

    if (is_out_of_space(-error) || error == EFBIG)
        code = ERROR_NO_SPACE;
    else if (error == ENOENT)
        code = ERROR_NOT_FOUND;
    else if (error == EACCES)
        code = ERROR_PERMISSION_DENIED;
    return failure_set(failure, code, "Cannot %s %s%s%s: %s.", action, archive->path,
                       name ? "/" : "", name ?: "", strerror(error));
}

int archive_fail_empty(const struct archive *archive, struct failure *failure) {
    if (archive->count == 0)
        return failure_set(failure, ERROR_NOT_FOUND,
                           "The directory %s is not an archive. To use a backup in it, name that "
                           "file.",
                           archive->path);
    return failure_set(failure, ERROR_NOT_FOUND, "The archive %s has no base that can be read.",
                       archive->path);
}

/* ---- names ---- */

#define TIME_FORMAT "-%Y%m%dT%H%M%SZ-"

static const char *const suffixes[] = {
    [ARCHIVE_BASE] = ".base", [ARCHIVE_CHANGES] = ".changes", [ARCHIVE_GAP] = ".gap"};

static size_t append_position(struct archive_name *name, size_t size,
                              struct archive_position position) {
    const time_t time = (time_t)MIN(position.time, BACKUP_TAKEN_MAX);
    struct tm utc;

    size +=
        strftime(name->text + size, sizeof name->text - size, TIME_FORMAT, gmtime_r(&time, &utc));
    return size + (size_t)snprintf(name->text + size, sizeof name->text - size, "%" PRIu64,
                                   position.revision);
}

struct archive_name archive_name_of(const struct archive_file *file) {
    struct archive_name name;
    size_t size = (size_t)snprintf(name.text, sizeof name.text, "%" PRIu64 "-%016" PRIx64,
                                   file->timeline, file->cluster_id);

    check(file->timeline > 0);
    size = append_position(&name, size, file->after);
    if (file->kind == ARCHIVE_CHANGES)
        size = append_position(&name, size, file->through);
    snprintf(name.text + size, sizeof name.text - size, "%s", suffixes[file->kind]);
    return name;
}

/* Parses the position at the start of `text`. Returns the rest, or NULL if it is invalid. */
static const char *parse_position(const char *text, struct archive_position *ret) {
    struct tm utc = {0};
    char *rest = strptime(text, TIME_FORMAT, &utc);

    if (!rest)
        return NULL;
    ret->time = (uint64_t)timegm(&utc);
    ret->revision = strtoull(rest, &rest, 10);
    return ret->revision < BACKUP_NUMBER_LIMIT && ret->time <= BACKUP_TAKEN_MAX ? rest : NULL;
}

/* The parsing itself is lenient, but a name is accepted only if archive_name_of() reproduces it. */
bool archive_name_parse(const char *name, struct archive_file *ret) {
    struct archive_file file = {.kind = ARCHIVE_CHANGES};
    const char *rest;
    char *end;

    file.timeline = strtoull(name, &end, 10);
    if (file.timeline == 0 || file.timeline >= BACKUP_NUMBER_LIMIT || *end != '-')
        return false;
    file.cluster_id = strtoull(end + 1, &end, 16);
    rest = parse_position(end, &file.after);
    if (!rest)
        return false;
    file.through = file.after;
    if (*rest != '-')
        file.kind = strcmp(rest, suffixes[ARCHIVE_GAP]) == 0 ? ARCHIVE_GAP : ARCHIVE_BASE;
    else if (!parse_position(rest, &file.through))
        return false;
    if (file.through.revision < file.after.revision || file.through.time < file.after.time ||
        strcmp(archive_name_of(&file).text, name) != 0)
        return false;
    *ret = file;
    return true;
}

/* ---- idle time ---- */

char *archive_idle_text(const struct archive_file *file) {
    const struct archive_name name = archive_name_of(file);

    return xasprintf("%s %08" PRIx32 "\n", name.text, crc32c(0, name.text, strlen(name.text)));
}

/* The end of an earlier, longer text may follow the line. */
static bool read_idle(const struct archive *archive, struct archive_file *ret) {
    _cleanup_close_ int fd = openat(archive->fd, ARCHIVE_IDLE, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    _cleanup_free_ char *name = NULL, *expected = NULL;
    char text[ARCHIVE_NAME_SIZE + sizeof " 01234567\n"] = "";
    struct archive_file file;

    if (fd < 0 || read(fd, text, sizeof text - 1) < 0)
        return false;
    name = xasprintf("%.*s", (int)strcspn(text, " "), text);
    if (!archive_name_parse(name, &file) || file.kind != ARCHIVE_CHANGES ||
        file.through.revision != file.after.revision)
        return false;
    expected = archive_idle_text(&file);
    if (!starts_with(text, expected))
        return false;
    file.is_idle = true;
    *ret = file;
    return true;
}

static bool continues_timeline(const struct archive_file *idle, const struct buffer *found) {
    const struct archive_file *files = (const struct archive_file *)found->data;
    struct archive_position end = {0};

    for (size_t i = 0; i < found->size / sizeof *files; i++)
        if (archive_same_timeline(&files[i], idle) &&
            archive_position_compare(files[i].through, end) > 0)
            end = files[i].through;
    return end.revision > 0 && archive_position_compare(end, idle->after) == 0;
}

/* ---- listing ---- */

static int compare_files(const void *first, const void *second) {
    const struct archive_file *a = first, *b = second;
    int order = COMPARE(a->timeline, b->timeline) ?: COMPARE(a->cluster_id, b->cluster_id);

    if (order == 0)
        order = archive_position_compare(a->after, b->after);
    if (order == 0)
        order = archive_position_compare(b->through, a->through);
    return order ?: COMPARE(a->kind, b->kind);
}

static int read_names(const struct archive *archive, struct buffer *files) {
    int fd = openat(archive->fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    _cleanup_closedir_ DIR *directory = fd < 0 ? NULL : fdopendir(fd);
    const struct dirent *entry;

    if (!directory) {
        int error = errno;

        close_descriptor(&fd);
        return error;
    }
    for (errno = 0; (entry = readdir(directory)); errno = 0) {
        struct archive_file file;

        if (archive_name_parse(entry->d_name, &file))
            buffer_append(files, &file, sizeof file);
    }
    return errno;
}

int archive_list(struct archive *archive, struct failure *failure) {
    _cleanup_(buffer_deinit) struct buffer found = BUFFER_NULL;
    struct archive_file idle = {0}, *files;
    /* This comes first, so that the listing has the file that it continues. */
    const bool has_idle = !archive->ignores_idle && read_idle(archive, &idle);
    int error = read_names(archive, &found);
    size_t count;

    if (error != 0)
        return archive_fail(archive, "list", NULL, error, failure);
    if (has_idle && continues_timeline(&idle, &found))
        buffer_append(&found, &idle, sizeof idle);
    count = found.size / sizeof *files;
    files = (struct archive_file *)TAKE(found.data);
    if (count > 0)
        qsort(files, count, sizeof *files, compare_files);
    for (size_t i = 0, old = 0; i < count; i++) {
        while (old < archive->count && compare_files(&archive->files[old], &files[i]) < 0)
            old++;
        if (old < archive->count && compare_files(&archive->files[old], &files[i]) == 0 &&
            !archive->files[old].is_idle)
            files[i] = archive->files[old];
    }
    free(archive->files);
    archive->files = files;
    archive->count = count;
    return 0;
}

int archive_open(struct archive *ret, const char *path, struct failure *failure) {
    struct archive archive = {.path = xstrdup(path)};
    int r;

    archive.fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    r = archive.fd < 0 ? archive_fail(&archive, "open", NULL, errno, failure)
                       : archive_list(&archive, failure);
    if (r == 0)
        *ret = archive;
    else
        archive_deinit(&archive);
    return r;
}

void archive_deinit(struct archive *archive) {
    close_descriptor(&archive->fd);
    free(archive->path);
    free(archive->files);
    *archive = ARCHIVE_NULL;
}

/* ---- timelines and spans ---- */

/* A new timeline's number is at least the current time. If numbers started at 1, an archive that
 * was emptied would reuse numbers that still exist in its copies. */
uint64_t archive_next_timeline(const struct archive *archive, uint64_t time) {
    uint64_t last = archive->count > 0 ? archive->files[archive->count - 1].timeline : 0;

    return MAX(last + 1, time);
}

size_t archive_timeline_end(const struct archive *archive, size_t index) {
    size_t end = index + 1;

    while (end < archive->count &&
           archive_same_timeline(&archive->files[index], &archive->files[end]))
        end++;
    return end;
}

/* Collects the files from *index on, until a revision is missing between two of them, and advances
 * *index. The result is a valid span only if those files include a base. */
static struct archive_span take_span(const struct archive *archive, size_t *index, size_t end) {
    const struct archive_file *first = &archive->files[*index];
    struct archive_span span = {
        .cluster_id = first->cluster_id, .timeline = first->timeline, .last = first->after};

    for (; *index < end; ++*index) {
        const struct archive_file *file = &archive->files[*index];

        if (file->health == ARCHIVE_DAMAGED)
            continue;
        if (file->after.revision > span.last.revision) {
            span.next = file;
            break;
        }
        if (file->kind == ARCHIVE_BASE && !span.base) {
            span.base = file;
            span.first = file->after;
        }
        if (file->kind == ARCHIVE_GAP)
            span.gap = file;
        if (file->kind == ARCHIVE_CHANGES && archive_position_compare(file->through, span.last) > 0)
            span.last = file->through;
    }
    if (span.gap && span.gap->after.revision < span.last.revision)
        span.gap = NULL;
    return span;
}

struct archive_span *archive_spans(const struct archive *archive, size_t *ret_count) {
    struct buffer spans = BUFFER_NULL;

    for (size_t index = 0, end = 0; index < archive->count;) {
        struct archive_span span;

        if (index == end)
            end = archive_timeline_end(archive, index);
        if (archive->files[index].health == ARCHIVE_DAMAGED) {
            index++;
            continue;
        }
        span = take_span(archive, &index, end);
        if (span.base)
            buffer_append(&spans, &span, sizeof span);
    }
    *ret_count = spans.size / sizeof(struct archive_span);
    return (struct archive_span *)spans.data;
}
