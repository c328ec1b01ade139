/*
 * rotate-authority: passes the stages of a rotation to the daemon, and notes which users have the
 * new CA. The keys in the request authorize it, because roles mean nothing to a holder of the CA.
 */
#include "proto/bytes.h"
#include "service/auth/rights.h"
#include "service/core/core.h"
#include "service/invite/invite.h"
#include "service/invite/rotator.h"

enum {
    LAGGING_MS = 11 * 1000, /* each machine of a user asks twice within this time */
    REFUSED_PAUSE_MS = 100, /* checking keys takes time on the loop thread */
};

struct rotating_user {
    char name[USER_NAME_MAX + 1];
    bool is_ready;
    uint64_t lags_until; /* host time */
};

void service_set_rotator(struct service *service, struct rotator *rotator) {
    service->invite->rotator = rotator;
}

static void note_user(struct service *service, const char *name, bool is_ready) {
    struct invite *invite = service->invite;
    size_t i = 0;

    while (i < invite->user_count && strcmp(invite->users[i].name, name) != 0)
        i++;
    if (i == USERS_MAX)
        return;
    if (i == invite->user_count) {
        invite->users = xrealloc(invite->users, ++invite->user_count * sizeof *invite->users);
        invite->users[i] = (struct rotating_user){0};
        strcpy(invite->users[i].name, name);
    }
    if (is_ready)
        invite->users[i].is_ready = true;
    else
        invite->users[i].lags_until = service->host->now(service->host) + LAGGING_MS;
}

static void answer_with_users(struct call *call, Raftkv__V1__RotateAuthorityResponse body) {
    const struct invite *invite = call->service->invite;
    _cleanup_free_ char **ready = xcalloc(invite->user_count, sizeof *ready);
    _cleanup_free_ char **lagging = xcalloc(invite->user_count, sizeof *lagging);
    uint64_t now = call->service->host->now(call->service->host);

    for (size_t i = 0; i < invite->user_count; i++) {
        if (invite->users[i].is_ready)
            ready[body.n_ready_users++] = invite->users[i].name;
        if (now < invite->users[i].lags_until)
            lagging[body.n_lagging_users++] = invite->users[i].name;
    }
    body.ready_users = ready;
    body.lagging_users = lagging;
    call_answer(call, RESPONSE_OF(ROTATE_AUTHORITY, rotate_authority, &body));
}

static int advance(struct call *call, const Raftkv__V1__Rotation *rotation,
                   struct failure *failure) {
    struct invite *invite = call->service->invite;
    uint64_t now = call->service->host->now(call->service->host);
    int r;

    if (call->from || call->caller.asker.unencrypted)
        return failure_set(failure, ERROR_PERMISSION_DENIED,
                           "A new CA must be sent to each node directly, over TLS.");
    if (now < invite->rotation_paused_until)
        return failure_set(failure, ERROR_BUSY, "Another rotation has just been refused.");
    r = invite->rotator->advance(invite->rotator, rotation, failure);
    if (r != 0)
        invite->rotation_paused_until = now + REFUSED_PAUSE_MS;
    return r;
}

static void execute_rotation(struct call *call) {
    const Raftkv__V1__RotateAuthorityRequest *request = call->request->rotate_authority;
    struct service *service = call->service;
    struct rotator *rotator = service->invite->rotator;
    Raftkv__V1__RotateAuthorityResponse body;
    const struct kv_user *user = NULL;
    uint8_t new[SIGNER_HASH_SIZE];
    struct failure failure;

    if (!rotator) {
        call_fail_with(call, ERROR_UNSUPPORTED, "This node has no CA to replace.");
        return;
    }
    if (request->rotation && advance(call, request->rotation, &failure) != 0) {
        call_fail(call, &failure);
        return;
    }
    raftkv__v1__rotate_authority_response__init(&body);
    rotator->describe(rotator, &body, new);
    if (body.renews)
        user = rights_find_user(service->access, &call->caller.asker);
    else
        service->invite->user_count = 0;
    body.renews = user && !user->administers;
    if (request->rotation) {
        answer_with_users(call, body);
        return;
    }
    if (user)
        note_user(service, user->stored->user->name,
                  bytes_compare(bytes_in(request->issuer), (struct bytes){new, sizeof new}) == 0);
    call_answer(call, RESPONSE_OF(ROTATE_AUTHORITY, rotate_authority, &body));
}

const struct request_handler rotation_handlers[] = {
    {
        .body = RAFTKV__V1__REQUEST__BODY_ROTATE_AUTHORITY,
        .needs = NEEDS_NOTHING,
        .execute = execute_rotation,
    },
    {0},
};
