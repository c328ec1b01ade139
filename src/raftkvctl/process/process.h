/*
 * process: runs a command so that it can be stopped together with all its descendants, even if
 * raftkvctl is killed. It knows nothing of locks or watches. May use output and the library's loop.
 *
 *   front             the process that the user started (front.c)
 *     supervisor      runs the caller's function (supervisor.c)
 *       command       the user's command
 *
 * With a terminal, the command is in the front's process group, so that the terminal treats both
 * alike. Without one, it gets a new group, so that its "kill 0" spares the caller.
 *
 * 1. The front forks the supervisor and relays signals to it.
 * 2. The supervisor forks the command and then starts a session of its own, where a signal to the
 *    whole process group cannot stop or kill the supervisor.
 * 3. The supervisor is a subreaper, so whatever the command starts remains its descendant.
 * 4. If either the front or the supervisor is killed, the other one kills those descendants.
 * 5. Descendants that are left when the supervisor returns keep running.
 *
 * Times are those of loop_now().
 */
#pragma once

#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>

enum {
    /* How long the remaining processes get to exit, after a signal has ended the command. */
    JOB_GRACE_MS = 2000,
    /* Added to the number of a relayed signal that the terminal has sent to raftkvctl's whole
     * process group, as for Ctrl-C. The supervisor then skips that group, so that no process gets
     * the signal twice. */
    JOB_SENT_TO_GROUP = 0x100,
    /* Added to the number of a relayed signal that asks the command to reload. The supervisor sends
     * such a signal only to the command's own process, and the job continues. */
    JOB_RELOAD = 0x200,
};

/* The real-time signal with which raftkvctl relays the signals that it receives to the job's
 * supervisor process. The value passed to sigqueue(3) is the number of the original signal. */
#define JOB_RELAY_SIGNAL SIGRTMIN

/* The memory that the original raftkvctl process (the front) shares with its child, the
 * supervisor. */
struct job_shared {
    _Atomic uint64_t deadline;
    _Atomic bool suspended; /* raftkvctl and the command are stopped by job control (Ctrl-Z) */
};

/* Work that the calling process continues while job_run() waits for the job. A zeroed struct means
 * no work. */
struct job_background {
    /* Does a step of the work without blocking. Returns the time at which it must be called again;
     * it is called sooner if *ret_fd becomes readable. */
    uint64_t (*run)(void *data, int *ret_fd);
    void *data;
};

struct command_job {
    /* The caller sets the next three fields. */
    struct job_background background;
    sigset_t mask; /* the command's signal mask */
    /* Pass SIGHUP, SIGUSR1 and SIGUSR2 to the command as requests to reload; see JOB_RELOAD. */
    bool forwards_reload;

    /* The last signal that was relayed to the command, or 0. Once it is SIGTERM, SIGINT, SIGHUP or
     * SIGQUIT, which end the job, it keeps that value. */
    int received;
    /* The PID, process group and session of the raftkvctl process that called job_run(). */
    pid_t front, group, session;
    bool has_terminal;
    struct job_shared *shared;
    int signals; /* a signalfd */

    /* The following fields are used only in the supervisor. */
    pid_t command; /* 0: not running */
    pid_t command_group;
    int wait_status; /* the command's status from waitpid(), once it has exited */
    bool has_children;
};

static inline bool job_signal_is_ending(int number) {
    return number == SIGTERM || number == SIGINT || number == SIGHUP || number == SIGQUIT;
}

/* Converts a status from waitpid() to the exit status that a shell would report. */
[[nodiscard]] int job_exit_status(int wait_status);
/* The same for the negative errno with which a command could not be started. */
[[nodiscard]] int job_start_status(int r);

/* ---- in the front, the process that the user started ---- */

/* Runs `supervise` in a new supervisor process, and returns its result, an exit status. Returns a
 * negative errno if the supervisor cannot be started. */
[[nodiscard]] int job_run(struct command_job *job,
                          int (*supervise)(struct command_job *job, void *data), void *data);

/* ---- in the supervisor ---- */

/* Sets up the newly forked process as the supervisor. Only job_run() calls this. */
void job_become_supervisor(struct command_job *job);
/* Starts the job's command; only one call may succeed. `input` is the command's standard input, or
 * -1 for that of the caller. Returns 0 or a negative errno. */
[[nodiscard]] int job_start(struct command_job *job, char **words, int input);

/* The pause between attempts to start a command while descriptors, processes or memory are lacking
 * (is_shortage()). The caller warns of that once, with job_warn_of_shortage(). */
enum { JOB_SHORTAGE_PAUSE_MS = 500 };
void job_warn_of_shortage(char *const *words, int r);
/* Waits for the job's next event: `fd` is readable, the time `until` has come, a signal arrives, or
 * a child or the parent of the supervisor exits. Then forwards relayed signals to the command, and
 * reaps the children that have exited. `fd` may be -1, and `until` may be LOOP_NEVER. */
void job_wait(struct command_job *job, int fd, uint64_t until);
bool job_front_is_gone(const struct command_job *job);
/* Sets the time at which the command and all its descendants are killed. The supervisor's parent
 * (the front process) kills them, so the deadline holds even if the supervisor is stopped or
 * blocked. */
void job_set_deadline(struct command_job *job, uint64_t deadline);
/* Sends SIGTERM to all descendants. */
void job_terminate(const struct command_job *job);
/* Kills all descendants and waits for them. Warns if some cannot be killed. */
void job_kill(struct command_job *job);
/* Returns whether the command was interrupted: raftkvctl has relayed a signal that ends the job, or
 * the command died of a signal other than SIGTERM. Dying of SIGTERM is not enough, because a script
 * with "trap 'kill 0' EXIT" normally ends that way. Call this after the command has exited. */
bool job_was_interrupted(const struct command_job *job);
/*
 * Kills the processes that the exited command has left behind, but lets its daemons run on outside
 * the job. A process counts as a daemon if it has left the command's process group. If a signal
 * ended the command, the process must have left the session too.
 *
 * A new daemon needs a moment to detach. The function therefore first waits for the remaining
 * processes to become idle, at most until the time `until`.
 */
void job_release_daemons(struct command_job *job, uint64_t until);
