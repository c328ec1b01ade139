/* secure: TLS on a connection to a node. */
#pragma once

#include <sys/types.h>
#include <sys/uio.h>

#include "base/error.h"
#include "base/memory.h"
#include "tls/tls.h"
#include "tls/user.h"

/* A client's TLS files. `given` is true if the program has set the paths. Otherwise the client uses
 * the user's default files (src/tls/user.h). */
struct secure_files {
    bool given;
    char *authority; /* the path of the CA file; NULL: no TLS */
    char *certificate, *key;
    /* A choice of TLS files that overrides the environment's; borrowed, or NULL. */
    const struct tls_choice *choice;

    /* The parsed TLS files. They are cached, because parsing takes longer than a TLS handshake. */
    struct tls_credentials *parsed;       /* may be NULL */
    uint8_t digest[TLS_FINGERPRINT_SIZE]; /* the files' digest when they were parsed */
};

void secure_files_set(struct secure_files *files, const char *authority, const char *certificate,
                      const char *key);
void secure_files_deinit(struct secure_files *files);
/* Gives new `files`, which name the same paths as `model`, the credentials that it has parsed. */
void secure_files_share(struct secure_files *files, const struct secure_files *model);
/* Returns the directory that contains the CA file (malloc'd), or NULL. */
char *secure_files_directory(const struct secure_files *files);

/* Whether the certificate should have been renewed long ago. The files are read again only if the
 * parsed one is overdue. */
bool secure_files_are_overdue(struct secure_files *files);

/* Starts a TLS session with the node at `address`. The files are read each time, so that changes
 * apply to the next connection. While they cannot be read, the last ones apply. *ret is NULL if TLS
 * is not configured. `can_wait` lets the node serve other handshakes first. Returns 0, or an error
 * code if the files are unusable. */
[[nodiscard]] int secure_begin(struct tls **ret, struct secure_files *files, const char *address,
                               bool can_wait, struct failure *failure);

/* Flushes any buffered TLS output to the socket, then encrypts and sends `pieces`. Bytes that the
 * socket does not accept are buffered for the next call. The handshake must be complete. Returns
 * the total size of the pieces, or a negative errno. */
ssize_t secure_write(struct tls *tls, int fd, const struct iovec *pieces, size_t count);
/* Reads from the socket, and appends the decrypted input to *ret. Returns a positive number on
 * success, even if nothing was appended. Returns 0 if the node has closed the connection, or a
 * negative errno. For -EPROTO, see tls_reason(). */
ssize_t secure_read(struct tls *tls, int fd, struct buffer *ret);
