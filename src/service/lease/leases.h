/*
 * leases: the leader's clock of the leases that the state has. The state knows which there are; how
 * long they still last is known to the serving leader alone, in memory:
 *
 * 1. When it begins to serve, it reads all leases from the state, and gives each its whole time.
 *    Everything of earlier terms is applied by then, an end that an earlier leader has proposed
 *    included; what that one still has in its log and is not committed never will be, as an entry
 *    of this term is. So no lease that is read here can be ended by a leader of the past.
 * 2. Applied entries say which leases are granted and ended from then on.
 * 3. A renewal counts from its arrival, and is answered when a majority has confirmed after it that
 *    this member leads (read_index.c). A leader of the past so accepts none.
 * 4. The end of a lease whose time is over is proposed. Renewals that come later wait for the
 *    outcome.
 *
 * The clock counts time in which the leader could have taken renewals: little of a pause of the
 * process, and none while it does not hear from a majority. A lease ends one step of the clock
 * after its time at the earliest: what had come until then has been read by then.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "service/core/deadlines.h"
#include "base/list.h"

struct service;
struct service_batch;
struct call;
struct leases_page;

struct lease {
    uint64_t id;
    uint64_t ttl_ms;
    uint64_t user;           /* whose it is, as in Command */
    uint64_t ends;           /* by the clock of leases */
    struct deadline look_at; /* by the same, not later: a renewal moves only `ends` */
    bool ending;             /* its end is proposed */
    bool barred;             /* it has a key that its owner may not write any more */
};

struct leases {
    uint64_t term;            /* in which this member serves; 0: it does not, and there are none */
    void *by_id;              /* a tree of tsearch(3) */
    size_t count;             /* of those in it */
    struct deadlines by_time; /* those that are not ending */
    bool known;               /* all that there are have been read */
    uint64_t read_from;       /* the first id that was not */
    struct leases_page *page; /* being read; NULL: none */
    bool outdated;            /* users or roles have changed since the first page was read */

    uint64_t time;    /* the clock, in ms */
    uint64_t seen_at; /* host time up to which it has counted */
    uint64_t step_at; /* host time of its next step */
    uint64_t stepped; /* the clock at the last step, */
    uint64_t due;     /* and at the one before: leases whose time was over then are ended */

    struct list unready;      /* calls that wait until all leases are known */
    struct list renewing;     /* renewals that wait for the outcome of an end */
    struct list ends;         /* proposals */
    size_t end_count;         /* of them */
    uint64_t renewed, lapsed; /* counted since the start of the node */
};

void leases_init(struct service *service);
void leases_deinit(struct service *service);
/* The member may have begun or ceased to serve. */
void leases_follow(struct service *service);
/* What was applied may have granted or ended leases. */
void leases_applied(struct service *service, const struct service_batch *batch);
/*
 * Users or roles have changed. A lease with a key that its owner may not write any more can't be
 * renewed by him, so it ends within its time to live, as that of somebody who is gone.
 */
void leases_check_owners(struct service *service);
void leases_tick(struct service *service);
uint64_t leases_deadline(const struct service *service);

/* False: not all leases are known yet; the call waits for that, and is routed anew. */
bool leases_ready(struct call *call);
/* NULL: there is none of this id. */
struct lease *leases_find(const struct service *service, uint64_t id);
/* The same for who asks: NULL, too, when it is another user's, or he can't renew it any more. */
struct lease *leases_find_for(const struct call *call, uint64_t id);
/* Gives those that the call renews their whole time from now on, unless they have ended or their
 * end is proposed. */
void leases_renew(const struct call *call);
/* Until it ends, by the clock. */
uint64_t lease_remaining(const struct service *service, const struct lease *lease);
