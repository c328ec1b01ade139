/* Creates requests, and sets their fields. */
#include <stdcountof.h>
#include <string.h>
#include <sys/param.h>

#include "base/limits.h"
#include "library/request.h"
#include "proto/bytes.h"

#define BODY(name) RAFTKV__V1__REQUEST__BODY_##name

/* ---- memory ---- */

void *request_alloc(struct raftkv_request *request, size_t size) {
    return arena_take(&request->memory, size);
}

/* Adds bytes to the request's size. Refuses the request if they exceed the limit. */
static bool has_room(struct raftkv_request *request, size_t size) {
    request->size += MIN(size, SIZE_MAX - request->size);
    if (request->size > REQUEST_SIZE_MAX && !request->wrong) {
        request->wrong = xcalloc(1, sizeof *request->wrong);
        failure_set(
            request->wrong, ERROR_TOO_LARGE,
            "The request has at least %zu bytes; at most %d are allowed, and %d in a value.",
            request->size, REQUEST_SIZE_MAX, VALUE_SIZE_MAX);
    }
    return request->size <= REQUEST_SIZE_MAX;
}

ProtobufCBinaryData request_copy(struct raftkv_request *request, struct raftkv_bytes bytes) {
    if (bytes.size == 0 || !has_room(request, bytes.size))
        return (ProtobufCBinaryData){0};
    return bytes_field(memcpy(request_alloc(request, bytes.size), bytes.data, bytes.size),
                       bytes.size);
}

static Raftkv__V1__KeyRange *request_copy_range(struct raftkv_request *request,
                                                struct raftkv_range range) {
    Raftkv__V1__KeyRange *copy = request_alloc(request, sizeof *copy);

    raftkv__v1__key_range__init(copy);
    copy->prefix = request_copy(request, range.prefix);
    copy->from = request_copy(request, range.from);
    copy->to = request_copy(request, range.to);
    return copy;
}

void *request_grow(struct raftkv_request *request, void *array, size_t count) {
    void *larger;

    if (count > 0 && (count & (count - 1)) != 0)
        return array; /* its capacity is the next power of two */
    larger = request_alloc(request, (count > 0 ? 2 * count : 1) * sizeof(ProtobufCBinaryData));
    return count > 0 ? memcpy(larger, array, count * sizeof(ProtobufCBinaryData)) : larger;
}

void request_refuse(struct raftkv_request *request, const char *message) {
    if (request->wrong)
        return;
    request->wrong = xcalloc(1, sizeof *request->wrong);
    failure_set(request->wrong, ERROR_INVALID_ARGUMENT, "%s", message);
}

void request_refuse_setter(struct raftkv_request *request, const char *setter, const char *of) {
    _cleanup_free_ char *message = xasprintf("raftkv_request_%s() applies only to %s.", setter, of);

    request_refuse(request, message);
}

struct raftkv_request *raftkv_request_free(struct raftkv_request *request) {
    struct raftkv_request *operation;

    if (!request)
        return NULL;
    arena_deinit(&request->memory);
    while ((operation = request->operations)) {
        request->operations = operation->next;
        raftkv_request_free(operation);
    }
    if (request->encoded)
        raftkv__v1__request__free_unpacked(request->encoded, NULL);
    free(request->wrong);
    free(request);
    return NULL;
}

void request_adopt(struct raftkv_request *request, struct raftkv_request *operation) {
    operation->next = request->operations;
    request->operations = operation;
    if (!request->wrong)
        request->wrong = TAKE(operation->wrong);
    /* A request that is too large is never sent, so the operation's data can go. */
    if (!has_room(request, operation->size)) {
        arena_deinit(&operation->memory);
        arena_init(&operation->memory, operation->arena_memory, sizeof operation->arena_memory);
    }
}

/* ---- requests ---- */

