#include "store/lsm/file/file.h"

#include <errno.h>
#include <inttypes.h>

enum { MARKED_IDS_MAX = 32768 }; /* more than a flush writes to one file */

static const char *const suffixes[FILE_KINDS] = {".keys", ".history", ".values"};

struct file *file_new(enum file_kind kind) {
    struct file *file = xcalloc(1, sizeof *file);

    file->kind = kind;
    return file_ref(file);
}

struct file *file_ref(struct file *file) {
    file->references++;
    return file;
}

struct file *file_unref(struct file *file) {
    if (!file || --file->references > 0)
        return NULL;
    saved_key_deinit(&file->first);
    saved_key_deinit(&file->last);
    free(file->dead_marks);
    free(file);
    return NULL;
}

void file_mark_dead(struct file *file, uint64_t id) {
    uint64_t span = file->last_id - file->first_id, bit = id - file->first_id;

    if (span >= MARKED_IDS_MAX)
        return;
    if (!file->dead_marks)
        file->dead_marks = xcalloc(span / 8 + 1, 1);
    file->dead_marks[bit / 8] |= 1U << bit % 8;
}

bool file_is_marked_dead(const struct file *file, uint64_t id) {
    uint64_t bit = id - file->first_id;

    return file->dead_marks && id >= file->first_id && id <= file->last_id &&
           file->dead_marks[bit / 8] & 1U << bit % 8;
}

int file_read_error(const struct file *file) {
    return file->kind == FILE_HISTORY ? -ENODATA : -EIO;
}

char *file_path(const struct file *file, const char *directory) {
    return xasprintf("%s/%010" PRIu64 "%s", directory, file->number, suffixes[file->kind]);
}

bool file_parse_name(const char *name, uint64_t *ret_number) {
    size_t digits = strspn(name, "0123456789");

    for (size_t kind = 0; digits > 0 && kind < FILE_KINDS; kind++)
        if (strcmp(name + digits, suffixes[kind]) == 0) {
            *ret_number = strtoull(name, NULL, 10);
            return true;
        }
    return false;
}

void file_list_insert(struct file_list *list, size_t index, struct file *file) {
    if (list->count == list->capacity) {
        list->capacity = 2 * list->capacity + 4;
        list->items = xrealloc(list->items, list->capacity * sizeof *list->items);
    }
    memmove(list->items + index + 1, list->items + index,
            (list->count++ - index) * sizeof *list->items);
    list->items[index] = (struct file_entry){.file = file_ref(file)};
}

void file_list_append(struct file_list *list, struct file *file) {
    file_list_insert(list, list->count, file);
}

void file_list_append_all(struct file_list *list, const struct file_list *from) {
    for (size_t i = 0; i < from->count; i++)
        file_list_append(list, from->items[i].file);
}

void file_list_remove(struct file_list *list, size_t index) {
    file_unref(list->items[index].file);
    memmove(list->items + index, list->items + index + 1,
            (--list->count - index) * sizeof *list->items);
}

struct file_list file_list_copy(const struct file_list *list) {
    struct file_list copy = {0};

    for (size_t i = 0; i < list->count; i++) {
        file_list_append(&copy, list->items[i].file);
        copy.items[i] = list->items[i];
    }
    return copy;
}

void file_list_clear_marks(const struct file_list *list) {
    for (size_t i = 0; i < list->count; i++)
        free(TAKE(list->items[i].file->dead_marks));
}

void file_list_deinit(struct file_list *list) {
    for (size_t i = 0; i < list->count; i++)
        file_unref(list->items[i].file);
    free(list->items);
    *list = (struct file_list){0};
}

size_t file_list_search(const struct file_list *list, const struct row_key *key) {
    size_t low = 0, high = list->count;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (row_key_compare(&list->items[middle].file->last.key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

size_t file_list_count_damaged(const struct file_list *list) {
    size_t count = 0;

    for (size_t i = 0; i < list->count; i++)
        count += list->items[i].file->damaged;
    return count;
}

void file_list_add_totals(const struct file_list *list, struct file_totals *totals) {
    totals->files += list->count;
    for (size_t i = 0; i < list->count; i++) {
        totals->size += list->items[i].file->size;
        totals->rows += list->items[i].file->rows;
        totals->weight += list->items[i].file->weight;
        totals->dead += list->items[i].dead;
    }
}
