/* How the node lets the service time the members' answers to its status requests. */
#pragma once

#include <stdint.h>

struct service;

/* Notes that a member has answered a question, even if nothing waits for the answer any more. */
void service_note_answer(struct service *service, uint64_t member_id, uint64_t forward_id);
