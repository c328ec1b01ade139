/*
 * job: runs a command so that it can be stopped together with all its descendants, even if
 * raftkvctl is killed. It knows nothing of locks or watches. May use output and the library's loop.
 *
 *   front             the process that the user started (front.c)
 *     supervisor      runs the caller's function (supervisor.c)
 *       command       with a terminal in the front's process group, so that the terminal treats
 *                     both alike; otherwise in a new one, so that "kill 0" spares the caller
 *
 * 1. The front forks the supervisor and relays signals to it.
 * 2. The supervisor forks the command and then starts a session of its own, where a signal to the
 *    whole process group cannot stop or kill it.
 * 3. It is a subreaper, so whatever the command starts remains its descendant.
 * 4. If either the front or the supervisor is killed, the other one kills those descendants.
 * 5. Descendants that are left when the supervisor returns keep running.
 *
 * Times are those of loop_now().
 */
#pragma once

#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

enum {
    JOB_GRACE_MS = 2000, /* for the other processes, after a signal has ended the command */
    JOB_SENT_TO_GROUP =
        0x100,          /* flag of a relayed signal: the front's process group has it already */
    JOB_RELOAD = 0x200, /* flag of a relayed signal: it is only for the command, and ends nothing */
};

/* The front queues this signal with the number of the original one as its value. */
#define JOB_RELAY_SIGNAL SIGRTMIN

/* In memory that the front and the supervisor share. */
struct job_shared {
    _Atomic uint64_t deadline;
    _Atomic bool suspended; /* the front is stopped by job control, together with the command */
};

/* Work that the front continues while it waits. Zeroed, there is none. */
struct job_background {
    /* Must not block. It is called again when *ret_fd is readable, or at the time that it returns.
     */
    uint64_t (*run)(void *data, int *ret_fd);
    void *data;
};

struct job {
    /* Set by the caller. */
    struct job_background background;
    sigset_t mask;        /* of the command */
    bool forwards_reload; /* SIGHUP, SIGUSR1 and SIGUSR2 are relayed with JOB_RELOAD */

    int received; /* the last signal that was relayed, or 0; an ending one is not replaced by others
                   */
    pid_t front, group, session; /* the front, its process group and its session */
    bool has_terminal;
    struct job_shared *shared;
    int signals; /* a signalfd */

    /* In the supervisor. */
    pid_t command; /* 0: not running */
    pid_t command_group;
    int wait_status; /* once it has exited */
    bool has_children;
};

static inline bool job_signal_is_ending(int number) {
    return number == SIGTERM || number == SIGINT || number == SIGHUP || number == SIGQUIT;
}

/* A status of waitpid() as a shell reports it. */
int job_exit_status(int wait_status);

/* ---- in the front ---- */

/* Runs the function in a new supervisor and returns its result, an exit status. Returns
 * a negative errno when there can be no supervisor. */
int job_run(struct job *job, int (*supervise)(struct job *job, void *data), void *data);

/* ---- in the supervisor ---- */

/* Called by job_run(). */
void job_become_supervisor(struct job *job);
/* Starts the command, once. `input` is its standard input; -1: the caller's. Returns 0 or a
 * negative errno. */
int job_start(struct job *job, char **words, int input);
/* Waits for one event: `fd` (or -1) is readable, it is `until` (or LOOP_NEVER), a signal was passed
 * on, a process has exited, or the front has. */
void job_wait(struct job *job, int fd, uint64_t until);
bool job_front_is_gone(const struct job *job);
/* Has the front kill all descendants at this time, in case the supervisor is stopped or blocked. */
void job_set_deadline(struct job *job, uint64_t deadline);
/* Sends SIGTERM to all descendants. */
void job_terminate(const struct job *job);
/* Kills all descendants and waits for them. Warns if some cannot be killed. */
void job_kill(struct job *job);
/* After the command has exited: whether a signal cut its work short. A SIGTERM that raftkvctl did
 * not pass on does not count, because that is how a script with "trap 'kill 0' EXIT" ends. */
bool job_was_interrupted(const struct job *job);
/* After the command has exited: kills what it left in its process group or, if a signal ended it,
 * in its session. Processes that are just starting get until `until` to leave. The rest, such as
 * daemons, is no longer part of the job. */
void job_release_daemons(struct job *job, uint64_t until);
