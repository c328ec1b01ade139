/* certificates: where a node has the files of TLS, and what is wrong with them. */
#pragma once

#include <uv.h>

#include "daemon/options.h"
#include "net/secure.h"
#include "service/service.h"

struct certificates {
    struct tls_credentials *credentials; /* NULL: this node speaks no TLS */
    struct service *service;
    uv_timer_t daily;
};

/*
 * Loads the files that the options name, and the others from $CREDENTIALS_DIRECTORY, or else from
 * the directory with the node's name beside its configuration `file`. *ret is NULL when there are
 * none. Returns 0, or ERROR_INVALID_ARGUMENT with a failure that says what is wrong with which
 * file.
 */
int certificates_load(const struct options *options, const char *file, struct tls_credentials **ret,
                      struct failure *failure);

/* Whether some of them are credentials that only the node itself can read: systemd 252 shows none
 * to the commands of ExecReload=. */
bool certificates_are_hidden(void);

/* Those of a node that runs. */
void certificates_init(struct certificates *certificates, uv_loop_t *loop);
/* Loads them, as certificates_load() does. */
int certificates_open(struct certificates *certificates, const struct options *options,
                      const char *file, struct failure *failure);
/* Says in the journal and the status of this node, from now on each day, that the certificate ends
 * soon. */
void certificates_watch(struct certificates *certificates, struct service *service);
/* What the doors are to do. */
struct secure_rules certificates_rules(const struct certificates *certificates,
                                       const struct options *options);
/* Takes over other credentials, once the doors have their rules. */
void certificates_replace(struct certificates *certificates, struct tls_credentials *credentials);
void certificates_close(struct certificates *certificates);
