#include "store/lsm/manifest.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/limits.h"
#include "store/fs/sync.h"

enum { MANIFEST_SIZE_MAX = 1024 * 1024 * 1024, CHECKSUM_SIZE = 4 };
enum { VALUES_UNCOUNTED = 1, VALUES_BY_KEY = 2 };
/* The low bits of a key's first varint hold its space. The other bits count the bytes shared with
 * the previous key. */
enum { SPACE_BITS = 3 };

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

struct key_encoder {
    struct saved_key previous; /* the last key that was not empty */
};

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

static void put_key(struct buffer *out, struct key_encoder *keys, const struct row_key *key) {
    struct bytes rest = key->bytes;
    size_t shared = key_common_prefix(keys->previous.key.bytes, rest);

    if (rest.size > 0) {
        saved_key_set(&keys->previous, key);
        rest = (struct bytes){rest.data + shared, rest.size - shared};
    }
    put_number(out, shared << SPACE_BITS | key->space);
    put_bytes(out, rest);
    put_number(out, key->number + 1);
}

/* The manifest stores shortened keys, called bounds, in place of a file's first and last key. A
 * bound keeps the bytes that distinguish its key from the neighbouring keys, and EXTRA_BYTES more.
 * So it rules out nearly as many lookups as the whole key. */
enum { EXTRA_BYTES = 16 };

static size_t shared_with(const struct row_key *key, const struct row_key *other) {
    return other && other->space == key->space ? key_common_prefix(key->bytes, other->bytes) : 0;
}

/* Returns a bound that is at most the file's first key, and points into `file`. `before` is the
 * last key of the previous file in the run, or NULL. */
static struct row_key file_lower_bound(const struct file *file, const struct row_key *before) {
    const struct row_key *first = &file->first.key;
    size_t size =
        MAX(shared_with(first, &file->last.key), shared_with(first, before)) + EXTRA_BYTES;

    if (first->bytes.size <= size)
        return *first;
    return (struct row_key){first->space, {first->bytes.data, size}, 0};
}

/* Computes a bound that is at least the file's last key, and below `after`. `after` is a lower
 * bound of the run's later rows, or NULL. */
static void file_upper_bound(const struct file *file, const struct row_key *after,
                             struct saved_key *ret) {
    const struct row_key *last = &file->last.key;
    size_t shared = MAX(shared_with(last, &file->first.key), shared_with(last, after));
    size_t size = shared + EXTRA_BYTES;

    saved_key_set(ret, last);
    /* Keep the whole key if `after` is not above it. `after` may itself be a shortened bound, whose
     * missing bytes are unknown. */
    if (after && row_key_compare(last, after) >= 0)
        return;
    while (size < last->bytes.size && last->bytes.data[size - 1] == UINT8_MAX)
        size++;
    if (size >= last->bytes.size)
        return;
    ret->memory[size - 1]++;
    ret->key.bytes.size = size;
    ret->key.number = ROW_CURRENT;
}

/* Writes the first and last key of the list's file at `index`, or their bounds. `end` is the key at
 * which a merge will continue the list, or NULL. */
static void put_bounds(struct buffer *out, struct key_encoder *keys, const struct file_list *list,
                       size_t index, const struct row_key *end) {
    const struct file_entry *entry = &list->items[index];
    const struct row_key *before = NULL, *after = end;
    _cleanup_(saved_key_deinit) struct saved_key last = {0};
    struct row_key first;

    if (entry->file->kind == FILE_KEYS && index > 0)
        before = &entry[-1].file->last.key;
    if (entry->file->kind == FILE_KEYS && index + 1 < list->count)
        after = &entry[1].file->first.key;
    first = file_lower_bound(entry->file, before);
    file_upper_bound(entry->file, after, &last);
    put_key(out, keys, &first);
    put_key(out, keys, &last.key);
}

static void put_value_fields(struct buffer *out, const struct file_entry *entry) {
    const struct file *file = entry->file;

    put_number(out, (entry->uncounted ? VALUES_UNCOUNTED : 0) | (file->by_key ? VALUES_BY_KEY : 0));
    if (!file->by_key)
        return;
    put_number(out, file->first_id);
    put_number(out, file->last_id);
}

static void put_files(struct buffer *out, struct key_encoder *keys, const struct file_list *list,
                      const struct row_key *end) {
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
        put_bounds(out, keys, list, i, end);
        put_number(out, list->items[i].dead);
    }
}

static uint32_t checksum_of(const uint8_t *data, size_t size) {
    return htole32(crc32c(0, data + CHECKSUM_SIZE, size - CHECKSUM_SIZE));
}

