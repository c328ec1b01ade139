/* Finds a client's TLS files: the user's certificate and key, and the CAs of the nodes. */
#pragma once

#include "tls/credentials.h"

/* The value of $RAFTKV_TLS that turns TLS off. */
#define TLS_OF_NOBODY "no"

/* Returns ~/.config/raftkv (malloc'd) if it has a ca.crt, or else NULL. */
char *tls_directory_in_home(void);
/* Returns $RAFTKV_TLS, or else the first of ~/.config/raftkv and /etc/raftkv/client that has a
 * ca.crt (malloc'd). If neither has one, or with RAFTKV_TLS=no, returns NULL: there is no TLS. */
char *tls_directory_of_user(void);

/* Loads ca.crt from that directory, and ca.crl, tls.crt and tls.key if they exist. *ret is NULL if
 * there is no TLS. Returns 0, or ERROR_INVALID_ARGUMENT with a failure that names the file and the
 * cause. */
int tls_credentials_of_user(struct tls_credentials **ret, struct failure *failure);
