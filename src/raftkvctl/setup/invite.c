/* invite and invitation: create, list and revoke invitations. */
#include <inttypes.h>

#include "base/address.h"
#include "cluster/invitation_token.h"
#include "base/without_const.h"
#include "raftkvctl/setup/new_node.h"
#include "raftkvctl/setup/setup.h"
#include "tls/certificates/certificates.h"

/* ---- invite ---- */

static void warn_of_loopback(const char *text) {
    _cleanup_(invitation_token_erase) struct invitation_token token = {0};

    if (invitation_token_parse(text, &token, NULL) != 0)
        return;
    for (size_t i = 0; i < token.address_count; i++)
        if (!address_is_loopback(token.addresses[i]))
            return;
    warning("The token works only on this machine, because the members advertise "
            "loopback addresses.");
}

static void warn_of_open_access(struct invocation *invocation) {
    Raftkv__V1__WhoAmIRequest body = RAFTKV__V1__WHO_AM_IREQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    struct failure ignored;

    if (transport_call_checked(invocation->transport, REQUEST_OF(WHO_AM_I, who_am_i, &body),
                               &response, &ignored) == 0 &&
        response->who_am_i->open)
        warning("Access control is off, so every client can invite a node and "
                "obtain the CA's key. See \"raftkvctl help role\".");
}

/* Explains on standard error how to use the token. Standard output gets only the token itself, so
 * that it can be piped into join. */
static void explain_token(const Raftkv__V1__Invitation *invitation) {
    fprintf(stderr, "Run \"raftkvctl join\" %s %s, and enter the token. It works once, until %s.\n",
            invitation->kind == RAFTKV__V1__INVITATION_KIND__INVITATION_KIND_NODE
                ? "as root on"
                : "on the machine of",
            invitation->name, certificate_time((int64_t)invitation->expires).text);
}

static int create_invitation(struct invocation *invocation,
                             Raftkv__V1__CreateInvitationRequest *body) {
    _cleanup_(response_free) Response *response = NULL;
    const Raftkv__V1__CreateInvitationResponse *created;
    int status = invocation_call(invocation, REQUEST_OF(CREATE_INVITATION, create_invitation, body),
                                 &response);

    if (status != 0)
        return status;
    created = response->create_invitation;
    output_invitation_created(&invocation->output, created);
    fflush(invocation->output.file);
    warn_of_loopback(created->token);
    warn_of_open_access(invocation);
    if (!invocation->output.json && created->invitation)
        explain_token(created->invitation);
    return 0;
}

int run_invite(struct invocation *invocation, const struct arguments *arguments) {
    Raftkv__V1__CreateInvitationRequest body;
    _cleanup_free_ char *roles = xstrdup(arguments->roles ? arguments->roles : "");
    _cleanup_free_ char **list = xcalloc(strlen(roles) + 1, sizeof *list);
    const char *node = arguments->positional[0];
    struct failure failure;
    char *rest = roles;

    if (!node == !arguments->invitee)
        return fail_usage(invocation,
                          "invite takes either the NAME of a node or --user=NAME. To log "
                          "in, put --user before the command.");
    if (node && arguments->roles)
        return fail_usage(invocation, "--role requires --user=NAME.");
    if (node && new_node_check_name(node, &failure) != 0)
        return fail_with(invocation, &failure);
    raftkv__v1__create_invitation_request__init(&body);
    while ((list[body.n_roles] = endpoint_next(&rest)))
        body.n_roles++;
    if (arguments->roles && body.n_roles == 0)
        return fail_usage(invocation, "--role must not be empty.");
    body.roles = list;
    body.kind = node ? RAFTKV__V1__INVITATION_KIND__INVITATION_KIND_NODE
                     : RAFTKV__V1__INVITATION_KIND__INVITATION_KIND_USER;
    body.name = without_const(node ? node : arguments->invitee);
    if (arguments->given[OPTION_TTL])
        body.ttl_ms = arguments->ttl_ms;
    return create_invitation(invocation, &body);
}

