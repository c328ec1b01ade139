/* credentials: the TLS files of a new node or user. */
#pragma once

#include "cluster/invitation_token.h"
#include "base/user_name.h"
#include "raftkvctl/setup/marker.h"
#include "raftkvctl/setup/plan.h"

#define INVITE_AGAIN \
    "These users need \"raftkvctl invite --user=NAME\", and \"join --force\" on their machines: "
/* Printed on standard error after INVITE_AGAIN. It is a separate message because INVITE_AGAIN is
 * reported as a step, and scripts may rely on the text of steps. */
#define WHERE_TO_JOIN "Those users must join in the directory that they use for this cluster."
#define SAVE_AUTHORITY \
    "Backups hold no CA. Keep a copy of /etc/raftkv/authority in a safe place, for a restore."

/* Whether the directory has tls.crt or tls.key. */
bool credentials_exist(const char *directory);
/* Whether the directory's ca.crt has the CA of the token. */
bool credentials_trust(const char *directory, const struct invitation_token *token);
/* Classifies the user's certificate in `directory`, by comparing it with the CA of --authority= or
 * else with this machine's CA. */
enum own_certificate credentials_examine(struct task *task, const char *directory);
/* Whether the user's certificate in `directory` is for an earlier cluster, and must be set aside.
 * Call it after the machine has received its new CA. */
bool credentials_are_leftover(struct task *task, const char *directory);

/* Issues a renewable certificate for the key with this machine's CA, and writes the key and the
 * certificate to the directory. `lifetime` is in seconds. */
[[nodiscard]] int credentials_issue(struct task *task, const char *directory,
                                    const struct subject *identity, EVP_PKEY *key,
                                    int64_t lifetime);

/*
 * Uses an invitation token to get a certificate from the cluster. The new private key is first
 * saved in the marker file (marker.h). If the token is refused and this run has created the marker,
 * the marker is removed again. `peer_address` is the new node's, or NULL for a user.
 */
[[nodiscard]] int credentials_request(struct task *task, const struct invitation_token *token,
                                      struct marker *marker, const struct subject *identity,
                                      const char *peer_address, Response **ret);
/* Validates the result of credentials_request(), and writes it to the marker's directory. */
[[nodiscard]] int credentials_install(struct task *task, const struct marker *marker,
                                      enum certificate_kind kind,
                                      const Raftkv__V1__UseInvitationResponse *response);

/* Issues a certificate for the user ADMINISTRATOR, and writes it to the directory. If the directory
 * has no private key yet, this creates one, and records that the key belongs to this host (see
 * old_certificate.h). */
[[nodiscard]] int credentials_issue_administrator(struct task *task, const char *directory,
                                                  int64_t lifetime);
/* Starts the unit that renews a user's certificate, or reports how to renew it without systemd. */
[[nodiscard]] int credentials_keep_renewed(struct task *task, const char *directory);
