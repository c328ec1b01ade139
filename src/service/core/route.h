/* Decides where a call is executed: here, on the leader, or not yet. */
#pragma once

#include "service/core/call.h"

enum { RETRY_MS = 50 }; /* between two checks for a leader, or of the link to it */

void route_call(struct call *call);
/* Carries it out here, if whoever asks may have that. */
void call_execute(struct call *call);
/* The same for one with `doubted`, now that everything acknowledged before it came is applied. */
void call_execute_doubted(struct call *call);
/* Nothing happened so far, because `refused_by` was not the leader: looks for the right one. */
void route_call_again(struct call *call, uint64_t refused_by);
/* Puts it into the queue for a leader. */
void route_wait(struct call *call);
/* Something about the leader may have changed. */
void route_waiting(struct service *service);
void route_arm_retry(struct service *service);
