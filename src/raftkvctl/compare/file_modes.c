#include "raftkvctl/compare/file_modes.h"

#include "base/limits.h"
#include "base/without_const.h"
#include "proto/bytes.h"

struct file_mode_row {
    struct bytes key;
    unsigned mode;
};

/* ---- the table ---- */

size_t file_modes_count(const struct file_modes *modes) {
    return modes->rows.size / sizeof(struct file_mode_row);
}

static int compare_rows(const void *a, const void *b) {
    return bytes_compare(((const struct file_mode_row *)a)->key,
                         ((const struct file_mode_row *)b)->key);
}

void file_modes_add(struct file_modes *modes, struct bytes key, unsigned mode) {
    const struct file_mode_row row = {{xmemdup(key.data, key.size), key.size}, mode};

    buffer_append(&modes->rows, &row, sizeof row);
    modes->has_private |= (mode & FILE_PRIVATE) != 0;
}

void file_modes_add_stored(struct file_modes *modes, struct bytes key, struct bytes value) {
    unsigned mode = FILE_PRIVATE; /* the safe reading of a value that push has not written */

    file_mode_parse(value, &mode);
    if (file_key_of(key).size > 0)
        file_modes_add(modes, file_key_of(key), mode);
}

void file_modes_sort(struct file_modes *modes) {
    if (file_modes_count(modes) > 0)
        qsort(modes->rows.data, file_modes_count(modes), sizeof(struct file_mode_row),
              compare_rows);
}

unsigned file_modes_find(const struct file_modes *modes, struct bytes key) {
    const struct file_mode_row wanted = {.key = key}, *row;

    if (file_modes_count(modes) == 0)
        return 0;
    row = bsearch(&wanted, modes->rows.data, file_modes_count(modes), sizeof wanted, compare_rows);
    return row ? row->mode : 0;
}

void file_modes_deinit(struct file_modes *modes) {
    const struct file_mode_row *rows = (const void *)modes->rows.data;

    for (size_t i = 0; i < file_modes_count(modes); i++)
        free(without_const(rows[i].key.data));
    buffer_deinit(&modes->rows);
    *modes = (struct file_modes){0};
}

/* ---- ranges ---- */

/* Sets `bound` to the first possible key of a mode whose file is `key` or sorts after it. With
 * `skips_key`, the file must sort after `key`. */
static void set_bound(struct buffer *bound, struct bytes key, bool skips_key) {
    if (key.size == 0)
        return;
    file_mode_key(key, bound);
    if (skips_key)
        buffer_append(bound, "", 1);
    if (bound->size <= KEY_SIZE_MAX)
        return;
    bound->size = KEY_SIZE_MAX;
    while (++bound->data[bound->size - 1] == 0)
        bound->size--;
}

bool file_modes_range_set(struct file_modes_range *range, struct file_keys keys) {
    if (keys.prefix.size > FILE_KEY_SIZE_MAX || is_below_file_modes_root(keys.prefix) ||
        (is_below_file_modes_root(keys.first) && is_below_file_modes_root(keys.end)))
        return false;
    file_mode_key(keys.prefix, &range->prefix);
    set_bound(&range->from, keys.first, false);
    set_bound(&range->to, keys.end, keys.includes_end);
    raftkv__v1__key_range__init(&range->message);
    range->message.prefix = bytes_field(range->prefix.data, range->prefix.size);
    range->message.from = bytes_field(range->from.data, range->from.size);
    range->message.to = bytes_field(range->to.data, range->to.size);
    return range->to.size == 0 ||
           bytes_compare(buffer_bytes(&range->from), buffer_bytes(&range->to)) < 0;
}

void file_modes_range_deinit(struct file_modes_range *range) {
    buffer_deinit(&range->prefix);
    buffer_deinit(&range->from);
    buffer_deinit(&range->to);
}

Raftkv__V1__ListRequest file_modes_range_list(const struct file_modes_range *range) {
    Raftkv__V1__ListRequest list = RAFTKV__V1__LIST_REQUEST__INIT;

    list.prefix = range->message.prefix;
    list.from = range->message.from;
    list.to = range->message.to;
    return list;
}

/* ---- reading ---- */

/* Few keys sort before the modes, so the backup is rarely read again. */
int file_modes_read_saved(struct file_modes *modes, struct backup_keys *keys,
                          const struct snapshot_record **ret_first, struct failure *failure) {
    bool has_passed_keys = false;
    int r;

    while ((r = backup_keys_next(keys, ret_first, failure)) == 0) {
        const struct snapshot_record *record = *ret_first;
        const struct bytes key = {record->key, record->key_size},
                           value = {record->record.value, record->record.value_size};

        if (compare_with_prefix(key, text_bytes(FILE_MODES_ROOT)) > 0)
            break;
        if (is_mode_of_other_key(key, keys->context->prefix))
            file_modes_add_stored(modes, key, value);
        else
            has_passed_keys = true;
    }
    if (!has_passed_keys || (r != 0 && r != ERROR_NOT_FOUND))
        return r;
    backup_keys_rewind(keys);
    return backup_keys_next(keys, ret_first, failure);
}

int file_modes_read(struct file_modes *modes, struct invocation *invocation, struct file_keys keys,
                    uint64_t revision, struct failure *failure) {
    _cleanup_(file_modes_range_deinit) struct file_modes_range range = {0};
    _cleanup_(buffer_deinit) struct buffer continuation = BUFFER_NULL;
    Raftkv__V1__ListRequest list;

    file_modes_deinit(modes);
    modes->revision = revision;
    if (!file_modes_range_set(&range, keys))
        return 0;
    list = file_modes_range_list(&range);
    list.revision = revision;
    list.stale = invocation->arguments->stale;
    list.limit = LIST_ITEMS_MAX;
    do {
        _cleanup_(response_free) Response *page = NULL;
        int r = transport_call_checked(invocation->transport, REQUEST_OF(LIST, list, &list), &page,
                                       failure);

        if (r != 0)
            return r;
        for (size_t i = 0; i < page->list->n_items; i++)
            file_modes_add_stored(modes, bytes_in(page->list->items[i]->key),
                                  bytes_in(page->list->items[i]->value));
        modes->revision = modes->revision ?: page->list->revision;
        buffer_set(&continuation, bytes_in(page->list->continuation));
        list.continuation = bytes_field(continuation.data, continuation.size);
    } while (continuation.size > 0);
    return 0;
}
