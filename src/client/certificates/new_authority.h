/* new_authority: how a user's files follow "certificate rotate"; see docs/internals/rotation.md. */
#pragma once

#include "client/transport/transport.h"
#include "tls/rotation/rotation.h"

/* Loads an unfinished rotation from the files of a local node, if the user can read one. */
void new_authority_find_rotation(struct rotation *rotation);
/* For root on a member: gives the key in `directory` a certificate of the new CA. For other users,
 * this does nothing. */
void new_authority_take_local(const char *directory);
/*
 * Tells a node which CA the directory has, and adds the new CA to ca.crt or removes the old one.
 * Returns whether the certificate should be renewed now. Errors leave the work to the next call.
 */
bool new_authority_ask(const char *directory, struct transport *transport);
