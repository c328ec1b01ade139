#include "kv/write/write.h"

#include "kv/access/access.h"
#include "kv/mvcc/deletes.h"
#include "kv/mvcc/keys.h"
#include "kv/lease/lease.h"
#include "kv/lease/leases.h"
#include "kv/core/limit.h"

void write_record_delete(const struct writer *writer, struct bytes key,
                         const struct state_record *old, uint64_t ended_lease) {
    struct kv_change change = kv_change_of_delete(writer->revision, key, old);

    change.lease = ended_lease;
    recorder_add(writer->recorder, &change, (struct bytes){0}, old);
}

/* Reads the key's current record. The value is read only if a watch wants it. */
static int get_old(const struct writer *writer, struct bytes key, struct state_record *ret) {
    return state_get_at(writer->state, key, 0, !recorder_wants_previous(writer->recorder), ret);
}

/* Reads the key's record. *ret_deleted_by is the range delete that has deleted the key but not yet
 * removed it, or NULL. */
static int find_old(const struct writer *writer, struct bytes key, struct state_record *ret,
                    Raftkv__V1__StoredDelete **ret_deleted_by) {
    struct deletes *deletes;
    int r = deletes_get(writer->state, &deletes);

    if (r == 0)
        r = get_old(writer, key, ret);
    if (r == 0)
        *ret_deleted_by = deletes_find(deletes, key, ret->modify_revision, UINT64_MAX);
    return r;
}

/* Removes a record that the range delete `deleted_by` has deleted but not yet removed. This is
 * needed when the key is put again, or when its lease ends. */
static int remove_deleted(const struct writer *writer, struct bytes key,
                          const struct state_record *old, Raftkv__V1__StoredDelete *deleted_by) {
    int r = old->lease ? lease_move_key(writer, key, old->lease, 0, 0) : 0;

    if (r == 0)
        r = keys_delete(writer->state, key, old->modify_revision, deleted_by->revision);
    deleted_by->deleted++;
    return r != 0 ? r : deletes_write(writer->state, deleted_by);
}

struct key_check {
    const struct writer *writer;
    struct kv_access *access;
    bool allowed;
};

static bool check_key(void *data, struct bytes key) {
    struct key_check *walk = data;

    walk->writer->result->work++;
    walk->allowed = kv_may_write(walk->access, walk->writer->user, key);
    return walk->allowed;
}

static bool was_checked(const struct buffer *leases, uint64_t lease) {
    for (size_t i = 0; i < leases->size; i += sizeof lease)
        if (memcmp(leases->data + i, &lease, sizeof lease) == 0)
            return true;
    return false;
}

/* Returns ERROR_PERMISSION_DENIED unless the user may write all keys of the lease. One check per
 * command is enough, because the command attaches only keys that the user may write. */
static int check_keys_of_lease(const struct writer *writer, uint64_t lease) {
    struct key_check walk = {.writer = writer, .allowed = true};
    int r;

    if (was_checked(writer->checked_leases, lease))
        return 0;
    r = kv_get_access(writer->state, &walk.access);
    if (r != 0)
        return r;
    r = kv_walk_lease_keys(writer->state, lease, check_key, &walk);
    kv_access_unref(walk.access);
    if (r != 0 || !walk.allowed)
        return r ?: ERROR_PERMISSION_DENIED;
    buffer_append(writer->checked_leases, &lease, sizeof lease);
    return 0;
}

/* Like lease_read_for(). But if leases are shared, a writer may also use another user's lease,
 * provided that the writer may write all of its keys. */
static int read_usable_lease(const struct writer *writer, uint64_t lease,
                             Raftkv__V1__StoredLease *ret) {
    int r = lease_read_for(writer->state, writer->user, lease, ret);

    if (r != KV_FOREIGN_LEASE || !writer->shares_leases)
        return r;
    r = check_keys_of_lease(writer, lease);
    if (r == 0)
        r = lease_read_for(writer->state, 0, lease, ret);
    return r == ERROR_PERMISSION_DENIED ? KV_FOREIGN_LEASE : r;
}

/* Checks that the writer may use the lease. An administrator may use any lease, even for a key that
 * the lease's owner may not write. That sets `unrenewable_lease` in the result. */
