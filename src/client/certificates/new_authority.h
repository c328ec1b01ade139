/* new_authority: how a user's files follow "certificate rotate"; see docs/internals/rotation.md. */
#pragma once

#include "client/transport/transport.h"
#include "tls/rotation/rotation.h"

/* Loads the unfinished rotation of a node of this machine, if there is one that it can read. */
void new_authority_find_rotation(struct rotation *rotation);
/* On a member, root certifies its own key with the new CA. For others, this does nothing. */
void new_authority_take_local(const char *directory);
/*
 * Tells a node which CA the directory has, and adds the new CA to ca.crt or removes the old one.
 * Returns whether the certificate should be renewed now. Errors leave the work to the next call.
 */
bool new_authority_ask(const char *directory, struct transport *transport);
