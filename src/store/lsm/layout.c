#include "store/lsm/layout.h"

void lsm_header_count(struct lsm_header *header, const struct row *row, int sign) {
    header->live_weight += sign * row_weight(row);
    if (row->key.space == SPACE_SHARED)
        header->shared_names += sign * (uint64_t)row->key.bytes.size;
    if (row->key.space != SPACE_KEYS)
        return;
    header->keys += sign;
    header->live_bytes += sign * (uint64_t)(row->key.bytes.size + row->record.value_size);
}

struct layout *layout_new(void) {
    struct layout *layout = xcalloc(1, sizeof *layout);

    layout->next_file_number = layout->next_value_id = 1;
    return layout_ref(layout);
}

struct layout *layout_copy(const struct layout *layout) {
    struct layout *copy = layout_new();

    copy->header = layout->header;
    buffer_append(&copy->configuration, layout->configuration.data, layout->configuration.size);
    copy->next_file_number = layout->next_file_number;
    copy->next_value_id = layout->next_value_id;
    for (size_t i = 0; i < layout->run_count; i++) {
        struct sorted_run *run = layout_insert_run(copy, i);

        run->files = file_list_copy(&layout->runs[i].files);
        run->inputs = layout->runs[i].inputs;
        saved_key_set(&run->start, &layout->runs[i].start.key);
    }
    copy->history = file_list_copy(&layout->history);
    copy->values = file_list_copy(&layout->values);
    return copy;
}

struct layout *layout_ref(struct layout *layout) {
    layout->references++;
    return layout;
}

struct layout *layout_unref(struct layout *layout) {
    if (!layout || --layout->references > 0)
        return NULL;
    while (layout->run_count > 0)
        layout_remove_run(layout, layout->run_count - 1);
    file_list_deinit(&layout->history);
    file_list_deinit(&layout->values);
    buffer_deinit(&layout->configuration);
    free(layout->runs);
    free(layout);
    return NULL;
}

struct sorted_run *layout_insert_run(struct layout *layout, size_t index) {
    layout->runs = xrealloc(layout->runs, (layout->run_count + 1) * sizeof *layout->runs);
    memmove(layout->runs + index + 1, layout->runs + index,
            (layout->run_count++ - index) * sizeof *layout->runs);
    layout->runs[index] = (struct sorted_run){0};
    return &layout->runs[index];
}

void layout_remove_run(struct layout *layout, size_t index) {
    file_list_deinit(&layout->runs[index].files);
    saved_key_deinit(&layout->runs[index].start);
    memmove(layout->runs + index, layout->runs + index + 1,
            (--layout->run_count - index) * sizeof *layout->runs);
}

static int compare_number(const void *number, const void *entry) {
    uint64_t a = *(const uint64_t *)number, b = ((const struct file_entry *)entry)->file->number;

    return (a > b) - (a < b);
}

static int compare_entries(const void *a, const void *b) {
    return compare_number(&((const struct file_entry *)a)->file->number, b);
}

struct file_list layout_files(const struct layout *layout) {
    struct file_list files = {0};

    for (size_t i = 0; i < layout->run_count; i++)
        file_list_append_all(&files, &layout->runs[i].files);
    file_list_append_all(&files, &layout->history);
    file_list_append_all(&files, &layout->values);
    if (files.count > 0)
        qsort(files.items, files.count, sizeof *files.items, compare_entries);
    return files;
}

bool layout_files_have(const struct file_list *files, uint64_t number) {
    return files->count > 0 &&
           bsearch(&number, files->items, files->count, sizeof *files->items, compare_number);
}

struct file_list layout_dropped_files(const struct layout *before, const struct layout *after) {
    _cleanup_(file_list_deinit) struct file_list old = layout_files(before);
    _cleanup_(file_list_deinit) struct file_list kept = layout_files(after);
    struct file_list dropped = {0};

    for (size_t i = 0; i < old.count; i++)
        if (!layout_files_have(&kept, old.items[i].file->number))
            file_list_append(&dropped, old.items[i].file);
    return dropped;
}

struct file_totals layout_totals(const struct layout *layout, enum file_kind kind) {
    struct file_totals totals = {0};

    if (kind == FILE_KEYS)
        for (size_t i = 0; i < layout->run_count; i++)
            file_list_add_totals(&layout->runs[i].files, &totals);
    else
        file_list_add_totals(kind == FILE_HISTORY ? &layout->history : &layout->values, &totals);
    return totals;
}
