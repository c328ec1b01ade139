/* A flow is the path on which responses reach one caller, such as a connection. Requests whose
 * responses may be large wait in the service while their flow is full
 * (docs/internals/load.md). */
#pragma once

#include <stddef.h>

#include "base/limits.h"
#include "base/list.h"

enum flow_kind { FLOW_READS, FLOW_WRITES, FLOW_KINDS };

/* Private to the service. */
struct flow_queue {
    struct list calls; /* the waiting calls */
    struct list link;  /* in the service's list, while calls wait */
    size_t count;      /* of the waiting calls whose responses may be large */
    size_t reserved;   /* bytes, for the responses of calls in flight */
    size_t estimate;   /* the estimated size of the next response */
    size_t recent;     /* the largest recent response; unlike the estimate, it starts at 0 */
};

/* Embed it in the connection. It may be freed once all of its calls are answered or cancelled. */
struct flow {
    /* Whether the caller can take a large response now. Polled in each turn of the loop while calls
     * wait; must not call the service. */
    bool (*has_capacity)(struct flow *flow);
    /* Optional. Called when flow_is_backed_up() has become false. Must not call the service. */
    void (*resumed)(struct flow *flow);
    /* Set it after flow_init() if writes need not take effect in the order of their arrival. */
    bool unordered;
    size_t waiting_bytes; /* of the requests that wait */
    struct flow_queue queues[FLOW_KINDS];
};

static inline void flow_init(struct flow *flow, bool (*has_capacity)(struct flow *flow)) {
    *flow = (struct flow){.has_capacity = has_capacity};
    for (size_t i = 0; i < FLOW_KINDS; i++) {
        list_init(&flow->queues[i].calls);
        list_init(&flow->queues[i].link);
        flow->queues[i].estimate = VALUE_SIZE_MAX;
    }
}

/* Whether to stop reading requests. Further ones would only take memory and use up their timeout.
 */
static inline bool flow_is_backed_up(const struct flow *flow) {
    enum { REQUEST_BYTES_MAX = 8 * 1024 * 1024, RESPONSE_BYTES_MAX = 64 * 1024 * 1024 };
    const struct flow_queue *writes = &flow->queues[FLOW_WRITES];

    return flow->waiting_bytes > REQUEST_BYTES_MAX ||
           writes->count * (flow->unordered ? writes->recent : writes->estimate) >
               RESPONSE_BYTES_MAX;
}