static struct raftkv_request *make(Raftkv__V1__Request__BodyCase kind,
                                   const ProtobufCMessageDescriptor *descriptor) {
    struct raftkv_request *request = xmalloc(sizeof *request);

    raftkv__v1__request__init(&request->message);
    protobuf_c_message_init(descriptor, &request->body);
    request->message.body_case = kind;
    request->message.get = &request->body.get; /* all kinds share a union */
    request->encoded = NULL;
    request->timeout_ms = 0;
    request->size = 0;
    request->session = NULL;
    request->wrong = NULL;
    request->operations = NULL;
    arena_init(&request->memory, request->arena_memory, sizeof request->arena_memory);
    return request;
}

struct raftkv_request *raftkv_put(struct raftkv_bytes key, struct raftkv_bytes value) {
    struct raftkv_request *request = make(BODY(PUT), &raftkv__v1__put_request__descriptor);

    request->body.put.key = request_copy(request, key);
    request->body.put.value = request_copy(request, value);
    return request;
}

struct raftkv_request *raftkv_get(struct raftkv_bytes key) {
    struct raftkv_request *request = make(BODY(GET), &raftkv__v1__get_request__descriptor);

    request->body.get.key = request_copy(request, key);
    return request;
}

struct raftkv_request *raftkv_delete(struct raftkv_bytes key) {
    struct raftkv_request *request = make(BODY(DELETE), &raftkv__v1__delete_request__descriptor);

    request->body.delete.key = request_copy(request, key);
    return request;
}

struct raftkv_request *raftkv_delete_range(struct raftkv_range range) {
    struct raftkv_request *request = make(BODY(DELETE), &raftkv__v1__delete_request__descriptor);

    request->body.delete.range = request_copy_range(request, range);
    return request;
}

struct raftkv_request *raftkv_list(struct raftkv_range range) {
    struct raftkv_request *request = make(BODY(LIST), &raftkv__v1__list_request__descriptor);

    request->body.list.prefix = request_copy(request, range.prefix);
    request->body.list.from = request_copy(request, range.from);
    request->body.list.to = request_copy(request, range.to);
    return request;
}

struct raftkv_request *raftkv_transaction(void) {
    return make(BODY(TRANSACTION), &raftkv__v1__transaction_request__descriptor);
}

struct raftkv_request *raftkv_watch_keys(void) {
    return make(BODY(WATCH), &raftkv__v1__watch_request__descriptor);
}

struct raftkv_request *raftkv_watch(struct raftkv_range range) {
    struct raftkv_request *request = raftkv_watch_keys();

    raftkv_request_add_range(request, range);
    return request;
}

struct raftkv_request *raftkv_history(struct raftkv_bytes key) {
    struct raftkv_request *request = make(BODY(HISTORY), &raftkv__v1__history_request__descriptor);

    request->body.history.key = request_copy(request, key);
    return request;
}

struct raftkv_request *raftkv_compact(uint64_t revision) {
    struct raftkv_request *request = make(BODY(COMPACT), &raftkv__v1__compact_request__descriptor);

    request->body.compact.revision = revision;
    return request;
}

struct raftkv_request *raftkv_revision_time(uint64_t revision) {
    struct raftkv_request *request =
        make(BODY(REVISION_TIME), &raftkv__v1__revision_time_request__descriptor);

    request->body.revision_time.revision = revision;
    return request;
}

struct raftkv_request *raftkv_revision_at(uint64_t time) {
    struct raftkv_request *request = raftkv_revision_time(0);

    request->body.revision_time.time = time > 0 ? time : 1; /* 0 would select the latest */
    return request;
}

struct raftkv_request *raftkv_grant_lease(uint64_t ttl_ms) {
    struct raftkv_request *request =
        make(BODY(GRANT_LEASE), &raftkv__v1__grant_lease_request__descriptor);

    request->body.grant_lease.ttl_ms = ttl_ms;
    return request;
}

struct raftkv_request *raftkv_renew_lease(uint64_t lease) {
    struct raftkv_request *request =
        make(BODY(RENEW_LEASES), &raftkv__v1__renew_leases_request__descriptor);

