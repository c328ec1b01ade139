/* The rules for invitations that do not need the state. */
#include "kv/invitations.h"

#include "kv/access/access.h"

/* An invitation counts as expired if its creation time is more than this far in the future.
 * Otherwise a leader whose clock was far ahead could leave a token that lasts for years. */
enum { CLOCKS_DIFFER_SEC = 3600 };

void kv_invitations_deinit(struct kv_invitations *list) {
    for (size_t i = 0; i < list->count; i++)
        raftkv__v1__stored_invitation__free_unpacked(list->items[i], NULL);
    free(list->items);
    *list = (struct kv_invitations){0};
}

Raftkv__V1__Invitation kv_invitation_shown(const Raftkv__V1__StoredInvitation *stored) {
    Raftkv__V1__Invitation invitation = *stored->invitation;

    if (stored->n_roles > 0) {
        invitation.roles = stored->roles;
        invitation.n_roles = stored->n_roles;
    }
    return invitation;
}

/* Whether the invitation's token has expired at this time, in seconds since the epoch. */
static bool has_expired(const Raftkv__V1__Invitation *invitation, uint64_t time) {
    return time >= invitation->expires || time + CLOCKS_DIFFER_SEC < invitation->created;
}

Raftkv__V1__InvitationState kv_invitation_state(const Raftkv__V1__StoredInvitation *stored,
                                                const struct kv_access *access, uint64_t time) {
    const Raftkv__V1__Invitation *invitation = stored->invitation;

    if (invitation->kind == INVITATION_KIND(USER) && !kv_find_user_id(access, stored->user))
        return INVITATION_STATE(REVOKED);
    if (invitation->state == INVITATION_STATE(OPEN) && has_expired(invitation, time))
        return INVITATION_STATE(EXPIRED);
    return invitation->state;
}

bool kv_invitation_admits(const Raftkv__V1__Invitation *invitation, const char *key,
                          uint64_t time) {
    if (has_expired(invitation, time))
        return false;
    return invitation->state == INVITATION_STATE(OPEN) ||
           (invitation->state == INVITATION_STATE(USED) && strcmp(invitation->key, key) == 0);
}