static void encode(const struct layout *layout, struct buffer *out) {
    struct key_encoder keys = {0};
    uint32_t checksum = 0;

    buffer_append(out, &checksum, CHECKSUM_SIZE);
    put_fields(out, layout, layout_fields);
    put_bytes(out, buffer_bytes(&layout->configuration));
    put_number(out, layout->run_count);
    for (size_t i = 0; i < layout->run_count; i++) {
        const struct sorted_run *run = &layout->runs[i];

        put_number(out, run->inputs);
        put_key(out, &keys, &run->start.key);
        put_files(out, &keys, &run->files, run->inputs > 0 ? &run[1].start.key : NULL);
    }
    put_files(out, &keys, &layout->history, NULL);
    put_files(out, &keys, &layout->values, NULL);
    saved_key_deinit(&keys.previous);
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
        r = store_rename(new_path, path);
    }
    if (r == 0)
        store_sync(fd);
    else
        (void)unlink(new_path);
    return r;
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

/* `previous` holds the bytes of the last key that was not empty. */
static bool take_key(struct bytes *rest, struct buffer *previous, struct saved_key *ret) {
    uint64_t start, shared, number;
    struct bytes bytes;

    if (!varint_take(rest, &start) || !take_bytes(rest, &bytes) || !varint_take(rest, &number))
        return false;
    shared = start >> SPACE_BITS;
    if (shared > previous->size)
        return false;
    if (shared + bytes.size > 0) {
        previous->size = shared;
        buffer_append(previous, bytes.data, bytes.size);
        bytes = buffer_bytes(previous);
    }
    saved_key_set(ret, &(struct row_key){start % (1U << SPACE_BITS), bytes, number - 1});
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

static bool take_file(struct bytes *rest, struct buffer *previous, struct file_entry *entry) {
    struct file *file = entry->file;
    struct bytes tag;

    if (!take_fields(rest, file, file_fields) ||
        !(file->kind == FILE_VALUES ? take_value_fields(rest, entry)
                                    : varint_take(rest, &file->large_values)) ||
        !take_bytes(rest, &tag) || tag.size != sizeof file->tag || file->filter_lines == 0 ||
        !block_address_decode(rest, &file->root) || !take_key(rest, previous, &file->first) ||
        !take_key(rest, previous, &file->last))
        return false;
    memcpy(&file->tag, tag.data, tag.size);
    file->tag = le32toh(file->tag);
    if (file->kind == FILE_VALUES && !file->by_key) {
        file->first_id = file->first.key.number;
        file->last_id = file->last.key.number;
    }
    return varint_take(rest, &entry->dead);
}

static bool take_files(struct bytes *rest, struct buffer *previous, enum file_kind kind,
                       struct file_list *list) {
    uint64_t count;

    if (!varint_take(rest, &count))
        return false;
    for (size_t i = 0; i < count; i++) {
        struct file *file = file_new(kind);

        file_list_append(list, file);
        file_unref(file);
        if (!take_file(rest, previous, &list->items[i]))
            return false;
    }
    return true;
}

static bool decode(struct bytes rest, struct layout *layout) {
    _cleanup_(buffer_deinit) struct buffer previous = BUFFER_NULL;
    struct bytes configuration;
    uint64_t count;

    if (!take_fields(&rest, layout, layout_fields) || !take_bytes(&rest, &configuration) ||
        !varint_take(&rest, &count))
        return false;
    buffer_append(&layout->configuration, configuration.data, configuration.size);
    for (size_t i = 0; i < count; i++) {
        struct sorted_run *run = layout_insert_run(layout, i);

        if (!varint_take(&rest, &run->inputs) || run->inputs >= count - i ||
            !take_key(&rest, &previous, &run->start) ||
            !take_files(&rest, &previous, FILE_KEYS, &run->files))
            return false;
    }
    return take_files(&rest, &previous, FILE_HISTORY, &layout->history) &&
           take_files(&rest, &previous, FILE_VALUES, &layout->values) && rest.size == 0;
}

int manifest_read(const char *directory, struct layout **ret) {
    _cleanup_free_ char *path = xasprintf("%s/" MANIFEST_NAME, directory);
    _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
    _cleanup_free_ uint8_t *data = NULL;
    struct layout *layout;
    struct stat status;
    ssize_t size;
    bool is_valid, is_newer;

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
    is_valid = decode((struct bytes){data + CHECKSUM_SIZE, (size_t)size - CHECKSUM_SIZE}, layout);
    /* A newer protocol is reported even if the rest of the manifest cannot be parsed. */
    is_newer = layout->header.protocol > PROTOCOL_MAX;
    if (!is_valid || is_newer) {
        layout_unref(layout);
        return is_newer ? -EPROTONOSUPPORT : -EBADMSG;
    }
    *ret = layout;
    return 0;
}
