/* What commands have in common: asking, and saying what went wrong. */
#include <stdarg.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/outcome.h"
#include "proto/bytes.h"
#include "proto/transactions.h"
#include "raftkvctl/core/hints.h"
#include "raftkvctl/core/invocation.h"
#include "raftkvctl/dbus/bus.h"
#include "raftkvctl/output/cluster_name.h"
#include "raftkvctl/output/secrets.h"
#include "raftkvctl/output/text.h"

int fail_status(struct invocation *invocation, int status, const char *format, ...) {
    va_list list;

    free(invocation->failure.message);
    invocation->failure.fault = CONNECT_FAULT_NONE;
    va_start(list, format);
    check(vasprintf(&invocation->failure.message, format, list) >= 0);
    va_end(list);
    return status;
}

static int fail_escaped(struct invocation *invocation, enum error_code code, const char *message,
                        bool outcome_unknown) {
    _cleanup_free_ char *escaped = NULL;
    bool sentence = message[0] && message[strlen(message) - 1] == '.';
    const char *addition = sentence ? " The outcome is unknown: it may or may not take effect."
                                    : "; the outcome is unknown: it may or may not take effect";

    /* The message is another machine's: it must not steer the terminal. */
    if (!text_is_printable((const uint8_t *)message, strlen(message), false))
        escaped = text_escape((const uint8_t *)message, strlen(message));
    invocation->failure.code = code;
    return fail_status(invocation, error_exit_status(code), "%s: %s%s", error_name(code),
                       escaped ?: message, outcome_unknown ? addition : "");
}

/* A node's refusal concerns one request, but the user reads it as the result of the command. */
static int fail_unfinished(struct invocation *invocation, enum error_code code,
                           const char *message) {
    static const char *const claims[] = {"nothing happened", "nothing was changed"};
    bool denies_changes = error_denies_changes(code);
    _cleanup_free_ char *corrected = NULL;
    int status;

    for (size_t i = 0; i < sizeof claims / sizeof *claims && !corrected; i++) {
        const char *claim = strcasestr(message, claims[i]);

        if (claim)
            corrected = xasprintf("%.*s more was changed%s", (int)(strchr(claim, ' ') - message),
                                  message, claim + strlen(claims[i]));
    }
    status = fail_escaped(invocation, denies_changes ? ERROR_UNAVAILABLE : code,
                          corrected ?: message, false);
    invocation->failure.code = code; /* the hint is about the cause */
    return status;
}

static int fail_named(struct invocation *invocation, enum error_code code, const char *message,
                      bool outcome_unknown) {
    struct failure unknown = {.code = code, .outcome_unknown = true};

    if (!outcome_unknown && invocation->has_written)
        return fail_unfinished(invocation, code, message);
    if (!outcome_unknown)
        return fail_escaped(invocation, code, message, false);
    /* Over D-Bus, the error has not passed through the library. */
    snprintf(unknown.message, sizeof unknown.message, "%s", message);
    failure_keep_doubt(&unknown);
    return fail_escaped(invocation, unknown.code, unknown.message, true);
}

int fail_code(struct invocation *invocation, enum error_code code, const char *format, ...) {
    _cleanup_free_ char *message = NULL;
    va_list list;

    va_start(list, format);
    check(vasprintf(&message, format, list) >= 0);
    va_end(list);
    return fail_named(invocation, code, message, false);
}

static int keep_fault(struct invocation *invocation, const struct failure *failure, int status) {
    invocation->failure.fault = failure->fault;
    return status;
}

int fail_with(struct invocation *invocation, const struct failure *failure) {
    return keep_fault(
        invocation, failure,
        fail_named(invocation, failure->code, failure->message, failure->outcome_unknown));
}

int fail_result(struct invocation *invocation, int r, const struct failure *failure) {
    if (r < 0)
        return keep_fault(invocation, failure, fail_local(invocation, "%s", failure->message));
    return r > 0 ? fail_with(invocation, failure) : 0;
}

