#include "client/input/backup_keys.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "format/backup_read.h"
#include "format/shared_name.h"

/* Ends the second pass after the last key with the prefix. It is not an enum error_code. */
enum { PREFIX_ENDED = ERROR_CODE_COUNT };

static const struct unpack_limits tombstone_limits = {
    .size = SHARED_DATA_MAX, .fields = 64, .depth = 2};

static struct bytes bytes_in(ProtobufCBinaryData field) {
    return (struct bytes){field.data, field.len};
}

static struct bytes key_of(const struct snapshot_record *record) {
    return (struct bytes){record->key, record->key_size};
}

/* 0 if the key has the prefix; otherwise its order relative to the keys that have it. */
static int compare_with_prefix(struct bytes key, struct bytes prefix) {
    return bytes_compare((struct bytes){key.data, MIN(key.size, prefix.size)}, prefix);
}

bool source_is_backup(struct source *source) {
    /* A pipe may deliver less than the magic, but no export starts with any part of it. */
    return source_peek(source) >= 0 &&
           memcmp(source->buffer.data, BACKUP_MAGIC,
                  MIN(source->buffer.size, (size_t)BACKUP_MAGIC_SIZE)) == 0;
}

/* ---- the file ---- */

static int fail_copy(const char *directory, struct failure *failure) {
    int r = -errno;

    failure_set(failure, ERROR_INTERNAL, "Cannot copy the backup to %s: %s. Set TMPDIR.", directory,
                strerror(-r));
    return r;
}

static int copy_to_temporary_file(struct backup_keys *keys, struct source *source,
                                  struct failure *failure) {
    const char *variable = getenv("TMPDIR");
    const char *directory = variable && *variable ? variable : "/var/tmp";
    _cleanup_free_ char *path = xasprintf("%s/raftkvctl.XXXXXX", directory);
    int byte;

    keys->fd = mkostemp(path, O_CLOEXEC);
    keys->owns_fd = keys->fd >= 0;
    if (keys->fd < 0 || unlink(path) < 0)
        return fail_copy(directory, failure);
    while ((byte = source_peek(source)) >= 0) {
        ssize_t n =
            write(keys->fd, source->buffer.data + source->at, source->buffer.size - source->at);

        if (n < 0 && errno != EINTR)
            return fail_copy(directory, failure);
        if (n > 0)
            source_skip(source, (size_t)n);
        keys->progress(keys->data, source->offset);
    }
    return byte == SOURCE_BROKEN ? -source->error : 0;
}

static int open_file(struct backup_keys *keys, struct source *source, struct failure *failure) {
    struct stat found;
    off_t position;

    if (fstat(source->fd, &found) < 0 || !S_ISREG(found.st_mode))
        return copy_to_temporary_file(keys, source, failure);
    position = lseek(source->fd, 0, SEEK_CUR);
    if (position < 0)
        return -errno;
    keys->fd = source->fd;
    keys->start = position - (off_t)source->buffer.size;
    return 0;
}

static int read_file(struct backup_keys *keys, const struct backup_visitor *visitor,
                     backup_progress progress, void *data, struct failure *failure) {
    _cleanup_(backup_summary_deinit) struct backup_summary summary = {0};

    if (lseek(keys->fd, keys->start, SEEK_SET) < 0)
        return -errno;
    return backup_read(keys->fd, visitor, progress, data, &summary, failure);
}

/* ---- the first pass ---- */

static int add_tombstone(struct backup_keys *keys, struct bytes data, struct failure *failure) {
    ProtobufCMessage *message;
    const char *reason;

    if (keys->tombstones_count == RANGE_DELETES_MAX)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The backup is damaged: it has more than %d unfinished range deletes.",
                           RANGE_DELETES_MAX);
    if (unpack(&raftkv__v1__stored_delete__descriptor, data.data, data.size, &tombstone_limits,
               &message, &reason) < 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The backup has a damaged range delete: %s", reason);
    keys->tombstones[keys->tombstones_count++] = (Raftkv__V1__StoredDelete *)message;
    if (!((Raftkv__V1__StoredDelete *)message)->range)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The backup has a damaged range delete: the range is missing.");
    return 0;
}

