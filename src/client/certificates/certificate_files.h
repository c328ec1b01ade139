/*
 * The files of certificates: where a node and a client find theirs, and how they are written.
 *
 * Functions return 0, a positive enum error_code, or a negative errno; with both of them the
 * failure has the message for the user.
 */
#pragma once

#include "certificates/certificates.h"
#include "client/core/options.h"

enum certificate_file {
    FILE_AUTHORITIES,   /* ca.crt: whom the owner trusts; in the folder of an authority its own */
    FILE_CERTIFICATE,   /* tls.crt, with the chain behind it */
    FILE_KEY,           /* tls.key */
    FILE_AUTHORITY_KEY, /* ca.key */
    FILE_CRLS,          /* ca.crl */
    FILE_ISSUED,        /* issued.crt: the certificates that a CA has issued */
};

char *certificate_path(const char *directory, enum certificate_file file);

/*
 * The directory in which a node or user finds its files, or that of the authority; with
 * --directory= that one. InvalidArgument: there is none for this name.
 */
int certificate_directory(const struct arguments *arguments, const struct identity *identity,
                          char **ret, struct failure *failure);
/* The directory of the authority that signs. */
const char *authority_directory(const struct arguments *arguments);

/* Reads a whole file, or for "-" standard input. The failure names it. */
int certificate_file_read(const char *path, struct buffer *ret, struct failure *failure);

/* Loads tls.key. NotFound: it does not exist. */
int certificate_key_load(const char *directory, EVP_PKEY **ret, struct failure *failure);
/* Appends the CRLs in ca.crl, if that exists, to *list. */
int crls_load(const char *directory, STACK_OF(X509_CRL) * *list, struct failure *failure);
int authority_load(const char *directory, struct authority *ret, struct failure *failure);
/* The certificates in a file, and its text; both are empty when there is none of this name. */
int certificates_load(const char *path, STACK_OF(X509) * *ret, struct buffer *ret_text,
                      struct failure *failure);

/*
 * Makes the directory if it is missing, and puts a file into it in one step, on the disk, with the
 * mode and the group that it needs whatever the umask is. AlreadyExists: there is one, and
 * `replace` is false.
 */
int certificate_file_write(const char *directory, enum certificate_file file,
                           enum certificate_kind kind, const struct buffer *text, bool replace,
                           struct failure *failure);
/* AlreadyExists when the file is there. */
int certificate_file_refuse(const char *directory, enum certificate_file file,
                            struct failure *failure);
/* Adds those authorities to ca.crt that are not in it. */
int authorities_add(const char *directory, enum certificate_kind kind, STACK_OF(X509) * authorities,
                    struct failure *failure);
/* Adds CRLs to ca.crl, where they replace their earlier issues. */
int crls_add(const char *directory, enum certificate_kind kind, STACK_OF(X509_CRL) * crls,
             struct failure *failure);
