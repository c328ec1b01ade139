/*
 * rotate-authority: passes the stages of a rotation to the daemon, and reports which machines have
 * the new CA. The request is authorized by the keys in it and not by roles, because roles cannot
 * restrict a holder of the CA's key.
 */
#include <sys/param.h>

#include "proto/bytes.h"
#include "service/auth/rights.h"
#include "service/core/core.h"
#include "service/invite/invite.h"
#include "service/invite/rotator.h"

enum {
    LAGGING_MS = 11 * 1000, /* each machine of a user asks twice within this time */
    REFUSED_PAUSE_MS = 100, /* checking keys takes time on the loop thread */
};

void service_set_rotator(struct service *service, struct rotator *rotator) {
    service->invite->rotator = rotator;
    list_init(&rotator->previewing);
    list_init(&rotator->waiting);
}

/* Whether the machine's certificate still gives access. An expired certificate gives access as long
 * as the machine has an open connection. */
static bool is_admitted(const struct service *service, const struct client_machine *machine) {
    const struct signer *signer = service->signer;
    struct asker asker = {.certificate = machine->id};
    int64_t revoked_at = signer ? signer->revoked_at(signer, false, machine->user) : 0;

    strcpy(asker.user, machine->user);
    if (!rights_find_user(service->access, &asker))
        return false;
    if (revoked_at != 0 && (int64_t)machine->id.first_issued <= revoked_at)
        return false; /* the certificate is revoked */
    return machine->connections > 0 || machine->certificate.expires > (int64_t)invite_now(service);
}

/* Adds the machines to the response. `body` must have room for all of them. */
static void add_machines(const struct service *service, const struct list *machines,
                         const struct rotation_issuers *issuers,
                         Raftkv__V1__RotateAuthorityResponse *body) {
    uint64_t now = service->host->now(service->host);

    LIST_EACH (struct client_machine, machine, machines, link) {
        bool has_new = machine_issuer_age(machine, issuers->new, now) != UINT64_MAX;
        uint64_t old_age = machine_issuer_age(machine, issuers->old, now);
        Raftkv__V1__ClientMachine *item;

        if ((!has_new && old_age == UINT64_MAX) || !is_admitted(service, machine))
            continue;
        if (has_new)
            body->ready_users[body->n_ready_users++] = machine->user;
        if (old_age < LAGGING_MS)
            body->lagging_users[body->n_lagging_users++] = machine->user;
        item = body->machines[body->n_machines++];
        raftkv__v1__client_machine__init(item);
        item->user = machine->user;
        item->invitation = machine->id.invitation;
        if (!machine->certificate.is_local)
            item->address = machine->address;
        item->has_new_ca = has_new;
        item->idle_ms = machine->connections > 0 ? 0 : MAX(now - machine->left_at, 1);
    }
}

static void answer_with_machines(struct call *call, const struct rotation_issuers *issuers,
                                 Raftkv__V1__RotateAuthorityResponse body) {
    const struct client_machines *known = &call->service->invite->machines;
    _cleanup_free_ char **ready = xcalloc(known->count, sizeof *ready);
    _cleanup_free_ char **lagging = xcalloc(known->count, sizeof *lagging);
    _cleanup_free_ Raftkv__V1__ClientMachine *items = xcalloc(known->count, sizeof *items);
    _cleanup_free_ Raftkv__V1__ClientMachine **list = xcalloc(known->count, sizeof *list);

    for (size_t i = 0; i < known->count; i++)
        list[i] = &items[i];
    body.ready_users = ready;
    body.lagging_users = lagging;
    body.machines = list;
    add_machines(call->service, &known->connected, issuers, &body);
    add_machines(call->service, &known->idle, issuers, &body);
    call_answer(call, RESPONSE_OF(ROTATE_AUTHORITY, rotate_authority, &body));
}

/* Records the CA that the machine reports in its request. The machine's files may be newer than the
 * certificate of its connection. */
static void note_report(const struct call *call, const struct rotation_issuers *issuers) {
    const struct service_client *client = call->caller.client;
    bool has_new = bytes_compare(bytes_in(call->request->rotate_authority->issuer),
                                 (struct bytes){issuers->new_fingerprint, SIGNER_HASH_SIZE}) == 0;

    if (client && client->machine)
        machine_note_issuer(client->machine, has_new ? issuers->new : issuers->old,
                            call->service->host->now(call->service->host));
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

/* raftkvctl examines a member with a request that has neither a rotation nor an issuer. A user's
 * machine always names its issuer. */
static bool asks_for_preview(const Raftkv__V1__RotateAuthorityRequest *request) {
    return !request->rotation && request->issuer.len == 0;
}

static void answer(struct call *call) {
    const Raftkv__V1__RotateAuthorityRequest *request = call->request->rotate_authority;
    struct service *service = call->service;
    struct rotator *rotator = service->invite->rotator;
    Raftkv__V1__RotateAuthorityResponse body;
    const struct kv_user *user = NULL;
    struct rotation_issuers issuers = {0};

    raftkv__v1__rotate_authority_response__init(&body);
    rotator->describe(rotator, &body, &issuers);
    if (asks_for_preview(request))
        rotator->add_preview(rotator, &body);
    if (body.renews)
        user = rights_find_user(service->access, &call->caller.asker);
    body.renews = user && !user->administers;
    if (request->rotation) {
        answer_with_machines(call, &issuers, body);
        return;
    }
    if (user)
        note_report(call, &issuers);
    call_answer(call, RESPONSE_OF(ROTATE_AUTHORITY, rotate_authority, &body));
}

static void expire_preview(struct call *call) {
    call_fail_with(call, ERROR_TIMEOUT,
                   "The node has not read its TLS files within %llu ms. Check its disks.",
                   (unsigned long long)call_time_allowed(call));
}

static const struct phase phase_preview = {
    .name = "reading TLS files", .nothing_begun = true, .expire = expire_preview};

static void start_preview(struct rotator *rotator) {
    if (rotator->preview_runs || list_empty(&rotator->waiting))
        return;
    LIST_DRAIN (struct call, call, &rotator->waiting, link)
        list_append(&rotator->previewing, &call->link);
    rotator->preview_runs = true;
    rotator->start_preview(rotator);
}

void service_finish_preview(struct service *service) {
    struct rotator *rotator = service->invite->rotator;

    LIST_DRAIN (struct call, call, &rotator->previewing, link)
        answer(call);
    rotator->preview_runs = false;
    start_preview(rotator);
}

static void execute_rotation(struct call *call) {
    const Raftkv__V1__RotateAuthorityRequest *request = call->request->rotate_authority;
    struct rotator *rotator = call->service->invite->rotator;
    struct failure failure;

    if (!rotator) {
        call_fail_with(call, ERROR_UNSUPPORTED, "This node has no CA to replace.");
    } else if (request->rotation && advance(call, request->rotation, &failure) != 0) {
        call_fail(call, &failure);
    } else if (asks_for_preview(request) && call->service->signer) {
        call_wait(call, &phase_preview, &rotator->waiting);
        start_preview(rotator);
    } else {
        answer(call);
    }
}

const struct request_handler rotation_handlers[] = {
    {
        .body = RAFTKV__V1__REQUEST__BODY_ROTATE_AUTHORITY,
        .needs = NEEDS_NOTHING,
        .execute = execute_rotation,
    },
    {0},
};
