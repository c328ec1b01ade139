/* Notices when the writes of this node's clients go unanswered, whatever the cause. */
#pragma once

#include "service/core/call.h"

/* Valid when zeroed. All fields are host times. */
struct failed_writes {
    uint64_t succeeded; /* when the last successful write began; earlier failures do not count */
    uint64_t first;     /* when the first failed write after `succeeded` began; 0: none */
    uint64_t last;      /* when the last failed write ended; 0: none */
};

/* Forgets earlier failures. Call it when a write succeeds or the leader changes. */
static inline void failed_writes_reset(struct failed_writes *failed, uint64_t time) {
    *failed = (struct failed_writes){.succeeded = time};
}

/* Counts the call as a failure if it is a client's write that has waited long. Call it when a call
 * times out or is cancelled. */
void failed_writes_note(struct call *call);
/* Whether writes have been failing for several seconds, and still do. */
bool failed_writes_persist(const struct failed_writes *failed, uint64_t now);
