#include "store/lsm/manifest.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/crc32c.h"
#include "store/fs/space.h"
#include "store/fs/sync.h"

enum { MANIFEST_SIZE_MAX = 1024 * 1024 * 1024, CHECKSUM_SIZE = 4 };
enum { VALUES_UNCOUNTED = 1, VALUES_BY_KEY = 2 };

/* The uint64_t members that are stored, in their order on disk. */
static const size_t layout_fields[] = {
    offsetof(struct layout, header.applied_index),
    offsetof(struct layout, header.applied_term),
    offsetof(struct layout, header.installed_index),
    offsetof(struct layout, header.configuration_index),
    offsetof(struct layout, header.protocol),
    offsetof(struct layout, header.floor),
    offsetof(struct layout, header.complete_from),
    offsetof(struct layout, header.history_bytes),
    offsetof(struct layout, header.keys),
    offsetof(struct layout, header.live_bytes),
    offsetof(struct layout, header.shared_names),
    offsetof(struct layout, header.live_weight),
    offsetof(struct layout, next_file_number),
    offsetof(struct layout, next_value_id),
    SIZE_MAX,
};

static const size_t file_fields[] = {
    offsetof(struct file, number),
    offsetof(struct file, size),
    offsetof(struct file, filter_offset),
    offsetof(struct file, filter_lines),
    offsetof(struct file, rows),
    offsetof(struct file, weight),
    offsetof(struct file, first_end),
    offsetof(struct file, last_end),
    offsetof(struct file, first_modify),
    offsetof(struct file, version_bytes),
    SIZE_MAX,
};

/* ---- writing ---- */

static void put_number(struct buffer *out, uint64_t number) {
    uint8_t *at = buffer_reserve(out, VARINT_SIZE_MAX);

    out->size += (size_t)(varint_put(at, number) - at);
}

static void put_fields(struct buffer *out, const void *object, const size_t *fields) {
    for (; *fields != SIZE_MAX; fields++)
        put_number(out, *(const uint64_t *)((const char *)object + *fields));
}

static void put_bytes(struct buffer *out, struct bytes bytes) {
    put_number(out, bytes.size);
    buffer_append(out, bytes.data, bytes.size);
}

static void put_key(struct buffer *out, const struct row_key *key) {
    put_number(out, key->space);
    put_bytes(out, key->bytes);
    put_number(out, key->number + 1);
}

static void put_value_fields(struct buffer *out, const struct file_entry *entry) {
    const struct file *file = entry->file;

    put_number(out, (entry->uncounted ? VALUES_UNCOUNTED : 0) | (file->by_key ? VALUES_BY_KEY : 0));
    if (!file->by_key)
        return;
    put_number(out, file->first_id);
    put_number(out, file->last_id);
}

static void put_files(struct buffer *out, const struct file_list *list) {
    put_number(out, list->count);
    for (size_t i = 0; i < list->count; i++) {
        const struct file *file = list->items[i].file;
        uint32_t tag = htole32(file->tag);
        uint8_t root[BLOCK_ADDRESS_MAX];

        put_fields(out, file, file_fields);
        if (file->kind == FILE_VALUES)
            put_value_fields(out, &list->items[i]);
        else
            put_number(out, file->large_values);
        put_bytes(out, (struct bytes){(const uint8_t *)&tag, sizeof tag});
        buffer_append(out, root, block_address_encode(&file->root, root));
        put_key(out, &file->first.key);
        put_key(out, &file->last.key);
        put_number(out, list->items[i].dead);
    }
}

static uint32_t checksum_of(const uint8_t *data, size_t size) {
    return htole32(crc32c(0, data + CHECKSUM_SIZE, size - CHECKSUM_SIZE));
}

static void encode(const struct layout *layout, struct buffer *out) {
    uint32_t checksum = 0;

    buffer_append(out, &checksum, CHECKSUM_SIZE);
    put_fields(out, layout, layout_fields);
    put_bytes(out, buffer_bytes(&layout->configuration));
    put_number(out, layout->run_count);
    for (size_t i = 0; i < layout->run_count; i++) {
        put_number(out, layout->runs[i].inputs);
        put_key(out, &layout->runs[i].start.key);
        put_files(out, &layout->runs[i].files);
    }
    put_files(out, &layout->history);
    put_files(out, &layout->values);
    checksum = checksum_of(out->data, out->size);
    memcpy(out->data, &checksum, CHECKSUM_SIZE);
}

static int write_file(const char *path, const struct layout *layout) {
    _cleanup_close_ int fd = store_open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    _cleanup_(buffer_deinit) struct buffer encoded = BUFFER_NULL;
    int r;

    if (fd < 0)
        return -errno;
    encode(layout, &encoded);
    r = store_write_at(fd, encoded.data, encoded.size, 0);
    if (r == 0)
        store_sync_data(fd);
    return r;
}

