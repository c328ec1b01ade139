#include "backup/format/backup_keys.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/format/shared_name.h"
#include "proto/bytes.h"

static const struct unpack_limits tombstone_limits = {
    .size = SHARED_DATA_MAX, .fields = 64, .depth = 2};

static struct bytes key_of(const struct snapshot_record *record) {
    return (struct bytes){record->key, record->key_size};
}

/* Rewinds a regular file, and stores its size in keys->size. Does nothing for a pipe. */
static int seek_to_start(struct backup_keys *keys, struct failure *failure) {
    struct stat found;
    int r;

    if (fstat(keys->fd, &found) == 0) {
        if (!S_ISREG(found.st_mode))
            return 0;
        keys->size = (uint64_t)found.st_size;
        if (lseek(keys->fd, 0, SEEK_SET) == 0)
            return 0;
    }
    r = -errno;
    failure_set(failure, ERROR_INTERNAL, "Cannot read the backup: %s.", strerror(-r));
    return r;
}

void backup_keys_rewind(struct backup_keys *keys) {
    snapshot_chunk_deinit(&keys->chunk);
    backup_file_deinit(&keys->file);
    keys->next = keys->passed = 0;
}

static int begin_pass(struct backup_keys *keys, struct backup_header *ret,
                      struct failure *failure) {
    backup_keys_rewind(keys);
    keys->file = (struct backup_file){.fd = keys->fd, .head = keys->head};
    return seek_to_start(keys, failure) ?: backup_file_begin(&keys->file, ret, failure);
}

static int read_chunk(struct backup_keys *keys, struct failure *failure) {
    snapshot_chunk_deinit(&keys->chunk);
    keys->next = 0;
    return backup_may_continue(keys->context, failure)
               ?: backup_file_next(&keys->file, &keys->chunk, failure);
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

int backup_keys_survey(struct backup_keys *keys, const struct snapshot_chunk *chunk,
                       struct failure *failure) {
    int r = 0;

    for (size_t i = 0; i < chunk->count; i++)
        keys->stored += backup_wants(keys->context, key_of(&chunk->records[i]));
    for (size_t i = 0; r == 0 && i < chunk->shared_count; i++) {
        if (chunk->shared[i].name.data[0] == SHARED_DELETE)
            r = add_tombstone(keys, chunk->shared[i].data, failure);
        if (r == 0 && keys->shared)
            r = keys->shared(keys->data, &chunk->shared[i], failure);
    }
    return r;
}

int backup_keys_verify(struct backup_keys *keys, struct failure *failure) {
    int r = begin_pass(keys, &keys->summary.header, failure);

    if (r != 0)
        return r;
    while ((r = read_chunk(keys, failure)) == 0) {
        r = backup_keys_survey(keys, &keys->chunk, failure);
        if (r != 0)
            return r;
        backup_show_progress(keys->context, "checking the backup", keys->file.offset, keys->size);
    }
    backup_file_count(&keys->file, &keys->summary);
    backup_keys_rewind(keys);
    return r == ERROR_NOT_FOUND ? 0 : r;
}

/* ---- later passes ---- */

static bool is_in_range(struct bytes key, const Raftkv__V1__KeyRange *range) {
    return compare_with_prefix(key, bytes_in(range->prefix)) == 0 &&
           bytes_compare(key, bytes_in(range->from)) >= 0 &&
           (range->to.len == 0 || bytes_compare(key, bytes_in(range->to)) < 0);
}

/* As in src/kv/mvcc/deletes.h, a key that was put again after the delete is visible. */
bool backup_keys_hides(const struct backup_keys *keys, struct bytes key, uint64_t revision) {
    for (size_t i = 0; i < keys->tombstones_count; i++)
        if (revision < keys->tombstones[i]->revision &&
            is_in_range(key, keys->tombstones[i]->range))
            return true;
    return false;
}

int backup_keys_next(struct backup_keys *keys, const struct snapshot_record **ret,
                     struct failure *failure) {
    _cleanup_(backup_header_deinit) struct backup_header header = {0};
    int r = keys->file.offset == 0 ? begin_pass(keys, &header, failure) : 0;

    while (r == 0 && keys->passed < keys->stored) {
        const struct snapshot_record *record;

        if (keys->next == keys->chunk.count) {
            if (keys->passed == 0)
                backup_show_progress(keys->context, "searching the backup", keys->file.offset,
                                     keys->size);
            r = read_chunk(keys, failure);
            continue;
        }
        record = &keys->chunk.records[keys->next++];
        if (!backup_wants(keys->context, key_of(record)))
            continue;
        keys->passed++;
        if (!backup_keys_hides(keys, key_of(record), record->record.modify_revision)) {
            *ret = record;
            return 0;
        }
    }
    return r ?: ERROR_NOT_FOUND;
}

void backup_keys_deinit(struct backup_keys *keys) {
    backup_keys_rewind(keys);
    backup_summary_deinit(&keys->summary);
    for (size_t i = 0; i < keys->tombstones_count; i++)
        protobuf_c_message_free_unpacked(&keys->tombstones[i]->base, NULL);
    keys->tombstones_count = 0;
}
