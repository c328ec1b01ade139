/*
 * Revokes the invitations of a removed member. Its token is normally spent, but not if the node was
 * added in another way, or if its join was interrupted. Every node with the CA's key does this,
 * because the leader may be the one that has left.
 */
#include "base/address.h"
#include "service/auth/revocations.h"
#include "service/core/core.h"
#include "service/invite/invite.h"

/* Whether the invitation is still open or used, and belongs to a removed member. One that was
 * created after the member's removal does not count, because it is meant for the member's
 * successor. */
static bool is_of_former_member(const struct invite *invite,
                                const Raftkv__V1__Invitation *invitation) {
    if (invitation->kind != INVITATION_KIND(NODE) || (invitation->state != INVITATION_STATE(OPEN) &&
                                                      invitation->state != INVITATION_STATE(USED)))
        return false;
    for (size_t i = 0; i < MEMBERS_MAX; i++)
        if (invitation->id < invite->former[i].index &&
            member_names_conflict(invitation->name, invite->former[i].name))
            return true;
    return false;
}

static void listed(void *data, const Raftkv__V1__Response *response) {
    Raftkv__V1__RevokeInvitationRequest body = RAFTKV__V1__REVOKE_INVITATION_REQUEST__INIT;
    struct service *service = data;

    for (size_t i = 0; !response->error && i < response->invitations->n_invitations; i++) {
        body.id = response->invitations->invitations[i]->id;
        if (is_of_former_member(service->invite, response->invitations->invitations[i]))
            service_submit_as_node(service, DOOR_JOIN,
                                   REQUEST_OF(REVOKE_INVITATION, revoke_invitation, &body),
                                   service_ignore_reply, NULL);
    }
}

void former_members_flush(struct service *service) {
    Raftkv__V1__InvitationsRequest body = RAFTKV__V1__INVITATIONS_REQUEST__INIT;

    if (!service->invite->has_new_former)
        return;
    service->invite->has_new_former = false;
    service_submit_as_node(service, DOOR_JOIN, REQUEST_OF(INVITATIONS, invitations, &body), listed,
                           service);
}

/* Records the members that have left the configuration. A node that was dropped before it had
 * caught up keeps its invitation, so that it can try again with its token. */
void former_members_follow(struct service *service) {
    const struct configuration *now = member_configuration(service->member);
    struct invite *invite = service->invite;

    for (size_t i = 0; i < invite->members.count; i++) {
        const struct server *server = &invite->members.servers[i];
        struct former_member *former = &invite->former[invite->former_count % MEMBERS_MAX];

        if (server_is_vacant(server) || configuration_find(now, server->id))
            continue;
        revocations_note_removal(service, server->name);
        if (server->promoting || !service->signer)
            continue;
        strcpy(former->name, server->name);
        former->index = now->index;
        invite->former_count++;
        invite->has_new_former = service->features_need_flush = true;
    }
    invite->members = *now;
}
