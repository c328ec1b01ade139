#include "library/ttl_fallback.h"

#include <inttypes.h>
#include <openssl/sha.h>
#include <sys/param.h>

#include "base/varint.h"
#include "library/client.h"
#include "proto/transactions.h"

enum { DERIVED_IDS = 8 }; /* for one key and TTL; each user who writes the key needs one */

/* ---- the requests ---- */

static uint64_t derive_id(const Raftkv__V1__PutRequest *put) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_free_ char *ttl = xasprintf("%" PRIu64 " ", put->ttl_ms);
    uint8_t digest[SHA256_DIGEST_LENGTH];
    uint64_t id = 0;

    buffer_append_text(&text, ttl);
    buffer_append(&text, put->key.data, put->key.len);
    SHA256(text.data, text.size, digest);
    for (size_t i = 0; i < sizeof id; i++)
        id = id << 8 | digest[i];
    return id >> 11; /* JSON parsers keep only 53 bits of a number */
}

static Raftkv__V1__Request *grant(struct ttl_fallback *fallback, uint64_t id) {
    fallback->id = fallback->grant.lease = id;
    fallback->step = *REQUEST_OF(GRANT_LEASE, grant_lease, &fallback->grant);
    return &fallback->step;
}

static Raftkv__V1__Request *try_id(struct ttl_fallback *fallback, uint64_t id) {
    if (id == fallback->end)
        return grant(fallback, 0);
    fallback->id = id;
    fallback->step = *REQUEST_OF(RENEW_LEASES, renew_leases, &fallback->renew);
    return &fallback->step;
}

Raftkv__V1__Request *ttl_fallback_begin(struct ttl_fallback *fallback, Raftkv__V1__Request *write) {
    Raftkv__V1__PutRequest *put = request_put_with_ttl(write);
    uint64_t first = derive_id(put);

    *fallback = (struct ttl_fallback){
        .put = put,
        .end = first + DERIVED_IDS,
        .renew = RAFTKV__V1__RENEW_LEASES_REQUEST__INIT,
        .grant = RAFTKV__V1__GRANT_LEASE_REQUEST__INIT,
        .revoke = RAFTKV__V1__REVOKE_LEASE_REQUEST__INIT,
    };
    fallback->renew.leases = &fallback->id;
    fallback->renew.n_leases = 1;
    fallback->renew.with_ttl = true;
    fallback->grant.ttl_ms = put->ttl_ms;
    return put_is_conditional(write) ? grant(fallback, 0) : try_id(fallback, first);
}

static bool has_ttl(const Raftkv__V1__RenewLeasesResponse *renewed, uint64_t ttl_ms) {
    return renewed->n_ttl_ms == 1 && renewed->ttl_ms[0] == ttl_ms;
}

Raftkv__V1__Request *ttl_fallback_next(struct ttl_fallback *fallback, enum error_code code,
                                       const Raftkv__V1__Response *response) {
    if (code == ERROR_UNSUPPORTED && fallback->id != 0) /* 0.1.0 chooses all IDs itself */
        return grant(fallback, 0);
    if (code == ERROR_ALREADY_EXISTS && fallback->id != 0)
        return try_id(fallback, fallback->id + 1);
    if (code != ERROR_OK)
        return NULL;
    if (response->body_case == RAFTKV__V1__RESPONSE__BODY_RENEW_LEASES &&
        !has_ttl(response->renew_leases, fallback->grant.ttl_ms))
        return grant(fallback, fallback->id);
    fallback->put->lease = fallback->id ?: response->grant_lease->lease;
    fallback->put->ttl_ms = 0;
    return NULL;
}

/* A derived lease is never revoked, because a concurrent put may be about to use it. */
Raftkv__V1__Request *ttl_fallback_undo(struct ttl_fallback *fallback) {
    if (fallback->id != 0 || fallback->put->lease == 0)
        return NULL;
    fallback->revoke.lease = fallback->put->lease;
    fallback->step = *REQUEST_OF(REVOKE_LEASE, revoke_lease, &fallback->revoke);
    return &fallback->step;
}

