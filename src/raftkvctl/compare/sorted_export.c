#include "raftkvctl/compare/sorted_export.h"

#include <inttypes.h>
#include <sys/param.h>
#include <sys/statvfs.h>

#include "base/sorter.h"
#include "base/temporary.h"
#include "raftkvctl/compare/file_modes.h"
#include "raftkvctl/compare/selection.h"

/* The sorter holds each item as this header, followed by the value. */
struct item_header {
    uint64_t lease;
    uint32_t has_mode, mode;
};

struct sorted_export {
    const struct arguments *selection;
    struct sorter *sorter;
    uint64_t items, size, size_max;
    /* An export of 0.13.0 has the modes of files only as keys of their own. */
    struct file_modes mode_keys;

    struct buffer key, record; /* the current item */
    struct bytes next_key, next_record;
    bool has_next;
};

/* A pipe may never end, and a node may share the disk. */
static uint64_t room_for_items(void) {
    struct statvfs disk;

    if (statvfs(temporary_directory(), &disk) < 0 || disk.f_blocks == 0)
        return UINT64_MAX;
    return MAX((uint64_t)disk.f_bavail * disk.f_frsize / 2, SORTER_MEMORY_DEFAULT);
}

static int take_item(void *data, const struct export_item *item, struct failure *failure) {
    struct sorted_export *export = data;
    const struct item_header header = {item->lease, item->has_mode, item->mode};
    const struct bytes key = bytes_in(item->key), prefix = selection_prefix(export->selection);
    const bool is_mode = is_mode_of_other_key(key, prefix);

    if (export->items++ % 1000 == 0)
        progress_count("reading the export", export->items - 1, 0, "keys");
    if (compare_with_prefix(is_mode ? file_key_of(key) : key, prefix) != 0)
        return 0;
    export->size += key.size + sizeof header + item->value.len;
    if (export->size > export->size_max)
        return failure_set(failure, ERROR_TOO_LARGE,
                           "The selected keys may take half of the free space in %.200s, which is "
                           "%" PRIu64 " MiB. Select fewer, or set $TMPDIR to a larger disk.",
                           temporary_directory(), export->size_max >> 20);
    if (is_mode && !item->is_mode)
        file_modes_add_stored(&export->mode_keys, key, bytes_in(item->value));
    if (is_mode || !selection_contains(export->selection, key))
        return 0;
    buffer_set(&export->record, (struct bytes){(const uint8_t *)&header, sizeof header});
    buffer_append(&export->record, item->value.data, item->value.len);
    return sorter_add(export->sorter, key, buffer_bytes(&export->record), failure);
}

static int read_ahead(struct sorted_export *export, struct failure *failure) {
    int r = sorter_next(export->sorter, &export->next_key, &export->next_record, failure);

    export->has_next = r == 0;
    return r == ERROR_NOT_FOUND ? 0 : r;
}

int sorted_export_new(struct sorted_export **ret, struct source *input,
                      const struct arguments *selection, struct failure *failure) {
    struct sorted_export *export = *ret = xcalloc(1, sizeof *export);
    int r;

    export->selection = selection;
    export->sorter = sorter_new(temporary_directory(), SORTER_MEMORY_DEFAULT);
    export->size_max = room_for_items();
    r = export_read(input, 0, take_item, export, failure);
    if (r != 0)
        return r;
    if (input->is_incomplete)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The keys that this export lacks would count as deleted. Export again "
                           "without a limit.");
    file_modes_sort(&export->mode_keys);
    return read_ahead(export, failure);
}

struct sorted_export *sorted_export_free(struct sorted_export *export) {
    if (!export)
        return NULL;
    sorter_free(export->sorter);
    file_modes_deinit(&export->mode_keys);
    buffer_deinit(&export->key);
    buffer_deinit(&export->record);
    free(export);
    return NULL;
}

int sorted_export_next(struct sorted_export *export, struct export_item *ret,
                       struct failure *failure) {
    struct item_header header;
    unsigned stored;

    if (!export->has_next)
        return ERROR_NOT_FOUND;
    buffer_set(&export->key, export->next_key);
    do {
        int r;

        buffer_set(&export->record, export->next_record);
        r = read_ahead(export, failure);
        if (r != 0)
            return r;
    } while (export->has_next && bytes_compare(export->next_key, buffer_bytes(&export->key)) == 0);
    memcpy(&header, export->record.data, sizeof header);
    stored = file_modes_find(&export->mode_keys, buffer_bytes(&export->key));
    *ret = (struct export_item){
        .key = bytes_field(export->key.data, export->key.size),
        .value =
            bytes_field(export->record.data + sizeof header, export->record.size - sizeof header),
        .lease = header.lease,
        .has_mode = header.has_mode || stored != 0,
        .mode = header.has_mode ? header.mode : stored,
    };
    return 0;
}