/* ---- invitation ---- */

static int fetch_invitations(struct invocation *invocation, Response **ret) {
    Raftkv__V1__InvitationsRequest body = RAFTKV__V1__INVITATIONS_REQUEST__INIT;

    return invocation_call(invocation, REQUEST_OF(INVITATIONS, invitations, &body), ret);
}

/* Revoking a token does not undo its use. Returns an exit status. */
static int fail_if_used(struct invocation *invocation, const Raftkv__V1__Invitation *invitation) {
    const struct certificate_text used = certificate_time((int64_t)invitation->used);

    if (invitation->used == 0)
        return 0;
    if (invitation->kind == RAFTKV__V1__INVITATION_KIND__INVITATION_KIND_NODE)
        return fail_status(
            invocation, EXIT_STATUS_INCOMPLETE,
            "Invitation %" PRIu64
            " was used at %s, for the address %s, and has given out the CA's key. If "
            "that was not you, run \"raftkvctl certificate rotate --stolen\".",
            invitation->id, used.text, invitation->peer_address);
    return fail_status(invocation, EXIT_STATUS_INCOMPLETE,
                       "Invitation %" PRIu64 " was used at %s. To revoke its certificate too, run "
                       "\"raftkvctl certificate revoke invitation %" PRIu64 "\" on a member.",
                       invitation->id, used.text, invitation->id);
}

static int revoke_id(struct invocation *invocation, uint64_t id) {
    Raftkv__V1__RevokeInvitationRequest body = RAFTKV__V1__REVOKE_INVITATION_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    int status;

    body.id = id;
    status = invocation_call(invocation, REQUEST_OF(REVOKE_INVITATION, revoke_invitation, &body),
                             &response);
    if (status != 0 || !response->revoke_invitation->invitation)
        return status;
    output_invitation_revoked(&invocation->output, response->revoke_invitation->invitation);
    fflush(invocation->output.file);
    return fail_if_used(invocation, response->revoke_invitation->invitation);
}

/* Whether the invitation's token can still be used. A used token still works for the key with which
 * it was first used. */
static bool is_valid(const Raftkv__V1__Invitation *invitation) {
    return invitation->state == RAFTKV__V1__INVITATION_STATE__INVITATION_STATE_OPEN ||
           invitation->state == RAFTKV__V1__INVITATION_STATE__INVITATION_STATE_USED;
}

static int revoke_name(struct invocation *invocation, const char *name) {
    _cleanup_(response_free) Response *response = NULL;
    int status = fetch_invitations(invocation, &response);
    const Raftkv__V1__Invitation *last_used = NULL;
    bool found = false;

    if (status != 0)
        return status;
    for (size_t i = 0; i < response->invitations->n_invitations; i++) {
        const Raftkv__V1__Invitation *invitation = response->invitations->invitations[i];

        if (strcmp(invitation->name, name) != 0)
            continue;
        if (invitation->used > 0)
            last_used = invitation;
        if (!is_valid(invitation))
            continue;
        found = true;
        status = revoke_id(invocation, invitation->id) ?: status;
        if (status != 0 && status != EXIT_STATUS_INCOMPLETE)
            return status;
    }
    if (found)
        return status;
    if (last_used)
        return fail_if_used(invocation, last_used);
    return fail_code(invocation, ERROR_NOT_FOUND, "There is no open invitation for %.80s.", name);
}

int run_invitation_revoke(struct invocation *invocation, const struct arguments *arguments) {
    const char *subject = arguments->positional[0];
    uint64_t id = number_parse(subject);

    return id != 0 ? revoke_id(invocation, id) : revoke_name(invocation, subject);
}

int run_invitation_list(struct invocation *invocation, const struct arguments *) {
    _cleanup_(response_free) Response *response = NULL;
    int status = fetch_invitations(invocation, &response);

    if (status == 0)
        output_invitations(&invocation->output, response->invitations);
    return status;
}
