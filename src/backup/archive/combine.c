/*
 * Combines the files of each past minute, hour and day, up to a size.
 *
 * The small files are kept for another 15 minutes, so that a copy in progress still finds them.
 * They are removed only if the combined file reads back correctly.
 */
#include <errno.h>
#include <stdcountof.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "backup/archive/file.h"
#include "backup/archive/read.h"
#include "base/wall_clock.h"

enum {
    COMBINED_SIZE_MAX = 32 * 1024 * 1024,
    /* The work of one call, in bytes. Each file counts as at least FILE_COST. */
    WORK_MAX = 128 * 1024 * 1024,
    FILE_COST = 32 * 1024,
};

struct combining {
    struct archive *archive;
    uint64_t now;
    uint64_t work;
    uint64_t newest; /* the latest time in the timeline */

    /* The indexes of adjacent files that belong to one period. */
    struct buffer run;
    uint64_t run_size;
    struct failure *failure;
};

static int look_up(const struct combining *combining, struct archive_file *file, struct stat *ret) {
    const struct archive_name name = archive_name_of(file);

    if (fstatat(combining->archive->fd, name.text, ret, 0) < 0)
        return archive_fail(combining->archive, "read", name.text, errno, combining->failure);
    file->size = (uint64_t)ret->st_size;
    return 0;
}

static void count_work(struct combining *combining, uint64_t bytes) {
    combining->work += MAX(bytes, (uint64_t)FILE_COST);
}

/* ---- combining ---- */

/* Whether `a` and `b` are in the same day, hour or minute, and that period ended by `newest`. */
static bool share_period(uint64_t a, uint64_t b, uint64_t newest) {
    static const uint64_t periods[] = {24 * 3600, 3600, 60};

    for (size_t i = 0; i < countof(periods); i++)
        if (a / periods[i] == b / periods[i] && b / periods[i] < newest / periods[i])
            return true;
    return false;
}

static size_t run_count(const struct combining *combining) {
    return combining->run.size / sizeof(size_t);
}

static struct archive_file *run_file(const struct combining *combining, size_t i) {
    return &combining->archive->files[((const size_t *)combining->run.data)[i]];
}

static int copy_record(void *output, struct bytes record, struct failure *failure) {
    return file_output_add(output, record, failure);
}

/* If `written` has replaced a file of the same name, resets that file's health, which may have been
 * ARCHIVE_DAMAGED. In the archive's list, that file comes shortly before the combined files. */
static void forget_damage(const struct combining *combining, const struct archive_file *written) {
    for (struct archive_file *file = run_file(combining, 0); file > combining->archive->files;) {
        if (archive_position_compare((--file)->after, written->after) != 0)
            break;
        if (archive_same_timeline(file, written) &&
            archive_position_compare(file->through, written->through) == 0)
            file->health = ARCHIVE_UNREAD;
    }
}

static int write_run(struct combining *combining) {
    _cleanup_(file_output_discard) struct file_output output = {0};
    const struct archive *archive = combining->archive;
    const size_t count = run_count(combining);
    struct failure *failure = combining->failure;
    int r = file_output_begin(&output, archive, run_file(combining, 0), failure);

    for (size_t i = 0; r == 0 && i < count; i++) {
        r = file_read(archive, run_file(combining, i), copy_record, &output, failure);
        count_work(combining, run_file(combining, i)->size);
    }
    if (r == 0)
        r = file_output_finish(&output, run_file(combining, count - 1)->through, failure);
    if (r == 0)
        forget_damage(combining, &output.file);
    return r;
}

static int end_run(struct combining *combining) {
    int r = run_count(combining) > 1 ? write_run(combining) : 0;

    combining->run.size = combining->run_size = 0;
    return r;
}

static bool continues_run(const struct combining *combining, const struct archive_file *file) {
    const size_t count = run_count(combining);
    const struct archive_file *last = count > 0 ? run_file(combining, count - 1) : NULL;

    return last && archive_position_compare(last->through, file->after) == 0 &&
           share_period(last->through.time, file->through.time, combining->newest) &&
           combining->run_size + file->size <= COMBINED_SIZE_MAX && count < WORK_MAX / FILE_COST;
}

static int add_to_run(struct combining *combining, size_t index) {
    struct archive_file *file = &combining->archive->files[index];
    struct stat found;
    int r = file->size == 0 ? look_up(combining, file, &found) : 0;

    if (r == 0 && !continues_run(combining, file))
        r = end_run(combining);
    buffer_append(&combining->run, &index, sizeof index);
    combining->run_size += file->size;
    return r;
}

/* ---- removing ---- */

/* A file that is dated well into the future was written with a wrong clock, and must not wait for
 * that date. */
static bool is_recent(int64_t now, int64_t written) {
    const struct wall_span span = {written - ARCHIVE_COPY_SEC, written + ARCHIVE_COPY_SEC};

    return now < WALL_CLOCK_EARLIEST || wall_span_has(span, now);
}

/* Removes `file`, whose changes are all contained in `cover`. Does so only if `cover` is at least
 * ARCHIVE_COPY_SEC old and can be read. */
static int remove_covered(struct combining *combining, const struct archive_file *file,
                          struct archive_file *cover) {
    struct stat found;
    int r = look_up(combining, cover, &found);

    if (r != 0 || is_recent((int64_t)combining->now, found.st_mtime))
        return r;
    if (cover->health != ARCHIVE_SOUND) {
        count_work(combining, cover->size);
        r = archive_verify_file(combining->archive, cover, combining->failure);
    }
    count_work(combining, 0);
    return r ?: archive_remove(combining->archive, file, combining->failure);
}

static int combine_timeline(struct combining *combining, size_t first, size_t end) {
    struct archive_file *files = combining->archive->files;
    struct archive_file *cover = NULL; /* the latest file not contained in another file */
    int r = 0;

    combining->newest = files[end - 1].through.time;
    for (size_t i = first; r == 0 && i < end && combining->work < WORK_MAX; i++) {
        struct archive_file *file = &files[i];

        if (file->kind != ARCHIVE_CHANGES || file->health == ARCHIVE_DAMAGED)
            continue;
        if (cover && archive_position_compare(file->through, cover->through) <= 0) {
            r = remove_covered(combining, file, cover);
            continue;
        }
        cover = file;
        r = add_to_run(combining, i);
    }
    return r ?: end_run(combining);
}

int archive_combine(struct archive *archive, uint64_t now, struct failure *failure) {
    struct combining combining = {.archive = archive, .now = now, .failure = failure};
    int r = archive_list(archive, failure);

    for (size_t first = 0, end; r == 0 && first < archive->count; first = end) {
        end = archive_timeline_end(archive, first);
        r = combine_timeline(&combining, first, end);
    }
    buffer_deinit(&combining.run);
    return r;
}
