#include "store.h"

#include <stdio.h>

#include "base/check.h"
#include "proto/bytes.h"
#include "proto/unpack.h"

enum { LEASES_MAX = 256 };

struct lease {
    uint64_t ttl, expires_at;
    bool exists;
    char lock_key[KEY_SIZE];
    uint64_t locked_at; /* the revision that created `lock_key`; 0: the key does not exist */
    uint64_t revisions[WRITES_MAX]; /* of the session's writes, by their number */
};

struct store store = {.revision = 1};

static struct lease leases[LEASES_MAX]; /* indexed by their IDs, which start at 1 */
static uint64_t last_lease;

void frame_response(struct buffer *ret, uint64_t id, Raftkv__V1__Response *response) {
    _cleanup_free_ uint8_t *packed = NULL;
    size_t size;

    response->id = id;
    packed = pack(&response->base, 0, &size);
    buffer_append(ret, &(uint32_t){htobe32((uint32_t)size)}, sizeof(uint32_t));
    buffer_append(ret, packed, size);
}

void frame_error(struct buffer *ret, uint64_t id, enum error_code code) {
    Raftkv__V1__Error error;
    char message[] = "The node refuses.";

    raftkv__v1__error__init(&error);
    error.code = (Raftkv__V1__ErrorCode)code;
    error.message = message;
    frame_response(ret, id, RESPONSE_OF_ERROR(&error));
}

static void record(const char *key, bool is_delete) {
    struct change *change = &store.changes[store.changes_count++];

    check(store.changes_count < CHANGES_MAX);
    *change = (struct change){.revision = store.revision, .is_delete = is_delete};
    snprintf(change->key, sizeof change->key, "%s", key);
}

void store_write_watched(unsigned count) {
    store.revision++;
    for (unsigned i = 0; i < count; i++) {
        char key[KEY_SIZE];

        snprintf(key, sizeof key, WATCHED_PREFIX "%u", i);
        record(key, false);
    }
    store.changed();
}

/* ---- leases ---- */

static void unlock(struct lease *lease) {
    store.revision++;
    if (lease->locked_at)
        record(lease->lock_key, true);
    lease->locked_at = 0;
    store.changed();
}

void store_break_lock(uint64_t lease) {
    unlock(&leases[lease]);
}

static void check_expiry(void *data) {
    struct lease *lease = data;

    if (!lease->exists || lease->expires_at > world.now)
        return;
    trace("the lease expires");
    store.expires((uint64_t)(lease - leases));
    lease->exists = false;
    unlock(lease);
}

static void extend(struct lease *lease) {
    lease->expires_at = world.now + lease->ttl;
    world_at(lease->expires_at, check_expiry, lease);
}

static void grant(const Raftkv__V1__Request *request, struct buffer *ret) {
    Raftkv__V1__GrantLeaseResponse body = RAFTKV__V1__GRANT_LEASE_RESPONSE__INIT;

    body.lease = ++last_lease;
    body.revision = ++store.revision;
    check(body.lease < LEASES_MAX);
    leases[body.lease].exists = true;
    leases[body.lease].ttl = request->grant_lease->ttl_ms;
    extend(&leases[body.lease]);
    frame_response(ret, request->id, RESPONSE_OF(GRANT_LEASE, grant_lease, &body));
}

static void renew(const Raftkv__V1__Request *request, struct buffer *ret) {
    Raftkv__V1__RenewLeasesResponse body = RAFTKV__V1__RENEW_LEASES_RESPONSE__INIT;
    struct lease *lease = &leases[request->renew_leases->leases[0]];

    if (lease->exists)
        extend(lease);
    body.ended = request->renew_leases->leases;
    body.n_ended = !lease->exists;
    body.ttl_ms = &(uint64_t){lease->exists ? lease->ttl : 0};
    body.n_ttl_ms = 1;
    frame_response(ret, request->id, RESPONSE_OF(RENEW_LEASES, renew_leases, &body));
}

static void revoke_lease(const Raftkv__V1__Request *request, struct buffer *ret) {
    Raftkv__V1__RevokeLeaseResponse body = RAFTKV__V1__REVOKE_LEASE_RESPONSE__INIT;
    struct lease *lease = &leases[request->revoke_lease->lease];

    lease->exists = false;
    unlock(lease);
    frame_response(ret, request->id, RESPONSE_OF(REVOKE_LEASE, revoke_lease, &body));
}