    request->body.renew_leases.leases = request_alloc(request, sizeof lease);
    request->body.renew_leases.leases[0] = lease;
    request->body.renew_leases.n_leases = 1;
    return request;
}

struct raftkv_request *raftkv_revoke_lease(uint64_t lease) {
    struct raftkv_request *request =
        make(BODY(REVOKE_LEASE), &raftkv__v1__revoke_lease_request__descriptor);

    request->body.revoke_lease.lease = lease;
    return request;
}

struct raftkv_request *raftkv_show_leases(uint64_t lease) {
    struct raftkv_request *request = make(BODY(LEASES), &raftkv__v1__leases_request__descriptor);

    request->body.leases.lease = lease;
    return request;
}

struct raftkv_request *raftkv_status(void) {
    return make(BODY(STATUS), &raftkv__v1__status_request__descriptor);
}

/* The kind of request->message stays unset, so that the setters for specific kinds refuse the
 * request. */
struct raftkv_request *raftkv_encoded_request(struct raftkv_bytes message) {
    struct raftkv_request *request = make(BODY(_NOT_SET), &raftkv__v1__status_request__descriptor);
    ProtobufCMessage *decoded = NULL;
    const char *reason = NULL;

    if (!has_room(request, message.size))
        return request;
    if (unpack(&raftkv__v1__request__descriptor, message.data, message.size, &unpack_client_limits,
               &decoded, &reason) < 0) {
        request_refuse(request, reason);
        return request;
    }
    request->encoded = (Raftkv__V1__Request *)decoded;
    request->timeout_ms = request->encoded->timeout_ms;
    return request;
}

/* ---- setters ---- */

/* Sets those of `flags` that this kind of request supports. Returns the unsupported flags. */
static unsigned take_flags(struct raftkv_request *request, unsigned flags) {
    const struct {
        Raftkv__V1__Request__BodyCase kind;
        unsigned flag;
        protobuf_c_boolean *field;
    } fields[] = {
        {BODY(GET), RAFTKV_STALE, &request->body.get.stale},
        {BODY(LIST), RAFTKV_STALE, &request->body.list.stale},
        {BODY(LIST), RAFTKV_KEYS_ONLY, &request->body.list.keys_only},
        {BODY(LIST), RAFTKV_COUNT_ONLY, &request->body.list.count_only},
        {BODY(LIST), RAFTKV_REVERSE, &request->body.list.reverse},
        {BODY(PUT), RAFTKV_PREVIOUS, &request->body.put.previous},
        {BODY(DELETE), RAFTKV_PREVIOUS, &request->body.delete.previous},
        {BODY(WATCH), RAFTKV_PREVIOUS, &request->body.watch.previous},
        {BODY(WATCH), RAFTKV_KEYS_ONLY, &request->body.watch.keys_only},
        {BODY(WATCH), RAFTKV_WITHOUT_PUTS, &request->body.watch.without_puts},
        {BODY(WATCH), RAFTKV_WITHOUT_DELETES, &request->body.watch.without_deletes},
        {BODY(HISTORY), RAFTKV_STALE, &request->body.history.stale},
        {BODY(HISTORY), RAFTKV_KEYS_ONLY, &request->body.history.keys_only},
        {BODY(REVISION_TIME), RAFTKV_STALE, &request->body.revision_time.stale},
        {BODY(STATUS), RAFTKV_CLUSTER, &request->body.status.cluster},
    };

    for (size_t i = 0; i < countof(fields); i++)
        if (fields[i].kind == request->message.body_case && (flags & fields[i].flag)) {
            *fields[i].field = true;
            flags &= ~fields[i].flag;
        }
    return flags;
}

void raftkv_request_set_flags(struct raftkv_request *request, unsigned flags) {
    if (take_flags(request, flags))
        request_refuse_setter(request, "set_flags", "the flags that this request supports");
}

void raftkv_request_set_timeout(struct raftkv_request *request, uint32_t milliseconds) {
    request->timeout_ms = milliseconds;
}

