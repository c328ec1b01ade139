/* The process that the shell sees: it relays signals, takes part in job control, and cleans up if
 * the supervisor cannot. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdcountof.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <termios.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "library/internal.h"
#include "raftkvctl/process/descendants.h"
#include "raftkvctl/process/process.h"

static void fill_signals(sigset_t *ret) {
    static const int numbers[] = {SIGTERM, SIGINT,  SIGHUP,  SIGQUIT, SIGUSR1,
                                  SIGUSR2, SIGTSTP, SIGTTIN, SIGTTOU, SIGCHLD};

    sigemptyset(ret);
    for (size_t i = 0; i < countof(numbers); i++)
        sigaddset(ret, numbers[i]);
    sigaddset(ret, JOB_RELAY_SIGNAL);
}

/* Lets the stop signal `number` take its usual action. Returns when the process is continued. */
static void suspend(const struct command_job *job, int number) {
    sigset_t one;

    sigemptyset(&one);
    sigaddset(&one, number);
    job->shared->suspended = true;
    raise(number);
    sigprocmask(SIG_UNBLOCK, &one, NULL);
    sigprocmask(SIG_BLOCK, &one, NULL);
    job->shared->suspended = false;
}

static void relay(struct command_job *job, pid_t supervisor, int number, bool from_terminal) {
    /* A signal from the terminal has reached the whole process group. The exception is SIGHUP to a
     * session leader, which the terminal sends to that process alone. */
    bool to_group = from_terminal && (number != SIGHUP || getsid(0) != getpid());
    struct sigaction action;

    if (job->forwards_reload && !from_terminal &&
        (number == SIGHUP || number == SIGUSR1 || number == SIGUSR2)) {
        sigqueue(supervisor, JOB_RELAY_SIGNAL, (union sigval){.sival_int = number | JOB_RELOAD});
        return;
    }
    /* Do not relay an ignored SIGHUP, as under nohup(1), or an ignored signal from the terminal.
     * Other ignored signals are relayed: a script's background jobs ignore SIGINT because of
     * Ctrl-C, but the script may still end them with kill -INT. */
    sigaction(number, NULL, &action);
    if (action.sa_handler == SIG_IGN && (from_terminal || number == SIGHUP))
        return;
    if (!job_signal_is_ending(job->received))
        job->received = number;
    sigqueue(supervisor, JOB_RELAY_SIGNAL,
             (union sigval){.sival_int = number | (to_group ? JOB_SENT_TO_GROUP : 0)});
}

static void take_signals(struct command_job *job, pid_t supervisor) {
    struct signalfd_siginfo info;

    while (read(job->signals, &info, sizeof info) == sizeof info) {
        int number = (int)info.ssi_signo;

        if (number == SIGTSTP || number == SIGTTIN || number == SIGTTOU)
            suspend(job, number);
        else if (number != SIGCHLD && number != JOB_RELAY_SIGNAL)
            relay(job, supervisor, number, info.ssi_code == SI_KERNEL);
    }
}

/* Returns the supervisor's wait status. */
static int wait_for_supervisor(struct command_job *job, pid_t supervisor) {
    struct pollfd entries[] = {{.fd = job->signals, .events = POLLIN},
                               {.fd = -1, .events = POLLIN}};

    for (;;) {
        uint64_t now = loop_now(), deadline = job->shared->deadline;
        pid_t child;
        int status;

        if (now >= deadline) {
            descendants_kill((struct descendants){.root = supervisor});
            deadline = LOOP_NEVER;
        }
        if (job->background.run) {
            uint64_t again = job->background.run(job->background.data, &entries[1].fd);

            deadline = again < deadline ? again : deadline;
        }
        poll(entries, 2, loop_timeout(deadline));
        take_signals(job, supervisor);
        while ((child = waitpid(-1, &status, WNOHANG)) > 0)
            if (child == supervisor)
                return status;
    }
}

/* Takes the terminal back if its foreground process group no longer exists. That happens if the
 * command was an interactive shell, and was killed. */
static void reclaim_terminal(void) {
    pid_t foreground = tcgetpgrp(STDIN_FILENO);

    if (foreground > 1 && kill(-foreground, 0) < 0 && errno == ESRCH)
        tcsetpgrp(STDIN_FILENO, getpgrp());
}

static int fork_and_wait(struct command_job *job,
                         int (*supervise)(struct command_job *job, void *data), void *data) {
    bool in_foreground = tcgetpgrp(STDIN_FILENO) == job->group;
    uint64_t started = loop_now();
    pid_t supervisor = fork();
    int status;

    if (supervisor < 0)
        return -errno;
    if (supervisor == 0) {
        job_become_supervisor(job);
        _exit(supervise(job, data));
    }
    status = wait_for_supervisor(job, supervisor);
    /* If the supervisor was killed, kill the command's processes. Spare the children that are older
     * than the supervisor: a shell has left them behind when it executed raftkvctl. */
    if (WIFSIGNALED(status))
        descendants_kill(
            (struct descendants){.root = job->front, .first = supervisor, .since_ms = started});
    if (in_foreground)
        reclaim_terminal();
    return job_exit_status(status);
}

/* Whether the job may use its controlling terminal. It may if a standard stream is connected to the
 * terminal, or if it runs in the foreground, where it can prompt through /dev/tty. A background job
 * whose streams are all redirected, as by nohup(1), has no use for the terminal. */
static bool has_terminal(void) {
    _cleanup_close_ int terminal = open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
        if (tcgetsid(fd) == getsid(0))
            return true;
    return terminal >= 0 && tcgetpgrp(terminal) == getpgrp();
}

int job_run(struct command_job *job, int (*supervise)(struct command_job *job, void *data),
            void *data) {
    sigset_t signals, before;
    int r;

    job->front = getpid();
    job->group = getpgrp();
    job->session = getsid(0);
    job->has_terminal = has_terminal();
    job->shared =
        mmap(NULL, sizeof *job->shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (job->shared == MAP_FAILED)
        return -errno;
    job->shared->deadline = LOOP_NEVER;
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    signal(SIGCHLD, SIG_DFL);
    fill_signals(&signals);
    sigprocmask(SIG_BLOCK, &signals, &before);
    job->signals = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
    fflush(NULL);

    r = job->signals < 0 ? -errno : fork_and_wait(job, supervise, data);

    signal(SIGCHLD, SIG_IGN); /* processes that the command left must not become zombies */
    while (waitpid(-1, NULL, WNOHANG) > 0)
        continue;
    if (job->signals >= 0)
        close(job->signals);
    munmap(job->shared, sizeof *job->shared);
    sigprocmask(SIG_SETMASK, &before, NULL);
    return r;
}
