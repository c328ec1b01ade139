/* Reads and changes the shared records of invitations. */
#include <errno.h>

#include "base/address.h"
#include "base/limits.h"
#include "kv/access/access_write.h"
#include "kv/invitations.h"
#include "proto/copy.h"

/* ---- reading ---- */

static struct bytes record_name(uint64_t id, struct buffer *memory) {
    return shared_name(SHARED_INVITATION, id, (struct bytes){0}, memory);
}

struct loading {
    struct kv_invitations *list;
    int result;
};

static bool load(void *data, struct bytes, struct bytes content) {
    Raftkv__V1__StoredInvitation *stored =
        raftkv__v1__stored_invitation__unpack(NULL, content.size, content.data);
    struct loading *loading = data;
    struct kv_invitations *list = loading->list;

    if (!stored || !stored->invitation) {
        raftkv__v1__stored_invitation__free_unpacked(stored, NULL);
        loading->result = -EIO;
        return false;
    }
    list->items = xrealloc(list->items, (list->count + 1) * sizeof(Raftkv__V1__StoredInvitation *));
    list->items[list->count++] = stored;
    return true;
}

int kv_read_invitations(struct state *state, uint64_t id, struct kv_invitations *list) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    struct bytes prefix = record_name(id, &memory);
    struct loading loading = {.list = list};

    if (id == 0)
        prefix.size = 1; /* only the kind */
    return state_walk_shared_prefix(state, prefix, load, &loading) ?: loading.result;
}

/* ---- applying ---- */

struct change {
    const struct writer *writer;
    const Raftkv__V1__InvitationCommand *command;
    struct kv_access *access; /* users and roles as they were before the command */
    struct kv_invitations list;
};

static void change_deinit(struct change *change) {
    kv_access_unref(change->access);
    kv_invitations_deinit(&change->list);
}

static Raftkv__V1__InvitationState state_of(const struct change *change,
                                            const Raftkv__V1__StoredInvitation *stored) {
    return kv_invitation_state(stored, change->access, change->command->time);
}

static int store(const struct change *change, const Raftkv__V1__StoredInvitation *stored) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;

    return shared_put_message(change->writer->state, record_name(stored->invitation->id, &memory),
                              &stored->base);
}

static int forget(const struct change *change, const Raftkv__V1__StoredInvitation *stored) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;

    return state_delete_shared(change->writer->state, record_name(stored->invitation->id, &memory));
}

static Raftkv__V1__Invitation *copy_shown(const Raftkv__V1__StoredInvitation *stored) {
    const Raftkv__V1__Invitation shown = kv_invitation_shown(stored);

    return message_copy(&shown.base);
}

static bool is_superseded(const Raftkv__V1__Invitation *old, const Raftkv__V1__Invitation *newer) {
    if (newer->kind != INVITATION_KIND(NODE) || old->kind != newer->kind)
        return false; /* only invitations of nodes replace each other */
    if (!member_names_conflict(old->name, newer->name))
        return false; /* they invite different members */
    return old->state == INVITATION_STATE(OPEN) || old->state == INVITATION_STATE(USED);
}

/* Revokes the invitations that `newer` supersedes, and deletes those that are from another cluster
 * or expired long ago. If the list is still full, deletes the oldest invitation that is not open,
 * or returns ERROR_BUSY if all are open. */
static int make_room(const struct change *change, const Raftkv__V1__Invitation *newer) {
    const Raftkv__V1__StoredInvitation *oldest_closed = NULL;
    size_t kept = 0;
    int r = 0;

    for (size_t i = 0; r == 0 && i < change->list.count; i++) {
        Raftkv__V1__StoredInvitation *stored = change->list.items[i];

        if (stored->cluster_id != change->command->cluster_id ||
            change->command->time >= stored->invitation->expires + INVITATION_KEPT_SEC) {
            r = forget(change, stored);
            continue;
        }
        kept++;
        if (is_superseded(stored->invitation, newer)) {
            stored->invitation->state = INVITATION_STATE(REVOKED);
            r = store(change, stored);
        }
        if (!oldest_closed && state_of(change, stored) != INVITATION_STATE(OPEN))
            oldest_closed = stored;
    }
    if (r != 0 || kept < INVITATIONS_MAX)
        return r;
    return oldest_closed ? forget(change, oldest_closed) : ERROR_BUSY;
}

/* Creates the invited user. Only commands of releases before 0.13.0 name roles here. These replace
 * the roles of an existing user, who keeps the password and the account. */
