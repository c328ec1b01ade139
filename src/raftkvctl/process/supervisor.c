/* The parent of the command: it starts, signals, reaps and kills the command's processes. */
#include <errno.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "base/cleanup.h"
#include "library/internal.h"
#include "raftkvctl/output/notice.h"
#include "raftkvctl/process/descendants.h"
#include "raftkvctl/process/process.h"

enum { SETTLE_PAUSE_MS = 10 };

int job_exit_status(int wait_status) {
    return WIFSIGNALED(wait_status) ? 128 + WTERMSIG(wait_status) : WEXITSTATUS(wait_status);
}

int job_start_status(int r) {
    enum { STATUS_CANNOT_RUN = 126, STATUS_NOT_FOUND = 127 };

    return r == -ENOENT ? STATUS_NOT_FOUND : STATUS_CANNOT_RUN;
}

/* ---- the supervisor's parent: the process that the user started, called the front ---- */

void job_become_supervisor(struct command_job *job) {
    sigset_t all;

    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    /* Take another name, so that "killall -9 raftkvctl" spares the supervisor, which then kills the
     * command. */
    prctl(PR_SET_NAME, "raftkv-job");
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    prctl(PR_SET_PDEATHSIG, SIGCHLD);
    if (job_front_is_gone(job))
        _exit(EXIT_FAILURE);
}

bool job_front_is_gone(const struct command_job *job) {
    return getppid() != job->front;
}

static void signal_front(const struct command_job *job, int number) {
    if (!job_front_is_gone(job))
        kill(job->front, number);
}

void job_set_deadline(struct command_job *job, uint64_t deadline) {
    if (atomic_exchange(&job->shared->deadline, deadline) != deadline)
        signal_front(job, SIGCHLD);
}

/* ---- starting the command ---- */

/* Returns an errno. */
static int execute(const struct command_job *job, char **words, int input, int channel) {
    char go;

    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (read(channel, &go, 1) != 1)
        return ESRCH;
    if (input >= 0 && dup2(input, STDIN_FILENO) < 0)
        return errno;
    sigprocmask(SIG_SETMASK, &job->mask, NULL);
    execvp(words[0], words);
    return errno;
}

/*
 * Moves the child into a new process group, and returns the group's ID or a negative errno. The
 * child must not lead the group: setsid(2) would then fail in the child, and setsid(1) would fork
 * and exit at once. So a short-lived process creates the group, whose ID stays valid as long as the
 * group has members.
 */
static pid_t move_to_new_group(pid_t child) {
    pid_t leader = fork();
    siginfo_t info;
    int r;

    if (leader < 0)
        return -errno;
    if (leader == 0)
        _exit(setpgid(0, 0));
    waitid(P_PID, (id_t)leader, &info, WEXITED | WNOWAIT);
    r = setpgid(child, leader) < 0 ? -errno : leader;
    waitpid(leader, NULL, 0);
    return r;
}

/* Lets the child execute the command. Returns 0 or an errno. */
static int launch(struct command_job *job, pid_t child, int channel) {
    int error = 0;

    job->command_group = job->has_terminal ? job->group : move_to_new_group(child);
    if (job->command_group < 0)
        return -job->command_group;
    /* Move the supervisor to a new session. A new process group would not be enough: a parent in
     * the same session keeps the kernel from treating the command's group as orphaned. */
    setsid();
    send(channel, "", 1, MSG_NOSIGNAL);
    return read(channel, &error, sizeof error) > 0 ? error : 0;
}

int job_start(struct command_job *job, char **words, int input) {
    int ends[2], error = 0;
    pid_t child;

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0)
        return -errno;
    child = fork();
    if (child == 0) {
        close(ends[0]);
        error = execute(job, words, input, ends[1]);
        send(ends[1], &error, sizeof error, MSG_NOSIGNAL);
        _exit(EXIT_FAILURE);
    }
    if (child < 0)
        error = errno;
    close(ends[1]);
    if (child > 0)
        error = launch(job, child, ends[0]);
    close(ends[0]);
    if (child > 0 && error)
        waitpid(child, NULL, 0);
    if (error)
        return -error;
    job->command = child;
    job->has_children = true;
    return 0;
}

void job_warn_of_shortage(char *const *words, int r) {
    warning("cannot start %s yet: %s.", words[0], strerror(-r));
}

/* ---- signals ---- */

/* Sends a signal to the command and its descendants. The command is signalled by its PID, so that
 * this works even if /proc does not show it. */