static int survey_chunk(void *data, const struct snapshot_chunk *chunk, struct failure *failure) {
    struct backup_keys *keys = data;
    int r = 0;

    for (size_t i = 0; i < chunk->count; i++)
        keys->stored += compare_with_prefix(key_of(&chunk->records[i]), keys->prefix) == 0;
    for (size_t i = 0; r == 0 && i < chunk->shared_count; i++)
        if (chunk->shared[i].name.size > 0 && chunk->shared[i].name.data[0] == SHARED_DELETE)
            r = add_tombstone(keys, chunk->shared[i].data, failure);
    return r;
}

int backup_keys_verify(struct backup_keys *keys, struct source *source, struct failure *failure) {
    const struct backup_visitor visitor = {.decoded = survey_chunk, .data = keys};
    int r = open_file(keys, source, failure);

    return r != 0 ? r : read_file(keys, &visitor, keys->progress, keys->data, failure);
}

/* ---- the second pass ---- */

static bool is_in_range(struct bytes key, const Raftkv__V1__KeyRange *range) {
    return compare_with_prefix(key, bytes_in(range->prefix)) == 0 &&
           bytes_compare(key, bytes_in(range->from)) >= 0 &&
           (range->to.len == 0 || bytes_compare(key, bytes_in(range->to)) < 0);
}

/* The rule of src/kv/mvcc/deletes.h: a key that was put again after the delete is visible. */
static bool is_hidden(const struct backup_keys *keys, const struct snapshot_record *record) {
    for (size_t i = 0; i < keys->tombstones_count; i++)
        if (record->record.modify_revision < keys->tombstones[i]->revision &&
            is_in_range(key_of(record), keys->tombstones[i]->range))
            return true;
    return false;
}

static int deliver(const struct backup_keys *keys, const struct snapshot_record *record,
                   struct failure *failure) {
    const struct state_record *stored = &record->record;
    struct export_item item = {
        .key = {record->key_size, xmemdup(record->key, record->key_size)},
        .value = {stored->value_size, xmemdup(stored->value, stored->value_size)},
        .leased = stored->lease != 0,
    };
    int r = keys->take(keys->data, &item, failure);

    free(item.key.data);
    free(item.value.data);
    return r;
}

static int deliver_chunk(void *data, const struct snapshot_chunk *chunk, struct failure *failure) {
    struct backup_keys *keys = data;
    int r = 0;

    for (size_t i = 0; r == 0 && i < chunk->count; i++) {
        const struct snapshot_record *record = &chunk->records[i];
        int order = compare_with_prefix(key_of(record), keys->prefix);

        if (order > 0)
            return PREFIX_ENDED;
        if (order == 0 && !is_hidden(keys, record) && ++keys->visible > keys->skip)
            r = deliver(keys, record, failure);
    }
    return r;
}

static void report_search(void *data, uint64_t bytes) {
    const struct backup_keys *keys = data;

    if (keys->visible <= keys->skip)
        keys->progress(keys->data, bytes);
}

int backup_keys_read(struct backup_keys *keys, uint64_t skip, struct failure *failure) {
    const struct backup_visitor visitor = {.decoded = deliver_chunk, .data = keys};
    int r;

    if (keys->stored == 0)
        return 0;
    keys->skip = skip;
    r = read_file(keys, &visitor, report_search, keys, failure);
    return r == PREFIX_ENDED ? 0 : r;
}

void backup_keys_deinit(struct backup_keys *keys) {
    for (size_t i = 0; i < keys->tombstones_count; i++)
        protobuf_c_message_free_unpacked(&keys->tombstones[i]->base, NULL);
    if (keys->owns_fd)
        close(keys->fd);
}
