/* A range delete takes effect with one entry, which removes only the first keys
 * (src/kv/write/delete_range.h). The serving leader proposes further entries for the rest, one at a
 * time, so that other requests can proceed in between. When a leader starts to serve, it reads the
 * unfinished deletes of earlier leaders from the state. The call waits on the member that proposed
 * the delete, until all keys are removed and counted. */
#pragma once

#include <stdint.h>

#include "base/limits.h"
#include "base/list.h"
#include "kv/kv.h"
#include "service/keys/delete_log.h"

struct service;
struct service_batch;
struct call;
struct kv_result;
struct range_delete_work;

/* How many keys the range delete at this revision has removed. */
struct delete_count {
    uint64_t revision, deleted;
};

struct range_deletes {
    struct kv_step step,
        later_step; /* how much of a range the first entry removes, and each later entry */
    uint64_t term;  /* the term in which this member is the serving leader; otherwise 0 */
    bool known;     /* the state has been read in this term */
    uint64_t next;  /* revision of the delete that needs an entry; 0: none does */
    struct range_delete_work *work; /* in flight; NULL: none */
    struct list calls;              /* waiting for their deletes to finish */
    /* The most recently finished deletes, because a call may start to wait after its delete has
     * finished. */
    struct delete_count ended[RANGE_DELETES_MAX];
    unsigned ended_next;
    struct delete_log log;
};

void range_deletes_deinit(struct service *service);
/* Starts or stops driving range deletes. Call it when the member may have started or stopped
 * serving. */
void range_deletes_follow(struct service *service);
/* Tracks the range deletes that a batch has started or continued. */
void range_deletes_applied(struct service *service, const struct service_batch *batch);
/* The node is stopping: answers the waiting calls with the counts so far. */
void range_deletes_drain(struct service *service);

/* Proposes the delete of a call's range. */
void range_delete_propose(struct call *call);
/* Answers a delete that has taken effect, or makes it wait until all keys are counted. */
void range_delete_answer(struct call *call, const struct kv_result *result);
