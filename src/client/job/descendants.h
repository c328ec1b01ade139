/* descendants: finds processes by their ancestry in /proc, whatever their group or session. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* Selects descendants of `root`. Members that are 0 exclude nothing. */
struct descendants {
    pid_t root;
    pid_t only_group, except_group;
    pid_t only_session;
    bool only_busy; /* running, or waiting for a CPU or a disk */
    pid_t except_process;
    /* Excludes the children of `root` that are older than the process `first`, and their
     * descendants. `since_ms` is CLOCK_BOOTTIME just before that process was created. */
    pid_t first;
    uint64_t since_ms;
};

/* Signals them, parents first. Returns how many got the signal, which may be 0 as for kill(2). */
size_t descendants_signal(struct descendants which, int number);
/* Sends SIGKILL until none is left that the caller may signal. */
void descendants_kill(struct descendants which);

/* Whether /proc is mounted for the caller's PID namespace. If not, no descendants are found. */
bool descendants_are_visible(void);
bool process_is_stopped(pid_t pid);
