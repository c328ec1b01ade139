/*
 * processes: finds and kills the processes of a singleton's service, without systemd's help. They
 * are those in its cgroup, and in the login sessions that it has opened. It needs cgroup v2.
 */
#pragma once

#include <sys/types.h>

#include "client/singleton/manager.h"

/* Which stop commands to spare, with their descendants. */
struct mercy {
    uint64_t since; /* when the stop began, as loop_now() */
    pid_t except;
};

struct kill_result {
    size_t killed;
    bool includes_main;
    pid_t spared; /* one of the commands; 0: none */
};

bool processes_are_visible(void);
bool processes_exist(const struct manager *manager);
/* Sends SIGKILL, without `mercy` to all. Repeat it, because a process may fork meanwhile. */
struct kill_result processes_kill(const struct manager *manager, const struct mercy *mercy);

/* Whether the service has a login session. "su -" leaves no trace of the service in one, so a
 * session also counts if a service has opened it in that way between these times (loop_now()). */
bool processes_have_session(const struct manager *manager, uint64_t from, uint64_t to);