static int check_lease(const struct writer *writer, struct bytes key, uint64_t lease) {
    Raftkv__V1__StoredLease stored;
    struct kv_access *access;
    int r = read_usable_lease(writer, lease, &stored);

    if (r != 0 || stored.user == writer->user)
        return r;
    r = kv_get_access(writer->state, &access);
    if (r != 0)
        return r;
    if (!kv_may_write(access, stored.user, key)) {
        struct kv_result *result = writer->result;

        result->unrenewable_others |=
            result->unrenewable_lease != 0 && result->unrenewable_lease != lease;
        result->unrenewable_lease = lease;
    }
    kv_access_unref(access);
    return 0;
}

int write_put(const struct writer *writer, struct bytes key, struct bytes value, uint64_t lease,
              bool *ret_existed) {
    struct state_record old = {0}, record;
    struct kv_change change;
    Raftkv__V1__StoredDelete *deleted_by = NULL;
    int r = lease > 0 ? check_lease(writer, key, lease) : 0;

    if (r != 0)
        return r;
    r = find_old(writer, key, &old, &deleted_by);
    if (deleted_by) {
        r = remove_deleted(writer, key, &old, deleted_by);
        old = (struct state_record){0};
    }
    if (r < 0)
        return r;
    *ret_existed = r == 0 && !deleted_by;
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
        .key = key,
        .create_revision = record.create_revision,
        .version = record.version,
        .previous_revision = old.modify_revision,
        .replaces_deleted = deleted_by && !deleted_by->whole_range,
        .lease = lease,
    };
    /* Record the change first, because the next access to the state invalidates the old value. */
    recorder_add(writer->recorder, &change, value, &old);
    r = old.lease || lease ? lease_move_key(writer, key, old.lease, lease, key.size + value.size)
                           : 0;
    return r != 0 ? r : keys_put(writer->state, key.data, key.size, &record);
}

/* Deletes a key, or returns ERROR_NOT_FOUND if it does not exist. `ended_lease` is the lease whose
 * end causes the delete, or 0. If it is set, the caller has removed that lease's list of keys. */
static int delete_key(const struct writer *writer, struct bytes key, uint64_t ended_lease) {
    Raftkv__V1__StoredDelete *deleted_by = NULL;
    struct state_record old;
    int r = find_old(writer, key, &old, &deleted_by);

    if (r != 0)
        return r;
    if (deleted_by && ended_lease) {
        if (!deleted_by->whole_range)
            write_record_delete(writer, key, &old, 0);
        old.lease = 0; /* there is no list to remove the key from */
        r = remove_deleted(writer, key, &old, deleted_by);
    }
    if (deleted_by)
        return r < 0 ? r : ERROR_NOT_FOUND;
    write_record_delete(writer, key, &old, ended_lease);
    if (old.lease && !ended_lease)
        r = lease_move_key(writer, key, old.lease, 0, 0);
    return r != 0 ? r : keys_delete(writer->state, key, old.modify_revision, writer->revision);
}

int write_delete(const struct writer *writer, struct bytes key, bool *ret_existed) {
    int r = delete_key(writer, key, 0);

    if (r < 0)
        return r;
    *ret_existed = r == 0;
    return 0;
}

int write_end_lease(const struct writer *writer, uint64_t lease, uint64_t *ret_deleted) {
    _cleanup_(buffer_deinit) struct buffer names = BUFFER_NULL;
    Raftkv__V1__StoredLease stored;
    struct bytes rest, name;
    uint64_t deleted = 0;
    int r = read_usable_lease(writer, lease, &stored);

    /* Check the keys even for the lease's owner, who may have lost a permission since attaching
     * them. */
    if (r == 0 && writer->user > 0)
        r = check_keys_of_lease(writer, lease);
    if (r == 0 && stored.keys > 0)
        r = shared_take(writer->state, SHARED_KEY, lease, &names);
    if (r != 0)
        return r;
    rest = (struct bytes){names.data, names.size};
    while (r == 0 && shared_next_name(&rest, &name)) {
        r = delete_key(writer, shared_key_of(name), lease);
        deleted += r == 0;
        if (r == ERROR_NOT_FOUND)
            r = 0;
    }
    if (r == 0)
        r = lease_remove(writer->state, lease);
    if (r == 0)
        *ret_deleted = deleted;
    return r;
}
