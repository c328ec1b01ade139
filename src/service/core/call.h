/* A call is one request on its way through the service. It is in one phase at a time, and `link` is
 * either in that phase's list or in no list. It ends once, with a response or by cancellation, and
 * is freed when no proposal, job or function on the stack holds it any more. */
#pragma once

#include "base/list.h"
#include "proto/requests.h"
#include "service/core/authors.h"
#include "service/core/deadlines.h"
#include "service/core/feature.h"
#include "service/core/quotas.h"

/* The origin of the requests that the service makes for AllowJoin= and for tokens. */
#define DOOR_JOIN "join"
/* The origin of other requests that the service makes by itself. */
#define DOOR_NODE "node"

/* Continues a call: answers it, or moves it to another phase. */
typedef void (*call_step)(struct call *call);

/* What a call waits for. Each phase is a constant in the file that implements it. The hooks may be
 * NULL. */
struct phase {
    const char *name;
    bool nothing_begun;   /* the call has had no effect yet */
    bool may_take_effect; /* its write may take effect even after the call has ended */
    /* Called if the call ends in this phase, to release what the call holds. Work that has started
     * continues. */
    void (*leave)(struct call *call);
    /* Answers the call at its deadline. NULL: it fails with ERROR_TIMEOUT. */
    void (*expire)(struct call *call);
    /* For an operation: passes the call's progress to operation_report(). */
    void (*report)(struct call *call);
    /* Returns a static text that is more precise than `name`, for the log of slow requests. */
    const char *(*activity)(const struct call *call);
    /* Continues the call when its wait is over. */
    void (*resume)(struct call *call);
    /* Called when a member has answered forward_send(). `response` is NULL if the answer is
     * invalid. */
    void (*answered)(struct call *call, size_t seat, const Raftkv__V1__Response *response);
};
/* The phase of a call that is not waiting for anything. */
extern const struct phase phase_routing;

/* flow_control.c: the memory that is reserved for the response. */
struct call_reservation {
    size_t bytes;
    uint64_t term;
    uint32_t limit; /* response_limit of ForwardRequest */
    bool exceeded;  /* an earlier attempt exceeded that limit */
};

/* forward.c */
struct call_forwarding {
    uint64_t sent_id, received_id;          /* of a ForwardRequest */
    Raftkv__V1__PasswordHash *new_password; /* replaces the password in set_user; may be NULL */
};

/* read.c */
struct call_read {
    uint64_t min_revision; /* the read waits until this revision is applied */
    uint64_t revision;     /* at which to read; 0: the latest */
    /* The oldest revision that any part of the request reads; 0 if no part names one. */
    uint64_t inner_revision;
    bool was_queued; /* it has waited for other long reads */
};

/* read_index_ask.c */
struct call_read_index {
    uint64_t request;  /* the number of the first read index request that covers the call */
    uint64_t index;    /* from the leader; 0: none */
    uint64_t since;    /* host time */
    bool leader_reads; /* this member is too far behind, or cannot read its state */
};

/* write_queue.c */
struct call_turn {
    uint64_t work; /* 0: the write is light */
    uint64_t term; /* the term in which the write was proposed */
    bool has_come; /* the queue is routing the write */
};

/* load.c: what the call has cost this node so far, beyond the fixed cost of every request. */
struct call_cost {
    uint64_t work, read_bytes;
};

struct call {
    struct service *service; /* NULL once the service is gone */
    Raftkv__V1__Request *request;
    const struct request_kind *kind; /* NULL until the request is validated */
    const struct request_handler *handler;
    void *state;                      /* the handler's own data; see request_handler.state_size */
    size_t bytes;                     /* counted against REQUESTS_WAITING_BYTES_MAX */
    bool writes, grows, needs_leader; /* properties of the request; see proto/requests.h */

    /* Where the call came from. The caller's flow is not valid once the call has ended. */
    struct service_caller caller;
    uint64_t from;       /* the member that forwarded it; 0: this node received it from a client */
    uint64_t connection; /* the connection's ID on the node that received the request; 0: none */
    bool unordered;      /* as in the struct flow of the node that received the request */
    bool orphaned;       /* the caller is gone, but the call continues */

    /* The progress of the call. */
    const struct phase *phase;
    struct list link; /* in the list of its phase */
    struct list all;  /* in service->calls, or service->lingering once it has ended */
    struct deadline_entry deadline;
    uint64_t begun, begun_microseconds; /* host time */
    unsigned holds;
    bool ended;
    bool tried; /* an earlier attempt may have executed this write of a session */
    /* The call was not authorized; it is checked again once the read index is applied. */
    bool rechecks_roles;

    /* The state that the other files of the core keep for the call. */
    /* Set at admission if the caller is a user; otherwise NULL until tenant_of_call() is called. */
    struct tenant *tenant;
    struct quota_charge charge;
    struct call_reservation reservation;
    struct call_forwarding forwarding;
    struct call_read read;
    struct call_read_index read_index;
    struct call_turn turn;
    struct call_cost cost;
    struct proposal proposal;
    struct author author;
    uint64_t written_time; /* the time of the applied command (kv/mvcc/times.h); 0: not known */
    struct call_stream *stream;   /* NULL unless the call is answered in pages */
    struct operation *operation;  /* NULL: not an operation, or the operation has ended */
    struct call_profile *profile; /* NULL: the call has not been sampled (slow.h) */
};

struct call *call_new(struct service *service, Raftkv__V1__Request *request,
                      const struct service_caller *caller);
/* Moves the call to a phase, and to the end of that phase's list. */
static inline void call_wait(struct call *call, const struct phase *phase, struct list *list) {
    call->phase = phase;
    list_append(list, &call->link);
}
void call_hold(struct call *call);
/* Releasing the last hold of an ended call frees it. */
void call_release(struct call *call);
/* Ends the call without a response. */
void call_end(struct call *call);
/* Lets a call continue without its caller. The call must have no memory reserved for its
 * response. */
void call_orphan(struct call *call);
/* Ends the call with this response, and fills in the response's ID. The call may already be freed
 * when this returns. */
void call_answer(struct call *call, Raftkv__V1__Response *response);
/* Starts the calls that callbacks have submitted, unless a callback is still running. */
void calls_resume_arrived(struct service *service);
void call_fail(struct call *call, const struct failure *failure);
void call_fail_with(struct call *call, enum error_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Whether the call may be sent to a leader again although its outcome is unknown. */
bool call_is_repeatable(const struct call *call);
/* Whether to route the call again after an attempt failed. True if the outcome is unknown, and the
 * call is repeatable and was not forwarded to this node. */
bool call_tries_again(struct call *call, bool outcome_unknown);
/* Starts the request's timeout at this host time. The call must have no deadline. */
void call_start_timeout(struct call *call, uint64_t start);
/* Moves the deadline to this host time. */
void call_move_deadline(struct call *call, uint64_t time);
/* The milliseconds until the deadline; at least 1. */
uint64_t call_time_left(const struct call *call);
/* The time from the call's start to its deadline, in milliseconds. */
uint64_t call_time_allowed(const struct call *call);
/* Ends a call whose deadline has passed. */
void call_expire(struct call *call);
/* Whether a call cannot start because this node is stopping. A read of a revision that its caller
 * has pinned can still start, because it continues a response that is in flight. */
bool call_is_too_late(const struct call *call);
/* Refuses a call that has not started, because this node is stopping. */
void call_refuse_stopping(struct call *call);
/* Fails the call because the service is being freed. */
void call_abort(struct call *call);
