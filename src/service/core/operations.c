/*
 * operations: an eye on what may take long: one call, or a backup, which many calls read. Each has
 * a place in a table, with a token to ask for it, from its beginning until some minutes after its
 * end. It outlives its caller: what was begun goes on anyway, and somebody may want to know how it
 * ended.
 *
 * Only an operation that still waits for a leader ends when its caller disconnects. If a member has
 * forwarded an operation, both that member and the leader list it.
 */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/without_const.h"
#include "service/core/core.h"
#include "service/core/operations.h"
#include "service/core/response.h"

/* ---- the table ---- */

void operations_init(struct service *service) {
    struct operations *operations = service->operations = xcalloc(1, sizeof *operations);

    operations->look_at = UINT64_MAX;
    operations->last_token = service->host->random(service->host) >> 16;
    for (size_t i = 0; i < OPERATIONS_MAX; i++) {
        list_init(&operations->places[i].waiting);
        list_init(&operations->places[i].reading);
    }
}

static void clear(struct operation *operation) {
    check(list_empty(&operation->waiting) && list_empty(&operation->reading));
    free(operation->result);
    *operation = (struct operation){0};
    list_init(&operation->waiting);
    list_init(&operation->reading);
}

void operations_deinit(struct service *service) {
    for (size_t i = 0; i < OPERATIONS_MAX; i++)
        clear(&service->operations->places[i]);
    free(TAKE(service->operations));
}

struct operation *operation_find(const struct service *service, uint64_t token) {
    for (size_t i = 0; token != 0 && i < OPERATIONS_MAX; i++)
        if (service->operations->places[i].token == token)
            return &service->operations->places[i];
    return NULL;
}

bool operation_is_stale(const struct service *service, const struct operation *operation) {
    return !operation->running &&
           service->host->now(service->host) >= operation->ended + OPERATION_KEPT_MS;
}

/* A free place, or else that of the one which ended first; NULL: all are running. */
static struct operation *take_place(struct service *service) {
    struct operation *oldest = NULL;

    for (size_t i = 0; i < OPERATIONS_MAX; i++) {
        struct operation *place = &service->operations->places[i];

        if (place->token == 0)
            return place;
        if (!place->running && !place->answering && list_empty(&place->reading) &&
            (!oldest || place->ended < oldest->ended))
            oldest = place;
    }
    if (oldest)
        clear(oldest);
    return oldest;
}

/* ---- what is said of one ---- */

Raftkv__V1__Operation operation_describe(const struct service *service,
                                         struct operation *operation) {
    uint64_t end = operation->running ? service->host->now(service->host) : operation->ended;
    Raftkv__V1__Operation message;

    raftkv__v1__operation__init(&message);
    message.token = operation->token;
    message.request = without_const(operation->kind->name);
    message.subject = operation->subject;
    message.asked_by = operation->asked_by;
    message.state = operation->running  ? RAFTKV__V1__OPERATION_STATE__OPERATION_STATE_RUNNING
                    : operation->failed ? RAFTKV__V1__OPERATION_STATE__OPERATION_STATE_FAILED
                                        : RAFTKV__V1__OPERATION_STATE__OPERATION_STATE_DONE;
    message.phase = operation->phase;
    message.done = operation->done;
    message.total = operation->total;
    if (operation->unit)
        message.unit = without_const(operation->unit);
    message.milliseconds = end - operation->begun;
    return message;
}

static void tell_caller(struct operation *operation) {
    struct call *call = operation->call;
    Raftkv__V1__Operation message;

    operation->changed = false;
    if (!call->caller.progress || !call->request->progress)
        return;
    message = operation_describe(call->service, operation);
    call->caller.progress(call->caller.data,
                          RESPONSE_OF(PROGRESS, progress, &message, .id = call->request->id));
}

void operation_note(struct service *service, struct operation *operation, const char *phase,
                    uint64_t done, uint64_t total, const char *unit) {
    if (strcmp(operation->phase, phase) == 0 && operation->done == done &&
        operation->total == total)
        return;
    snprintf(operation->phase, sizeof operation->phase, "%s", phase);
    operation->done = done;
    operation->total = total;
    operation->unit = total ? unit : NULL;
    operation->changed = true;
    service_notice(service);
}

void operation_report(struct call *call, const char *phase, uint64_t done, uint64_t total,
                      const char *unit) {
    if (call->operation)
        operation_note(call->service, call->operation, phase, done, total, unit);
}

