/* Sends requests to other members, and matches their responses to calls. */
#pragma once

#include "service/core/call.h"

enum { CLUSTER_STATUS_MAX = 64 }; /* calls in flight that query all members */

/* A request in flight to another member. */
struct forward {
    uint64_t id; /* 0: this slot is free */
    uint64_t member;
    struct call *call;
    uint64_t sent_at;
    uint64_t link_epoch; /* the link epoch in which the request was sent */
    uint64_t lost_at;    /* if its response may have been lost: when to stop waiting; otherwise 0 */
    size_t seat;         /* for a request to all members: this member's position */
    Raftkv__V1__Response__BodyCase answer;
    uint32_t next_free;
};

struct forwards {
    struct forward *places; /* indexed by the low bits of an ID */
    uint32_t capacity;
    uint32_t first_free;
    uint64_t sequence;  /* the high bits of the next ID; starts at random, so that responses to an
                           earlier incarnation do not match */
    uint64_t target;    /* the member that all of `reads` were sent to */
    struct list reads;  /* calls that may be sent again, including writes of sessions */
    struct list writes; /* calls that must not be sent again */
    uint64_t leaving[MEMBERS_MAX]; /* members that are stopping; 0: a free slot */
    size_t next_leaving;           /* the slot to use next */
    uint64_t answer_ms[2];         /* how long the last two timed requests to a leader took */
    uint64_t timed_at;             /* when the later one was answered */
};

void forward_call(struct call *call, uint64_t leader);
/* Sends a request to a member on behalf of a call, and returns the ID of the forward. */
uint64_t forward_send(struct call *call, Raftkv__V1__Request *request, uint64_t timeout,
                      uint64_t member, size_t seat);
/* Cancels a forward; its response will be ignored. */
void forward_forget(struct service *service, uint64_t id);
/* Takes back the forwarded reads unless they were sent to `leader`, and makes them wait for a
 * leader. The member that they were sent to is then unreachable, or has lost the leadership. */
void forward_recall_reads(struct service *service, uint64_t leader);
/* Stops waiting for responses that cannot arrive, or that are overdue after a link or the leader
 * has changed. Their reads are routed again, and their writes fail with an unknown outcome.
 * `leader` is 0 if no leader is known. */
void forward_give_up_lost(struct service *service, uint64_t leader);
/* Whether `member` is stopping, so that nothing may be forwarded to it. */
bool forward_is_leaving(const struct service *service, uint64_t member);

/* Creates the call for a request that another member has forwarded. */
struct call *forward_receive(struct service *service, uint64_t from,
                             Raftkv__V1__ForwardRequest *message);
