/* The commands of raftkvctl: each makes a Request out of its arguments and shows the Response. */
#pragma once

#include "client/options.h"
#include "client/output/output.h"
#include "client/output/progress.h"
#include "client/transport.h"

enum {
    EXIT_STATUS_LOCAL = 1,
    EXIT_STATUS_USAGE = 2,
    EXIT_STATUS_OTHERWISE =
        3, /* a compare of txn did not hold, and its other list was carried out */
    HEALTH_TIMEOUT_MS = 5000, /* of health, unless --timeout= is given */
};

/* What a command runs with. */
struct session {
    const struct arguments *arguments;
    struct transport *transport;
    struct output output;
    struct progress_line progress;
    FILE *errors;
};

/* All commands; ends with a NULL name. */
extern const struct command commands[];

/*
 * Says "raftkvctl: NotFound: ..." for an error of a node, and returns its exit status. An unknown
 * outcome is added when the message does not speak of it.
 */
int report_error(FILE *file, const Raftkv__V1__Error *error);
int report_failure(FILE *file, const struct failure *failure);

/* The same for what transport_call() has returned; 0: it was no error. */
int report_call(struct session *session, int r, const Raftkv__V1__Response *response,
                const struct failure *failure);

/* Returns 0 and the response, or the exit status after saying what went wrong; a response may be
 * there even then. */
int session_call(struct session *session, Raftkv__V1__Request *request, Raftkv__V1__Response **ret);

void response_free(Raftkv__V1__Response **response);
/* A C string as bytes, which stay its own. */
ProtobufCBinaryData bytes_of(const char *text);

/* exchanges.c: every command that is one request. */
int run_exchange(struct session *session, const struct arguments *arguments);

/* keys.c */
int run_put(struct session *session, const struct arguments *arguments);
int run_get(struct session *session, const struct arguments *arguments);
int run_delete(struct session *session, const struct arguments *arguments);
int run_list(struct session *session, const struct arguments *arguments);

/* transaction.c */
int run_transaction(struct session *session, const struct arguments *arguments);

/* import.c */
int run_import(struct session *session, const struct arguments *arguments);

/* watch.c */
int run_watch(struct session *session, const struct arguments *arguments);
/* For raftkvctl in a command that this one runs: it asks the same nodes, as the same user. */
void pass_endpoints_on(const struct arguments *arguments);

/* lock.c */
int run_lock(struct session *session, const struct arguments *arguments);
int run_elect(struct session *session, const struct arguments *arguments);
/* elected.c: with --show or --follow */
int show_elected(struct session *session, const struct arguments *arguments);

/* lease.c */
int run_lease(struct session *session, const struct arguments *arguments);

/* access.c */
int run_role(struct session *session, const struct arguments *arguments);
int run_user(struct session *session, const struct arguments *arguments);

/* joins.c */
int run_members(struct session *session, const struct arguments *arguments);

/* health.c */
int run_health(struct session *session, const struct arguments *arguments);
/* Says so when too few voters answer, or none leads. */
void report_majority(FILE *file, const Raftkv__V1__StatusResponse *status);

/* certificate.c */
int run_certificate(struct session *session, const struct arguments *arguments);

/* backup.c */
int run_backup(struct session *session, const struct arguments *arguments);
int run_check(struct session *session, const struct arguments *arguments);
