/*
 * manager: follows the state of a unit in systemd, and of the service that it triggers. Calls do
 * not block, because systemd does not answer while it reloads, and a lease must be renewed
 * meanwhile.
 *
 * Calls and queries use a direct connection, so that a stop does not depend on the D-Bus daemon. It
 * is closed when all are answered, unless there is no system bus to deliver the signals. A signal
 * only prompts a query. systemd runs jobs only while it has no request, so queries must be rare.
 */
#pragma once

#include "base/error.h"
#include "client/singleton/subscription.h"
#include "client/singleton/unit_state.h"

enum { MANAGER_TICK_MS = 500 };

enum query {
    QUERY_NONE,
    QUERY_SUMMARY, /* see unit_state_read_summary() */
    QUERY_ALL,     /* costs systemd several milliseconds */
};

/* Which changes prompt a query. */
enum interest {
    INTEREST_ALL,
    INTEREST_STARTS,  /* enough to know the cgroup */
    INTEREST_RESULTS, /* the summary, when no job is left */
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
    struct unit units[2];   /* the unit, and the one that it triggers */
    size_t count;
    uint64_t full_answers;
    uint64_t losses;        /* of the connection, and with it perhaps of calls */
    uint64_t reloaded_at;   /* as loop_now(); the caller may reset it */
    struct failure failure; /* the last error of the connection or a query */

    sd_bus *bus;
    struct subscription subscription;
    uint64_t retry_at;
};

/* The manager must not be moved afterwards. */
void manager_init(struct manager *manager, const char *unit);
void manager_deinit(struct manager *manager);

/* Waits for systemd, for one of two descriptors (-1: none), or until that time (loop_now()), but at
 * most for MANAGER_TICK_MS. Then it updates the states. */
void manager_wait(struct manager *manager, int fd, int other_fd, uint64_t until);
/* The states are outdated until manager_wait() has the answers. */
void manager_ask(struct manager *manager, enum query query);
/* Reads the states again, and blocks until it has them. Returns false with manager->failure. */
bool manager_refresh(struct manager *manager);
/* Calls a method of systemd's Manager. The states are outdated until systemd has handled it. Only
 * the errors of StartUnit are logged; the other calls are repeated, or may fail. */
void manager_call(struct manager *manager, const char *method, const char *types, ...);

/* Whether the states include the effects of all calls, and of all signals of interest so far. */
bool manager_is_current(const struct manager *manager);
/* The unit that has the processes: the only one, or the one that is triggered. */
const struct unit *manager_service(const struct manager *manager);
