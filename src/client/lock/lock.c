/* lock and elect: hold a lock while a command runs. */
#include "client/lock/lock.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/memory.h"

/* What raftkvctl itself waits for, and whom it has started. */
struct holder {
    struct lock *lock;
    int signals, timer; /* a signalfd and a timerfd */
    sigset_t mask;      /* of the command */
    pid_t keeper;
    pid_t watcher;    /* of the key, while the lock is held; 0: none */
    pid_t process;    /* the waiter, then the command; 0: none */
    uint64_t give_up; /* when the lock is wanted no longer; 0: never */
};

enum event {
    EVENT_LOST, /* the keeper has ended, or the watcher */
    EVENT_PROCESS_ENDED,
    EVENT_SIGNAL,
    EVENT_TIME,
};

uint64_t lock_now(void) {
    struct timespec now;

    clock_gettime(CLOCK_BOOTTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

uint64_t lock_time(const struct lock *lock, unsigned sixths) {
    return lock->state->confirmed + lock->ttl_ms * sixths / 6;
}

char *lock_key(const struct lock *lock) {
    return xasprintf("%s/%s/%" PRIu64, lock->folder, lock->name, lock->state->lease);
}

/* ---- processes ---- */

/* To the command and all that it has started, and to the keeper, which minds only SIGKILL. */
static void signal_group(const struct holder *holder, int number) {
    check(holder->keeper > 1);
    kill(-holder->keeper, number);
}

/* Whether the child has ended. It stays a zombie, so that its group keeps its number. */
static bool has_ended(pid_t process, int *ret_status) {
    siginfo_t info = {0};

    if (process == 0 || waitid(P_PID, (id_t)process, &info, WEXITED | WNOHANG | WNOWAIT) < 0 ||
        info.si_pid == 0)
        return false;
    *ret_status = info.si_code == CLD_EXITED ? info.si_status : 128 + info.si_status;
    return true;
}

/* Who holds a lock is not stopped from the terminal: it would lose the lock. */
static void go_on(const struct holder *holder) {
    siginfo_t info = {0};

    if (holder->process > 0 &&
        waitid(P_PID, (id_t)holder->process, &info, WSTOPPED | WNOHANG) == 0 && info.si_pid > 0 &&
        info.si_status == SIGTSTP)
        signal_group(holder, SIGCONT);
}

static void set_timer(const struct holder *holder, uint64_t at) {
    const struct itimerspec end = {
        .it_value = {.tv_sec = (time_t)(at / 1000), .tv_nsec = (long)(at % 1000) * 1000000}};

    timerfd_settime(holder->timer, TFD_TIMER_ABSTIME, &end, NULL);
}

/* Waits until something happens; `until` in lock_now(), 0: that does not matter. Returns the status
 * of the process that has ended, or the signal. */
static enum event wait_for_event(const struct holder *holder, uint64_t until, int *ret) {
    struct pollfd entries[] = {{.fd = holder->signals, .events = POLLIN},
                               {.fd = holder->timer, .events = POLLIN}};
    struct signalfd_siginfo signal;

    for (;;) {
        uint64_t now = lock_now(), next = now + holder->lock->ttl_ms / 6;

        holder->lock->state->alive = now;
        if (has_ended(holder->keeper, ret) || has_ended(holder->watcher, ret))
            return EVENT_LOST;
        if (has_ended(holder->process, ret))
            return EVENT_PROCESS_ENDED;
        if (until > 0 && now >= until)
            return EVENT_TIME;
        set_timer(holder, until > 0 && until < next ? until : next);
        if (poll(entries, 2, -1) < 0 || !entries[0].revents ||
            read(holder->signals, &signal, sizeof signal) != sizeof signal)
            continue;
        if (signal.ssi_signo != SIGCHLD) {
            *ret = (int)signal.ssi_signo;
            return EVENT_SIGNAL;
        }
        go_on(holder);
    }
}

static void end_process(pid_t *process) {
    if (*process > 0) {
        kill(*process, SIGKILL);
        waitpid(*process, NULL, 0);
    }
    *process = 0;
}

/* Ends all that it has started, and what that has started in the group of the keeper. */
static void end_processes(struct holder *holder) {
    end_process(&holder->watcher);
    signal_group(holder, SIGKILL);
    if (tcgetpgrp(STDIN_FILENO) == holder->keeper)
        tcsetpgrp(STDIN_FILENO, getpgrp());
    end_process(&holder->process);
    while (waitpid(-holder->keeper, NULL, 0) > 0 || errno == EINTR)
        continue;
    holder->keeper = 0;
}

static int start_keeper(struct holder *holder, int pipe) {
    pid_t process = fork();

    if (process < 0)
        return -errno;
    if (process == 0) {
        setpgid(0, 0);
        _exit(lock_keep(holder->lock, pipe));
    }
    setpgid(process, process); /* whoever is first */
    holder->keeper = process;
    return 0;
}

/* Starts a process that dies with this one. `pipe`: for the waiter; -1: it is a watcher. */
static int start_child(const struct lock *lock, int pipe, pid_t *ret) {
    pid_t process = fork();

    if (process < 0)
        return -errno;
    if (process == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (getppid() != lock->owner)
            _exit(EXIT_STATUS_LOCAL);
        _exit(pipe >= 0 ? lock_wait(lock, pipe) : lock_watch(lock));
    }
    *ret = process;
    return 0;
}

static int start_processes(struct holder *holder) {
    int ends[2], r;

    *holder->lock->state = (struct lock_state){.alive = lock_now()};
    if (pipe2(ends, O_CLOEXEC) < 0)
        return -errno;
    r = start_keeper(holder, ends[1]);
    if (r == 0)
        r = start_child(holder->lock, ends[0], &holder->process);
    if (r < 0 && holder->keeper > 0)
        end_processes(holder);
    close(ends[0]);
    close(ends[1]);
    return r;
}

/* ---- holding it ---- */

/* Ends the lease, and with it the key: the next one gets the lock at once. */
static void release(const struct lock *lock) {
    struct session *session = lock->session;
    uint64_t now = lock_now(), end = lock_time(lock, 6), left = end > now ? end - now : 0;
    Raftkv__V1__RevokeLeaseRequest body = RAFTKV__V1__REVOKE_LEASE_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    _cleanup_(response_free) Raftkv__V1__Response *response = NULL;
    struct failure failure = {0};
    int r;

    if (lock->state->lease == 0 || left == 0)
        return;
    if (left > REQUEST_TIMEOUT_DEFAULT_MS)
        left = REQUEST_TIMEOUT_DEFAULT_MS;
    body.lease = lock->state->lease;
    request.body_case = RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE;
    request.revoke_lease = &body;
    r = transport_call_again(session->transport, transport_now() + left, &request, &response,
                             &failure);
    if (r == 0 &&
        (!response->error || response->error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_NOT_FOUND))
        return;
    now = lock_now();
    fprintf(session->errors, "raftkvctl: %s could not be released; it is free in %" PRIu64 " s.\n",
            lock->name, end > now ? (end - now) / 1000 + 1 : 0);
}

static int report_lost(const struct holder *holder, char **words) {
    fprintf(holder->lock->session->errors,
            "raftkvctl: %s is lost: its key was deleted, or its lease could not be renewed in "
            "time.%s%s%s\n",
            holder->lock->name, words ? " " : "", words ? words[0] : "",
            words ? " was ended." : "");
    return EXIT_STATUS_LOST;
}

/* While the command runs, or the keeper alone. Returns the exit status of raftkvctl. */
static int hold(struct holder *holder, char **words) {
    const struct lock *lock = holder->lock;
    uint64_t kill_at = 0; /* once it got SIGTERM, as the lease was not confirmed */

    for (;;) {
        int result = 0;
        enum event event =
            wait_for_event(holder, kill_at > 0 ? kill_at : lock_time(lock, 4), &result);

        if (event == EVENT_PROCESS_ENDED && kill_at == 0)
            return result;
        if (event == EVENT_SIGNAL && !words)
            return 0;
        if (event == EVENT_SIGNAL) {
            signal_group(holder, result);
            continue;
        }
        if (event == EVENT_TIME && kill_at == 0 && lock_now() < lock_time(lock, 4))
            continue; /* it was renewed meanwhile */
        if (event != EVENT_TIME || kill_at > 0 || !words)
            return report_lost(holder, words);
        kill_at = lock_time(lock, 5);
        signal_group(holder, SIGTERM);
        signal_group(holder, SIGCONT);
    }
}

/* What a waiter or a keeper that has ended means: 0: begin again. */
static int status_of_end(int status) {
    return status == EXIT_STATUS_LOST || status == 128 + SIGKILL ? 0 : status;
}

/* Waits for the lock. Returns 0, or the exit status. */
static int acquire(struct holder *holder) {
    struct session *session = holder->lock->session;

    for (;;) {
        int result = 0, r = start_processes(holder);
        enum event event;

        if (r < 0) {
            fprintf(session->errors, "raftkvctl: %s\n", strerror(-r));
            return EXIT_STATUS_LOCAL;
        }
        event = wait_for_event(holder, holder->give_up, &result);
        if (event == EVENT_PROCESS_ENDED && result == 0) {
            waitpid(holder->process, NULL, 0);
            holder->process = 0;
            return 0;
        }
        end_processes(holder);
        if (event == EVENT_SIGNAL)
            return 128 + result;
        if (event == EVENT_TIME) {
            fprintf(session->errors, "raftkvctl: %s did not become free in time.\n",
                    holder->lock->name);
            return EXIT_STATUS_WAITED;
        }
        result = status_of_end(result);
        if (result != 0)
            return result;
    }
}

static int run_command(struct holder *holder, char **words) {
    pid_t process = lock_command_start(holder->lock, holder->keeper, words, &holder->mask);

    if (process < 0) {
        fprintf(holder->lock->session->errors, "raftkvctl: %s\n", strerror(errno));
        return EXIT_STATUS_LOCAL;
    }
    holder->process = process;
    return hold(holder, words);
}

static int stay_elected(struct holder *holder) {
    const struct output *output = &holder->lock->session->output;
    Raftkv__V1__PutResponse put = RAFTKV__V1__PUT_RESPONSE__INIT;

    put.revision = holder->lock->state->token;
    put.created = true;
    output_put(output, &put, false);
    fflush(output->file);
    return hold(holder, NULL);
}

static int prepare(struct holder *holder) {
    static const int passed_on[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2};
    sigset_t signals;

    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    for (size_t i = 0; i < sizeof passed_on / sizeof *passed_on; i++)
        sigaddset(&signals, passed_on[i]);
    signal(SIGCHLD, SIG_DFL);
    sigprocmask(SIG_BLOCK, &signals, &holder->mask);
    holder->signals = signalfd(-1, &signals, SFD_CLOEXEC);
    /* The terminal is taken back from the command; and who waits for a lock is not stopped there.
     */
    sigemptyset(&signals);
    sigaddset(&signals, SIGTTOU);
    sigaddset(&signals, SIGTSTP);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    holder->timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
    holder->lock->state = mmap(NULL, sizeof *holder->lock->state, PROT_READ | PROT_WRITE,
                               MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    /* What loses its parent in the group of the command is waited for here. */
    if (holder->signals < 0 || holder->timer < 0 || holder->lock->state == MAP_FAILED ||
        prctl(PR_SET_CHILD_SUBREAPER, 1) < 0)
        return -errno;
    return 0;
}

static int run(struct lock *lock, char **words) {
    const struct arguments *arguments = lock->session->arguments;
    struct holder holder = {.lock = lock};
    int r = prepare(&holder), status;

    if (r < 0) {
        fprintf(lock->session->errors, "raftkvctl: %s\n", strerror(-r));
        return EXIT_STATUS_LOCAL;
    }
    if (arguments->timeout_given)
        holder.give_up = lock_now() + arguments->timeout_ms;
    status = acquire(&holder);
    /* Without a watcher the keeper hears of a lease that somebody has ended a little later. */
    if (status == 0)
        start_child(lock, -1, &holder.watcher);
    if (status == 0) {
        status = words ? run_command(&holder, words) : stay_elected(&holder);
        end_processes(&holder);
    }
    if (status != EXIT_STATUS_LOST)
        release(lock);
    return status;
}

/* ---- the commands ---- */

static int refuse(struct session *session, const char *wrong) {
    fprintf(session->errors, "raftkvctl: %s\n", wrong);
    return EXIT_STATUS_USAGE;
}

static const char *wrong_name(const struct arguments *arguments) {
    const char *name = arguments->positional[0];

    if (arguments->command_at != 1)
        return "one NAME is followed by \"--\" and the command.";
    if (!*name || strchr(name, '/'))
        return "NAME has at least one character, and no \"/\".";
    if (arguments->bus && !arguments->show)
        return "locks and elections work over TCP only, without --bus=.";
    return NULL;
}

int run_lock(struct session *session, const struct arguments *arguments) {
    const char *wrong = wrong_name(arguments);
    char host[256] = "";
    _cleanup_free_ char *value = NULL;
    char **words = arguments->positional + 1;

    if (wrong || arguments->positional_count < 2)
        return refuse(session, wrong ? wrong : "lock takes a command behind \"--\".");
    gethostname(host, sizeof host - 1);
    /* Its arguments may be secret. */
    value = xasprintf("%s %d %s", host, (int)getpid(), words[0]);

    struct lock lock = {.session = session,
                        .folder = "locks",
                        .name = arguments->positional[0],
                        .value = value,
                        .ttl_ms = arguments->ttl_ms,
                        .owner = getpid()};
    return run(&lock, words);
}

int run_elect(struct session *session, const struct arguments *arguments) {
    const char *wrong = wrong_name(arguments);
    bool has_command = arguments->positional_count > 1;
    struct lock lock = {.session = session,
                        .folder = "elections",
                        .name = arguments->positional[0],
                        .value = arguments->value,
                        .ttl_ms = arguments->ttl_ms,
                        .owner = getpid()};

    if ((arguments->value != NULL) + arguments->show + arguments->follow != 1 ||
        (has_command && !arguments->value))
        return refuse(session, "elect takes --value=VALUE, with or without a command, or --show, "
                               "or --follow.");
    if (wrong)
        return refuse(session, wrong);
    if (!arguments->value)
        return show_elected(session, arguments);
    return run(&lock, has_command ? arguments->positional + 1 : NULL);
}