/* ---- in a call ---- */

/* The write stays the same call, and so keeps its number in its session. It thus takes effect once,
 * even if a newer leader has already applied an earlier try. */
struct call_fallback {
    struct ttl_fallback fallback;
    Raftkv__V1__Request *write;
    struct raftkv_pending *call;
    struct raftkv_pending *step; /* NULL: none is in flight */
};

static void forget_step(struct raftkv_pending *step) {
    struct call_fallback *state = step->receiver.data;

    if (state)
        state->step = NULL;
}

static void send_step(struct call_fallback *state, const Raftkv__V1__Request *request);

static void take_step(void *data, Raftkv__V1__Response **response, const struct failure *failure) {
    struct call_fallback *state = data;
    struct raftkv_pending *call = state ? state->call : NULL;
    const Raftkv__V1__Request *next;

    if (!call || call->list != &call->client->delayed)
        return; /* the write has failed meanwhile */
    next = ttl_fallback_next(&state->fallback, failure ? failure->code : ERROR_OK, *response);
    if (next) {
        send_step(state, next);
    } else if (failure) {
        call->reached_node = call->client->reached_node;
        client_call_fail(call, failure);
    } else {
        call_set_message(call, state->write);
        call_move(call, &call->client->waiting);
    }
}

static void send_step(struct call_fallback *state, const Raftkv__V1__Request *request) {
    static const struct call_hooks hooks = {.freed = forget_step};
    const struct raftkv_pending *call = state->call;
    uint64_t left = call->deadline - MIN(loop_now(), call->deadline - 1);

    state->step =
        client_call_new(call->client, request, (uint32_t)MIN(left, call->client->timeout_ms),
                        (struct receiver){.take = take_step, .data = state});
    state->step->hooks = &hooks;
    call_set_policy(state->step, RETRY_ALWAYS, call->give_up);
    call_set_harmless(state->step);
}

/* Returns NULL unless the call is a put with a TTL. */
static Raftkv__V1__Request *decode_write(const struct raftkv_pending *call) {
    _cleanup_(buffer_deinit) struct buffer whole = BUFFER_NULL;
    uint8_t head[2 * VARINT_SIZE_MAX];
    Raftkv__V1__Request *write;

    if (call->field) {
        uint8_t *end = varint_put(head, call->field << 3 | 2); /* length-delimited */

        buffer_append(&whole, head, (size_t)(varint_put(end, call->size) - head));
    }
    buffer_append(&whole, call->frame + FRAME_HEAD_MAX, call->size);
    write = raftkv__v1__request__unpack(NULL, whole.size, whole.data);
    if (write && !request_put_with_ttl(write))
        raftkv__v1__request__free_unpacked(TAKE(write), NULL);
    return write;
}

bool call_fall_back(struct raftkv_pending *call) {
    Raftkv__V1__Request *write = call->fallback ? NULL : decode_write(call);

    if (!write)
        return false;
    call->fallback = xmalloc(sizeof *call->fallback);
    *call->fallback = (struct call_fallback){.write = write, .call = call};
    call_move(call, &call->client->delayed);
    call->connection = NULL;
    call->not_before = LOOP_NEVER;
    send_step(call->fallback, ttl_fallback_begin(&call->fallback->fallback, write));
    return true;
}

void call_undo_fallback(struct raftkv_pending *call) {
    const Raftkv__V1__Request *request = ttl_fallback_undo(&call->fallback->fallback);

    if (request)
        client_call_new(call->client, request, call->client->timeout_ms,
                        (struct receiver){.take = call_ignore})
            ->send_on_close = true;
}

void call_free_fallback(struct raftkv_pending *call) {
    if (call->fallback->step)
        call->fallback->step->receiver.data = NULL;
    raftkv__v1__request__free_unpacked(call->fallback->write, NULL);
    free(TAKE(call->fallback));
}
