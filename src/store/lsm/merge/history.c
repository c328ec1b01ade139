/* History files usually expire as a whole. They are rewritten only to combine small neighbours, or
 * when the floor stays within their range of revisions, and much of their content has expired. */
#include "base/journal.h"
#include "store/lsm/cursor.h"
#include "store/lsm/lookup.h"
#include "store/lsm/merge/merge.h"

enum { READ_FILES_MAX = 4 }; /* one step reads at most this many files' worth of expired data */

static int copy_rows(struct merge_step *step, size_t first, size_t count) {
    _cleanup_(lsm_cursor_deinit) struct lsm_cursor cursor = {
        .reader = step->reader, .high.space = SPACE_SIZES, .reads_once = true};
    int r;

    for (size_t i = first + count; i-- > first;)
        lsm_cursor_add_file(&cursor, &step->layout->history.items[i]);
    r = lsm_cursor_seek(&cursor, &cursor.low);
    while (r == 0) {
        if (row_end(&cursor.row.key) > step->floor)
            r = step_add_history(step, &cursor.row);
        else
            step_release_value(step, &cursor.row);
        if (r == 0)
            r = lsm_cursor_next(&cursor);
    }
    return r < 0 ? r : 0;
}

static int rewrite(struct merge_step *step, size_t first, size_t count) {
    struct file_list *history = &step->layout->history;
    int r;

    step_begin_file(step, FILE_HISTORY);
    r = copy_rows(step, first, count);
    if (r != 0)
        return r;
    while (count-- > 0)
        file_list_remove(history, first);
    return step_finish_file(step, history, first);
}

/* Prepares to drop a damaged history file, by marking the value files as uncounted. Only the
 * damaged file recorded which large values its versions used, so merge_values() must look up which
 * values are still in use. */
static void abandon(struct merge_step *step, const struct file *file) {
    _cleanup_free_ char *path = file_path(file, step->directory);
    struct journal_event event = JOURNAL_EVENT(MESSAGE_DAMAGED_HISTORY_DROPPED);

    for (size_t i = 0; file->large_values > 0 && i < step->layout->values.count; i++)
        step->layout->values.items[i].uncounted = true;
    journal_field(&event, "RAFTKV_PATH=%s", path);
    journal_with(LOG_WARNING, event.fields,
                 "Removing the damaged file %s, which holds only expired history. No data is lost, "
                 "but the disk may be failing.",
                 path);
}

int drop_expired_history(struct merge_step *step) {
    uint64_t read_max = step->reader->bytes_read + READ_FILES_MAX * step->sizes.file;
    struct file_list *history = &step->layout->history;

    for (size_t i = 0; i < history->count && step->reader->bytes_read < read_max;) {
        const struct file *file = history->items[i].file;
        int r;

        if (file->last_end > step->floor) {
            i++;
            continue;
        }
        r = file->large_values > 0 ? copy_rows(step, i, 1) : 0; /* only releases the values */
        if (file->damaged)
            abandon(step, file);
        else if (r != 0)
            return r;
        file_list_remove(history, i);
        step->changed = true;
    }
    return 0;
}

/* Estimates the expired bytes of a file, including its large values. Changes are assumed to be
 * spread evenly over the file's revisions. */
static int measure_expired(struct merge_step *step, const struct file *file, uint64_t *ret) {
    uint64_t retained;
    int r = history_bytes_after(step->reader, file, step->floor, &retained);

    *ret = file->version_bytes - retained;
    if (file->weight > file->version_bytes && step->floor >= file->first_end &&
        step->floor < file->last_end)
        *ret += (uint64_t)((double)(file->weight - file->version_bytes) *
                           (double)(step->floor - file->first_end + 1) /
                           (double)(file->last_end - file->first_end + 1));
    return r;
}

int merge_history(struct merge_step *step) {
    const struct file_list *history = &step->layout->history;
    uint64_t total = 0, garbage = 0, most = 0;
    size_t best = 0, small;

    for (size_t i = 0; i < history->count; i++) {
        const struct file *file = history->items[i].file;
        uint64_t expired;
        int r = measure_expired(step, file, &expired);

        if (r != 0)
            return r;
        if (file->damaged)
            continue;
        total += file->version_bytes > file->weight ? file->version_bytes : file->weight;
        garbage += expired;
        if (expired > most) {
            most = expired;
            best = i;
        }
    }
    if (most > 0 && step_wants_to_collect(step, garbage, total) &&
        step_has_scratch(step, history->items[best].file->weight))
        return rewrite(step, best, 1);
    small = step_count_small_files(step, history);
    return small > 0 ? rewrite(step, history->count - small, small) : 0;
}
