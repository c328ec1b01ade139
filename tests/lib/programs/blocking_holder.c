/* Takes "locks/job" without a callback, prints the ID of the process that works, and works until
 * SIGUSR1. It then prints "held" or "not held". With "attends", it first runs the loop until
 * SIGUSR2, and prints "doubts" and "resumes" when the lock's state changes, and then "works".
 *
 * Usage: blocking-holder TTL_SECONDS
 * works|forks|forks-and-waits|logs-in|flushes|polls|loops|attends|setuid|chroot|chdir */
#include <poll.h>
#include <raftkv.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "quiet_fork.h"

enum { STEP_MS = 20, NOBODY = 65534 };

static volatile sig_atomic_t is_done, may_work;

static void finish(int number) {
    (void)number;
    is_done = 1;
}

static void allow_work(int number) {
    (void)number;
    may_work = 1;
}

static void attend(struct raftkv_client *client, const struct raftkv_lock *lock) {
    int before = RAFTKV_LOCK_HELD;

    while (!may_work) {
        const int state = raftkv_lock_get_state(lock);

        if (state != before)
            dprintf(STDOUT_FILENO, "%s\n", state == RAFTKV_LOCK_HELD ? "resumes" : "doubts");
        before = state;
        raftkv_client_wait(client, STEP_MS);
    }
    dprintf(STDOUT_FILENO, "works\n");
}

/* The parent leaves the client to the child, as a daemon does, and only waits for it. */
static void continue_in_child(void) {
    int status = 1;

    if (quiet_fork() == 0)
        return;
    wait(&status);
    _exit(status != 0);
}

/* Blocks for ever, inside a call that holds the mutexes of stdio. */
static void fill_standard_output(void) {
    int ends[2];

    if (pipe(ends) < 0 || dup2(ends[1], STDOUT_FILENO) < 0)
        abort();
    while (putchar('x') != EOF && fflush(NULL) == 0)
        ;
}

int main(int argc, char **argv) {
    struct raftkv_client *client;
    struct raftkv_session *session;
    struct raftkv_lock *lock;

    if (argc != 3 || raftkv_client_new(&client, NULL) < 0)
        return 2;
    session = raftkv_session_new(client, 1000 * strtoul(argv[1], NULL, 10), NULL, NULL);
    lock = raftkv_lock_new(session, "locks/job", raftkv_text(""), NULL, NULL);
    if (raftkv_lock_wait(lock, -1) != 0)
        return 1;
    if (strncmp(argv[2], "forks", strlen("forks")) == 0)
        continue_in_child();
    if (strcmp(argv[2], "forks") == 0)
        raftkv_client_process(client);
    if (strcmp(argv[2], "forks-and-waits") == 0 && raftkv_lock_wait(lock, 0) != 0)
        return 1;
    if (strcmp(argv[2], "logs-in") == 0)
        raftkv_client_set_user(client, "alice", getenv("NEW_PASSWORD"));
    if ((strcmp(argv[2], "setuid") == 0 && setuid(NOBODY) < 0) ||
        (strcmp(argv[2], "chroot") == 0 && chroot(getenv("NEW_ROOT")) < 0) ||
        (strcmp(argv[2], "chdir") == 0 && chdir(getenv("NEW_ROOT")) < 0))
        return 1;
    signal(SIGUSR1, finish);
    signal(SIGUSR2, allow_work);
    dprintf(STDOUT_FILENO, "%d\n", (int)getpid());
    if (strcmp(argv[2], "attends") == 0)
        attend(client, lock);
    while (!is_done) {
        if (strcmp(argv[2], "loops") == 0)
            raftkv_client_wait(client, STEP_MS);
        else
            poll(NULL, 0, STEP_MS);
        if (strcmp(argv[2], "flushes") == 0)
            fill_standard_output();
        if (strcmp(argv[2], "polls") == 0)
            raftkv_lock_get_state(lock);
    }
    dprintf(STDOUT_FILENO, "%s\n",
            raftkv_lock_get_state(lock) == RAFTKV_LOCK_HELD ? "held" : "not held");
    raftkv_client_free(client);
    return 0;
}
