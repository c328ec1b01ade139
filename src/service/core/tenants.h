/*
 * A node divides its capacity among tenants (docs/internals/load.md). A tenant is a user,
 * or a connection while access control is off. It exists while a call, watch or connection refers
 * to it.
 */
#pragma once

#include "base/memory.h"
#include "service/core/deadlines.h"
#include "service/service.h"

enum quota_kind { QUOTA_REQUESTS, QUOTA_WAITING, QUOTA_WATCHES, QUOTA_KINDS };

struct quota_amount {
    size_t count, bytes;
};

/* The calls of one tenant in one phase. While there are any, `link` is in the phase's rotation. */
struct tenant_queue {
    struct list calls;
    struct list link;
};

/* An estimate of how long callers really wait, which may be less than their stated timeout
 * (read_queue.c). */
struct patience {
    unsigned abandoned;  /* rises when a caller gives up, and falls with each admission */
    uint64_t time;       /* host time at which the last caller gave up */
    uint64_t connection; /* the connection of the last caller that gave up */
    uint64_t ms;         /* how long callers are assumed to wait */
    uint64_t until;      /* host time until which `ms` is valid */
};

struct tenant_key {
    uint64_t member, connection;  /* as `from` and `connection` of a call; 0 for a user */
    char user[USER_NAME_MAX + 1]; /* empty for a connection */
};

struct tenant {
    struct tenant_key key; /* first, so that a key can be searched for */
    size_t references;

    /* quotas.c */
    struct quota_amount used[QUOTA_KINDS];
    uint64_t refused;
    struct tenant_queue over_quota;

    /* flow_control.c */
    size_t reservations[FLOW_KINDS];

    /* read.c, read_queue.c and long_reads.c */
    struct tenant_queue reads, cold_reads, queued_reads;
    /* The tenant with the lowest number runs next; 0 if this tenant has had no long read. */
    uint64_t long_read_turn;
    size_t long_read_bytes;
    unsigned long_reads_running;
    struct patience patience; /* of a user */

    /* watch_history.c */
    uint64_t history_slice; /* the number of the last history slice that this tenant was given */

    /* write_queue.c */
    struct tenant_queue writes;
    uint64_t write_work; /* the work charged to the tenant, on the write queue's clock */
    struct deadline_entry write_turn; /* write_work plus the work of the tenant's next write */
};

/* Empty when zeroed. */
struct tenants {
    void *by_key; /* a tsearch(3) tree */
    uint64_t last_connection;
};

/* Returns a new reference to the tenant of the asker's user. Returns NULL while access control is
 * off, and for root over D-Bus. All callers without a user share one tenant, the anonymous one. */
struct tenant *tenant_of_user(struct service *service, const struct asker *asker);
bool tenant_is_anonymous(const struct tenant *tenant);
/* Returns the tenant of a connection, which keeps the reference until it is closed. */
struct tenant *tenant_of_client(struct service *service, struct service_client *client);
/* Returns call->tenant. If the caller is not a user, first sets it to the tenant of the call's
 * connection. */
struct tenant *tenant_of_call(struct call *call);
/* Releases a reference. Accepts NULL. */
void tenant_release(struct tenants *tenants, struct tenant *tenant);
/* Frees all tenants. References that remain must not be released afterwards. */
void tenants_deinit(struct tenants *tenants);

/* ---- rotations: lists of tenant queues that take turns ---- */

static inline void rotation_add(struct list *rotation, struct tenant_queue *queue,
                                struct list *call) {
    if (list_empty(&queue->calls))
        list_append(rotation, &queue->link);
    list_append(&queue->calls, call);
}

static inline void rotation_remove(struct tenant_queue *queue, struct list *call) {
    list_remove(call);
    if (list_empty(&queue->calls))
        list_remove(&queue->link);
}

/* Removes the oldest call of the tenant whose turn it is; NULL if the rotation is empty. */
static inline struct list *rotation_take(struct list *rotation) {
    struct list *link = list_pop(rotation), *call;
    struct tenant_queue *queue;

    if (!link)
        return NULL;
    queue = container_of(link, struct tenant_queue, link);
    call = list_pop(&queue->calls);
    if (!list_empty(&queue->calls))
        list_append(rotation, link);
    return call;
}

/* Makes the call the next that rotation_take() returns. */
static inline void rotation_put_back(struct list *rotation, struct tenant_queue *queue,
                                     struct list *call) {
    list_remove(&queue->link);
    list_append(rotation->next, &queue->link);
    list_append(queue->calls.next, call);
}