/* ---- beginning and end ---- */

struct operation *operation_new(struct call *call) {
    struct service *service = call->service;
    struct operation *operation = take_place(service);

    if (!operation) {
        call_fail_with(
            call, ERROR_BUSY,
            "This node has reached its limit of %d running operations; nothing happened.",
            OPERATIONS_MAX);
        return NULL;
    }
    operation->token = ++service->operations->last_token;
    operation->kind = call->kind;
    operation->begun = call->begun;
    operation->running = true;
    snprintf(operation->subject, sizeof operation->subject, "%s",
             call->handler->subject ? call->handler->subject(call->request) : "");
    snprintf(operation->asked_by, sizeof operation->asked_by, "%s",
             call->from ? configuration_name_of(member_configuration(service->member), call->from)
                        : call->caller.door);
    service->operations->running++;
    if (service->operations->look_at == UINT64_MAX)
        service->operations->look_at = service->host->now(service->host) + OPERATION_PROGRESS_MS;
    service_notice(service);
    return operation;
}

bool operation_begin(struct call *call) {
    struct operation *operation = operation_new(call);

    if (!operation)
        return false;
    operation->call = call;
    call->operation = operation;
    tell_caller(operation);
    return true;
}

void operation_answer(struct call *call, struct operation *operation) {
    Raftkv__V1__Response *result = NULL;
    Raftkv__V1__OperationResponse body = RAFTKV__V1__OPERATION_RESPONSE__INIT;
    Raftkv__V1__Operation message = operation_describe(call->service, operation);

    if (operation->result) {
        result = raftkv__v1__response__unpack(NULL, operation->result_size, operation->result);
        check(result);
    }
    body.operation = &message;
    body.result = result;
    call->phase = &phase_routing;
    call_answer(call, RESPONSE_OF(OPERATION, operation, &body));
    if (result)
        raftkv__v1__response__free_unpacked(result, NULL);
}

void operation_end(struct service *service, struct operation *operation,
                   const Raftkv__V1__Response *response) {
    operation->call = NULL;
    operation->running = false;
    operation->ended = service->host->now(service->host);
    operation->failed = response->error;
    if (response->error && response->error->outcome_unknown)
        snprintf(operation->phase, sizeof operation->phase, "outcome unknown");
    operation->result_size = raftkv__v1__response__get_packed_size(response);
    operation->result = xmalloc(operation->result_size);
    raftkv__v1__response__pack(response, operation->result);
    if (--service->operations->running == 0)
        service->operations->look_at = UINT64_MAX;
    service_notice(service);
    operation->answering = true; /* an answer may bring the next operation, which wants a place */
    LIST_DRAIN (struct call, call, &operation->waiting, link)
        operation_answer(call, operation);
    operation->answering = false;
}

void operation_fail(struct service *service, struct operation *operation,
                    const struct failure *failure) {
    Raftkv__V1__Error error = response_error(service, failure);

    operation_end(service, operation, RESPONSE_OF_ERROR(&error));
}

void operation_abandoned(struct service *service, struct operation *operation,
                         bool outcome_unknown) {
    struct failure failure;

    failure_set(&failure, ERROR_UNAVAILABLE,
                outcome_unknown ? "The client stopped waiting; the operation may still take effect."
                                : "The client stopped waiting; nothing happened.");
    failure.outcome_unknown = outcome_unknown;
    operation_fail(service, operation, &failure);
}

/* ---- callers that have gone ---- */

bool operation_outlives(struct call *call) {
    if (!call->operation || call->from || call->phase->nothing_begun)
        return false;
    call_orphan(call);
    return true;
}

/* ---- progress ---- */

uint64_t operations_deadline(const struct service *service) {
    return service->operations->look_at;
}

void operations_tick(struct service *service) {
    struct operations *operations = service->operations;

    if (service->host->now(service->host) < operations->look_at)
        return;
    operations->look_at = service->host->now(service->host) + OPERATION_PROGRESS_MS;
    for (size_t i = 0; i < OPERATIONS_MAX; i++) {
        struct operation *operation = &operations->places[i];

        if (!operation->call)
            continue;
        if (operation->call->phase->report)
            operation->call->phase->report(operation->call);
        if (operation->changed)
            tell_caller(operation);
    }
}
