/*
 * Preloaded into raftkvctl pull. Its calls that change files are counted from 1.
 *
 *   PULL_KILL_AT=N    it is killed before call N
 *   PULL_FULL_AT=N    from call N on, the disk is full
 *   PULL_TRACE=PATH   each call is appended there, with the inode that it changes or syncs
 *   PULL_DEFECT=NAME  it behaves as a careless implementation would, which the tests must notice
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

static long calls, kill_at, full_at;
static const char *defect = "";
static int trace = -1;

__attribute__((constructor)) static void start(void) {
    const char *path = getenv("PULL_TRACE");

    if (strcmp(program_invocation_short_name, "raftkvctl") != 0)
        return;
    unsetenv("LD_PRELOAD");
    kill_at = strtol(getenv("PULL_KILL_AT") ?: "0", NULL, 10);
    full_at = strtol(getenv("PULL_FULL_AT") ?: "0", NULL, 10);
    defect = getenv("PULL_DEFECT") ?: "";
    if (path)
        trace = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
}

static bool has_defect(const char *name) {
    return strcmp(defect, name) == 0;
}

/* Counts a call. Returns false, and sets errno, if the disk is full. */
static bool enter(const char *kind, int fd) {
    struct stat status;

    if (fd <= STDERR_FILENO || fstat(fd, &status) < 0 || status.st_nlink == 0 ||
        !(S_ISREG(status.st_mode) || S_ISDIR(status.st_mode)))
        return true;
    if (++calls == kill_at)
        raise(SIGKILL);
    if (trace >= 0)
        dprintf(trace, "%s %llu\n", kind, (unsigned long long)status.st_ino);
    errno = ENOSPC;
    return full_at == 0 || calls < full_at;
}

ssize_t write(int fd, const void *data, size_t size) {
    if (enter("change", fd))
        return syscall(SYS_write, fd, data, size);
    if (!has_defect("write-error-ignored"))
        return -1;
    full_at = 0;
    return (ssize_t)size;
}

int fsync(int fd) {
    if (has_defect("not-synced"))
        return 0;
    return enter("sync", fd) ? (int)syscall(SYS_fsync, fd) : -1;
}

int syncfs(int fd) {
    return enter("sync-all", fd) ? (int)syscall(SYS_syncfs, fd) : -1;
}

int mkdirat(int at, const char *path, mode_t mode) {
    if (faccessat(at, path, F_OK, 0) < 0 && !enter("change", at))
        return -1;
    return (int)syscall(SYS_mkdirat, at, path, mode);
}

int unlinkat(int at, const char *path, int flags) {
    enter("change", at);
    return (int)syscall(SYS_unlinkat, at, path, flags);
}

int renameat(int from_at, const char *from, int at, const char *to) {
    enter("change", at);
    if (has_defect("command-forgotten") && strcmp(to, "installed") == 0)
        to = "current";
    if (has_defect("command-forgotten") && strcmp(from, "installed") == 0)
        return 0;
    return (int)syscall(SYS_renameat2, from_at, from, at, to, 0);
}

int renameat2(int from_at, const char *from, int at, const char *to, unsigned flags) {
    enter("switch", at);
    if (!has_defect("two-renames"))
        return (int)syscall(SYS_renameat2, from_at, from, at, to, flags);
    if (renameat(at, to, from_at, "old") < 0 || fsync(at) < 0 ||
        renameat(from_at, from, at, to) < 0)
        return -1;
    return (int)syscall(SYS_renameat2, from_at, "old", from_at, from, 0);
}

pid_t waitpid(pid_t pid, int *status, int options) {
    pid_t child = wait4(pid, status, options, NULL);

    if (status && has_defect("check-ignored") && child > 0 && WEXITSTATUS(*status) == 1)
        *status = 0;
    return child;
}
