/*
 * A call is one request on its way through the service. It is in one phase at a time, and in at
 * most one list (`link`), that of its phase. It ends once, by an answer or by cancellation, and is
 * freed when no proposal, job or function on the stack holds it any more.
 */
#pragma once

#include "base/list.h"
#include "proto/requests.h"
#include "service/core/deadlines.h"
#include "service/core/feature.h"
#include "service/core/quotas.h"

/* Who asks for what AllowJoin= lets the service do by itself. */
#define DOOR_JOIN "join"
/* The origin of other requests that the service makes by itself. */
#define DOOR_NODE "node"

/* What a call waits for: a constant in the file that lets it wait. Functions may be NULL. */
struct phase {
    const char *name;
    bool nothing_begun;   /* the call can end as if it had never come */
    bool may_take_effect; /* what the call writes may happen after the call has ended */
    /* The call ends: releases what it has in this phase. What was begun goes on. */
    void (*leave)(struct call *call);
    /* The deadline has come: answers the call. NULL: with a Timeout. */
    void (*expire)(struct call *call);
    /* The call is an operation: gives operation_report() how far it has come. */
    void (*report)(struct call *call);
    /* A static, more precise name, for the log of slow requests. */
    const char *(*activity)(const struct call *call);
    /* What held the call back is over. */
    void (*resume)(struct call *call);
    /* A member has answered forward_send(). The response is NULL if it is invalid. */
    void (*answered)(struct call *call, size_t seat, const Raftkv__V1__Response *response);
};
/* The call waits for nothing. */
extern const struct phase phase_routing;

struct call {
    struct service *service; /* NULL once the service is gone */
    Raftkv__V1__Request *request;
    const struct request_kind *kind;
    const struct request_handler *handler;
    bool writes, grows, needs_leader; /* of this request; see proto/requests.h */
    service_reply reply;
    service_reply progress; /* NULL: nobody wants to know */
    void *data;
    const char *asked_by;        /* static; NULL: a member */
    struct operation *operation; /* NULL: it is none, or has ended */
    bool orphaned;               /* the caller is gone, and it goes on as an operation */
    struct asker asker;
    struct service_client *client;          /* NULL: none, or the caller is gone */
    struct call_profile *profile;           /* NULL: the call has not been sampled (slow.h) */
    Raftkv__V1__PasswordHash *new_password; /* in the place of that in set_user; NULL: none */
    uint64_t from; /* member that forwarded it; 0: it came in through a door here */
    uint64_t from_forward_id;
    struct deadline_entry deadline;
    uint64_t begun; /* host time */
    uint64_t begun_microseconds;
    size_t bytes; /* counted against REQUESTS_WAITING_BYTES_MAX */
    struct quota_charge charge;
    struct tenant *tenant;   /* NULL until tenant_of_call(), unless it is a user */
    uint64_t connection;     /* its ID on the node that received the request; 0: none */
    uint64_t work;           /* of a write; 0: it is light */
    uint64_t work_term;      /* in which that was proposed */
    struct flow *flow;       /* may be NULL; not valid once the call has ended */
    size_t reserved;         /* bytes for its response, ... */
    uint64_t reserved_term;  /* ... and when they were reserved */
    uint32_t response_limit; /* as in ForwardRequest */
    bool exceeded_limit;     /* an earlier attempt exceeded its response limit */
    bool unordered;          /* as in struct flow, on the node that received the request */
    bool has_turn;           /* the write queue is routing it */
    const struct phase *phase;
    bool ended;
    unsigned holds;
    struct list link; /* in the list of its phase */
    struct list all;  /* in service->calls, or service->lingering once it has ended */

    /* Of single phases: */
    struct proposal proposal;
    uint64_t forward_id;
    uint64_t min_revision;     /* a read waits until this is applied */
    uint64_t revision;         /* at which to read; 0: the latest */
    bool holds_revision;       /* as in struct service_caller */
    uint64_t read_index;       /* of the leader, for a read on another member; 0: none */
    uint64_t read_index_since; /* host time */
    bool leader_reads; /* this member is too far behind for the read, or can't read its state */
    bool tried;   /* a write of a session that a leader may have carried out without an answer */
    bool doubted; /* it is refused, unless users and roles are others once all is applied */

    /* Belongs to the handler; starts as zero. */
    union {
        struct {
            uint64_t term, time; /* of its arrival; the time is on the lease clock */
            uint64_t item;       /* of a checkpoint, which must be applied before the answer */
            bool checked;        /* its barred leases have been checked again */
        } renewal;
        struct {
            uint64_t range_delete; /* revision of the delete whose end it awaits, */
            uint64_t deleted;      /* and how many keys that has removed */
        };
        struct {
            uint64_t index, compacted_revision; /* as the leader has answered */
        } history_compaction;
        struct change_run *membership_change;
        struct collection *collection;
        struct verification *verification;
    };
};

struct call *call_new(struct service *service, Raftkv__V1__Request *request, service_reply reply,
                      void *data);
void call_hold(struct call *call);
/* The memory goes with the last hold of an ended call. */
void call_release(struct call *call);
/* Ends it without an answer. */
void call_end(struct call *call);
/* Ends it with this answer; the id is filled in. The call may be gone afterwards. */
void call_answer(struct call *call, Raftkv__V1__Response *response);
void call_fail(struct call *call, const struct failure *failure);
void call_fail_with(struct call *call, enum error_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Whether it may be sent to a leader again while it is not known what became of it. */
bool call_is_repeatable(const struct call *call);
/* A leader has not answered it, or only that the outcome is unknown: whether it is to be routed
 * again. */
bool call_tries_again(struct call *call, bool outcome_unknown);
/* How long it had until its deadline, in milliseconds. */
uint64_t call_time_allowed(const struct call *call);
/* Its deadline has come. */
void call_expire(struct call *call);
/* Whether a call cannot start because this node is stopping. A read of a held revision still can:
 * it continues a response that is in flight. */
bool call_is_too_late(const struct call *call);
/* Refuses a call that has not started, because this node is stopping. */
void call_refuse_stopping(struct call *call);
/* The service goes down. */
void call_abort(struct call *call);