static void deliver(const struct command_job *job, struct descendants which, int number) {
    which.root = getpid();
    which.except_process = job->command;
    if (job->command > 0 &&
        (which.except_group == 0 || getpgid(job->command) != which.except_group))
        kill(job->command, number);
    if (job->has_children)
        descendants_signal(which, number);
}

static void pass_on(const struct command_job *job, int number, bool sent_to_group) {
    const struct descendants which = {.except_group = sent_to_group ? job->group : 0};

    /* Send SIGUSR1 and SIGUSR2 only to the command's process group. They would kill other
     * descendants that do not expect them. */
    if (!job_signal_is_ending(number)) {
        deliver(job, (struct descendants){.only_group = job->command_group}, number);
        return;
    }
    deliver(job, which, number);
    deliver(job, which, SIGCONT);
}

void job_terminate(const struct command_job *job) {
    pass_on(job, SIGTERM, false);
}

static void take_signal(struct command_job *job, const struct signalfd_siginfo *info) {
    int number = info->ssi_int & ~(JOB_SENT_TO_GROUP | JOB_RELOAD);

    if ((int)info->ssi_signo == JOB_RELAY_SIGNAL && (info->ssi_int & JOB_RELOAD)) {
        if (job->command > 0)
            kill(job->command, number);
    } else if ((int)info->ssi_signo == JOB_RELAY_SIGNAL) {
        if (!job_signal_is_ending(job->received))
            job->received = number;
        pass_on(job, number, info->ssi_int & JOB_SENT_TO_GROUP);
    } else if (info->ssi_code == SI_USER && job->command > 0 &&
               (pid_t)info->ssi_pid == job->command) {
        signal_front(job, (int)info->ssi_signo); /* "kill $PPID" is meant for raftkvctl */
    }
}

static void take_signals(struct command_job *job) {
    struct signalfd_siginfo info;

    while (read(job->signals, &info, sizeof info) == sizeof info)
        take_signal(job, &info);
}

/* ---- waiting ---- */

/* Returns whether a child has exited. */
static bool reap(struct command_job *job) {
    bool any = false;
    pid_t child;
    int status;

    while ((child = waitpid(-1, &status, WNOHANG)) > 0) {
        any = true;
        if (child != job->command)
            continue;
        take_signals(job); /* handle the signals that the command sent before it exited */
        job->command = 0;
        job->wait_status = status;
    }
    job->has_children = child == 0;
    return any;
}

void job_wait(struct command_job *job, int fd, uint64_t until) {
    struct pollfd entries[] = {{.fd = job->signals, .events = POLLIN},
                               {.fd = fd, .events = POLLIN}};

    poll(entries, 2, loop_timeout(until));
    take_signals(job);
    reap(job);
}

void job_kill(struct command_job *job) {
    if (!job->has_children)
        return;
    if (job->command > 0)
        kill(job->command, SIGKILL);
    do
        descendants_kill((struct descendants){.root = getpid()});
    while (reap(job) && job->has_children);
    if (job->has_children)
        warning("cannot kill all processes of the command: %s.",
                descendants_are_visible() ? "some belong to another user" : "/proc is not mounted");
}

/* ---- after the command has exited ---- */

bool job_was_interrupted(const struct command_job *job) {
    /* Test the wait status too, because Ctrl-C can end the command before the supervisor's parent
     * has relayed the signal to the supervisor. */
    return job_signal_is_ending(job->received) ||
           (WIFSIGNALED(job->wait_status) && WTERMSIG(job->wait_status) != SIGTERM);
}

/* Waits until the remaining processes are idle, so that a daemon has time to detach. A daemon
 * usually calls setsid() only after its parent has exited. */
static void wait_until_idle(struct descendants which, uint64_t until) {
    which.only_busy = true;
    /* Require two idle passes in a row, because one can miss the moment at which a process wakes
     * another. */
    for (int idle = 0; idle < 2 && loop_now() < until;) {
        idle = descendants_signal(which, 0) > 0 ? 0 : idle + 1;
        poll(NULL, 0, SETTLE_PAUSE_MS);
    }
}

void job_release_daemons(struct command_job *job, uint64_t until) {
    struct descendants rest = {.root = getpid()};

    if (!job->has_children || !descendants_are_visible()) {
        job_kill(job); /* called only for the warning that it may print */
        return;
    }
    if (WIFSIGNALED(job->wait_status))
        rest.only_session = job->session;
    else
        rest.only_group = job->command_group;
    wait_until_idle(rest, until);
    descendants_kill(rest);
    reap(job);
    job->has_children = false;
    job_set_deadline(job, LOOP_NEVER);
}
