#include "service/invite/invite.h"

#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "base/address.h"
#include "base/check.h"
#include "service/core/core.h"
#include "service/core/protocol.h"

bool service_admits_guests(const struct service *service) {
    return service->signer;
}

void service_set_metrics_port(struct service *service, unsigned port) {
    service->metrics_port = port;
}

void invite_hash_secret(const uint8_t secret[static INVITATION_SECRET_SIZE],
                        const struct signer *signer, uint8_t ret[static BOUND_HASH_SIZE]) {
    if (signer->has_invitation_key)
        check(HMAC(EVP_sha256(), signer->invitation_key, SIGNER_HASH_SIZE, secret,
                   INVITATION_SECRET_SIZE, ret, NULL));
    else
        SHA256(secret, INVITATION_SECRET_SIZE, ret);
    memcpy(ret + SECRET_HASH_SIZE, signer->fingerprint, SIGNER_HASH_SIZE);
}

uint64_t invite_now(const struct service *service) {
    return service->host->wall_clock(service->host) / 1000;
}

const char *invite_kind_name(const Raftkv__V1__Invitation *invitation) {
    return invitation->kind == INVITATION_KIND(NODE) ? "node" : "user";
}

void invite_add_fields(const struct call *call, const Raftkv__V1__Invitation *invitation,
                       struct journal_event *event) {
    member_event(event, call->service->member, NULL);
    journal_field(event, "RAFTKV_REQUEST=%s", call->kind->name);
    if (!invitation)
        return;
    journal_field(event, "RAFTKV_INVITATION=%llu", (unsigned long long)invitation->id);
    journal_field(event, "RAFTKV_SUBJECT=%s", invitation->name);
}

const char *invite_find_member(const struct service *service, const char *name) {
    const struct configuration *configuration = member_configuration(service->member);

    for (size_t i = 0; i < configuration->count; i++)
        if (member_names_conflict(configuration->servers[i].name, name))
            return configuration->servers[i].name;
    return NULL;
}

bool invite_require_free_name(struct call *call, const char *name) {
    const char *member = invite_find_member(call->service, name);

    if (member)
        call_fail_with(
            call, ERROR_ALREADY_EXISTS,
            "%s is already a member. If its machine was rebuilt, and no replacement has "
            "joined under that name, remove it first with \"raftkvctl member remove %s\".",
            member, member);
    return !member;
}

/* Fails the call while the CA is being replaced: a holder of the old CA's key could invite a node,
 * and so obtain the new key. */
const struct signer *invite_require_signer(struct call *call) {
    const struct signer *signer = call_require_signer(call);

    if (!signer || !signer->is_rotating)
        return signer;
    call_fail_with(call, ERROR_PERMISSION_DENIED,
                   "Invitations are suspended while the CA is being replaced. To finish that, run "
                   "\"raftkvctl certificate rotate\" again.");
    return NULL;
}

static void init(struct service *service, const struct service_options *) {
    service->invite = xcalloc(1, sizeof *service->invite);
    machines_init(&service->invite->machines);
}

static void deinit(struct service *service) {
    machines_deinit(&service->invite->machines);
    free(TAKE(service->invite));
}

static const struct request_handler *const handlers[] = {invitation_handlers, guest_handlers,
                                                         rotation_handlers, NULL};

const struct feature invite_feature = {
    .handlers = handlers,
    .init = init,
    .deinit = deinit,
    .flush = former_members_flush,
    .view_changed = former_members_follow,
    .client_closed = machines_client_closed,
};
