/* user: where a client has the files with which it shows who its user is, and knows the nodes. */
#pragma once

#include "tls/credentials.h"

/* In the place of a directory: no TLS. */
#define TLS_OF_NOBODY "no"

/*
 * Loads ca.crt, and ca.crl, tls.crt and tls.key if they exist, from $RAFTKV_TLS, or else from the
 * first of ~/.config/raftkv and /etc/raftkv/client that has a ca.crt. *ret is NULL when none has,
 * and with RAFTKV_TLS=no: then connections are plain. Returns 0, or ERROR_INVALID_ARGUMENT with a
 * failure that says what is wrong with which file.
 */
int tls_credentials_of_user(struct tls_credentials **ret, struct failure *failure);
