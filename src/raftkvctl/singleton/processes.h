/*
 * processes: finds and kills the processes of a singleton's service, without systemd's help. That
 * covers the processes in the service's cgroup, and in the login sessions that the service has
 * opened. This module needs cgroup v2.
 */
#pragma once

#include <sys/types.h>

#include "raftkvctl/singleton/manager.h"

/* Tells processes_kill() to spare the unit's stop commands, and their descendants. */
struct mercy {
    uint64_t since; /* when the stop began, on the clock of loop_now() */
    pid_t except;   /* the PID of one stop command that must not be spared */
};

struct kill_result {
    size_t killed;
    bool includes_main;
    pid_t spared; /* the PID of a stop command that was left running; 0: none */
};

bool processes_are_visible(void);
bool processes_exist(const struct manager *manager);
/* Sends SIGKILL to the processes of the singleton's service. Pass `mercy` to spare its ExecStop=
 * and ExecStopPost= commands, or NULL to kill those too. Repeat the call, because a process may
 * fork meanwhile. */
struct kill_result processes_kill(const struct manager *manager, const struct mercy *mercy);

/* Returns whether the singleton's service has opened a login session. A session from "su -" cannot
 * be traced to a particular service. The function assumes that such a session belongs to this
 * service if it began between `from` and `to`, which are times of loop_now(). */
bool processes_have_session(const struct manager *manager, uint64_t from, uint64_t to);
