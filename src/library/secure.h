/* secure: what a client and a node say to each other, within TLS. */
#pragma once

#include <sys/types.h>
#include <sys/uio.h>

#include "base/error.h"
#include "base/memory.h"
#include "tls/tls.h"

/* Where a client has its files; all are NULL: where the user has them (src/tls/user.h). */
struct secure_files {
    bool given;
    char *authority; /* NULL, and given: no TLS */
    char *certificate, *key;
};

void secure_files_set(struct secure_files *files, const char *authority, const char *certificate,
                      const char *key);
void secure_files_deinit(struct secure_files *files);

/* Reads the files, so that new ones count from the next connection on, and begins a session with
 * this address. *ret is NULL when there is no TLS. Returns 0, or what is wrong with the files. */
int secure_begin(struct tls **ret, const struct secure_files *files, const char *address,
                 struct failure *failure);

/* Takes all the pieces, after what was sealed before has gone out; the session has to be open.
 * Returns how many bytes they have, or a negative errno. */
ssize_t secure_write(struct tls *tls, int fd, const struct iovec *pieces, size_t count);
/* Appends what has come to *ret. Returns 0 when the node has closed the connection, a positive
 * number, also when there is nothing new, or a negative errno: -EPROTO when the session has failed,
 * as tls_reason() says. */
ssize_t secure_read(struct tls *tls, int fd, struct buffer *ret);
