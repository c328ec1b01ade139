/* Finds a client's TLS files: the user's certificate and key, and the CAs of the nodes. */
#pragma once

#include "tls/credentials.h"

/* The value of $RAFTKV_TLS that turns TLS off. */
#define TLS_OF_NOBODY "no"

/* Loads ca.crt, and ca.crl, tls.crt and tls.key if they exist, from $RAFTKV_TLS, or else from the
 * first of ~/.config/raftkv and /etc/raftkv/client that has a ca.crt. If neither has one, or with
 * RAFTKV_TLS=no, *ret is NULL and connections are plain. Returns 0, or ERROR_INVALID_ARGUMENT with
 * a failure that names the file and the cause. */
int tls_credentials_of_user(struct tls_credentials **ret, struct failure *failure);
