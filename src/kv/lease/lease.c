#include "kv/lease/lease.h"

#include <errno.h>

#include "base/limits.h"
#include "base/memory.h"
#include "base/varint.h"
#include "kv/mvcc/keys.h"
#include "kv/lease/leases.h"

enum { STORED_LEASE_SIZE_MAX = 10 * (1 + VARINT_SIZE_MAX) }; /* ten numbers with their tags */

static int decode(struct bytes data, Raftkv__V1__StoredLease *ret) {
    Raftkv__V1__StoredLease *stored = raftkv__v1__stored_lease__unpack(NULL, data.size, data.data);

    if (!stored)
        return -EIO;
    /* A shallow copy is enough, because all fields are numbers. */
    *ret = *stored;
    ret->base.n_unknown_fields = 0;
    ret->base.unknown_fields = NULL;
    raftkv__v1__stored_lease__free_unpacked(stored, NULL);
    return 0;
}

int lease_read(struct state *state, uint64_t lease, Raftkv__V1__StoredLease *ret) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    struct bytes data;
    int r = state_get_shared(state, shared_name(SHARED_LEASE, lease, (struct bytes){0}, &memory),
                             &data);

    return r != 0 ? r : decode(data, ret);
}

int lease_read_for(struct state *state, uint64_t user, uint64_t lease,
                   Raftkv__V1__StoredLease *ret) {
    Raftkv__V1__StoredLease stored;
    int r = lease_read(state, lease, &stored);

    if (r != 0)
        return r;
    if (user > 0 && stored.user != user)
        return KV_FOREIGN_LEASE;
    *ret = stored;
    return 0;
}

int lease_write(struct state *state, uint64_t lease, const Raftkv__V1__StoredLease *stored) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    uint8_t data[STORED_LEASE_SIZE_MAX];
    size_t size = raftkv__v1__stored_lease__pack(stored, data);

    return state_put_shared(state, shared_name(SHARED_LEASE, lease, (struct bytes){0}, &memory),
                            (struct bytes){data, size});
}

/* Adds `more` to the number of leases. Returns ERROR_BUSY if that would exceed LEASES_MAX. */
static int count_lease(struct state *state, int more) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    struct bytes name = shared_name(SHARED_COUNT, 0, (struct bytes){0}, &memory);
    uint64_t count = 0;
    int r = shared_get_number(state, name, &count);

    if (r < 0)
        return r;
    if (more > 0 && count >= LEASES_MAX)
        return ERROR_BUSY;
    return shared_put_number(state, name, count + (uint64_t)more);
}

static bool is_chosen(const Raftkv__V1__GrantLeaseCommand *grant) {
    return grant->lease != 0 && !grant->generated;
}

/* Finds an unused ID for a new lease. A generated ID is normally the revision. If a client has
 * already chosen that number for another lease, IDs above all revisions are tried. */
static int find_free_id(struct state *state, const Raftkv__V1__GrantLeaseCommand *grant,
                        uint64_t revision, uint64_t *ret) {
    Raftkv__V1__StoredLease other;
    uint64_t id = grant->lease ?: revision;
    int r;

    while ((r = lease_read(state, id, &other)) == 0) {
        if (is_chosen(grant))
            return ERROR_ALREADY_EXISTS;
        id = id == revision ? revision + (UINT64_C(1) << 62) : id + (UINT64_C(1) << 42);
    }
    if (r < 0)
        return r;
    *ret = id;
    return 0;
}

int lease_grant(struct state *state, uint64_t user, uint64_t revision,
                const Raftkv__V1__GrantLeaseCommand *grant, uint64_t *ret_lease) {
    Raftkv__V1__StoredLease stored = RAFTKV__V1__STORED_LEASE__INIT;
    uint64_t id = 0;
    int r = find_free_id(state, grant, revision, &id);

    if (r == 0)
        r = count_lease(state, 1);
    if (r != 0)
        return r;
    stored.ttl_ms = grant->ttl_ms;
    stored.user = user;
    stored.granted = id == revision ? 0 : revision;
    stored.chosen = is_chosen(grant);
    *ret_lease = id == revision ? 0 : id;
    return lease_write(state, id, &stored);
}

int lease_read_granted(struct state *state, uint64_t lease, uint64_t granted,
                       Raftkv__V1__StoredLease *ret) {
    int r = lease_read(state, lease, ret);

    return r == 0 && granted > 0 && granted != (ret->granted ?: lease) ? ERROR_NOT_FOUND : r;
}

int lease_remove(struct state *state, uint64_t lease) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    struct bytes name = shared_name(SHARED_LEASE, lease, (struct bytes){0}, &memory);
    int r = state_delete_shared(state, name);

    if (r == 0)
        r = shared_take(state, SHARED_ANSWER, lease, NULL);
    return r != 0 ? r : count_lease(state, -1);
}

/* ---- keys ---- */

/* Turns ERROR_NOT_FOUND into -EIO, for records that must exist. If a key's record names a lease,
 * the lease must list the key. Otherwise the state is damaged. */
