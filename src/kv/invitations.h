/* Invitations, each in a shared record (docs/internals/consensus.md#invitations). */
#pragma once

#include "kv/core/result.h"

#define INVITATION_KIND(name) RAFTKV__V1__INVITATION_KIND__INVITATION_KIND_##name
#define INVITATION_STATE(name) RAFTKV__V1__INVITATION_STATE__INVITATION_STATE_##name

struct state;
struct writer;

struct kv_invitations {
    Raftkv__V1__StoredInvitation **items; /* sorted by ID */
    size_t count;
};

/* Reads the invitation with this ID, if it exists. If `id` is 0, reads all invitations. Also works
 * on a view. The caller frees the list even after an error. */
[[nodiscard]] int kv_read_invitations(struct state *state, uint64_t id,
                                      struct kv_invitations *list);
void kv_invitations_deinit(struct kv_invitations *list);
/* The invitation as clients see it, with its roles. The result points into `stored`. */
Raftkv__V1__Invitation kv_invitation_shown(const Raftkv__V1__StoredInvitation *stored);

/* Returns the invitation's state at `time`, given the users in `access`. */
Raftkv__V1__InvitationState kv_invitation_state(const Raftkv__V1__StoredInvitation *stored,
                                                const struct kv_access *access, uint64_t time);
/* Whether the invitation allows a certificate to be issued for the public key whose hash is `key`.
 * An open invitation allows any key, and a used one only the key that it was used for.
 * invitation->state must be up to date. */
bool kv_invitation_admits(const Raftkv__V1__Invitation *invitation, const char *key, uint64_t time);

/*
 * Applies the command, and sets result->invitation. Returns ERROR_NOT_FOUND if the invitation or a
 * role does not exist, and ERROR_BUSY if INVITATIONS_MAX invitations are open. A command that
 * changes a user can also fail like access_write().
 *
 * If the invitation does not allow an update, nothing changes. The caller can see that from
 * result->invitation.
 */
[[nodiscard]] int kv_apply_invitation(const struct writer *writer,
                                      const Raftkv__V1__InvitationCommand *command,
                                      struct kv_result *result);
