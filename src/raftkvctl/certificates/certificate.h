/*
 * certificates: the command certificate and the files that it manages. Only signing, renewing,
 * listing and revoking connect to a node. May use routing, core, dbus, transport, output,
 * src/tls/certificates, src/config and src/tls.
 */
#pragma once

#include "raftkvctl/certificates/certificate_files.h"
#include "raftkvctl/core/invocation.h"
#include "tls/certificates/trust.h"

[[nodiscard]] int run_certificate_authority(struct invocation *invocation,
                                            const struct arguments *arguments);
[[nodiscard]] int run_certificate_node(struct invocation *invocation,
                                       const struct arguments *arguments);
[[nodiscard]] int run_certificate_user(struct invocation *invocation,
                                       const struct arguments *arguments);
[[nodiscard]] int run_certificate_request(struct invocation *invocation,
                                          const struct arguments *arguments);
[[nodiscard]] int run_certificate_sign(struct invocation *invocation,
                                       const struct arguments *arguments);
[[nodiscard]] int run_certificate_install(struct invocation *invocation,
                                          const struct arguments *arguments);
[[nodiscard]] int run_certificate_renew(struct invocation *invocation,
                                        const struct arguments *arguments);
[[nodiscard]] int run_certificate_revoke(struct invocation *invocation,
                                         const struct arguments *arguments);
[[nodiscard]] int run_certificate_update_crl(struct invocation *invocation,
                                             const struct arguments *arguments);
[[nodiscard]] int run_certificate_list(struct invocation *invocation,
                                       const struct arguments *arguments);
[[nodiscard]] int run_certificate_show(struct invocation *invocation,
                                       const struct arguments *arguments);

/* Prints certificates and requests, file by file. */
struct certificate_list {
    const struct output *output;
    FILE *warnings;
    struct table *table; /* the table to print; NULL if the output is JSON */
    size_t count;
    struct json_object *shown; /* the JSON output; NULL if a table is printed */
};

void certificate_list_begin(struct certificate_list *list, const struct output *output,
                            FILE *warnings);
/* Adds a certificate to the list, and warns if it expires soon. `path` is its file, or NULL. */
void certificate_list_add(struct certificate_list *list, const char *path,
                          const struct certificate_summary *summary);
void certificate_list_end(struct certificate_list *list);
/* Prints a list with one certificate. */
void certificate_show(const struct output *output, const char *path, X509 *certificate);

/*
 * The state of one action of "raftkvctl certificate", such as revoke. `words` are the arguments
 * after the action's name. An action returns 0, an error_code or a negative errno (see
 * tls/certificates/files.h), or the exit status for invalid usage.
 */
struct certificate_task {
    struct invocation *invocation;
    const struct arguments *arguments;
    char **words;
    int count;
    struct failure failure;
    bool is_incomplete; /* the action has succeeded, but a person has to finish the job */
};

/* Sets *ret to the directory for the TLS files of a node, user or CA. Unlike
 * certificate_directory(), it also considers the directory that client.conf sets for a user. */
[[nodiscard]] int certificate_task_directory(struct certificate_task *task,
                                             const struct subject *identity, char **ret);
/* Builds and validates an identity from the name and, for a node, --address=. */
[[nodiscard]] int certificate_identity(struct certificate_task *task, enum certificate_kind kind,
                                       const char *name, struct subject *ret);
/* The value of --days= in seconds, or the default. */
int64_t certificate_lifetime(const struct arguments *arguments);
/* Writes tls.crt in `directory`: first `certificate`, then its intermediate CAs, which are given in
 * `between`. Also adds the CAs and CRLs of `trust` to the directory's ca.crt and ca.crl. */
[[nodiscard]] int certificate_save(struct certificate_task *task, const char *directory,
                                   X509 *certificate, STACK_OF(X509) * between,
                                   const struct trust *trust, bool replace);
/* Writes a private key in PEM format to `file` in `directory`. An existing file is replaced only
 * with --force. */
[[nodiscard]] int certificate_key_save(struct certificate_task *task, const char *directory,
                                       enum certificate_file file, enum certificate_kind kind,
                                       EVP_PKEY *key);

/* certificate_request.c */
[[nodiscard]] int certificate_request(struct certificate_task *task);
[[nodiscard]] int certificate_sign(struct certificate_task *task);

/* certificate_install.c */
[[nodiscard]] int certificate_install(struct certificate_task *task);

/* certificate_revoke.c */
[[nodiscard]] int certificate_revoke(struct certificate_task *task);

/* cluster_crl.c */
[[nodiscard]] int certificate_update_crl(struct certificate_task *task);

/* Prints a note that the list of a user's certificates may be incomplete. A cluster that was
 * restored from a backup does not know the certificates that were issued after that backup. */
void certificate_note_unlisted(const char *user);
