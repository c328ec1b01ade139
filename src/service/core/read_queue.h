/*
 * Decides which long reads run, so that an overloaded node completes as many as it can
 * (docs/internals/load.md). Only a few are admitted at a time. The others wait without
 * holding a result, and are refused as soon as their callers cannot be answered in time.
 *
 * If all long reads took turns, an overloaded node would finish none in time. So a node admits only
 * as many as it has lanes for them.
 */
#pragma once

#include "service/core/call.h"
#include "service/core/tenants.h"

struct admitted_read {
    struct list link;
    uint64_t since; /* host time */
};

struct read_queue {
    struct list waiting;  /* a rotation of the tenants with waiting calls */
    struct list admitted; /* the oldest first */
    uint64_t typical_ms;  /* the typical time from the admission of a read to its end */
    uint64_t check_at;    /* host time; valid while calls wait */

    struct patience patience; /* of the callers that are not users */

    uint64_t overloaded_until; /* host time; 0: the node is not overloaded */
};

extern const struct phase phase_read_queue;

void read_queue_init(struct read_queue *queue);
void read_queue_deinit(struct read_queue *queue);

static inline bool read_queue_is_empty(const struct read_queue *queue) {
    return list_empty(&queue->waiting);
}

/* Returns the admission of a read that may continue at once, or NULL. */
struct admitted_read *read_queue_try_admit(struct service *service);
/* Makes a read wait for its admission. */
void read_queue_add(struct call *call);
/* Removes the call that may start now, and returns it with its admission. NULL: there is none. */
struct call *read_queue_take(struct service *service, struct admitted_read **ret_admission);
/* Ends an admission. The service is NULL if it has been freed. */
void read_queue_release(struct service *service, struct admitted_read *admission);
/* Notes that the caller of a queued read has given up, to learn how long callers wait. The call
 * must not have ended yet. */
void read_queue_note_cancelled(struct call *call);

uint64_t read_queue_deadline(const struct service *service);
/* Refuses the calls that have waited too long. Returns whether others may now be admitted. */
bool read_queue_tick(struct service *service);
