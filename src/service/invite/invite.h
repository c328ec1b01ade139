/*
 * service/invite: invitations, by which new nodes and users obtain certificates. A secret or the
 * CA's key never leaves the node that the client is connected to, except to that client. May use
 * the core, auth and cluster.
 */
#pragma once

#include "cluster/invitation_token.h"
#include "cluster/signer.h"
#include "base/complaints.h"
#include "kv/invitations.h"
#include "raft/configuration.h"
#include "service/core/feature.h"
#include "service/invite/machines.h"

extern const struct feature invite_feature;

/* ---- private to this folder ---- */

extern const struct request_handler invitation_handlers[]; /* for administrators */
extern const struct request_handler guest_handlers[];      /* for holders of a token */
extern const struct request_handler rotation_handlers[];

enum {
    SECRET_HASH_SIZE = 32,
    BOUND_HASH_SIZE = SECRET_HASH_SIZE + SIGNER_HASH_SIZE,
    KEY_DIGITS = 2 * SIGNER_HASH_SIZE,
};

struct former_member {
    char name[MEMBER_NAME_MAX + 1];
    uint64_t index; /* the index of a configuration without the member; 0 if the entry is unused */
};

struct invite {
    struct configuration members;             /* as last seen */
    struct former_member former[MEMBERS_MAX]; /* the latest ones, as a ring */
    size_t former_count;
    bool has_new_former;
    /* A separate rate limit for logging refused tokens, so that a flood of them hides no other
     * refusal. */
    struct complaints complaints;

    struct rotator *rotator;        /* NULL: none */
    uint64_t rotation_paused_until; /* host time */
    struct client_machines machines;
};

/* former_members_follow() records the members that have left the cluster, and
 * former_members_flush() revokes their invitations. They are the feature's hooks view_changed and
 * flush. */
void former_members_follow(struct service *service);
void former_members_flush(struct service *service);

/*
 * Writes the hash of the secret, followed by the CA's fingerprint, so that a token is valid only
 * with its CA. The secret is random, so a fast hash without a salt suffices. An invitation from
 * before protocol 7 has only the hash. After a rotation of the CA, the hash is an HMAC, so that no
 * earlier invitation can match it.
 */
void invite_hash_secret(const uint8_t secret[static INVITATION_SECRET_SIZE],
                        const struct signer *signer, uint8_t ret[static BOUND_HASH_SIZE]);
/* The wall clock, in seconds. */
uint64_t invite_now(const struct service *service);
/* "node" or "user". */
const char *invite_kind_name(const Raftkv__V1__Invitation *invitation);
/* Adds the fields that all messages about the invitation have. */
void invite_add_fields(const struct call *call, const Raftkv__V1__Invitation *invitation,
                       struct journal_event *event);
/* Returns the name of the member that this name would conflict with, or NULL. */
const char *invite_find_member(const struct service *service, const char *name);
/* Fails the call, and returns false, if a member has this name. */
bool invite_require_free_name(struct call *call, const char *name);
/* Like call_require_signer(), but also fails the call while the CA is being replaced. */
const struct signer *invite_require_signer(struct call *call);
