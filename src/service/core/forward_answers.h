/* Responses to forwarded requests. A full link drops messages, so large ones wait here. */
#pragma once

#include "service/core/call.h"

struct forward_answers {
    struct flow flow; /* of all forwarded requests */
    struct list held;
    size_t count, bytes; /* of the held responses */
};

void forward_answers_init(struct forward_answers *answers);
void forward_answers_deinit(struct forward_answers *answers);
/* Sends the message to the member that forwarded the call, now or later. */
void forward_answers_send(const struct call *call, const Raftkv__V1__PeerMessage *message);
/* Sends the held responses that now fit into their links. */
void forward_answers_flush(struct service *service);