void raftkv_request_set_min_revision(struct raftkv_request *request, uint64_t revision) {
    if (request->message.body_case == BODY(GET))
        request->body.get.min_revision = revision;
    else if (request->message.body_case == BODY(LIST))
        request->body.list.min_revision = revision;
    else
        request_refuse_setter(request, "set_min_revision", "a get or a list");
}

void raftkv_request_set_revision(struct raftkv_request *request, uint64_t revision) {
    if (request->message.body_case == BODY(GET))
        request->body.get.revision = revision;
    else if (request->message.body_case == BODY(LIST))
        request->body.list.revision = revision;
    else
        request_refuse_setter(request, "set_revision", "a get or a list");
}

void raftkv_request_set_from_revision(struct raftkv_request *request, uint64_t revision) {
    if (request->message.body_case == BODY(WATCH))
        request->body.watch.from_revision = revision;
    else
        request_refuse_setter(request, "set_from_revision", "a watch");
}

void raftkv_request_set_lease(struct raftkv_request *request, uint64_t lease) {
    if (request->message.body_case == BODY(PUT))
        request->body.put.lease = lease;
    else if (request->message.body_case == BODY(GRANT_LEASE))
        request->body.grant_lease.lease = lease;
    else
        request_refuse_setter(request, "set_lease", "a put or the grant of a lease");
}

void raftkv_request_set_ttl(struct raftkv_request *request, uint64_t ttl_ms) {
    if (request->message.body_case != BODY(PUT))
        request_refuse_setter(request, "set_ttl", "a put");
    else if (ttl_ms == 0) /* the node would make the key permanent */
        request_refuse(request, "A TTL of 0 ms is out of range; it must be at least 1000 ms.");
    else
        request->body.put.ttl_ms = ttl_ms;
}

void raftkv_request_keep_lease(struct raftkv_request *request) {
    if (request->message.body_case == BODY(PUT))
        request->body.put.ignore_lease = true;
    else
        request_refuse_setter(request, "keep_lease", "a put");
}

void raftkv_request_set_limit(struct raftkv_request *request, uint32_t items) {
    if (request->message.body_case == BODY(LIST))
        request->body.list.limit = items;
    else if (request->message.body_case == BODY(LEASES))
        request->body.leases.limit = items;
    else if (request->message.body_case == BODY(HISTORY))
        request->body.history.limit = items;
    else
        request_refuse_setter(request, "set_limit", "a list");
}

void raftkv_request_set_continuation(struct raftkv_request *request,
                                     struct raftkv_bytes continuation) {
    uint64_t *lease = &request->body.leases.from;

    if (request->message.body_case == BODY(LIST))
        request->body.list.continuation = request_copy(request, continuation);
    else if (request->message.body_case == BODY(LEASES) && continuation.size == sizeof *lease)
        memcpy(lease, continuation.data, sizeof *lease);
    else if (request->message.body_case == BODY(HISTORY) && continuation.size == sizeof(uint64_t))
        memcpy(&request->body.history.revision, continuation.data, continuation.size);
    else
        request_refuse_setter(request, "set_continuation",
                              "the kind of list that returned the continuation");
}

void raftkv_request_add_key(struct raftkv_request *request, struct raftkv_bytes key) {
    Raftkv__V1__WatchRequest *watch = &request->body.watch;

    if (request->message.body_case != BODY(WATCH)) {
        request_refuse_setter(request, "add_key", "a watch");
        return;
    }
    watch->keys = request_grow(request, watch->keys, watch->n_keys);
    watch->keys[watch->n_keys++] = request_copy(request, key);
}

void raftkv_request_add_range(struct raftkv_request *request, struct raftkv_range range) {
    Raftkv__V1__WatchRequest *watch = &request->body.watch;

    if (request->message.body_case != BODY(WATCH)) {
        request_refuse_setter(request, "add_range", "a watch");
        return;
    }
    watch->ranges = request_grow(request, watch->ranges, watch->n_ranges);
    watch->ranges[watch->n_ranges++] = request_copy_range(request, range);
}
