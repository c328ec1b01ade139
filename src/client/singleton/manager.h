/*
 * manager: follows the state of a unit in systemd, and of the service that it triggers. Calls do
 * not block, because systemd does not answer while it reloads, and a lease must be renewed
 * meanwhile. The connection is restored after "systemctl daemon-reexec"; a call can be lost then.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <systemd/sd-bus.h>

#include "base/error.h"

enum { UNIT_NAME_SIZE = 256, MANAGER_TICK_MS = 500 };

/* Properties of org.freedesktop.systemd1(5). Those that a unit's type lacks are empty. */
struct unit_state {
    char id[UNIT_NAME_SIZE], triggers[UNIT_NAME_SIZE];
    char load[32], active[32], sub[32], file[32], type[32];
    char cgroup[1024]; /* the last one that it had */
    int remains, refuses_start, refuses_stop;
    bool has_job, has_drop_in;
};

struct unit {
    struct manager *manager;
    char *name, *path;
    struct unit_state state;
    bool has_daemons; /* it was last seen "exited" with processes left */

    bool is_outdated;
    sd_bus_slot *query;
    uint64_t asked_at; /* since when an answer is awaited; 0: none is */
    uint64_t answers;
};

struct manager {
    sd_bus *bus;
    struct unit units[2]; /* the unit, and the one that it triggers */
    size_t count;
    uint64_t retry_at;
    struct failure failure; /* the last error of the connection or a query */
};

/* The manager must not be moved afterwards. */
void manager_init(struct manager *manager, const char *unit);
void manager_deinit(struct manager *manager);

/* Waits for systemd, for one of two descriptors (-1: none), or until that time (loop_now()), but at
 * most for MANAGER_TICK_MS. Then it updates the states. */
void manager_wait(struct manager *manager, int fd, int other_fd, uint64_t until);
/* Reads the states again, and blocks until it has them. Returns false with manager->failure. */
bool manager_refresh(struct manager *manager);
/* Calls a method of systemd's Manager. The states are outdated until systemd has handled it. Only
 * the errors of StartUnit are logged; the other calls are repeated, or may fail. */
void manager_call(struct manager *manager, const char *method, const char *types, ...);

/* Whether the states include the effects of all calls and signals so far. */
bool manager_is_current(const struct manager *manager);
/* Whether it is inactive or failed, and systemd is not about to change that. */
bool unit_has_ended(const struct unit *unit);
/* These two work without systemd, but only with cgroup v2. */
bool unit_has_processes(const struct unit *unit);
bool unit_kill_directly(const struct unit *unit);
