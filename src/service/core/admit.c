/* Where requests enter: validates them, applies the limits, and passes them on to routing. */
#include "base/check.h"
#include "base/journal.h"
#include "base/memory.h"
#include "service/core/clients.h"
#include "service/core/core.h"
#include "service/core/counts.h"
#include "service/core/forward.h"
#include "service/core/operations.h"
#include "service/core/read.h"
#include "service/core/route.h"
#include "service/core/stream.h"
#include "service/core/validate.h"

enum { COMPLAIN_MS = 60 * 1000 }; /* the interval between warnings about full queues */

/* Whether the node's limits allow a call that has already been counted. */
static bool within_limits(struct service *service) {
    uint64_t now;

    if (service->count <= REQUESTS_WAITING_MAX && service->bytes <= REQUESTS_WAITING_BYTES_MAX)
        return true;
    now = service->host->now(service->host);
    if (now >= service->complain_at) {
        journal(LOG_WARNING,
                "Refusing requests as Busy: %zu requests (%zu bytes) are in flight; the limit is "
                "%d requests or %d bytes.",
                service->count, service->bytes, REQUESTS_WAITING_MAX, REQUESTS_WAITING_BYTES_MAX);
        service->complain_at = now + COMPLAIN_MS;
    }
    return false;
}

/* Gives the call a slot in the table of operations, if it needs one. An unauthorized call gets no
 * slot. If this node's roles are out of date, such a call may be allowed later, and then proceeds
 * without a slot. */
static bool begin_operation(struct call *call) {
    _uninitialized_ struct failure failure;

    return !(call->kind->flags & REQUEST_OPERATION) || call->handler->own_operation ||
           call_authorize(call, &failure) != 0 || operation_begin(call);
}

static bool has_place(struct call *call) {
    if (within_limits(call->service))
        return true;
    call_fail_with(call, ERROR_BUSY,
                   "Too many requests are in flight on this node (the limit is %d requests or "
                   "%d bytes); nothing happened.",
                   REQUESTS_WAITING_MAX, REQUESTS_WAITING_BYTES_MAX);
    return false;
}

static bool has_room_for_response(struct call *call) {
    if (call->kind->flags & REQUEST_OPERATION)
        call->caller.flow = NULL; /* an operation may outlive its caller */
    return !call->caller.flow || !flow_control_delays(call);
}

static void resume_at_roles(struct call *call);

static bool has_current_roles(struct call *call) {
    static const struct phase phase_roles = {
        .name = "waiting for the current roles",
        .nothing_begun = true,
        .expire = roles_expire,
        .resume = resume_at_roles,
    };

    if (call->service->roles.known || !roles_must_wait(call))
        return true;
    call_wait(call, &phase_roles, &call->service->roles.waiting);
    return false;
}

/* Refuses a client that its port serves only after a login. This node must do that, because the
 * leader does not know of the port's objection. */
static bool has_required_login(struct call *call) {
    struct service *service = call->service;
    const struct asker *asker = &call->caller.asker;
    _uninitialized_ struct failure failure;

    if (!asker->objection || service->authorizer->find_user(service->access, asker) ||
        call_authorize(call, &failure) == 0)
        return true;
    service->authorizer->refuse(call, &failure);
    return false;
}

/* Starts the call, or routes it if it needs a leader. On the leader, a write then waits in the
 * write queue. */
static bool dispatch(struct call *call) {
    if (call->handler->prepare)
        call->handler->prepare(call);
    else if (call->needs_leader)
        route_call(call);
    else
        call_execute(call);
    return false;
}

enum step {
    STEP_QUOTA,
    STEP_LIMITS,
    STEP_OPERATION,
    STEP_RESPONSE,
    STEP_ROLES,
    STEP_LOGIN,
    STEP_DISPATCH,
};

/* The steps of admission, in their order. Each returns true if the call may take the next one.
 * Otherwise it has answered the call, or made it wait. */
static bool (*const steps[])(struct call *call) = {
    [STEP_QUOTA] = quota_admits,             /* may wait; resumes at STEP_LIMITS */
    [STEP_LIMITS] = has_place,               /* refuses */
    [STEP_OPERATION] = begin_operation,      /* refuses */
    [STEP_RESPONSE] = has_room_for_response, /* may wait; resumes at STEP_ROLES */
    [STEP_ROLES] = has_current_roles,        /* may wait; resumes at STEP_ROLES */
    [STEP_LOGIN] = has_required_login,       /* refuses */
    [STEP_DISPATCH] = dispatch,
};

