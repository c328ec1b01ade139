/* Sends requests to other members, and matches their responses to calls. */
#pragma once

#include "service/core/call.h"

enum { CLUSTER_STATUS_MAX = 64 }; /* calls in flight that query all members */

/* A question under way to another member. */
struct forward {
    uint64_t id; /* 0: this place is free */
    uint64_t member;
    struct call *call;
    size_t seat; /* of a status request with `cluster`: which member's status */
    Raftkv__V1__Response__BodyCase answer;
    uint32_t next_free;
};

struct forwards {
    struct forward *places; /* the low bits of an id say which */
    uint32_t capacity;
    uint32_t first_free;
    uint64_t sequence;  /* the high bits of the next id; begins at random, so that answers to a
                           former run of this node find nothing */
    uint64_t target;    /* member that all of `reads` were sent to */
    struct list reads;  /* calls that may be sent again, writes of sessions too */
    struct list writes; /* calls that may not */
    uint64_t leaving[MEMBERS_MAX]; /* members that stop; 0: the place is free */
    size_t next_leaving;           /* whose place is taken next */
};

void forward_call(struct call *call, uint64_t leader);
/* Asks a member in the name of a call; returns the id of the question. */
uint64_t forward_send(struct call *call, Raftkv__V1__Request *request, uint64_t timeout,
                      uint64_t member, size_t seat);
/* Forgets a question; its answer will be ignored. */
void forward_forget(struct service *service, uint64_t id);
/* Takes back the reads that were sent to a member that is not the leader or out of reach; they wait
 * for a leader then. */
void forward_recall_reads(struct service *service, uint64_t leader);
/* Ends the writes whose answer can't come any more, because the link to the leader has broken. */
void forward_give_up_writes(struct service *service);
/* Whether nothing may be forwarded to this member, because it stops. */
bool forward_is_leaving(const struct service *service, uint64_t member);

/* Creates the call for a request that another member has forwarded. */
struct call *forward_receive(struct service *service, uint64_t from,
                             Raftkv__V1__ForwardRequest *message);
