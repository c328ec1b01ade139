/*
 * core: what every command runs with: the parsed command line, a transport, the output and error
 * reporting. It implements no command. May use transport, input and output.
 */
#pragma once

#include "client/core/options.h"
#include "client/output/output.h"
#include "client/output/progress.h"
#include "client/transport/transport.h"

enum {
    EXIT_STATUS_LOCAL = 1,
    EXIT_STATUS_USAGE = 2,
    EXIT_STATUS_OTHERWISE =
        3, /* a compare of txn did not hold, and its other list was carried out */
};

/* What a command runs with. */
struct invocation {
    const struct arguments *arguments;
    struct transport *transport;
    struct output output;
    FILE *errors;
};

/*
 * Says "raftkvctl: NotFound: ..." for an error of a node, and returns its exit status. An unknown
 * outcome is added when the message does not speak of it.
 */
int report_error(FILE *file, const Raftkv__V1__Error *error);
int report_failure(FILE *file, const struct failure *failure);

/* The same for what transport_call() has returned; 0: it was no error. */
int report_call(struct invocation *invocation, int r, const Raftkv__V1__Response *response,
                const struct failure *failure);

/* Returns 0 and the response, or the exit status after saying what went wrong; a response may be
 * there even then. */
int invocation_call(struct invocation *invocation, Raftkv__V1__Request *request,
                    Raftkv__V1__Response **ret);

void response_free(Raftkv__V1__Response **response);
/* A C string as bytes, which stay its own. */
ProtobufCBinaryData bytes_of(const char *text);

/* For raftkvctl in a command that this one runs: it asks the same nodes, as the same user. */
void pass_endpoints_on(const struct arguments *arguments);