/* The directory is opened first, so that nothing can fail after the rename. */
int manifest_write(const char *directory, const struct layout *layout) {
    _cleanup_free_ char *path = xasprintf("%s/" MANIFEST_NAME, directory);
    _cleanup_free_ char *new_path = xasprintf("%s.new", path);
    _cleanup_close_ int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int r = fd < 0 ? -errno : write_file(new_path, layout);

    if (r == 0) {
        store_sync(fd);
        r = rename(new_path, path) < 0 ? -errno : 0;
    }
    if (r == 0)
        store_sync(fd);
    else
        (void)unlink(new_path);
    return store_space_error(r);
}

/* ---- reading ---- */

static bool take_fields(struct bytes *rest, void *object, const size_t *fields) {
    for (; *fields != SIZE_MAX; fields++)
        if (!varint_take(rest, (uint64_t *)((char *)object + *fields)))
            return false;
    return true;
}

static bool take_bytes(struct bytes *rest, struct bytes *ret) {
    uint64_t size;

    if (!varint_take(rest, &size) || size > rest->size)
        return false;
    *ret = (struct bytes){rest->data, size};
    *rest = (struct bytes){rest->data + size, rest->size - size};
    return true;
}

static bool take_key(struct bytes *rest, struct saved_key *ret) {
    uint64_t space, number;
    struct bytes bytes;

    if (!varint_take(rest, &space) || !take_bytes(rest, &bytes) || !varint_take(rest, &number))
        return false;
    saved_key_set(ret, &(struct row_key){(uint8_t)space, bytes, number - 1});
    return true;
}

static bool take_value_fields(struct bytes *rest, struct file_entry *entry) {
    struct file *file = entry->file;
    uint64_t flags;

    if (!varint_take(rest, &flags))
        return false;
    entry->uncounted = flags & VALUES_UNCOUNTED;
    file->by_key = flags & VALUES_BY_KEY;
    return !file->by_key ||
           (varint_take(rest, &file->first_id) && varint_take(rest, &file->last_id));
}

static bool take_file(struct bytes *rest, struct file_entry *entry) {
    struct file *file = entry->file;
    struct bytes tag;

    if (!take_fields(rest, file, file_fields) ||
        !(file->kind == FILE_VALUES ? take_value_fields(rest, entry)
                                    : varint_take(rest, &file->large_values)) ||
        !take_bytes(rest, &tag) || tag.size != sizeof file->tag || file->filter_lines == 0 ||
        !block_address_decode(rest, &file->root) || !take_key(rest, &file->first) ||
        !take_key(rest, &file->last))
        return false;
    memcpy(&file->tag, tag.data, tag.size);
    file->tag = le32toh(file->tag);
    if (file->kind == FILE_VALUES && !file->by_key) {
        file->first_id = file->first.key.number;
        file->last_id = file->last.key.number;
    }
    return varint_take(rest, &entry->dead);
}

static bool take_files(struct bytes *rest, enum file_kind kind, struct file_list *list) {
    uint64_t count;

    if (!varint_take(rest, &count))
        return false;
    for (size_t i = 0; i < count; i++) {
        struct file *file = file_new(kind);

        file_list_append(list, file);
        file_unref(file);
        if (!take_file(rest, &list->items[i]))
            return false;
    }
    return true;
}

static bool decode(struct bytes rest, struct layout *layout) {
    struct bytes configuration;
    uint64_t count;

    if (!take_fields(&rest, layout, layout_fields) || !take_bytes(&rest, &configuration) ||
        !varint_take(&rest, &count))
        return false;
    buffer_append(&layout->configuration, configuration.data, configuration.size);
    for (size_t i = 0; i < count; i++) {
        struct sorted_run *run = layout_insert_run(layout, i);

        if (!varint_take(&rest, &run->inputs) || run->inputs >= count - i ||
            !take_key(&rest, &run->start) || !take_files(&rest, FILE_KEYS, &run->files))
            return false;
    }
    return take_files(&rest, FILE_HISTORY, &layout->history) &&
           take_files(&rest, FILE_VALUES, &layout->values) && rest.size == 0;
}

int manifest_read(const char *directory, struct layout **ret) {
    _cleanup_free_ char *path = xasprintf("%s/" MANIFEST_NAME, directory);
    _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
    _cleanup_free_ uint8_t *data = NULL;
    struct layout *layout;
    struct stat status;
    ssize_t size;

    if (fd < 0 || fstat(fd, &status) < 0)
        return -errno;
    if (status.st_size > MANIFEST_SIZE_MAX)
        return -EBADMSG;
    data = xmalloc((size_t)status.st_size + 1);
    size = store_read_at(fd, data, (size_t)status.st_size, 0);
    if (size < 0)
        return (int)size;
    if (size < CHECKSUM_SIZE ||
        memcmp(data, &(uint32_t){checksum_of(data, (size_t)size)}, CHECKSUM_SIZE) != 0)
        return -EBADMSG;
    layout = layout_new();
    if (!decode((struct bytes){data + CHECKSUM_SIZE, (size_t)size - CHECKSUM_SIZE}, layout)) {
        layout_unref(layout);
        return -EBADMSG;
    }
    *ret = layout;
    return 0;
}
