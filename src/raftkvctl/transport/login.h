/* The credentials with which a command connects over TCP. D-Bus needs none, because the node uses
 * the caller's Unix user ID there. */
#pragma once

#include "base/error.h"
#include "base/limits.h"
#include "library/raftkv.h"
#include "raftkvctl/input/password.h"
#include "tls/user.h"

struct login {
    const char *user; /* NULL: no login */
    char *password;   /* malloc'd */
    /* The client may use any member of the endpoints' cluster, not only the named nodes. */
    bool follows_members;
    /* A client normally refuses a cluster that has been replaced by one restored from a backup.
     * This flag lets it connect anyway, for commands that work on this machine's own node. */
    bool accepts_replaced;
    bool never_prompts; /* over D-Bus: polkit must not ask for a password */
    struct tls_choice tls;
    /* Gives the client a temporary certificate that exists only in memory. May be NULL. */
    void (*certify)(const struct login *login, struct raftkv_client *client);
    /* The path (malloc'd) of the ca.crt that the client trusts when it uses the temporary
     * certificate from `certify`. */
    char *trusted;
    char node[MEMBER_NAME_MAX + 1]; /* the local node that this certificate names */
};

/* Creates a libraftkv client for the endpoints, with the credentials in `login`. `login` may be
 * NULL; otherwise it must outlive the client. Returns 0, or a negative errno with `failure` set. */
[[nodiscard]] int login_new_client(const struct login *login, const char *endpoints,
                                   struct raftkv_client **ret, struct failure *failure);

/* Returns the list of clusters that are known to have been replaced by a restore from a backup
 * (library/internal.h). All clients of this process share that list. */
struct replaced_memory *login_replaced_memory(void);

/* Renews the client's temporary certificate when that is due, by calling login->certify. Does
 * nothing if the login has no such callback. Long-running commands call this in their loop. */
void login_refresh(const struct login *login, struct raftkv_client *client);

/* Refuses options that pass a password on the command line, as etcdctl allows. Call this before an
 * error message, a prompt or a request can repeat the secret. Returns 0 or
 * ERROR_INVALID_ARGUMENT. */
[[nodiscard]] int login_check_options(char *const *argv, struct failure *failure);
/* Refuses a user name that is a token, or has etcdctl's form NAME:PASSWORD. The message recommends
 * `option`, which names a password file. Returns 0 or ERROR_INVALID_ARGUMENT. */
[[nodiscard]] int login_check_user_name(const char *name, const char *option,
                                        struct failure *failure);
