/*
 * What a feature gives the core: a handler for each of its requests, and hooks for events in the
 * life of the node. The core calls features only through these tables.
 */
#pragma once

#include "kv/access/access.h"
#include "kv/kv.h"
#include "service/service.h"

struct look;
struct reader;

constexpr uint64_t WORK_UNKNOWN = UINT64_MAX;

/* What the caller must be, once roles exist. The last two are the strictest. */
enum request_needs {
    /* Not set, which is a bug: a test fails, and only administrators are allowed. */
    NEEDS_UNSAID,
    NEEDS_NOTHING,       /* the answer is about nodes, and reveals no keys */
    NEEDS_USER,          /* any user; leases must be their own */
    NEEDS_KEYS,          /* a user whose roles cover the keys of the request */
    NEEDS_INSPECTOR,     /* a user with a role that may inspect or administer */
    NEEDS_ADMINISTRATOR, /* a user with a role that may administer */
};

/* Whether a write takes a lock or enters an election, and so may use the reserve of the quota. */
enum lock_write {
    LOCK_WRITE_NO,
    LOCK_WRITE_MAYBE, /* the write may use half of the reserve */
    LOCK_WRITE_YES,
};

/*
 * How a node handles one kind of request (proto/requests.h). Only body, needs and execute are
 * required. A hook that takes a call must answer it or move it to another phase.
 */
struct request_handler {
    Raftkv__V1__Request__BodyCase body;
    /* The operation spans several calls, so execute() creates it instead of the core. */
    bool own_operation;
    /* The request is NEEDS_NOTHING, but its answer depends on the roles; see known_roles.h. */
    bool shows_roles;
    /* Followers execute the request too, unless it writes. A request that does not write is
     * authorized only against the state that `reader` reads. */
    bool reads_state;
    /* The request keeps waiting for its turn when its caller is gone, because programs send it as
     * they exit. */
    bool outlives_caller;
    /* call->state points to this many zeroed bytes. If this is 0, the handler may set call->state
     * itself. */
    size_t state_size;
    /* Frees the memory that call->state refers to, but not the state itself. */
    void (*release)(void *state);

    /* ---- admission, on each node that the request passes ---- */

    /* Returns 0, or a positive error code with the failure. */
    int (*validate)(const Raftkv__V1__Request *request, struct failure *failure);
    /* For a write: whether its response may hold stored values, and so may be large. */
    bool (*returns_values)(const Raftkv__V1__Request *request);
    /* For an operation: the name of the member that it is about. */
    const char *(*subject)(const Raftkv__V1__Request *request);
    /* Does work that must precede routing, and then calls route_call(). */
    void (*prepare)(struct call *call);

    /* ---- authorization, on any thread ---- */

    enum request_needs needs;
    /* Overrides `needs` where that depends on the request's fields. */
    enum request_needs (*needs_of)(const Raftkv__V1__Request *request);
    /* For NEEDS_KEYS: passes each key and range that the request reads or writes to look_at_key()
     * or look_at_range(). */
    void (*keys)(struct look *look, const Raftkv__V1__Request *request);

    /* ---- the work of a write, as in struct kv_slice; see write_queue.h ---- */

    /* Returns the write's work, not counting the request's size, or WORK_UNKNOWN if that depends on
     * stored data. */
    uint64_t (*work)(const Raftkv__V1__Request *request);
    /* Called on the state lane if work() has returned WORK_UNKNOWN. Uses up as much of the slice's
     * work as applying the write would take. Returns 0, or another value if it could not finish. */
    int (*measure)(struct kv_slice *slice, const Raftkv__V1__Request *request);

    /* ---- execution ---- */

