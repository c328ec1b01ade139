#include "raftkvctl/compare/file_modes.h"

#include "base/limits.h"
#include "base/without_const.h"
#include "proto/bytes.h"
#include "raftkvctl/compare/key_stream.h"
#include "raftkvctl/compare/selection.h"

struct file_mode_row {
    struct bytes key;
    unsigned mode;
};

const char *file_mode_text(unsigned mode) {
    static const char *const texts[] = {
        [0] = "644",
        [FILE_PRIVATE] = "600",
        [FILE_EXECUTABLE] = "755",
        [FILE_PRIVATE | FILE_EXECUTABLE] = "700",
    };

    return texts[mode];
}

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
    const size_t skipped = strlen(FILE_MODES_ROOT);
    unsigned mode = FILE_PRIVATE; /* the safe reading of a value that push has not written */

    for (unsigned known = 0; known <= (FILE_PRIVATE | FILE_EXECUTABLE); known++)
        if (bytes_compare(value, text_bytes(file_mode_text(known))) == 0)
            mode = known;
    if (key.size > skipped)
        file_modes_add(modes, (struct bytes){key.data + skipped, key.size - skipped}, mode);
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

static int read_selected(struct file_modes *modes, struct invocation *invocation,
                         struct point point) {
    _cleanup_(key_stream_close) struct key_stream stream = {0};
    int status = key_stream_open_cluster(&stream, invocation, point);

    for (; status == 0 && stream.item; status = key_stream_advance(&stream))
        file_modes_add_stored(modes, bytes_in(stream.item->key), bytes_in(stream.item->value));
    return status;
}

int file_modes_read(struct file_modes *modes, struct invocation *invocation,
                    const struct arguments *selected, struct point point) {
    const struct arguments *arguments = invocation->arguments;
    const struct bytes start = selection_prefix(selected);
    _cleanup_free_ char *prefix =
        xasprintf(FILE_MODES_ROOT "%.*s", (int)start.size, (const char *)start.data);
    struct arguments selection = *arguments;
    int status;

    if (strlen(prefix) > KEY_SIZE_MAX)
        return 0;
    selection.match = selection.exclude = (struct word_list){0};
    selection.positional_count = selected->positional_count;
    if (selection_key(selected))
        selection.positional = &prefix;
    else
        selection.prefix = prefix;
    invocation->arguments = &selection;
    status = read_selected(modes, invocation, point);
    invocation->arguments = arguments;
    if (status != error_exit_status(ERROR_PERMISSION_DENIED))
        return status;
    free(TAKE(invocation->failure.message));
    invocation->failure.code = ERROR_OK;
    file_modes_deinit(modes);
    modes->is_unknown = true;
    return 0;
}
