/*
 * revocations: the cluster's CRL, for certificates that raftkv's own CA has issued.
 *
 * A user's record has that user's revocations, which the service enforces for each request. All
 * others are in one list (REVOCATION_LIST), where the TLS layer matches them with a
 * certificate. So the service passes them to the daemon. In the other direction, it adds to the
 * list what only this node's CRL files have, as after a restore.
 */
#pragma once

#include "cluster/revoked_set.h"

struct call;
struct service;

struct revocation_keeper {
    user_serial_function *serial_of_user;
    /* Gets the list, and the list together with the revocations of all users. Both are sorted, and
     * valid only during the call. */
    void (*changed)(void *data, const struct buffer *listed, const struct buffer *all);
    void *data;
    user_serial_function *serial_of_machine;
};

/* Copies its arguments, and calls changed() at once. `in_files` is what the node's CRL files
 * revoke. With NULL for both, as at the start, the removal of a user revokes nothing. */
void service_keep_revocations(struct service *service, const struct revocation_keeper *keeper,
                              const struct buffer *in_files);

/*
 * Revokes root's certificates on the machine of a member whose removal was just applied. The leader
 * proposes that at once, so it precedes every write that follows the removal's response. The other
 * nodes step in if it does not arrive, because the leader may fail or run release 0.13.0.
 *
 * The removed node never receives that entry. Root's certificates rely on that; see
 * raftkvctl/routing/local_admin.h.
 */
void revocations_note_removal(struct service *service, const char *member);

/* ---- private to this folder ---- */

struct removed_member {
    char name[MEMBER_NAME_MAX + 1];
    uint64_t revoked_before; /* the date that the machine's entry had at the removal, or 0 */
};

struct revocations {
    struct revocation_keeper keeper;
    struct buffer in_files, listed, all;
    struct call *publishing; /* the request that adds to the list; may be NULL */
    uint64_t publish_at;     /* host time; UINT64_MAX: never */
    /* The members whose machines are not revoked yet, and when to ask for that. */
    struct removed_member removed[MEMBERS_MAX];
    size_t removed_count;
    uint64_t revoke_at; /* host time; valid only if there are such members */
};

void revocations_deinit(struct revocations *revocations);
void revocations_access_changed(struct service *service);
void revocations_publish(struct service *service);
void revocations_view_changed(struct service *service);
/* Asks for the revocation of removed members' machines, if that is due. */
void revocations_revoke_machines(struct service *service);

/* Returns the time until which the list revokes the certificates of this user, or 0. */
uint64_t revocations_of_name(const struct service *service, const char *user);
/* Proposes to add a set to the list, or fails the call. */
void revocations_propose(struct call *call, const struct buffer *added);
/* If the user exists and its certificates can be revoked, proposes that and returns true. */
bool revocations_propose_name(struct call *call, const char *user);
