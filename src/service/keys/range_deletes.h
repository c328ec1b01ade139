/*
 * range_deletes: a delete of a range happens with one entry, which removes the first of its keys
 * (src/kv/delete_range.h). The serving leader proposes further entries for the rest, one at a time:
 * what others write and read comes in between. When it begins to serve, it looks in the state for
 * deletes that an earlier leader has left. The call of a delete waits, on the member that has
 * proposed it, until all keys are removed and counted.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"
#include "base/list.h"
#include "kv/kv.h"

struct service;
struct service_batch;
struct call;
struct kv_result;
struct range_delete_work;

struct range_deletes {
    struct kv_step step;            /* how much of a range one entry removes */
    uint64_t term;                  /* in which this member serves; 0: it does not */
    bool known;                     /* the state was looked at in this term */
    uint64_t next;                  /* revision of the delete that needs an entry; 0: none does */
    struct range_delete_work *work; /* under way; NULL: none */
    struct list calls;              /* that wait for the end of their deletes */
    /* The last ones that have ended: a call may begin to wait after that. */
    struct {
        uint64_t revision, deleted;
    } ended[RANGE_DELETES_MAX];
    unsigned ended_next;
};

void range_deletes_init(struct service *service);
void range_deletes_deinit(struct service *service);
/* The member may have begun or ceased to serve. */
void range_deletes_follow(struct service *service);
/* What was applied may have begun deletes of ranges, or gone on with them. */
void range_deletes_applied(struct service *service, const struct service_batch *batch);
/* The node stops: calls are answered with what is known. */
void range_deletes_drain(struct service *service);

/* Proposes the delete of a call's range. */
void range_delete_propose(struct call *call);
/* It has happened: answers the call, or lets it wait until all keys are counted. */
void range_delete_answer(struct call *call, const struct kv_result *result);
