/* Decides where a call is executed: here, on the leader, or not yet. */
#pragma once

#include "service/core/call.h"

enum { RETRY_MS = 50 }; /* between checks for a leader, or of the link to it */

void route_call(struct call *call);
/* Executes the call on this node, if the caller is authorized. */
void call_execute(struct call *call);
/* Routes a call again that had no effect because `refused_by` was not the leader. */
void route_call_again(struct call *call, uint64_t refused_by);
/* Makes the call wait for a leader. */
void route_wait(struct call *call);
/* Routes the waiting calls again, after the leader or the link to it may have changed. */
void route_waiting(struct service *service);
void route_arm_retry(struct service *service);
