/* Sends requests that are authorized by an invitation token, for a client that has no
 * certificate. */
#pragma once

#include "cluster/invitation_token.h"
#include "proto/unpack.h"

/*
 * Sends a use_invitation or add_invited_voter request with the token's proof, and waits for the
 * answer. It tries the token's addresses in turn, and sends the request only to a server that has a
 * node certificate from the token's CA.
 *
 * While the cluster is busy or has no leader, it repeats the request for up to 20 s. While a node
 * is catching up, it repeats the request until `deadline`, on the clock of transport_now().
 *
 * The return values are those of transport_call_checked(), but `failure` describes only the last
 * attempt. If any attempt may have taken effect, the function sets `*may_have_written`. It never
 * clears that flag.
 */
[[nodiscard]] int invitation_call(const struct invitation_token *token,
                                  Raftkv__V1__Request *request, uint64_t deadline,
                                  bool *may_have_written, Raftkv__V1__Response **ret,
                                  struct failure *failure);

/* Opens a TCP connection to a valid address, and closes it. Returns 0 or -EHOSTUNREACH. */
[[nodiscard]] int invitation_probe(const char *address, struct failure *failure);
/* Returns the members' client addresses in a random order, separated by spaces, in a malloc'd
 * string. */
char *invitation_list_members(const struct invitation_token *token,
                              const Raftkv__V1__UseInvitationResponse *response);
