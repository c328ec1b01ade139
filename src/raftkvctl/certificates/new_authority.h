/* new_authority: updates a user's TLS files when "raftkvctl certificate rotate" replaces the
 * cluster's CA; see docs/internals/interfaces.md#rotation-of-the-ca. */
#pragma once

#include "raftkvctl/transport/transport.h"
#include "tls/rotation/rotation.h"

/* If the cluster's CA is being replaced, loads the state of that rotation from the directory of a
 * node on this machine. Leaves `rotation` unchanged if the user can read no such state. */
void new_authority_find_rotation(struct rotation *rotation);
/* After the CA has been replaced, or while it is being replaced, reissues the certificate in
 * `directory` from the new CA. This uses the CA's files on this machine, so it works only for root
 * on a member, and does nothing for other users. */
void new_authority_take_local(const char *directory);
/* Asks a node how far the replacement of the CA has got, and updates ca.crt in `directory` to
 * match, by adding the new CA or removing the old one. The request also tells the node which CA has
 * signed the user's certificate. Returns whether that certificate should be renewed now. After an
 * error, the next call tries again. */
bool new_authority_ask(const char *directory, struct transport *transport);
