/* The configuration of raftkvctl; see raftkv-client.conf(5). */
#pragma once

#include "base/error.h"
#include "config/parser.h"

/* All strings are malloc'd, or NULL if they are not set. */
struct client_options {
    char *endpoints;
    char *endpoints_file; /* the file that sets `endpoints` */
    unsigned endpoints_line;
    char *user;
    char *password_file;
    char *password_user;    /* the only user that password_file is for */
    char *tls;              /* the value of TLS=, in the format of $RAFTKV_TLS */
    bool tls_is_of_machine; /* `tls` is from the machine's file, not from the user's */
};

/*
 * Reads `file` with its drop-ins. If `file` is NULL, reads the client.conf files of the machine,
 * the user and the systemd unit, skipping those that do not exist. Returns 0, or
 * ERROR_INVALID_ARGUMENT after reporting all errors. If any of the errors was a lack of descriptors
 * or memory, returns ERROR_UNAVAILABLE instead.
 */
[[nodiscard]] int client_options_load(struct client_options *ret, char *const *environment,
                                      const char *file, option_report report, void *data);
void client_options_deinit(struct client_options *options);

/* Returns the value of TLS=. Returns NULL if it is not set, or if it is overridden by the TLS files
 * in the unit's credentials or in the user's home directory. `file` is as for
 * client_options_load(). */
const char *client_options_tls(const struct client_options *options, char *const *environment,
                               const char *file);
/* Sets *ret to the path in PasswordFile= if that setting applies to `user`, and otherwise to NULL.
 * Fails if other users have access to the file. */
[[nodiscard]] int client_options_password_file(const struct client_options *options,
                                               const char *user, const char **ret,
                                               struct failure *failure);

/* Returns the path (malloc'd) of the user's own client.conf, following the XDG Base Directory
 * Specification. Returns NULL if the user has no home directory. */
char *client_options_file_of_user(char *const *environment);