static int expected(int r) {
    return r == ERROR_NOT_FOUND ? -EIO : r;
}

static bool is_key_lease(uint64_t lease, const Raftkv__V1__StoredLease *stored) {
    return stored->chosen && is_key_lease_id(lease);
}

/* Updates a lease's counts of keys and bytes, and checks their limits. */
static int count_keys(const struct writer *writer, uint64_t lease, int64_t keys,
                      uint64_t fewer_bytes, uint64_t more_bytes) {
    Raftkv__V1__StoredLease stored;
    bool had_keys;
    int r = lease_read(writer->state, lease, &stored);

    if (r != 0)
        return r;
    had_keys = stored.keys > 0;
    stored.keys += (uint64_t)keys;
    stored.bytes += more_bytes - fewer_bytes;
    if (keys > 0 && stored.keys > LEASE_KEYS_V5_MAX)
        return KV_LIMIT_LEASE_KEYS_V5;
    if (more_bytes > fewer_bytes && stored.bytes > LEASE_BYTES_MAX)
        return KV_LIMIT_LEASE_BYTES;
    if (had_keys != (stored.keys > 0) && is_key_lease(lease, &stored))
        buffer_append(&writer->result->lease_uses, &(struct kv_lease_use){lease, !had_keys},
                      sizeof(struct kv_lease_use));
    return lease_write(writer->state, lease, &stored);
}

static int detach(const struct writer *writer, struct bytes key, uint64_t lease) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    struct bytes name = shared_name(SHARED_KEY, lease, key, &memory);
    uint64_t bytes;
    int r = shared_get_number(writer->state, name, &bytes);

    if (r == 0)
        r = count_keys(writer, lease, -1, bytes, 0);
    if (r == 0)
        r = state_delete_shared(writer->state, name);
    return expected(r);
}

static int attach(const struct writer *writer, struct bytes key, uint64_t lease, uint64_t bytes) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    int r = count_keys(writer, lease, 1, 0, bytes);

    return r != 0 ? r
                  : shared_put_number(writer->state, shared_name(SHARED_KEY, lease, key, &memory),
                                      bytes);
}

/* Updates the size that a lease records for a key. Writes nothing in the common case that the size
 * is unchanged. */
static int resize(const struct writer *writer, struct bytes key, uint64_t lease, uint64_t bytes) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    struct bytes name = shared_name(SHARED_KEY, lease, key, &memory);
    uint64_t before;
    int r = expected(shared_get_number(writer->state, name, &before));

    if (r != 0 || before == bytes)
        return r;
    r = count_keys(writer, lease, 0, before, bytes);
    return r != 0 ? r : shared_put_number(writer->state, name, bytes);
}

int lease_move_key(const struct writer *writer, struct bytes key, uint64_t from, uint64_t to,
                   uint64_t bytes) {
    int r = 0;

    if (from == to)
        return to ? resize(writer, key, to, bytes) : 0;
    if (from)
        r = detach(writer, key, from);
    if (r == 0 && to)
        r = attach(writer, key, to, bytes);
    return r;
}

int lease_check_old_limit(struct state *state, uint64_t lease) {
    Raftkv__V1__StoredLease stored;
    int r = lease_read(state, lease, &stored);

    return r == 0 && stored.keys > LEASE_KEYS_MAX ? KV_LIMIT_LEASE_KEYS : r;
}

int lease_drop_end(const struct writer *writer, struct lease_dropping *dropping) {
    if (dropping->keys == 0)
        return 0;
    return expected(
        count_keys(writer, dropping->lease, -(int64_t)dropping->keys, dropping->bytes, 0));
}

int lease_drop_key(const struct writer *writer, struct lease_dropping *dropping, uint64_t lease,
                   struct bytes key, uint64_t bytes) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    int r = 0;

    if (dropping->lease != lease) {
        r = lease_drop_end(writer, dropping);
        *dropping = (struct lease_dropping){.lease = lease};
    }
    dropping->keys++;
    dropping->bytes += bytes;
    if (r == 0)
        r = state_delete_shared(writer->state, shared_name(SHARED_KEY, lease, key, &memory));
    return expected(r);
}

/* ---- reading ---- */

struct reading {
    struct kv_lease *leases;
    size_t count, limit;
    int result;
};

static bool add_lease(void *data, struct bytes name, struct bytes content) {
    struct reading *reading = data;
    Raftkv__V1__StoredLease stored;

    if (reading->count == reading->limit || name.data[0] != SHARED_LEASE)
        return false;
    reading->result = decode(content, &stored);
    if (reading->result != 0)
        return false;
    reading->leases[reading->count++] = (struct kv_lease){
        .id = shared_lease_of(name),
        .ttl_ms = stored.ttl_ms,
        .keys = stored.keys,
        .bytes = stored.bytes,
        .user = stored.user,
        .expires_at = stored.expires_at,
        .idle_ms = stored.idle_ms,
        .cluster_id = stored.cluster_id,
        .granted = stored.granted ?: shared_lease_of(name),
        .is_key_lease = is_key_lease(shared_lease_of(name), &stored),
    };
    return true;
}

