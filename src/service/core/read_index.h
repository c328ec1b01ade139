/* Makes a call wait until all writes acknowledged before it are applied on this node. */
#pragma once

#include "service/core/call.h"

/* Leader: the members that ask for the read index, each with the number of its question. */
struct index_questions {
    struct index_question {
        uint64_t member, number;
    } of[MEMBERS_MAX];
    size_t count;
};

/* Other members: the question for the read index that is under way to the leader. */
struct index_asked {
    uint64_t leader;       /* 0: there is none, and no read waits */
    uint64_t number;       /* of the last one; begins at random, as ids of forwards do */
    uint64_t time;         /* host time at which it was sent last */
    bool due;              /* the next one is sent at the end of this turn */
    struct list gathering; /* reads for the next one */
    struct list reads;     /* for which it was asked */
    struct list applying;  /* that know their index, until it is applied here */
};

/* Has call_read() called when everything acknowledged before now is applied here. */
void read_index_wait(struct call *call);
/* Requests one read index for all reads that have gathered. */
void read_index_flush(struct service *service);
void read_index_deinit(struct service *service);
/* read_index_ask.c: the same on a member that does not lead. */
void read_index_ask(struct call *call);
/* Sends the question for the reads that have gathered, if one is due. */
void read_index_ask_flush(struct service *service);
/* Whether this member can answer a call itself while another one leads. */
bool read_index_suffices(const struct call *call);
/* The leader is another one now (0: none is within reach), or is to be asked once more. False:
 * nothing waits for it or for its index. */
bool read_index_look_again(struct service *service, uint64_t leader);
/* More is applied here. */
void read_index_applied(struct service *service);
/* Has the leader answer a read. */
void read_leave_to_leader(struct call *call);
/* Whether the read is to be left to the leader because of service_avoids_own_state(). */
bool read_avoids_own_state(const struct call *call, const struct member_view *view);
/* False if the leader's release is too old for the request, which must then be answered here. */
bool read_can_be_left_to_leader(const struct call *call);
