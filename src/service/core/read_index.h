/* Makes a call wait until all writes acknowledged before it are applied on this node. */
#pragma once

#include "service/condition.h"
#include "service/core/call.h"

/* On the leader: the members that have requested the read index, with their request numbers. */
struct index_questions {
    struct index_question {
        uint64_t member, number;
    } of[MEMBERS_MAX];
    size_t count;
};

/*
 * Whether another read index round or request may start. On a fast network, reads lose little time
 * by waiting for the one in flight, and can then all use the next one. On a slow network, waiting
 * would cost them half a round trip, so several may be in flight.
 */
static inline bool read_index_may_start(uint64_t in_flight, uint64_t last_took_ms) {
    enum { SLOW_MS = 5, OVERLAP_MAX = 32 };

    return in_flight < (last_took_ms >= SLOW_MS ? OVERLAP_MAX : 1);
}

/* On the leader: the rounds in flight. */
struct index_rounds {
    struct list all;
    uint64_t count, last_took_ms;
};

/* On other members: the requests for the read index that are in flight to the leader. */
struct index_asked {
    uint64_t leader;   /* 0: no request, and no read is waiting */
    uint64_t number;   /* of the latest request; starts at random, like the IDs of forwards */
    uint64_t time;     /* host time at which the latest request was last sent */
    uint64_t answered; /* the requests with a higher number are in flight */
    uint64_t last_took_ms;
    struct list gathering; /* reads for the next request */
    struct list reads;     /* reads that the requests in flight cover */
    struct list applying;  /* reads that wait until their index is applied here */
};

/* Calls call_read() once all writes acknowledged so far are applied here. */
void read_index_wait(struct call *call);
/* Requests one read index for all reads that have gathered. */
void read_index_flush(struct service *service);
void read_index_deinit(struct service *service);
/* read_index_ask.c: like read_index_wait(), on a member that is not the leader. */
void read_index_ask(struct call *call);
/* Sends the leader a read index request for the reads that have gathered, if one is due. */
void read_index_ask_flush(struct service *service);
/* Whether this member can answer the call itself although it is not the leader. */
bool read_index_suffices(const struct call *call);
/* Routes the waiting reads again if the leader has changed, or else repeats an unanswered request.
 * `leader` is 0 if no leader is reachable. Returns false if no read is waiting, either for the
 * leader's response or for its read index to be applied. */
bool read_index_look_again(struct service *service, uint64_t leader);
/* Continues the reads whose index has now been applied. */
void read_index_applied(struct service *service);
/* Routes a read to the leader. */
void read_leave_to_leader(struct call *call);
/* Whether the read is to be left to the leader because the condition refuses USE_OWN_STATE. */
bool read_avoids_own_state(const struct call *call, struct node_condition condition);
/* Whether the leader can answer the read. If the leader's release is too old for the request, the
 * read must be answered here. */
bool read_can_be_left_to_leader(const struct call *call);
