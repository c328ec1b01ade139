/*
 * files: reads and writes the directory of a node, a user or a CA.
 *
 * Functions return 0, a positive enum error_code, or a negative errno. For both kinds of error, the
 * failure has a message for the user.
 */
#pragma once

#include "tls/certificates/certificates.h"

#define SPARE_SUFFIX ".spare"

enum certificate_file {
    FILE_AUTHORITIES,   /* ca.crt: the trusted CAs; in a CA's directory, its own certificate */
    FILE_CERTIFICATE,   /* tls.crt, followed by its intermediate CAs */
    FILE_SPARE,         /* tls.crt.spare: see spare.h */
    FILE_KEY,           /* tls.key */
    FILE_AUTHORITY_KEY, /* ca.key */
    FILE_CRLS,          /* ca.crl */
    FILE_ISSUED,        /* issued.crt: the certificates that a CA has issued */
    FILE_REPLACED,      /* replaced.crt: CAs that rotations have replaced; never trusted */
    FILE_ROTATION,      /* rotation: an unfinished replacement of the CA, with the new key */
};

char *certificate_path(const char *directory, enum certificate_file file);

/* Reads a whole file, or standard input if `path` is "-". A failure's message names the file. */
[[nodiscard]] int certificate_file_read(const char *path, struct buffer *ret,
                                        struct failure *failure);

/* Loads the first certificate in tls.crt. NotFound: there is none. */
[[nodiscard]] int certificate_load(const char *directory, X509 **ret, struct failure *failure);
/* Loads tls.key. NotFound: it does not exist. */
[[nodiscard]] int certificate_key_load(const char *directory, EVP_PKEY **ret,
                                       struct failure *failure);
/* Appends the CRLs in ca.crl, if that exists, to *list. */
[[nodiscard]] int crls_load(const char *directory, STACK_OF(X509_CRL) * *list,
                            struct failure *failure);
/* Loads a CA that can sign now. NotFound: there is no ca.key. */
[[nodiscard]] int authority_load(const char *directory, struct authority *ret,
                                 struct failure *failure);
/* Like authority_load(), but without authority_check(). */
[[nodiscard]] int authority_read(const char *directory, struct authority *ret,
                                 struct failure *failure);
/* Loads a file's certificates and text. Both are empty if the file does not exist. */
[[nodiscard]] int certificates_load(const char *path, STACK_OF(X509) * *ret,
                                    struct buffer *ret_text, struct failure *failure);

/*
 * Writes a file atomically and durably, with the required mode and group regardless of the umask.
 * Creates the directory if necessary. AlreadyExists: the file exists, and `replace` is false.
 */
[[nodiscard]] int certificate_file_write(const char *directory, enum certificate_file file,
                                         enum certificate_kind kind, const struct buffer *text,
                                         bool replace, struct failure *failure);
/* Like certificate_file_write(), for a file of any name in a directory that exists. */
[[nodiscard]] int file_replace(const char *directory, const char *name, mode_t mode,
                               const struct buffer *text, struct failure *failure);
/* Creates a directory and its parents, unless they exist. */
[[nodiscard]] int certificate_directory_create(const char *directory, enum certificate_kind kind,
                                               struct failure *failure);
/* Returns AlreadyExists if the file exists. */
[[nodiscard]] int certificate_file_refuse(const char *directory, enum certificate_file file,
                                          struct failure *failure);
/* Adds the CAs that ca.crt does not contain yet. */
[[nodiscard]] int authorities_add(const char *directory, enum certificate_kind kind,
                                  STACK_OF(X509) * authorities, struct failure *failure);
[[nodiscard]] int authorities_add_one(const char *directory, enum certificate_kind kind,
                                      X509 *authority, struct failure *failure);
/* Removes a CA from ca.crt. Also removes its CRLs, from both ca.crt and ca.crl. */
[[nodiscard]] int authorities_remove(const char *directory, enum certificate_kind kind,
                                     X509 *authority, struct failure *failure);
/* If ca.crt has a certificate of the same CA, replaces it with this one. */
[[nodiscard]] int authorities_update(const char *directory, enum certificate_kind kind,
                                     X509 *authority, struct failure *failure);
/* Adds CRLs to ca.crl, where they replace their older versions. */
[[nodiscard]] int crls_add(const char *directory, enum certificate_kind kind,
                           STACK_OF(X509_CRL) * crls, struct failure *failure);

#define DAEMON_GROUP "raftkv"

/* Lets the nodes of this machine read the CA's key, for SigningDirectory=. They cannot change it.
 */
[[nodiscard]] int authority_share(const char *directory, struct failure *failure);
bool authority_is_shared(const char *directory);
/* Writes a copy of a CA, given in PEM, and calls authority_share(). `crl` may be empty. The call
 * can be repeated. AlreadyExists: the directory holds another CA. */
[[nodiscard]] int authority_install(const char *directory, struct bytes certificate,
                                    struct bytes crl, struct bytes key, struct failure *failure);
