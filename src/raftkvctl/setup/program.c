#include "raftkvctl/setup/program.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/without_const.h"

/* Executes the program in the child process. The program's standard output is discarded, because it
 * contains advice that is meant for people who run the program by hand. */
static _Noreturn void execute(const char *const *words, const struct stat *owned) {
    bool switches = owned && geteuid() == 0 && owned->st_uid != 0;
    int null = open("/dev/null", O_WRONLY | O_CLOEXEC);

    if (null >= 0 && dup2(null, STDOUT_FILENO) >= 0 &&
        (!switches ||
         (owner_take_groups(owned) == 0 && setgid(getegid()) == 0 && setuid(owned->st_uid) == 0)) &&
        prctl(PR_SET_PDEATHSIG, SIGKILL) == 0)
        execvp(words[0], without_const(words));
    dprintf(STDERR_FILENO, "raftkvctl: %s: %s\n", words[0], strerror(errno));
    _exit(EXIT_FAILURE);
}

int program_run(struct task *task, const char *const *words, const struct stat *owned) {
    int status;
    pid_t child;

    fflush(NULL);
    child = fork();
    if (child == 0)
        execute(words, owned);
    if (child < 0 || TEMP_FAILURE_RETRY(waitpid(child, &status, 0)) < 0)
        return task_fail_errno(task, words[0]);
    if (status == 0)
        return 0;
    /* raftkvd has said what it has left out. */
    if (strcmp(strrchr(words[0], '/') ?: "", "/raftkvd") == 0 &&
        status == W_EXITCODE(EXIT_STATUS_INCOMPLETE, 0)) {
        notice_has_shortfall = true;
        return 0;
    }
    failure_set(&task->failure, ERROR_INTERNAL, "\"%s %s\" %s.", words[0], words[1],
                WIFSIGNALED(status) ? "was killed" : "has failed");
    return -EIO;
}

int program_find_daemon(struct task *task, char **ret) {
    _cleanup_free_ char *self = realpath("/proc/self/exe", NULL), *places = NULL;
    const char *own = self ? dirname(self) : "/usr/bin";

    places = xasprintf("%s:%s/../sbin:%s", own, own, getenv("PATH") ?: "");
    for (char *rest = places, *place; (place = strsep(&rest, ":"));) {
        _cleanup_free_ char *path = xasprintf("%s/raftkvd", place);

        if (*place && access(path, X_OK) == 0) {
            *ret = TAKE(path);
            return 0;
        }
    }
    return failure_set(
        &task->failure, ERROR_NOT_FOUND,
        "raftkvd is neither next to raftkvctl nor in $PATH, so nothing was changed.");
}
