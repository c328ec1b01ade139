/*
 * Decides when the leader proposes an expensive write (docs/internals/load.md). Once such a
 * write is in the log, all later requests wait until it is applied, so only a limited amount of
 * work may be in flight. The rest waits here, and the tenant that has been charged the least work
 * goes next.
 *
 * Work is counted as in struct kv_slice.
 */
#pragma once

#include "service/core/call.h"

enum { WRITE_QUEUE_BUCKETS = 1024 };

struct write_queue {
    struct deadlines ready;        /* tenants whose next write has known work */
    struct list unmeasured;        /* a rotation of the other tenants with waiting writes */
    struct write_measurement *job; /* on the state lane; NULL: none */
    size_t count;                  /* of waiting writes */
    /* The virtual clock: the work charged so far to a tenant that has waiting writes. */
    uint64_t clock;

    /* The writes in flight, counted only for this term: */
    uint64_t term;
    uint64_t work; /* of the writes that are not large */
    bool has_large;

    /* The number of waiting writes that later writes must not overtake, indexed by a hash of their
     * connection. */
    uint32_t ordered[WRITE_QUEUE_BUCKETS];
};

void write_queue_init(struct write_queue *queue);
/* All calls must have ended. */
void write_queue_deinit(struct write_queue *queue);

/* Queues an authorized write that must wait for its turn, and then returns true. The call is routed
 * again later. Call it before the write is executed. */
bool write_queue_delays(struct call *call);
/* Routes the writes whose turn has come, and starts to measure others. */
void write_queue_resume(struct service *service, call_step route);
/* Call when service->seen has changed. If the term is over, the writes wait for the next leader. */
void write_queue_follow(struct service *service, call_step wait_for_leader);

/* These two add a write to the work in flight, and subtract it again. call->turn.work must not be
 * 0. `result` is NULL if the write was not applied. */
void write_queue_proposed(struct call *call);
void write_queue_completed(struct call *call, const struct kv_result *result);