int fail_file(struct invocation *invocation, const char *path, int r,
              const struct failure *failure) {
    if (r > 0)
        return fail_with(invocation, failure);
    return fail_local(invocation, "%s: %s", path, failure->code ? failure->message : strerror(-r));
}

int fail_call(struct invocation *invocation, int r, const Response *response,
              const struct failure *failure) {
    progress_set_waiting(false);
    if (r == 0 && response && response->error)
        return fail_named(invocation, response_code(response), response->error->message,
                          response->error->outcome_unknown);
    if (r >= 0)
        return fail_result(invocation, r, failure);
    invocation->failure.unreachable = true;
    invocation->failure.endpoints_origin = invocation->route ? invocation->route->origin : NULL;
    return keep_fault(invocation, failure,
                      fail_local(invocation, "no node could be reached: %s", failure->message));
}

static void describe_failure(const struct command_failure *failure, FILE *file) {
    _cleanup_free_ char *shown = failure->message ? secrets_conceal(failure->message) : NULL;

    if (shown)
        fprintf(file, "raftkvctl: %s\n", shown);
    if (failure->unreachable)
        hint_for_unreachable(file, failure->fault, failure->message, failure->endpoints_origin,
                             failure->tls);
    else if (failure->code != ERROR_OK)
        hint_for_error(file, failure->code, failure->fault, failure->message);
    fputs(failure->advice ?: "", file);
}

void command_failure_print(struct command_failure *failure, FILE *file) {
    _cleanup_free_ char *text = NULL;
    size_t size;
    FILE *memory;

    if (!failure->message && !failure->advice && !failure->unreachable && failure->code == ERROR_OK)
        return;
    memory = open_memstream(&text, &size);
    check(memory);
    describe_failure(failure, memory);
    check(fclose(memory) == 0);
    cluster_name_add_to_commands(&text);
    fputs(text, file);
    free(failure->message);
    free(failure->advice);
    *failure = (struct command_failure){0};
}

void report_warning(void *unused, const char *sentence) {
    (void)unused;
    warning("%s", sentence);
}

int invocation_read_password(struct invocation *invocation, const char *user, const char *path,
                             char **ret) {
    struct failure failure;

    if (login_check_user_name(user, "--password-file", &failure) != 0)
        return fail_usage(invocation, "%s", failure.message);
    *ret = password_read(path, user, &failure);
    return *ret ? 0 : fail_local(invocation, "%s", failure.message);
}

struct transport *route_connect(const struct route *route, uint32_t timeout_ms) {
    uint64_t deadline = transport_now() + timeout_ms;
    struct transport *transport;

    if (route->bus)
        transport = transport_bus_new(route->bus, route->node, deadline);
    else
        transport = transport_tcp_new((const char *[]){route->endpoints}, 1, deadline);
    transport->login = &route->login;
    return transport;
}

void invocation_note_result(struct invocation *invocation, const Request *request,
                            const Response *response) {
    if (!response || response->error || !request_writes(request))
        return;
    invocation->has_written |= request->body_case != RAFTKV__V1__REQUEST__BODY_TRANSACTION ||
                               transaction_has_changes(response->transaction);
}

int invocation_call(struct invocation *invocation, Request *request, Response **ret) {
    struct failure failure = {0};
    int r;

    progress_set_waiting(true);
    r = transport_call(invocation->transport, request, ret, &failure);
    invocation_note_result(invocation, request, r == 0 ? *ret : NULL);
    return fail_call(invocation, r, *ret, &failure);
}

void invocation_restart_timeout(struct invocation *invocation) {
    transport_set_deadline(invocation->transport,
                           transport_now() + invocation->arguments->timeout_ms);
}

int invocation_try(struct invocation *invocation, Request *request, Response **ret,
                   struct failure *failure) {
    int r;

    invocation_restart_timeout(invocation);
    progress_set_waiting(true);
    r = transport_call(invocation->transport, request, ret, failure);
    invocation_note_result(invocation, request, r == 0 ? *ret : NULL);
    progress_set_waiting(false);
    return r;
}
