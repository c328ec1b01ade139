#include "kv/write.h"

#include "kv/access.h"
#include "kv/keys.h"
#include "kv/lease.h"
#include "kv/limit.h"

/* Before the key goes; its value may be that of the record. */
static void record_delete(const struct writer *writer, struct bytes key,
                          const struct state_record *old, uint64_t ended_lease) {
    struct kv_change change = {
        .deleted = true,
        .revision = writer->revision,
        .key = key,
        .create_revision = old->create_revision,
        .version = old->version,
        .previous_revision = old->modify_revision,
        .lease = ended_lease,
    };

    recorder_add(writer->recorder, &change, (struct bytes){old->value, old->value_size});
}

/*
 * A range delete may have deleted the key, and not removed it yet: removes it, so that nothing is
 * left of it when the key or its lease changes. Who watches the key is told, unless a put follows.
 */
static int remove_deleted(const struct writer *writer, struct bytes key, bool followed_by_put,
                          bool *ret_removed) {
    struct state_record old;
    int r = keys_get_deleted(writer->state, key.data, key.size, &old);

    if (r == 0 && !followed_by_put)
        record_delete(writer, key, &old, 0);
    if (r == 0 && old.lease)
        r = lease_move_key(writer->state, key, old.lease, 0, 0);
    if (r == 0)
        r = keys_remove_deleted(writer->state, key.data, key.size);
    if (r < 0)
        return r;
    *ret_removed = r == 0;
    return 0;
}

/* Whether the writer may put keys with the lease. */
static int check_lease(const struct writer *writer, uint64_t lease) {
    Raftkv__V1__StoredLease stored;

    return lease > 0 && writer->user > 0
               ? lease_read_for(writer->state, writer->user, lease, &stored)
               : 0;
}

int write_put(const struct writer *writer, struct bytes key, struct bytes value, uint64_t lease,
              bool *ret_existed) {
    struct state_record old = {0}, record;
    struct kv_change change;
    bool replaces_deleted;
    int r = check_lease(writer, lease);

    if (r != 0)
        return r;
    r = remove_deleted(writer, key, true, &replaces_deleted);

    if (r == 0)
        r = (recorder_wants_previous(writer->recorder) ? keys_get : keys_get_header)(
            writer->state, key.data, key.size, &old);
    if (r < 0)
        return r;
    *ret_existed = r == 0;
    record = (struct state_record){
        .create_revision = *ret_existed ? old.create_revision : writer->revision,
        .modify_revision = writer->revision,
        .version = *ret_existed ? old.version + 1 : 1,
        .lease = lease,
        .value = value.data,
        .value_size = value.size,
    };
    change = (struct kv_change){
        .revision = writer->revision,
        .operation = writer->operation,
        .key = key,
        .create_revision = record.create_revision,
        .version = record.version,
        .previous_revision = old.modify_revision,
        .replaces_deleted = replaces_deleted,
        .lease = lease,
    };
    /* First, as the old value is valid until the next call. */
    recorder_add(writer->recorder, &change, (struct bytes){old.value, old.value_size});
    r = old.lease || lease
            ? lease_move_key(writer->state, key, old.lease, lease, key.size + value.size)
            : 0;
    return r != 0 ? r : keys_put(writer->state, key.data, key.size, &record);
}

/* ERROR_NOT_FOUND when there is none. With an ended lease its list of keys is the caller's. */
static int delete_key(const struct writer *writer, struct bytes key, uint64_t ended_lease) {
    struct state_record old;
    int r = (recorder_wants_previous(writer->recorder) ? keys_get : keys_get_header)(
        writer->state, key.data, key.size, &old);

    if (r == 0)
        record_delete(writer, key, &old, ended_lease);
    if (r == 0 && old.lease && !ended_lease)
        r = lease_move_key(writer->state, key, old.lease, 0, 0);
    return r != 0 ? r : keys_delete(writer->state, key.data, key.size);
}

int write_delete(const struct writer *writer, struct bytes key, bool *ret_existed) {
    int r = delete_key(writer, key, 0);

    if (r < 0)
        return r;
    *ret_existed = r == 0;
    return 0;
}

/* A right may have been taken away since he has put the key with his lease. */
static int check_keys_of_lease(const struct writer *writer, struct bytes names) {
    struct kv_access *access;
    struct bytes name;
    int r = kv_get_access(writer->state, &access);

    if (r != 0)
        return r;
    while (r == 0 && shared_next_name(&names, &name))
        if (!kv_may_write(access, writer->user, shared_key_of(name)))
            r = ERROR_PERMISSION_DENIED;
    kv_access_unref(access);
    return r;
}

int write_end_lease(const struct writer *writer, uint64_t lease, uint64_t *ret_deleted) {
    _cleanup_(buffer_deinit) struct buffer names = BUFFER_NULL;
    Raftkv__V1__StoredLease stored;
    struct bytes rest, name;
    uint64_t deleted = 0;
    bool removed;
    int r = lease_read_for(writer->state, writer->user, lease, &stored);

    if (r == 0 && stored.keys > 0)
        r = shared_find(writer->state, SHARED_KEY, lease, &names);
    if (r == 0 && writer->user > 0)
        r = check_keys_of_lease(writer, (struct bytes){names.data, names.size});
    if (r != 0)
        return r;
    rest = (struct bytes){names.data, names.size};
    while (r == 0 && shared_next_name(&rest, &name)) {
        r = delete_key(writer, shared_key_of(name), lease);
        deleted += r == 0;
        if (r == ERROR_NOT_FOUND)
            r = remove_deleted(writer, shared_key_of(name), false, &removed);
    }
    if (r == 0)
        r = lease_remove(writer->state, lease, buffer_bytes(&names));
    if (r == 0)
        *ret_deleted = deleted;
    return r;
}

int write_delete_one(const struct writer *writer, struct lease_dropping *dropping, struct bytes key,
                     const struct state_record *record) {
    record_delete(writer, key, record, 0);
    return record->lease ? lease_drop_key(writer->state, dropping, record->lease, key,
                                          key.size + record->value_size)
                         : 0;
}

struct range_delete {
    const struct writer *writer;
    const struct kv_range *range;
    struct allowance *allowance;
    struct lease_dropping dropping;
    uint64_t deleted;
    int result;
};

static bool take(void *data, const uint8_t *key, size_t key_size,
                 const struct state_record *record) {
    struct range_delete *delete = data;
    struct allowance *allowance = delete->allowance;
    uint64_t bytes = key_size + record->value_size;

    if (range_has_ended(delete->range, (struct bytes){key, key_size}))
        return false;
    if (allowance->keys == 0)
        delete->result = KV_LIMIT_DELETED_KEYS;
    else if (allowance->bytes < bytes)
        delete->result = KV_LIMIT_DELETED_BYTES;
    else
        delete->result = write_delete_one(delete->writer, &delete->dropping,
                                          (struct bytes){key, key_size}, record);
    if (delete->result != 0)
        return false;
    allowance->keys--;
    allowance->bytes -= bytes;
    delete->deleted++;
    return true;
}

int write_delete_range(const struct writer *writer, const struct kv_range *range,
                       struct allowance *allowance, uint64_t *ret_deleted) {
    struct bytes first = range_first(range);
    struct range_delete delete = {.writer = writer, .range = range, .allowance = allowance};
    int r = keys_walk_deleting(writer->state, first.data, first.size, take, &delete);

    if (r == 0)
        r = delete.result;
    if (r == 0)
        r = lease_drop_end(writer->state, &delete.dropping);
    if (r == 0)
        *ret_deleted = delete.deleted;
    return r;
}
