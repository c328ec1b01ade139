/* Holds calls back until there is space for their responses (docs/internals/load.md). */
#pragma once

#include "service/core/call.h"

enum { SMALL_RESPONSE_MAX = 16 * 1024 }; /* bytes; such a response is never held back */

struct flow_control {
    struct list queues[FLOW_KINDS]; /* the flows with waiting calls, least recently served first */
    /* The bytes reserved in the term `term`. Earlier terms do not count, because their proposals
     * may stay undecided for long, and must not block other calls. */
    size_t reserved[FLOW_KINDS];
    uint64_t term;
};

void flow_control_init(struct flow_control *control);
/* Passes the calls that may continue to dispatch(), taking one from each flow in turn. */
void flow_control_resume(struct service *service, call_step dispatch);

/* The functions below take a call that has a flow. */

/* Queues the call if it must wait for space for its response, and then returns true. Call it before
 * the call does any work. */
bool flow_control_delays(struct call *call);
bool flow_control_holds_back(const struct call *call);
/* Call it before answering. If it returns true, drop the response: the call now waits to be
 * executed again. */
bool flow_control_defers(struct call *call, const Raftkv__V1__Response *response);

/* Subtracts a call that no longer waits from its flow's waiting_bytes. */
void flow_control_release_request(struct call *call);

/* These two release a call's reservation. It is subtracted from the flow's total when the call
 * ends. It is subtracted from the node's total only when the call is freed, because a cancelled
 * write still produces its result. */
void flow_control_release_flow(struct call *call);
void flow_control_release_node(struct call *call);
