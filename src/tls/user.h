/* Finds a client's TLS files: the user's certificate and key, and the CAs of the nodes. */
#pragma once

#include "tls/credentials.h"

/* The value of $RAFTKV_TLS that turns TLS off. */
#define TLS_OF_NOBODY "no"

/* The variables of raftkvctl's --cacert, --cert and --key. */
#define TLS_VARIABLE_AUTHORITY "RAFTKV_CACERT"
#define TLS_VARIABLE_CERTIFICATE "RAFTKV_CERT"
#define TLS_VARIABLE_KEY_FILE "RAFTKV_KEY_FILE"
/* The older name of TLS_VARIABLE_KEY_FILE. "raftkvctl watch" also uses this variable, to name the
 * key of the store that has changed. */
#define TLS_VARIABLE_KEY "RAFTKV_KEY"

/* What a user has asked for. If all are NULL, the default directories apply. */
struct tls_choice {
    const char *directory;                     /* as $RAFTKV_TLS; it overrides the files */
    const char *authority, *certificate, *key; /* individual files, to which etcd's rules apply */
    char *const *environment;                  /* for the default directories */
};

struct tls_choice tls_choice_of_environment(char *const *environment);
bool tls_choice_is_made(const struct tls_choice *choice);
/* Returns $CREDENTIALS_DIRECTORY if it has a ca.crt, or else NULL. */
const char *tls_directory_of_unit(char *const *environment);
/* The home directory in which to look for files (malloc'd), or NULL. It is NULL if $HOME is unset
 * and /etc/raftkv/client has a ca.crt: such a process is a service, which must use the machine's
 * files and not root's. */
char *tls_home(char *const *environment);
/* Returns ~/.config/raftkv (malloc'd) if it has a ca.crt, or else NULL. */
char *tls_directory_in_home(char *const *environment);
/* Returns the chosen directory, or else the first of $CREDENTIALS_DIRECTORY, ~/.config/raftkv and
 * /etc/raftkv/client that has a ca.crt (malloc'd). Returns NULL if none has one, if TLS is turned
 * off, or if the choice names individual files. Here and below, a NULL choice means
 * tls_choice_of_environment(). */
char *tls_directory_of_user(const struct tls_choice *choice);

/* Loads the files that the choice names. If it names none, loads ca.crt from
 * tls_directory_of_user(), with ca.crl, tls.crt and tls.key if they exist there. *ret is NULL if
 * there is no TLS. Returns 0, or ERROR_INVALID_ARGUMENT with a failure that names the file and the
 * cause. */
[[nodiscard]] int tls_credentials_of_user(const struct tls_choice *choice,
                                          struct tls_credentials **ret, struct failure *failure);
