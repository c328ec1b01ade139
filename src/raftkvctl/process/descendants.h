/* descendants: finds processes by their ancestry in /proc, whatever their group or session. */
#pragma once

#include <stdint.h>
#include <sys/types.h>

/* Selects descendants of the process `root`. The other fields narrow the selection, unless they are
 * 0. */
struct descendants {
    pid_t root;
    pid_t only_group, except_group;
    pid_t only_session;
    bool only_busy; /* only processes that run, or wait for a CPU or a disk */
    pid_t except_process;
    /* Set `first` to a child of `root` to leave out all older children, and their descendants. Then
     * also set `since_ms`, to the value of CLOCK_BOOTTIME just before `first` was forked. */
    pid_t first;
    uint64_t since_ms;
};

/* Sends a signal to the selected processes, parents first, and returns how many got it. As with
 * kill(2), the signal number 0 sends nothing, and so only counts the processes. */
size_t descendants_signal(struct descendants which, int number);
/* Sends SIGKILL to the selected processes, until none is left that the caller may signal. */
void descendants_kill(struct descendants which);

/* Whether /proc is mounted for the caller's PID namespace. If not, no descendants are found. */
bool descendants_are_visible(void);
bool process_is_stopped(pid_t pid);
