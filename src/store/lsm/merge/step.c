#include "store/lsm/merge/step.h"

#include <sys/param.h>
#include <unistd.h>

#include "base/check.h"
#include "store/fs/files.h"
#include "store/lsm/file/page_format.h"
#include "store/lsm/value_file.h"

enum {
    FILE_SIZE_DEFAULT = 8 * 1024 * 1024,
    TIER_WIDTH = 4,
    /* A merged history file keeps at most this many files' worth of large values alive. */
    HISTORY_SPAN = 8,
};

bool step_writes_format_5;

struct lsm_sizes lsm_sizes_for(size_t file_size) {
    struct lsm_sizes sizes = {.file = file_size ?: FILE_SIZE_DEFAULT, .page = PAGE_SIZE_MAX};

    while (sizes.page > PAGE_SIZE_MIN && sizes.page > sizes.file / 16)
        sizes.page /= 2;
    sizes.large_value = sizes.page * 3 / 32;
    sizes.tombstones_per_seek = sizes.page / 256;
    return sizes;
}

void step_unlink(const char *directory, struct file_list *files) {
    for (size_t i = 0; i < files->count; i++) {
        _cleanup_free_ char *path = file_path(files->items[i].file, directory);

        (void)store_unlink(path);
    }
    file_list_deinit(files);
}

void step_end(struct merge_step *step, bool keep) {
    file_writer_deinit(&step->writer);
    buffer_deinit(&step->buffer);
    pages_close_all(step->reader->pages);
    block_cache_clear(step->reader->cache);
    if (!keep)
        step_unlink(step->directory, &step->created);
    file_list_deinit(&step->created);
}

/* ---- writing files ---- */

void step_begin_file(struct merge_step *step, enum file_kind kind) {
    const struct page_format format = {
        .page_size = step->sizes.page,
        .library_checksum = step_writes_format_5,
    };

    check(!step->writer.file);
    file_writer_init(&step->writer, step->reader->pages, kind, step->layout->next_file_number,
                     format);
    if (kind == FILE_HISTORY)
        step->writer.file->first_end = step->writer.file->first_modify = UINT64_MAX;
    step->buffer.size = 0;
    step->changed = true;
}

/* This thread is the only writer, so the counter needs no locked instruction. */
void step_count_progress(struct merge_step *step, uint64_t weight) {
    if (step->is_long)
        weight /= LONG_STEP_FILES;
    if (step->progress)
        atomic_store_explicit(step->progress, *step->progress + weight, memory_order_relaxed);
}

int step_add_current(struct merge_step *step, const struct row *row) {
    if (row->deleted && row->fresh)
        return 0;
    step_count_progress(step, row_weight(row));
    return file_writer_add_row(&step->writer, row);
}

int step_add_history(struct merge_step *step, const struct row *row) {
    struct ended_version ended = {row_end(&row->key),
                                  version_bytes(row->key.bytes.size, row->record.value_size)};
    struct file *file = step->writer.file;

    file->first_end = MIN(file->first_end, ended.end);
    file->last_end = MAX(file->last_end, ended.end);
    if (row->key.space == SPACE_KEYS) {
        file->first_modify = MIN(file->first_modify, row->record.modify_revision);
        file->version_bytes += ended.bytes;
        file->large_values += row->value_id != 0;
        buffer_append(&step->buffer, &ended, sizeof ended);
    }
    step_count_progress(step, row_weight(row));
    return file_writer_add_row(&step->writer, row);
}

/* Radix-sorts the versions by their end revision. The sort key is the distance from
 * file->first_end, which usually fits in two bytes. */
static void sort_by_end(struct ended_version *ended, size_t count, const struct file *file) {
    _cleanup_free_ struct ended_version *sorted = xcalloc(count, sizeof *ended);
    uint64_t first = file->first_end, span = file->last_end - first;

    for (unsigned shift = 0; shift < 64 && span >> shift != 0; shift += 8) {
        size_t starts[257] = {0};

        for (size_t i = 0; i < count; i++)
            starts[((ended[i].end - first) >> shift & 0xff) + 1]++;
        for (size_t digit = 1; digit < 256; digit++)
            starts[digit] += starts[digit - 1];
        for (size_t i = 0; i < count; i++)
            sorted[starts[(ended[i].end - first) >> shift & 0xff]++] = ended[i];
        memcpy(ended, sorted, count * sizeof *ended);
    }
}