/* ---- keys ---- */

/* Returns the revision of the put. */
static uint64_t apply_put(const Raftkv__V1__PutRequest *put) {
    struct lease *lease = &leases[put->lease];
    uint32_t number;

    store.revision++;
    if (put->lease) {
        snprintf(lease->lock_key, KEY_SIZE, "%.*s", (int)put->key.len, (const char *)put->key.data);
        lease->locked_at = store.revision;
        return store.revision;
    }
    memcpy(&number, put->value.data, sizeof number);
    must(!store.has_written[number], "write %u takes effect twice", number);
    store.has_written[number] = true;
    return store.revision;
}

static void put(const Raftkv__V1__Request *request, struct buffer *ret) {
    Raftkv__V1__PutResponse body = RAFTKV__V1__PUT_RESPONSE__INIT;
    uint64_t *earlier = &leases[request->session].revisions[request->number];

    body.revision = request->session && *earlier ? *earlier : apply_put(request->put);
    *earlier = body.revision;
    frame_response(ret, request->id, RESPONSE_OF(PUT, put, &body));
}

static void delete_lock(const Raftkv__V1__Request *request, struct buffer *ret) {
    Raftkv__V1__DeleteResponse body = RAFTKV__V1__DELETE_RESPONSE__INIT;
    uint64_t *earlier = &leases[request->session].revisions[request->number];

    if (!*earlier)
        unlock(&leases[request->session]);
    body.revision = *earlier = *earlier ?: store.revision;
    frame_response(ret, request->id, RESPONSE_OF(DELETE, delete_, &body));
}

static void get(const Raftkv__V1__Request *request, struct buffer *ret) {
    Raftkv__V1__GetResponse body = RAFTKV__V1__GET_RESPONSE__INIT;
    Raftkv__V1__KeyValue item = RAFTKV__V1__KEY_VALUE__INIT;
    size_t size = request->get->key.len == strlen(LARGE_KEY) ? store.large_size : 1;
    _cleanup_free_ uint8_t *value = xcalloc(1, size);

    item.key = request->get->key;
    item.value = bytes_field(value, size);
    body.item = &item;
    body.revision = store.revision;
    frame_response(ret, request->id, RESPONSE_OF(GET, get, &body));
}

static void list_locks(const Raftkv__V1__Request *request, struct buffer *ret) {
    Raftkv__V1__ListResponse body = RAFTKV__V1__LIST_RESPONSE__INIT;
    Raftkv__V1__KeyValue items[LEASES_MAX], *pointers[LEASES_MAX];

    for (uint64_t id = 1; id <= last_lease; id++) {
        Raftkv__V1__KeyValue *item = &items[id];

        if (leases[id].locked_at == 0)
            continue;
        raftkv__v1__key_value__init(item);
        item->key = bytes_field_of(leases[id].lock_key);
        item->create_revision = item->modify_revision = leases[id].locked_at;
        item->lease = id;
        pointers[body.n_items++] = item;
    }
    body.items = pointers;
    body.revision = store.revision;
    frame_response(ret, request->id, RESPONSE_OF(LIST, list, &body));
}

void store_execute(const Raftkv__V1__Request *request, struct buffer *ret) {
    static void (*const handlers[REQUEST_BODY_LIMIT])(const Raftkv__V1__Request *,
                                                      struct buffer *) = {
        [RAFTKV__V1__REQUEST__BODY_GRANT_LEASE] = grant,
        [RAFTKV__V1__REQUEST__BODY_RENEW_LEASES] = renew,
        [RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE] = revoke_lease,
        [RAFTKV__V1__REQUEST__BODY_PUT] = put,
        [RAFTKV__V1__REQUEST__BODY_DELETE] = delete_lock,
        [RAFTKV__V1__REQUEST__BODY_GET] = get,
        [RAFTKV__V1__REQUEST__BODY_LIST] = list_locks,
    };

    check(handlers[request->body_case]);
    if (request->session && !leases[request->session].exists)
        frame_error(ret, request->id, ERROR_SESSION_ENDED);
    else
        handlers[request->body_case](request, ret);
}
