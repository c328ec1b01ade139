#include "backup/format/backup_builder.h"

#include <endian.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "backup/format/snapshot_write.h"
#include "base/check.h"
#include "base/escape.h"
#include "base/temporary.h"
#include "base/version.h"

enum { SORT_MEMORY = 8 * 1024 * 1024 };

struct backup_builder {
    int fd;
    const struct backup_context *context;
    struct snapshot_writer snapshot;
    struct backup_writer backup;
    struct buffer chunk, output, name;
    /* The SHARED_KEY records. Each lease is sorted among them with an empty key, so that it
     * precedes its keys. */
    struct sorter *leases;
    struct sorter *shared;
    struct backup_totals totals;
    bool too_large; /* a limit was exceeded, so further input is only checked */
};

struct backup_builder *backup_builder_new(int fd, const struct backup_header *header,
                                          const struct backup_context *context) {
    struct backup_builder *builder = xcalloc(1, sizeof *builder);
    struct backup_header own = *header;

    builder->fd = fd;
    builder->context = context;
    builder->snapshot.index = header->snapshot.index;
    builder->snapshot.protocol = header->snapshot.protocol;
    builder->leases = sorter_new(context->temporary, SORT_MEMORY);
    builder->shared = sorter_new(context->temporary, SORT_MEMORY);
    if (!own.version[0])
        snprintf(own.version, sizeof own.version, "%s", raftkv_version);
    backup_writer_begin(&builder->backup, &own, &builder->output);
    return builder;
}

struct backup_builder *backup_builder_free(struct backup_builder *builder) {
    if (!builder)
        return NULL;
    sorter_free(builder->leases);
    sorter_free(builder->shared);
    backup_writer_deinit(&builder->backup);
    buffer_deinit(&builder->chunk);
    buffer_deinit(&builder->output);
    buffer_deinit(&builder->name);
    free(builder);
    return NULL;
}

/* Writes the open chunk if it is full or the last one. */
static int flush(struct backup_builder *builder, bool last, struct failure *failure) {
    struct buffer *chunk = &builder->chunk, *output = &builder->output;
    struct failure why;
    int r;

    if (!last && !snapshot_chunk_is_full(&builder->snapshot, SNAPSHOT_CHUNK_BYTES_MAX))
        return 0;
    snapshot_end_chunk(&builder->snapshot, last, chunk);
    r = backup_writer_chunk(&builder->backup, chunk->data, chunk->size, output, &why);
    if (r == 0 && last)
        r = backup_writer_end(&builder->backup, output, &why);
    if (r < 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "The data is invalid: %s", why.message);
    if (builder->fd >= 0)
        r = temporary_write(builder->fd, builder->context->temporary, buffer_bytes(output),
                            failure);
    builder->totals.size += output->size;
    chunk->size = output->size = 0;
    return r;
}

/* ---- adding ---- */

static int add_number(struct sorter *sorter, struct bytes name, uint64_t number,
                      struct failure *failure) {
    const uint64_t encoded = htole64(number);

    return sorter_add(sorter, name, (struct bytes){(const uint8_t *)&encoded, sizeof encoded},
                      failure);
}

int sorter_add_message(struct sorter *sorter, struct bytes name, const ProtobufCMessage *message,
                       struct failure *failure) {
    size_t size;
    _cleanup_free_ uint8_t *encoded = pack(message, 0, &size);

    return sorter_add(sorter, name, (struct bytes){encoded, size}, failure);
}

static void check_size(struct backup_builder *builder, struct bytes key, const char *what,
                       size_t size, size_t limit) {
    _cleanup_free_ char *excerpt = NULL;

    if (size <= limit)
        return;
    excerpt = escape_excerpt(key);
    backup_warn(builder->context, "The %s %s has %zu bytes; the limit is %zu.", what, excerpt, size,
                limit);
    builder->too_large = true;
}

int backup_builder_add_key(struct backup_builder *builder, const struct snapshot_record *record,
                           struct failure *failure) {
    const struct bytes key = {record->key, record->key_size};
    const uint64_t lease = record->record.lease;
    int r = 0;

    if (!backup_wants(builder->context, key))
        return 0;
    if (key.size == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "The data is invalid: A key is empty.");
    check_size(builder, key, "key", key.size, KEY_SIZE_MAX);
    check_size(builder, key, "value of", record->record.value_size, VALUE_SIZE_MAX);
    if (lease != 0 && key.size <= KEY_SIZE_MAX && !builder->context->keys_only)
        r = add_number(builder->leases, shared_name(SHARED_KEY, lease, key, &builder->name),
                       key.size + record->record.value_size, failure);
    if (r != 0 || builder->too_large)
        return r;
    snapshot_write_record(&builder->snapshot, record, &builder->chunk);
    return flush(builder, false, failure);
}

int backup_builder_add_lease(struct backup_builder *builder, uint64_t id,
                             const Raftkv__V1__StoredLease *lease, struct failure *failure) {
    return sorter_add_message(builder->leases,
                              shared_name(SHARED_KEY, id, (struct bytes){0}, &builder->name),
                              &lease->base, failure);
}

