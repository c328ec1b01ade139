/*
 * The load that each user has recently put on this node, over all connections, for
 * `raftkvctl clients`. Work is estimated in the unit of struct kv_slice, and never timed.
 *
 * When a call ends, the node that received it adds the call's work. The leader adds the work that
 * only it knows, such as the number of keys in a range delete. Timing would not do, because several
 * requests share one job. The figures are not replicated: raftkvctl asks all members, and adds up
 * their answers.
 */
#pragma once

#include "service/core/call.h"

enum { LOAD_PERIODS = 6, LOAD_PERIOD_MS = 10 * 1000 };

/* In units of work, of which KV_SLICE_WORK take about a millisecond. */
enum {
    LOAD_APPLY_FACTOR = 3, /* all members apply a write, but only the leader counts that work */
    LOAD_PASSWORD_WORK = 100 * KV_SLICE_WORK,
};

struct load_counts {
    uint64_t work, requests, received_bytes, read_bytes, refused_writes;
};

/* The machine of a client. */
struct load_source {
    char address[sizeof((struct asker){0}).address]; /* empty over D-Bus */
    bool is_local;   /* the client runs on a member's machine, which `address` does not identify */
    uint64_t member; /* if is_local: that member, as in call->from; otherwise 0 */
};

/* The load of a user, or of one of the user's machines. When a table is full, a quiet entry is
 * reused. No entry is freed until the service is. */
struct user_load {
    char name[USER_NAME_MAX + 1];
    struct load_source source; /* zeroed in the table of users */
    uint64_t generation;       /* rises with each reuse */
    uint64_t connections;
    uint64_t period_end;                      /* host time at which periods[0] ends */
    struct load_counts periods[LOAD_PERIODS]; /* the newest first */
};

/* Empty when zeroed. */
struct loads {
    struct user_load *users[LOAD_USERS_MAX]; /* a hash table; entries may be NULL */
    /* A hash table by user and source; counts only work. */
    struct user_load *machines[LOAD_USERS_MAX];
};

void loads_deinit(struct loads *loads);

/* Adds the cost of an ending call to its user's load. `now` is the host time. The response is NULL
 * if the caller has given up. */
void load_count_call(const struct call *call, const Raftkv__V1__Response *response, uint64_t now);
/* Counts a request about watches, which has no struct call. */
void load_count_watch_request(struct service *service, struct service_client *client,
                              const struct asker *asker, uint64_t now);
void load_count_events(struct service *service, struct service_client *client,
                       const struct asker *asker, const Raftkv__V1__WatchResponse *response,
                       uint64_t now);
void load_forget_client(struct service_client *client);

/* Returns the load of the user who made the connection's latest request, or NULL. */
const struct user_load *load_of_client(const struct service_client *client);
/* Returns the user's load over the last 50 to 60 seconds. */
struct load_counts load_recent(struct user_load *user, uint64_t now);

static inline uint64_t load_microseconds(uint64_t work) {
    return work * 1000 / KV_SLICE_WORK;
}

/* Adds the recent load of each existing user. Loads that are counted by address are left out. */
void loads_add_statistics(struct service *service, struct statistics *statistics);