static void admit_from(struct call *call, enum step step) {
    while (steps[step](call))
        step++;
}

static void resume_at_limits(struct call *call) {
    admit_from(call, STEP_LIMITS);
}

static void resume_at_roles(struct call *call) {
    admit_from(call, STEP_ROLES);
}

static void begin(struct call *call) {
    struct service *service = call->service;
    _uninitialized_ struct failure failure;

    call->phase = &phase_routing;
    if (validate_request(call->handler, call->request, &failure) != 0) {
        call_fail(call, &failure);
        return;
    }
    call->kind = request_kind(call->request->body_case);
    check(call->kind);
    if (call->caller.asker.exposed && request_has_password(call->request)) {
        call_fail_with(call, ERROR_PERMISSION_DENIED,
                       "Passwords from other machines require TLS. To accept them without TLS, set "
                       "PlainPasswords=yes on member %s.",
                       service->identity->name);
        return;
    }
    /* Authorize the call here, because the leader does not know this port's rule for the status. */
    if (call->caller.asker.status_rule != STATUS_IS_OPEN &&
        handler_needs(call->handler, call->request) == NEEDS_NOTHING &&
        call_authorize(call, &failure) != 0) {
        service->authorizer->refuse(call, &failure);
        return;
    }
    call->writes = request_writes(call->request);
    call->grows = call->writes && request_grows(call->request);
    call->needs_leader = request_needs_leader(call->request);
    if (call_is_too_late(call)) {
        call_refuse_stopping(call);
        return;
    }
    call_start_timeout(call, call->begun);
    admit_from(call, STEP_QUOTA);
}

static const struct phase phase_arrived = {
    .name = "arrived", .nothing_begun = true, .resume = begin};

/* Returns NULL if the call was answered at once. */
static struct call *start(struct call *call) {
    bool ended;

    /* Defer a request that a reply callback submits. A chain of such requests, each answered at
     * once, would overflow the stack. */
    if (call->service->replying > 0) {
        call_wait(call, &phase_arrived, &call->service->arrived);
        return call;
    }
    call_hold(call);
    begin(call);
    ended = call->ended;
    call_release(call);
    return ended ? NULL : call;
}

struct call *service_handle_for(struct service *service, Raftkv__V1__Request *request,
                                const struct service_caller *caller) {
    struct call *call = call_new(service, request, caller);

    if (caller->stream)
        call->stream = stream_new(TAKE(call->caller.stream));
    call->unordered = call->caller.flow && call->caller.flow->unordered;
    if (call->caller.client) {
        call->connection = call->caller.client->id;
        client_count_request(call->caller.client, &call->caller.asker, call->begun);
    }
    return start(call);
}

/* Keeps a call running after its caller has gone, if its handler asks for that. A call that flow
 * control holds back is in its connection's queue, and ends with the connection. */
static bool outlives_caller(struct call *call) {
    if (!call->kind || !call->handler->outlives_caller || !call->phase->nothing_begun ||
        flow_control_holds_back(call))
        return false;
    call_orphan(call);
    return true;
}

void service_cancel(struct service *service, struct call *call) {
    bool has_client = call->caller.client;

    check(call->service == service);
    if (has_client && !call->ended)
        load_count_call(call, NULL, service->host->now(service->host));
    call->caller.client = NULL;
    if (call->ended)
        return;
    stats_cancelled(call);
    if (operation_outlives(call) || outlives_caller(call))
        return;
    if (has_client)
        stats_count_cancelled(call);
    read_queue_note_cancelled(call);
    failed_writes_note(call);
    call_end(call);
}

void service_forward_request(struct service *service, uint64_t from,
                             Raftkv__V1__ForwardRequest *message) {
    start(forward_receive(service, from, message));
}

void service_flush(struct service *service) {
    forward_answers_flush(service);
    if (service->quotas.has_capacity)
        quotas_resume(service, resume_at_limits);
    flow_control_resume(service, resume_at_roles);
    if (service->write_queue.count > 0)
        write_queue_resume(service, route_call);
    read_index_flush(service);
    if (service->features_need_flush) {
        service->features_need_flush = false;
        FEATURES_CALL(service, flush);
    }
}
