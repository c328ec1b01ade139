/*
 * flow: the path on which responses reach one caller, such as a connection. Requests whose
 * responses may be large wait in the service while their flow has no room
 * (docs/internals/backpressure.md).
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "base/limits.h"
#include "base/list.h"

enum flow_kind { FLOW_READS, FLOW_WRITES, FLOW_KINDS };

/* Private to the service. */
struct flow_queue {
    struct list calls; /* that wait */
    struct list link;  /* in the service's list, while calls wait */
    size_t reserved;   /* bytes, for the responses of calls in flight */
    size_t estimate;   /* of the next response */
};

/* Embed it. It may be freed once all of its calls are answered or cancelled. */
struct flow {
    /* Whether the caller can take a large response now. Polled in each turn of the loop while calls
     * wait; must not call the service. */
    bool (*has_room)(struct flow *flow);
    size_t waiting_bytes; /* of the requests that wait; read no more of them while this is high */
    struct flow_queue queues[FLOW_KINDS];
};

static inline void flow_init(struct flow *flow, bool (*has_room)(struct flow *flow)) {
    *flow = (struct flow){.has_room = has_room};
    for (size_t i = 0; i < FLOW_KINDS; i++) {
        list_init(&flow->queues[i].calls);
        list_init(&flow->queues[i].link);
        flow->queues[i].estimate = VALUE_SIZE_MAX;
    }
}
