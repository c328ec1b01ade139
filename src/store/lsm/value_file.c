#include "store/lsm/value_file.h"

#include <errno.h>
#include <sys/param.h>

static struct row_key entry_key(const struct file *file, enum row_space space,
                                const struct row *row) {
    return (struct row_key){space, file->by_key ? row->key.bytes : (struct bytes){0},
                            row->value_id};
}

/* ---- writing ---- */

static int compare_ids(const void *a, const void *b) {
    uint64_t x = ((const struct row *)a)->value_id, y = ((const struct row *)b)->value_id;

    return (x > y) - (x < y);
}

static int compare_keys(const void *a, const void *b) {
    return bytes_compare(((const struct row *)a)->key.bytes, ((const struct row *)b)->key.bytes)
               ?: compare_ids(a, b);
}

void value_file_sort(const struct file *file, struct row *rows, size_t count) {
    qsort(rows, count, sizeof *rows, file->by_key ? compare_keys : compare_ids);
}

int value_file_add_value(struct file_writer *writer, const struct row *row) {
    struct file *file = writer->file;
    const struct row_key key = entry_key(file, SPACE_VALUES, row);

    file->first_id = file->rows == 0 ? row->value_id : MIN(file->first_id, row->value_id);
    file->last_id = MAX(file->last_id, row->value_id);
    file->weight += value_weight(row);
    return file_writer_add(writer, &key, (struct bytes){0},
                           (struct bytes){row->record.value, row->record.value_size});
}

int value_file_add_owner(struct file_writer *writer, const struct row *row) {
    const struct row_key key = entry_key(writer->file, SPACE_OWNERS, row);
    struct bytes tail = {0};
    uint8_t numbers[4 * VARINT_SIZE_MAX];
    uint8_t *end = writer->file->by_key ? numbers : varint_put(numbers, row->value_id);

    end = varint_put(varint_put(end, row->record.modify_revision), row->record.value_size);
    if (!writer->file->by_key) {
        tail = row->key.bytes;
        end = varint_put(end, tail.size);
    }
    return file_writer_add(writer, &key, (struct bytes){numbers, (size_t)(end - numbers)}, tail);
}

/* ---- reading ---- */

static bool decode_owner(const struct row_key *key, struct bytes rest, bool by_key,
                         struct row *ret) {
    uint64_t value_size, key_size;

    *ret = (struct row){.key = {SPACE_KEYS, key->bytes, ROW_CURRENT}, .value_id = key->number};
    if ((!by_key && !varint_take(&rest, &ret->value_id)) ||
        !varint_take(&rest, &ret->record.modify_revision) || !varint_take(&rest, &value_size))
        return false;
    ret->record.value_size = value_size;
    if (by_key)
        return true;
    if (!varint_take(&rest, &key_size) || key_size != rest.size)
        return false;
    ret->key.bytes = rest;
    return true;
}

int value_file_read_owner(const struct file_cursor *cursor, struct row *ret) {
    const struct row_key key = file_cursor_key(cursor);

    if (decode_owner(&key, file_cursor_payload(cursor), cursor->file->by_key, ret))
        return 0;
    return pages_damaged(cursor->reader->pages, cursor->file, "the owner of a value is invalid");
}

static int compare_id_with_file(const void *wanted, const void *entry) {
    const struct file *file = ((const struct file_entry *)entry)->file;
    uint64_t id = *(const uint64_t *)wanted;

    return (id > file->last_id) - (id < file->first_id);
}

struct file_entry *lookup_value_file(const struct layout *layout, uint64_t id) {
    const struct file_list *values = &layout->values;

    if (values->count == 0)
        return NULL;
    return bsearch(&id, values->items, values->count, sizeof *values->items, compare_id_with_file);
}

int value_file_lacks_value(struct file_reader *reader, const struct file *file) {
    return pages_damaged(reader->pages, file, "a value is missing");
}

int lookup_value(struct file_cursor *cursor, const struct layout *layout, struct row *row) {
    const struct file_entry *entry = lookup_value_file(layout, row->value_id);
    struct row_key key;
    int r;

    if (!entry)
        return -EIO;
    key = entry_key(entry->file, SPACE_VALUES, row);
    r = file_cursor_seek_value(cursor, entry->file, &key);
    if (r < 0)
        return r;
    if (r != 0 || file_cursor_key(cursor).space != SPACE_VALUES ||
        file_cursor_key(cursor).number != row->value_id ||
        file_cursor_payload(cursor).size != row->record.value_size)
        return value_file_lacks_value(cursor->reader, entry->file);
    row->record.value = file_cursor_payload(cursor).data;
    return 0;
}