/* Writes the rows of sizes that history_bytes_after() reads. */
static int add_sizes(struct merge_step *step) {
    struct ended_version *ended = (struct ended_version *)step->buffer.data;
    size_t count = step->buffer.size / sizeof *ended;
    uint64_t left = step->writer.file->version_bytes;
    int r = 0;

    if (count > 0)
        sort_by_end(ended, count, step->writer.file);
    for (size_t i = 0; r == 0 && i < count; left -= ended[i++].bytes) {
        struct row_key key = {SPACE_SIZES, .number = ended[i].end};
        uint8_t sum[VARINT_SIZE_MAX];
        struct bytes payload = {sum, (size_t)(varint_put(sum, left) - sum)};

        if (i == 0 || ended[i].end != ended[i - 1].end)
            r = file_writer_add(&step->writer, &key, payload, (struct bytes){0});
    }
    return r;
}

int step_finish_file(struct merge_step *step, struct file_list *list, size_t index) {
    struct file *file = step->writer.file;
    int r = file->kind == FILE_HISTORY ? add_sizes(step) : 0;

    if (r == 0 && file->rows > 0)
        r = file_writer_finish(&step->writer);
    if (r == 0 && file->rows > 0) {
        step->layout->next_file_number++;
        file_list_append(&step->created, file);
        file_list_insert(list, index, file);
    }
    file_writer_deinit(&step->writer);
    return r;
}

static int add_values(struct merge_step *step, const struct row *rows, size_t count) {
    _cleanup_(file_cursor_deinit) struct file_cursor cursor = {step->reader, .reads_once = true};
    int r = 0;

    for (size_t i = 0; r == 0 && i < count; i++) {
        struct row row = rows[i];

        if (!row.record.value)
            r = lookup_value(&cursor, step->layout, &row);
        if (r == 0)
            r = value_file_add_value(&step->writer, &row);
        step_count_progress(step, value_weight(&row));
    }
    for (size_t i = 0; r == 0 && i < count; i++)
        r = value_file_add_owner(&step->writer, &rows[i]);
    return r;
}

int step_write_values(struct merge_step *step, struct buffer *rows, size_t index) {
    struct row *items = (struct row *)rows->data;
    size_t count = rows->size / sizeof *items, bytes = 0;

    if (count == 0)
        return 0;
    for (size_t i = 0; i < count; i++)
        bytes += items[i].record.value_size;
    step_begin_file(step, FILE_VALUES);
    step->writer.file->by_key = !step_writes_format_5;
    file_writer_fit_pages(&step->writer, bytes / count);
    value_file_sort(step->writer.file, items, count);
    return add_values(step, items, count) ?: step_finish_file(step, &step->layout->values, index);
}

void step_release_value(struct merge_step *step, const struct row *row) {
    struct file_entry *entry;

    if (row->value_id == 0)
        return;
    entry = lookup_value_file(step->layout, row->value_id);
    check(entry);
    file_mark_dead(entry->file, row->value_id);
    entry->dead += value_weight(row);
    check(entry->dead <= entry->file->weight);
}

/* ---- thresholds ---- */

bool step_wants_to_collect(const struct merge_step *step, uint64_t garbage, uint64_t total) {
    switch (step->mode) {
    case MERGE_BUSY:
    case MERGE_STEADY:
        return garbage > MAX(total / 4, 2 * step->sizes.file);
    case MERGE_QUIET:
        return garbage > MAX(total / 8, step->sizes.file / 64);
    default:
        return garbage > MAX(total / 32, step->sizes.file / 64);
    }
}

bool step_has_scratch(struct merge_step *step, uint64_t weight) {
    bool enough = weight + weight / 8 <= step->scratch;

    step->lacks_scratch |= !enough;
    return enough;
}

/* A merge at least triples the size of its oldest input, so a row is rewritten a logarithmic number
 * of times. */
bool is_full_tier(size_t count, uint64_t oldest, uint64_t others) {
    return count >= TIER_WIDTH && 2 * oldest <= others;
}

size_t step_count_small_files(struct merge_step *step, const struct file_list *list) {
    uint64_t weight = 0, span = 0, best_weight = 0;
    size_t best = 0;

    for (size_t count = 1; count <= list->count; count++) {
        const struct file *file = list->items[list->count - count].file;

        weight += file->weight;
        span += file->version_bytes;
        if (file->weight > step->sizes.file / 8 || weight > step->sizes.file ||
            span > HISTORY_SPAN * step->sizes.file || file->damaged)
            break;
        if (is_full_tier(count, file->weight, weight - file->weight)) {
            best = count;
            best_weight = weight;
        }
    }
    return step_has_scratch(step, best_weight) ? best : 0;
}