int kv_read_leases(struct state *state, uint64_t from, size_t count, struct kv_lease *ret,
                   size_t *ret_count) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    struct reading reading = {.leases = ret, .limit = count};
    int r = state_walk_shared(state, shared_name(SHARED_LEASE, from, (struct bytes){0}, &memory),
                              add_lease, &reading);

    if (r == 0)
        r = reading.result;
    if (r == 0)
        *ret_count = reading.count;
    return r;
}

struct walking_keys {
    kv_visit_key visit;
    void *data;
};

static bool visit_key(void *data, struct bytes name, struct bytes) {
    const struct walking_keys *walking = data;

    return walking->visit(walking->data, shared_key_of(name));
}

int kv_walk_lease_keys(struct state *state, uint64_t lease, kv_visit_key visit, void *data) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    struct walking_keys walking = {.visit = visit, .data = data};

    return state_walk_shared_prefix(
        state, shared_name(SHARED_KEY, lease, (struct bytes){0}, &memory), visit_key, &walking);
}

struct reading_keys {
    uint64_t lease;
    size_t limit, capacity;
    struct kv_list list;
};

static bool add_key(void *data, struct bytes name, struct bytes) {
    struct reading_keys *reading = data;
    struct kv_list *list = &reading->list;
    struct bytes key;

    if (name.data[0] != SHARED_KEY || shared_lease_of(name) != reading->lease)
        return false;
    key = shared_key_of(name);
    list->more = list->count == reading->limit;
    if (list->more) {
        buffer_append(&list->next, key.data, key.size);
        return false;
    }
    if (list->count == reading->capacity) {
        reading->capacity = 2 * list->count + 1;
        list->items = xrealloc(list->items, reading->capacity * sizeof *list->items);
    }
    list->items[list->count++] = (struct kv_item){
        .key = xmemdup(key.data, key.size),
        .key_size = key.size,
        .lease = reading->lease,
    };
    return true;
}

/* Omits the keys that a range delete has deleted but not yet removed. */
static int drop_deleted(struct state *state, struct kv_list *list) {
    size_t kept = 0;

    for (size_t i = 0; i < list->count; i++) {
        struct kv_item *item = &list->items[i];
        struct state_record record;
        int r = keys_get_header(state, item->key, item->key_size, &record);

        if (r < 0)
            return r;
        if (r == 0 && kept < i) {
            list->items[kept] = *item;
            *item = (struct kv_item){0};
        }
        if (r == 0)
            kept++;
        else
            kv_item_deinit(item);
    }
    list->count = kept;
    return 0;
}

int kv_read_lease_keys(struct state *state, uint64_t lease, struct bytes from, size_t count,
                       struct kv_list *ret) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    struct reading_keys reading = {.lease = lease, .limit = count};
    uint64_t term;
    int r =
        state_walk_shared(state, shared_name(SHARED_KEY, lease, from, &memory), add_key, &reading);

    if (r == 0)
        r = drop_deleted(state, &reading.list);
    if (r != 0) {
        kv_list_deinit(&reading.list);
        return r;
    }
    state_applied(state, &reading.list.revision, &term);
    *ret = reading.list;
    return 0;
}

/* ---- checkpoints of lease time (docs/internals/history.md#lease-time) ---- */

static struct bytes clock_name(struct buffer *memory) {
    return shared_name(SHARED_CLOCK, 0, (struct bytes){0}, memory);
}

static int save_expiry(struct state *state, const Raftkv__V1__LeaseCheckpointCommand *command,
                       size_t i) {
    Raftkv__V1__StoredLease stored;
    uint64_t granted = i < command->n_granted ? command->granted[i] : 0;
    int r = lease_read_granted(state, command->leases[i], granted, &stored);

    if (r != 0)
        return r == ERROR_NOT_FOUND ? 0 : r;
    stored.expires_at = command->expires_at[i];
    stored.idle_ms = command->idle_ms[i];
    stored.cluster_id = stored.expires_at > 0 ? command->cluster_id : 0;
    return lease_write(state, command->leases[i], &stored);
}

int lease_checkpoint_apply(struct state *state, const Raftkv__V1__LeaseCheckpointCommand *command) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    int r;

    if (command->n_expires_at != command->n_leases || command->n_idle_ms != command->n_leases)
        return ERROR_INTERNAL;
    r = shared_put_number(state, clock_name(&memory), command->clock);
    for (size_t i = 0; r == 0 && i < command->n_leases; i++)
        r = save_expiry(state, command, i);
    return r;
}

int kv_read_lease_clock(struct state *state, uint64_t *ret) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    uint64_t clock = 0;
    int r = shared_get_number(state, clock_name(&memory), &clock);

    if (r < 0)
        return r;
    *ret = clock;
    return 0;
}
