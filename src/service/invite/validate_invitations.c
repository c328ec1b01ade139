#include "service/invite/validate_invitations.h"

#include <ctype.h>

#include "base/user_name.h"
#include "proto/user_certificates.h"
#include "service/core/validate.h"
#include "service/invite/invite.h"

/* User names in certificates are more restricted than those that SetUser accepts. */
static int validate_invited_user(const Raftkv__V1__CreateInvitationRequest *body,
                                 struct failure *failure) {
    if (!user_name_valid(body->name) || !isalnum((unsigned char)body->name[0]))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "'%s' is not a valid user name for a certificate; use 1 to %d letters, "
                           "digits and the characters . _ - @ +, starting with a letter or digit.",
                           excerpt_of(body->name).text, USER_NAME_MAX);
    if (body->n_roles > ROLES_OF_USER_MAX)
        return failure_set(failure, ERROR_TOO_LARGE, "The user has %zu roles; the limit is %d.",
                           body->n_roles, ROLES_OF_USER_MAX);
    for (size_t i = 0; i < body->n_roles; i++)
        if (!user_name_valid(body->roles[i]))
            return failure_set(failure, ERROR_INVALID_ARGUMENT, "'%s' is not a valid role name.",
                               excerpt_of(body->roles[i]).text);
    return 0;
}

int validate_create_invitation(const Raftkv__V1__Request *request, struct failure *failure) {
    const Raftkv__V1__CreateInvitationRequest *body = request->create_invitation;

    if (body->ttl_ms > 0 && (body->ttl_ms < INVITATION_TTL_MIN_SEC * 1000ull ||
                             body->ttl_ms > INVITATION_TTL_MAX_SEC * 1000ull))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "An invitation can be valid for %d s to %d days, not for %llu ms.",
                           INVITATION_TTL_MIN_SEC, INVITATION_TTL_MAX_SEC / (24 * 3600),
                           (unsigned long long)body->ttl_ms);
    if (body->kind == INVITATION_KIND(USER))
        return validate_invited_user(body, failure);
    if (body->kind != INVITATION_KIND(NODE))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The kind of the invitation must be node or user.");
    if (body->n_roles > 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "Only a user can have roles.");
    return validate_member_name(body->name, failure);
}

int validate_update_invitation(const Raftkv__V1__Request *request, struct failure *failure) {
    const Raftkv__V1__UpdateInvitationRequest *body = request->update_invitation;

    if (body->joined ? body->key[0] || body->peer_address[0] || body->used > 0
                     : strspn(body->key, "0123456789abcdef") != KEY_DIGITS ||
                           body->key[KEY_DIGITS] || body->used == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "Set either joined, or used and a key of %d hexadecimal digits.",
                           KEY_DIGITS);
    return body->peer_address[0] ? validate_peer_address(body->peer_address, failure) : 0;
}

static int validate_proof(const Raftkv__V1__InvitationProof *proof, struct failure *failure) {
    if (!proof || proof->id == 0 || proof->secret.len != INVITATION_SECRET_SIZE)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The request needs the ID of an invitation and its secret of %d bytes.",
                           INVITATION_SECRET_SIZE);
    return 0;
}

int validate_use_invitation(const Raftkv__V1__Request *request, struct failure *failure) {
    const Raftkv__V1__UseInvitationRequest *body = request->use_invitation;
    int r = validate_proof(body->proof, failure);

    if (r == 0 && strlen(body->host) > CERTIFICATE_ORIGIN_MAX)
        return failure_set(failure, ERROR_TOO_LARGE,
                           "The host name has %zu bytes; the limit is %d.", strlen(body->host),
                           CERTIFICATE_ORIGIN_MAX);
    if (r == 0 && body->n_addresses > INVITED_ADDRESSES_MAX)
        r = failure_set(failure, ERROR_TOO_LARGE, "The node has %zu addresses; the limit is %d.",
                        body->n_addresses, INVITED_ADDRESSES_MAX);
    for (size_t i = 0; r == 0 && i < body->n_addresses; i++)
        if (strpbrk(body->addresses[i], ", "))
            r = failure_set(failure, ERROR_INVALID_ARGUMENT, "'%s' is more than one address.",
                            excerpt_of(body->addresses[i]).text);
    return r == 0 && body->peer_address[0] ? validate_peer_address(body->peer_address, failure) : r;
}

int validate_add_invited_voter(const Raftkv__V1__Request *request, struct failure *failure) {
    return validate_proof(request->add_invited_voter->proof, failure);
}
