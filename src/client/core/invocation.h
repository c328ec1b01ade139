/*
 * core: what every command runs with: the parsed command line, a transport, the output and error
 * reporting. It implements no command. May use dbus, transport, input and output.
 */
#pragma once

#include "base/memory.h"
#include "client/core/options.h"
#include "client/output/notice.h"
#include "client/output/output.h"
#include "client/output/progress.h"
#include "client/transport/transport.h"
#include "proto/bytes.h"

enum {
    EXIT_STATUS_LOCAL = 1,
    EXIT_STATUS_USAGE = 2,
    EXIT_STATUS_OTHERWISE = 3,  /* txn: the "otherwise" branch ran */
    EXIT_STATUS_DIFFERS = 6,    /* diff and verify */
    EXIT_STATUS_INCOMPLETE = 7, /* revert has skipped a key, or verify a member */
};

/* Why a command has failed. It is recorded where that happens, and main() prints it. */
struct command_failure {
    char *message; /* NULL: none */
    char *advice;  /* whole lines that follow the message and its hint; may be NULL */

    /* These select the hint. */
    enum error_code code;
    bool unreachable;
    const char *endpoints_origin;
};

/* One invocation of raftkvctl. */
struct invocation {
    const struct arguments *arguments;
    const struct route *route;
    struct transport *transport; /* NULL for COMMAND_LOCAL */
    struct output output;
    struct command_failure failure;
    bool has_written; /* so a later failure must not say that nothing was changed */
};

/* The fail_...() functions record the failure, and return the exit status for the caller to return.
 */
int fail_status(struct invocation *invocation, int status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
#define fail_usage(invocation, ...) fail_status(invocation, EXIT_STATUS_USAGE, __VA_ARGS__)
#define fail_local(invocation, ...) fail_status(invocation, EXIT_STATUS_LOCAL, __VA_ARGS__)
/* The message starts with the name of the error, as in "NotFound: ...". */
int fail_code(struct invocation *invocation, enum error_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
int fail_with(struct invocation *invocation, const struct failure *failure);
/* For the result `r` of a function that explains a negative errno too. Returns 0 for 0. */
int fail_result(struct invocation *invocation, int r, const struct failure *failure);
/* For the error `r` from reading a file. The message for a negative errno names the path. */
int fail_file(struct invocation *invocation, const char *path, int r,
              const struct failure *failure);
/* For a result of transport_call(). Returns 0 if it is not an error. `response` may be NULL. */
int fail_call(struct invocation *invocation, int r, const Response *response,
              const struct failure *failure);
/* Prints the failure, if there is one, and clears it. */
void command_failure_print(struct command_failure *failure, FILE *file);

/* Fits backup_context.warn. */
void report_warning(void *unused, const char *sentence);

/* The transport connects at its first call. The route must outlive it. */
struct transport *route_connect(const struct route *route, uint32_t timeout_ms);
/* Returns an exit status. *ret may be set in either case. */
int invocation_call(struct invocation *invocation, Request *request, Response **ret);
/* Gives the following calls the whole --timeout= again. */
void invocation_restart_timeout(struct invocation *invocation);
/* Like transport_call(), with the whole --timeout= for this call. Pass the result to fail_call(),
 * unless it is an error that the caller handles. */
int invocation_try(struct invocation *invocation, Request *request, Response **ret,
                   struct failure *failure);

/* Reads the password of a user, as password_read() does. Returns an exit status. */
int invocation_read_password(struct invocation *invocation, const char *user, const char *path,
                             char **ret);
/* Sets `has_written` if the response, which may be NULL, shows that the request has written.
 * invocation_call() and invocation_try() do that by themselves. */
void invocation_note_result(struct invocation *invocation, const Request *request,
                            const Response *response);