static int prepare_user(const struct change *change, const Raftkv__V1__Invitation *invitation,
                        uint64_t *ret_id, struct kv_result *result) {
    const struct kv_user *old = kv_find_user(change->access, invitation->name);
    Raftkv__V1__SetUserCommand set = RAFTKV__V1__SET_USER_COMMAND__INIT;
    Raftkv__V1__Command command = RAFTKV__V1__COMMAND__INIT;
    Raftkv__V1__User user;

    if (invitation->n_roles > ROLES_OF_USER_MAX)
        return ERROR_INTERNAL;
    for (size_t i = 0; i < invitation->n_roles; i++)
        if (!kv_find_role(change->access, invitation->roles[i]))
            return ERROR_NOT_FOUND;
    *ret_id = old ? old->stored->id : change->writer->revision;
    if (old && invitation->n_roles == 0)
        return 0;
    raftkv__v1__user__init(&user);
    user.name = invitation->name;
    user.account = old ? old->stored->user->account : 0;
    user.roles = invitation->roles;
    user.n_roles = invitation->n_roles;
    set.user = &user;
    command.body_case = RAFTKV__V1__COMMAND__BODY_SET_USER;
    command.set_user = &set;
    return access_write(change->writer, &command, &result->access);
}

static int create(struct change *change, struct kv_result *result) {
    Raftkv__V1__StoredInvitation stored = *change->command->create;
    Raftkv__V1__Invitation invitation;
    int r;

    if (!stored.invitation)
        return ERROR_INTERNAL;
    invitation = *stored.invitation;
    invitation.id = change->writer->revision;
    stored.invitation = &invitation;
    stored.cluster_id = change->command->cluster_id;
    r = kv_read_invitations(change->writer->state, 0, &change->list);
    if (r == 0)
        r = make_room(change, &invitation);
    if (r == 0 && invitation.kind == INVITATION_KIND(USER))
        r = prepare_user(change, &invitation, &stored.user, result);
    if (r == 0)
        r = store(change, &stored);
    if (r == 0)
        result->invitation = copy_shown(&stored);
    return r;
}

/* Applies the update to the invitation, and returns whether it is allowed. The invitation then
 * borrows the command's strings. */
static bool update(const Raftkv__V1__InvitationCommand *command,
                   Raftkv__V1__Invitation *invitation) {
    const Raftkv__V1__UpdateInvitationRequest *request = command->update;

    if (request->joined && invitation->state != INVITATION_STATE(USED))
        return false;
    if (request->joined) {
        invitation->state = INVITATION_STATE(JOINED);
        return true;
    }
    if (!kv_invitation_admits(invitation, request->key, command->time))
        return false;
    invitation->state = INVITATION_STATE(USED);
    invitation->used = invitation->used ?: request->used;
    invitation->key = request->key;
    invitation->peer_address = request->peer_address;
    return true;
}

static int revoke_or_update(struct change *change, uint64_t id, struct kv_result *result) {
    Raftkv__V1__StoredInvitation stored;
    Raftkv__V1__Invitation invitation;
    int r = id > 0 ? kv_read_invitations(change->writer->state, id, &change->list) : 0;
    bool revokes = change->command->change_case == RAFTKV__V1__INVITATION_COMMAND__CHANGE_REVOKE;

    if (r != 0)
        return r;
    if (change->list.count == 0 || change->list.items[0]->cluster_id != change->command->cluster_id)
        return ERROR_NOT_FOUND;
    stored = *change->list.items[0];
    invitation = *stored.invitation;
    invitation.state = revokes ? INVITATION_STATE(REVOKED) : state_of(change, &stored);
    stored.invitation = &invitation;
    if (revokes || update(change->command, &invitation))
        r = store(change, &stored);
    result->invitation = copy_shown(&stored);
    return r;
}

int kv_apply_invitation(const struct writer *writer, const Raftkv__V1__InvitationCommand *command,
                        struct kv_result *result) {
    _cleanup_(change_deinit) struct change change = {.writer = writer, .command = command};
    int r = kv_get_access(writer->state, &change.access);

    if (r != 0)
        return r;
    switch (command->change_case) {
    case RAFTKV__V1__INVITATION_COMMAND__CHANGE_CREATE:
        return create(&change, result);
    case RAFTKV__V1__INVITATION_COMMAND__CHANGE_REVOKE:
        return revoke_or_update(&change, command->revoke->id, result);
    case RAFTKV__V1__INVITATION_COMMAND__CHANGE_UPDATE:
        return revoke_or_update(&change, command->update->id, result);
    default:
        return ERROR_INTERNAL;
    }
}
