/*
 * manager: follows the state of a unit in systemd, and of the service that it triggers. Calls do
 * not block, because systemd does not answer while it reloads, and a lease must be renewed
 * meanwhile.
 *
 * Calls and queries use a direct connection to systemd, so that a stop does not depend on the D-Bus
 * daemon. That connection is closed once all calls are answered. Without a system bus, it stays
 * open to receive the signals. A signal does not update the state, but only prompts a query.
 * Queries must be rare, because systemd runs its jobs only while it has no request to answer.
 */
#pragma once

#include "base/error.h"
#include "raftkvctl/singleton/subscription.h"
#include "raftkvctl/singleton/unit_state.h"

enum { MANAGER_TICK_MS = 500 };

enum query {
    QUERY_NONE,
    QUERY_SUMMARY, /* only the unit's ActiveState and SubState, and whether it has a job */
    QUERY_ALL,     /* all properties, which costs systemd several milliseconds */
};

/* Which changes of a unit make the manager query the unit's state. */
enum interest {
    INTEREST_ALL,
    /* Query only when the unit starts. That is enough to keep track of its cgroup. */
    INTEREST_STARTS,
    /* Query only after a change that leaves no systemd job pending for the unit, such as a
     * completed stop. The query is a QUERY_SUMMARY. */
    INTEREST_RESULTS,
};

struct unit {
    struct manager *manager;
    char *name, *path;
    struct unit_state state;

    enum query needed, sent;
    sd_bus_slot *slot;
};

struct manager {
    enum interest interest; /* set by the caller */
    /* The singleton's unit and, for a timer, path or socket, the service that it triggers. */
    struct unit units[2];
    size_t count;
    uint64_t full_answers;
    /* How often the connection to systemd has failed. Calls in flight may be lost each time. */
    uint64_t losses;
    uint64_t reloaded_at;   /* loop_now() at systemd's last reload; the caller may reset it */
    struct failure failure; /* the last error of the connection or a query */

    sd_bus *bus;
    struct subscription subscription;
    uint64_t retry_at;
};

/* Starts following a unit. The manager must not be moved in memory afterwards. */
void manager_init(struct manager *manager, const char *unit);
void manager_deinit(struct manager *manager);

/* Waits until systemd sends a message, `fd` or `other_fd` is ready, or loop_now() reaches `until`.
 * Then updates the units' states. The wait lasts at most MANAGER_TICK_MS. Pass -1 for an unused
 * descriptor. */
void manager_wait(struct manager *manager, int fd, int other_fd, uint64_t until);
/* Asks systemd for the units' states, without blocking. The states count as outdated until
 * manager_wait() has received the answers. */
void manager_ask(struct manager *manager, enum query query);
/* Reads the units' states again, and blocks until it has them. On failure, returns false and sets
 * manager->failure. */
bool manager_refresh(struct manager *manager);
/* Calls a method of systemd's Manager, without blocking. The units' states count as outdated until
 * systemd has handled the call. Only errors of StartUnit are logged, because the other calls are
 * either repeated or allowed to fail. */
void manager_call(struct manager *manager, const char *method, const char *types, ...);

/* Returns whether the cached states of the units are up to date. manager_call(), manager_ask() and
 * signals that match manager->interest each cause a query. The states are outdated until systemd
 * has answered it. */
bool manager_is_current(const struct manager *manager);
/* Returns the unit that has the processes. For a timer, path or socket unit, that is the service
 * that it triggers; otherwise it is the unit itself. */
const struct unit *manager_service(const struct manager *manager);
