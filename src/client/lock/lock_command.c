#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/memory.h"
#include "client/lock/lock.h"

enum { STATUS_CANNOT_RUN = 126, STATUS_NOT_FOUND = 127 }; /* as those of a shell */

static void set_environment(const struct lock *lock) {
    _cleanup_free_ char *token = xasprintf("%" PRIu64, lock->state->token);
    _cleanup_free_ char *key = lock_key(lock);

    setenv("RAFTKV_LOCK_TOKEN", token, true);
    setenv("RAFTKV_LOCK_NAME", lock->name, true);
    setenv("RAFTKV_LOCK_KEY", key, true);
    pass_endpoints_on(lock->session->arguments);
}

static void run(const struct lock *lock, pid_t keeper, char **words, const sigset_t *mask,
                bool is_foreground) {
    int error;

    if (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0 || getppid() != lock->owner)
        _exit(STATUS_CANNOT_RUN);
    if (setpgid(0, keeper) == 0) {
        /* SIGTTOU is blocked yet, which a process in the background would get for that. */
        if (is_foreground)
            tcsetpgrp(STDIN_FILENO, keeper);
        sigprocmask(SIG_SETMASK, mask, NULL);
        execvp(words[0], words);
    }
    error = errno;
    fprintf(lock->session->errors, "raftkvctl: %s: %s\n", words[0], strerror(error));
    _exit(error == ENOENT ? STATUS_NOT_FOUND : STATUS_CANNOT_RUN);
}

pid_t lock_command_start(const struct lock *lock, pid_t keeper, char **words,
                         const sigset_t *mask) {
    bool is_foreground = tcgetpgrp(STDIN_FILENO) == getpgrp();
    pid_t process;

    set_environment(lock);
    process = fork();
    if (process == 0)
        run(lock, keeper, words, mask, is_foreground);
    if (process > 0)
        setpgid(process, keeper); /* a signal for the group may come before it has run */
    return process;
}