int backup_builder_add_etcd_lease(struct backup_builder *builder, int64_t id, int64_t ttl,
                                  struct failure *failure) {
    Raftkv__V1__StoredLease lease = RAFTKV__V1__STORED_LEASE__INIT;

    lease.ttl_ms = MIN((uint64_t)MAX(ttl, 1), LEASE_TTL_MAX_MS / 1000) * 1000;
    lease.chosen = true;
    return backup_builder_add_lease(builder, (uint64_t)id, &lease, failure);
}

int backup_builder_add_shared(struct backup_builder *builder, struct bytes name, struct bytes data,
                              struct failure *failure) {
    return builder->context->keys_only ? 0 : sorter_add(builder->shared, name, data, failure);
}

/* ---- leases ---- */

struct open_lease {
    uint64_t id;
    Raftkv__V1__StoredLease *stored; /* NULL: none is open */
};

static void open_lease_deinit(struct open_lease *lease) {
    if (lease->stored)
        raftkv__v1__stored_lease__free_unpacked(TAKE(lease->stored), NULL);
}

static int end_lease(struct backup_builder *builder, struct open_lease *lease,
                     struct failure *failure) {
    const Raftkv__V1__StoredLease *stored = lease->stored;
    int r;

    if (!stored)
        return 0;
    if (stored->keys > LEASE_KEYS_V5_MAX || stored->bytes > LEASE_BYTES_MAX) {
        backup_warn(builder->context,
                    "The lease %016" PRIx64 " has %" PRIu64 " keys with %" PRIu64
                    " bytes; the limits are %d keys and %d bytes.",
                    lease->id, stored->keys, stored->bytes, LEASE_KEYS_V5_MAX, LEASE_BYTES_MAX);
        builder->too_large = true;
    }
    builder->totals.leases++;
    r = sorter_add_message(builder->shared,
                           shared_name(SHARED_LEASE, lease->id, (struct bytes){0}, &builder->name),
                           &stored->base, failure);
    open_lease_deinit(lease);
    return r;
}

/* Starts a lease from its first item in builder->leases, given as `name` and `data`. If that item
 * is a key, the lease itself was never added, and gets the shortest TTL. */
static struct open_lease begin_lease(struct backup_builder *builder, struct bytes name,
                                     struct bytes data) {
    bool ended = shared_key_of(name).size > 0;
    Raftkv__V1__StoredLease *stored =
        raftkv__v1__stored_lease__unpack(NULL, ended ? 0 : data.size, data.data);

    check(stored);
    stored->keys = stored->bytes = 0;
    if (ended) {
        stored->ttl_ms = LEASE_TTL_MIN_MS;
        stored->chosen = true;
        builder->totals.ended_leases++;
    }
    return (struct open_lease){shared_lease_of(name), stored};
}

static int index_item(struct backup_builder *builder, struct open_lease *lease, struct bytes name,
                      struct bytes data, struct failure *failure) {
    bool is_key = shared_key_of(name).size > 0;
    uint64_t size;

    if (!is_key || !lease->stored || lease->id != shared_lease_of(name)) {
        int r = end_lease(builder, lease, failure);

        if (r != 0)
            return r;
        *lease = begin_lease(builder, name, data);
    }
    if (!is_key)
        return 0;
    memcpy(&size, data.data, sizeof size);
    lease->stored->keys++;
    lease->stored->bytes += le64toh(size);
    return sorter_add(builder->shared, name, data, failure);
}

static int index_leases(struct backup_builder *builder, struct failure *failure) {
    _cleanup_(open_lease_deinit) struct open_lease lease = {0};
    struct bytes name, data;
    uint64_t count;
    int r;

    do
        r = sorter_next(builder->leases, &name, &data, failure)
                ?: index_item(builder, &lease, name, data, failure);
    while (r == 0);
    if (r == ERROR_NOT_FOUND)
        r = end_lease(builder, &lease, failure);
    count = builder->totals.leases;
    if (r != 0 || count == 0)
        return r;
    if (count > LEASES_MAX) {
        backup_warn(builder->context, "There are %" PRIu64 " leases; the limit is %d.", count,
                    LEASES_MAX);
        builder->too_large = true;
    }
    return add_number(builder->shared,
                      shared_name(SHARED_COUNT, 0, (struct bytes){0}, &builder->name), count,
                      failure);
}

/* ---- finishing ---- */

static int write_shared(struct backup_builder *builder, struct failure *failure) {
    struct snapshot_shared record;
    int r;

    while ((r = sorter_next(builder->shared, &record.name, &record.data, failure)) == 0) {
        snapshot_write_shared(&builder->snapshot, &record, &builder->chunk);
        r = flush(builder, false, failure);
        if (r != 0)
            return r;
    }
    return r == ERROR_NOT_FOUND ? flush(builder, true, failure) : r;
}

int backup_builder_finish(struct backup_builder *builder, struct backup_totals *ret,
                          struct failure *failure) {
    int r = index_leases(builder, failure);

    if (r == 0 && builder->too_large)
        return failure_set(failure, ERROR_TOO_LARGE,
                           "The data listed above exceeds raftkv's limits.");
    if (r == 0)
        r = write_shared(builder, failure);
    if (r != 0)
        return r;
    *ret = builder->totals;
    ret->keys = builder->snapshot.records;
    ret->bytes = builder->snapshot.bytes;
    return 0;
}