    enum lock_write (*lock_write)(const Raftkv__V1__Request *request);
    /* Runs on the serving leader, or on the receiving node if no leader is needed. */
    void (*execute)(struct call *call);
    /* When the wait in read_index_wait() ends, confirmed() is called if it is set. Otherwise
     * `reader` runs. */
    void (*confirmed)(struct call *call);
    const struct reader *reader;
    /* Called once after each write_propose(), before applied(), and even if the call has ended.
     * `result` is NULL if the command was not applied, or if that is not known. `failure` is NULL
     * unless the proposal has failed. */
    void (*settled)(struct call *call, const struct failure *failure,
                    const struct kv_result *result);
    /* Called when the command from write_propose() has been applied, successfully or not. */
    void (*applied)(struct call *call, const struct kv_result *result);
    /* Called on the node that forwarded the request, with the leader's response unless that is an
     * error. Without this hook, the leader's response is the answer. */
    void (*relay)(struct call *call, const Raftkv__V1__Response *response);
    /* Called when the request has succeeded, on the node that call->caller.client is connected
     * to. */
    void (*succeeded)(struct call *call, const Raftkv__V1__Response *response);
    /* True if the write involves no lease, so that its command need not name the user. */
    bool (*without_lease)(const Raftkv__V1__Request *request);
};

static inline enum request_needs handler_needs(const struct request_handler *handler,
                                               const Raftkv__V1__Request *request) {
    return handler->needs_of ? handler->needs_of(request) : handler->needs;
}

/* All hooks are optional, and run on the loop thread. */
struct feature {
    /* Tables that each end with a zeroed handler. The list ends with NULL. */
    const struct request_handler *const *handlers;

    /* Allocates the feature's state. */
    void (*init)(struct service *service, const struct service_options *options);
    /* Called when the node is stopping. Ends any work that would delay the stop. */
    void (*drain)(struct service *service);
    /* Whether the stopping node should wait for work of the feature that is not a call. */
    bool (*delays_stop)(const struct service *service);
    /* Frees the feature's state. All calls have ended, but jobs and proposals may be in flight. */
    void (*deinit)(struct service *service);

    /* Returns the host time at which tick() is due, or UINT64_MAX. tick() may also be called
     * earlier. */
    uint64_t (*deadline)(const struct service *service);
    void (*tick)(struct service *service);
    /* Called at the end of a turn of the loop in which service->features_need_flush was set. */
    void (*flush)(struct service *service);

    /* The member's state, role, term, leader, configuration or condition has changed. */
    void (*view_changed)(struct service *service);
    /* service->access has changed. This is called before applied() for the batch that changed
     * it. */
    void (*access_changed)(struct service *service);
    /* service->roles.known has changed. */
    void (*roles_known_changed)(struct service *service);
    void (*applied)(struct service *service, const struct service_batch *batch);
    /* Another member's state, as of this index, has replaced ours. */
    void (*state_replaced)(struct service *service, uint64_t index);

    /* Called only with etcd's access rules. Returns whether a write is large (write_queue.h) for a
     * reason that is not evident from its request. */
    bool (*write_is_large)(const struct call *call);

    void (*client_closed)(struct service *service, struct service_client *client);
    /* Called when a call ends that has taken at least SlowRequestSec=. `outcome` is "OK",
     * "Cancelled" or an error. */
    void (*call_was_slow)(struct service *service, const struct call *call, const char *outcome);
    void (*add_statistics)(struct service *service, struct statistics *statistics);
};

/* Calls a hook of each feature that has it, with the service and any further arguments. */
#define FEATURES_CALL(service, hook, ...)                                            \
    do {                                                                             \
        for (const struct feature *const *each = (service)->features; *each; each++) \
            if ((*each)->hook)                                                       \
                (*each)->hook(service, ##__VA_ARGS__);                               \
    } while (0)

/* The decisions that the core leaves to access control; auth/rights.h describes them. */
struct authorizer {
    int (*allows)(const struct kv_access *access, const struct asker *asker,
                  const struct request_handler *handler, const Raftkv__V1__Request *request,
                  struct failure *failure);
    /* Like allows(), with the node's current roles. Call it only on the loop thread. */
    int (*allows_call)(const struct call *call, struct failure *failure);
    void (*refuse)(struct call *call, const struct failure *failure);
    const struct kv_user *(*find_user)(const struct kv_access *access, const struct asker *asker);
    uint64_t (*lease_owner)(const struct kv_access *access, const struct asker *asker);
    uint64_t (*version)(const struct kv_access *access, const struct asker *asker);
};
