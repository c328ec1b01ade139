/*
 * core: what every command runs with: the parsed command line, a transport, the output and error
 * reporting. It implements no command. May use dbus, transport, input and output.
 */
#pragma once

#include "base/error.h"
#include "base/memory.h"
#include "proto/bytes.h"
#include "raftkvctl/core/options.h"
#include "raftkvctl/output/notice.h"
#include "raftkvctl/output/output.h"
#include "raftkvctl/output/progress.h"
#include "raftkvctl/transport/transport.h"

enum {
    EXIT_STATUS_LOCAL = 1,
    EXIT_STATUS_USAGE = 2,
    EXIT_STATUS_OTHERWISE = 3, /* txn: the "otherwise" branch ran */
    EXIT_STATUS_DIFFERS = 6,   /* diff and verify */
};

/* Why a command has failed. The code that meets the error records it here, and main() prints it. */
struct command_failure {
    char *message; /* NULL if the command has not failed */
    /* Lines of advice, printed after the error message and its hint. May be NULL. */
    char *advice;

    /* The following fields decide which hint is printed after the message. */
    enum error_code code;
    enum connect_fault fault;
    bool unreachable;
    const char *endpoints_origin;
    const struct tls_choice *tls; /* NULL: the caller's default files */
};

/* One invocation of raftkvctl. */
struct invocation {
    const struct arguments *arguments;
    const struct route *route;
    struct transport *transport; /* NULL if the command needs no node (COMMAND_LOCAL) */
    struct output output;
    struct command_failure failure;
    /* The command may already have changed something, so a later error message must not claim that
     * nothing was changed. */
    bool has_written;
};

/* The fail_...() functions record the failure, and return the exit status for the caller to return.
 */
int fail_status(struct invocation *invocation, int status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
#define fail_usage(invocation, ...) fail_status(invocation, EXIT_STATUS_USAGE, __VA_ARGS__)
#define fail_local(invocation, ...) fail_status(invocation, EXIT_STATUS_LOCAL, __VA_ARGS__)
/* Records a failure whose message starts with the name of the error, as in "NotFound: ...". */
[[nodiscard]] int fail_code(struct invocation *invocation, enum error_code code, const char *format,
                            ...) __attribute__((format(printf, 3, 4)));
[[nodiscard]] int fail_with(struct invocation *invocation, const struct failure *failure);
/* Records `failure` as the command's failure, unless `r` is 0. Use this for the result `r` of a
 * function that sets `failure` for every error, including a negative errno. Returns an exit status,
 * which is 0 if `r` is 0. */
[[nodiscard]] int fail_result(struct invocation *invocation, int r, const struct failure *failure);
/* Records the error `r` from reading a file. If `r` is a negative errno, the message names the
 * path. */
[[nodiscard]] int fail_file(struct invocation *invocation, const char *path, int r,
                            const struct failure *failure);
/* Records the error, if any, in a result of transport_call(). Returns an exit status, which is 0 if
 * the call has succeeded. `response` may be NULL. */
[[nodiscard]] int fail_call(struct invocation *invocation, int r, const Response *response,
                            const struct failure *failure);
/* Prints the failure, if there is one, and clears it. */
void command_failure_print(struct command_failure *failure, FILE *file);

/* Prints the sentence as a warning. The signature is that of the callback backup_context.warn. */
void report_warning(void *unused, const char *sentence);

/* Creates a transport for the route, which connects at its first call. The route must outlive the
 * transport. */
struct transport *route_connect(const struct route *route, uint32_t timeout_ms);
/* Sends a request, waits for the response, and records any failure. Returns an exit status. *ret
 * may be set after a failure too. */
[[nodiscard]] int invocation_call(struct invocation *invocation, Request *request, Response **ret);
/* Gives the following calls the whole --timeout= again. */
void invocation_restart_timeout(struct invocation *invocation);
/* Like transport_call(), with the whole --timeout= for this call. Pass the result to fail_call(),
 * unless it is an error that the caller handles. */
[[nodiscard]] int invocation_try(struct invocation *invocation, Request *request, Response **ret,
                                 struct failure *failure);

/* Reads the password of a user, as password_read() does. Returns an exit status. */
[[nodiscard]] int invocation_read_password(struct invocation *invocation, const char *user,
                                           const char *path, char **ret);
/* Sets invocation->has_written if the response shows that the request has changed something in the
 * cluster. `response` may be NULL. invocation_call() and invocation_try() already call this. */
void invocation_note_result(struct invocation *invocation, const Request *request,
                            const Response *response);
