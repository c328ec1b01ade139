#include "daemon/cleaner.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/journal.h"
#include "store/fs/files.h"

static pid_t cleaner;
static int channel = -1; /* to the cleaner */

/* The parent's other threads may still add files, until the directory itself is gone. */
static int remove_directory(const char *directory) {
    enum { ATTEMPTS_MAX = 10 };
    int r = -ENOTEMPTY;

    for (int i = 0; r == -ENOTEMPTY && i < ATTEMPTS_MAX; i++)
        r = store_remove_tree(directory);
    return r;
}

[[noreturn]] static void clean(int fd, const char *directory) {
    char request;
    int r;

    setsid();
    while (read(fd, &request, 1) == 1) {
        remove_directory(directory);
        send(fd, &request, 1, MSG_NOSIGNAL);
    }
    r = remove_directory(directory);
    if (r < 0)
        journal(LOG_WARNING, "Cannot remove %s: %s.", directory, strerror(-r));
    _exit(EXIT_SUCCESS);
}

static void remove_and_end(int number) {
    char request = 0;
    sigset_t own;

    send(channel, &request, 1, MSG_NOSIGNAL);
    TEMP_FAILURE_RETRY(recv(channel, &request, 1, 0));
    signal(number, SIG_DFL);
    sigemptyset(&own);
    sigaddset(&own, number);
    sigprocmask(SIG_UNBLOCK, &own, nullptr);
    raise(number);
    _exit(128 + number); /* the first process of a container is immune to default actions */
}

static bool ends_by_default(int number) {
    return number != SIGCHLD && number != SIGCONT && number != SIGURG && number != SIGWINCH &&
           number != SIGTSTP && number != SIGTTIN && number != SIGTTOU;
}

/* Signals that are ignored or handled stay so. */
static void catch_ending_signals(void) {
    struct sigaction action = {.sa_handler = remove_and_end}, present;

    sigfillset(&action.sa_mask);
    for (int number = 1; number < NSIG; number++)
        if (ends_by_default(number) && sigaction(number, nullptr, &present) == 0 &&
            present.sa_handler == SIG_DFL)
            sigaction(number, &action, nullptr);
}

static int start(const char *directory) {
    int ends[2], r;

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0)
        return -errno;
    cleaner = fork();
    r = cleaner < 0 ? -errno : 0;
    if (cleaner == 0) {
        close(ends[0]);
        clean(ends[1], directory);
    }
    close(ends[1]);
    if (r < 0) {
        close(ends[0]);
        return r;
    }
    channel = ends[0];
    catch_ending_signals();
    return 0;
}

int cleaner_create_directory(char *pattern) {
    sigset_t all, before;
    int r;

    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, &before);
    if (!mkdtemp(pattern))
        r = -errno;
    else if ((r = start(pattern)) < 0)
        rmdir(pattern);
    sigprocmask(SIG_SETMASK, &before, nullptr);
    return r;
}

void cleaner_finish(void) {
    if (cleaner <= 0)
        return;
    /* The descriptor stays open, so that a signal now waits for the cleaner's exit too. */
    shutdown(channel, SHUT_WR);
    TEMP_FAILURE_RETRY(waitpid(cleaner, nullptr, 0));
}
