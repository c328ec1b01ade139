#pragma once

#include "service/service.h"

/* Submits a request for a caller who is allowed everything. */
static inline struct call *handle_as_root(struct service *service, Raftkv__V1__Request *request,
                                          service_reply reply, void *data) {
    const struct service_caller caller = {
        .door = "", .asker = {.machine = true}, .reply = reply, .data = data};

    return service_handle_for(service, request, &caller);
}
