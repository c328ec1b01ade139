/*
 * A disk that fails, for a process that loads this before libc (LD_PRELOAD): while the file that
 * FAILING_DISK names exists, syncs of the raft log's files fail with EIO. While the file that
 * HANGING_DISK names exists, they hang, and with SLOW_DISK each takes 3 s. HANGING_STATE makes
 * syncs of the state's files hang. With COLD_STATE the page cache has nothing, and with
 * HANGING_VALUES it has nothing of the value files, whose reads hang. With UNREADABLE_LOG,
 * UNREADABLE_SYNCED, UNREADABLE_MANIFEST and UNREADABLE_VALUES, pread() fails with EIO in those
 * files, except in a stand-in's. With HANGING_REMOVAL, unlink() hangs for the log's files.
 *
 * With FAILING_DISK_KILLS="N PATH", the process is killed before its Nth sync or rmdir() below
 * PATH. With STOP_AT_FLOOR, it gets one SIGTERM while it syncs log/floor.
 *
 * The file that SYNC_DELAY names holds the milliseconds that each sync of the log takes longer.
 */
#undef _FILE_OFFSET_BITS
#undef _FORTIFY_SOURCE

#include <dlfcn.h>
#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include "../../support/store/fortified_calls.h"

static void count_step(const char *path) {
    const char *setting = getenv("FAILING_DISK_KILLS");
    static _Atomic long steps;
    char *below;
    long last;

    if (!setting)
        return;
    last = strtol(setting, &below, 10);
    if (strstr(path, below + 1) && ++steps == last)
        raise(SIGKILL);
}

int rmdir(const char *path) {
    int (*next)(const char *path) = (int (*)(const char *))dlsym(RTLD_NEXT, "rmdir");

    count_step(path);
    return next(path);
}

static bool is_affected(const char *path, const char *variable, const char *folder) {
    const char *switch_on = getenv(variable);

    return switch_on && access(switch_on, F_OK) == 0 && strstr(path, folder);
}

int unlink(const char *path) {
    int (*next)(const char *path) = (int (*)(const char *))dlsym(RTLD_NEXT, "unlink");

    while (is_affected(path, "HANGING_REMOVAL", "/log/log.0"))
        usleep(10000);
    return next(path);
}

static void delay_sync(const char *setting) {
    FILE *file = setting ? fopen(setting, "re") : NULL;
    char text[16];

    if (!file)
        return;
    if (fgets(text, sizeof text, file))
        usleep(1000 * strtoul(text, NULL, 10));
    fclose(file);
}

static int sync_or_fail(const char *name, int fd) {
    int (*next)(int fd) = (int (*)(int))dlsym(RTLD_NEXT, name);
    static int floors;
    char link[64], path[512] = "";

    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (readlink(link, path, sizeof path - 1) > 0)
        count_step(path);
    if (is_affected(path, "STOP_AT_FLOOR", "/log/floor") && ++floors == 1)
        raise(SIGTERM);
    while (is_affected(path, "HANGING_DISK", "/log/") ||
           is_affected(path, "HANGING_STATE", "/state"))
        usleep(10000);
    for (int i = 0; i < 300 && is_affected(path, "SLOW_DISK", "/log/"); i++)
        usleep(10000);
    if (strstr(path, "/log/"))
        delay_sync(getenv("SYNC_DELAY"));
    if (!is_affected(path, "FAILING_DISK", "/log/"))
        return next(fd);
    errno = EIO;
    return -1;
}

static bool file_is_affected(int fd, const char *variable, const char *folder) {
    char link[64], path[512] = "";

    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return getenv(variable) && readlink(link, path, sizeof path - 1) > 0 &&
           is_affected(path, variable, folder);
}

static bool is_unreadable(int fd, const char *variable, const char *folder) {
    return file_is_affected(fd, variable, folder) && !file_is_affected(fd, variable, "/stand-in/");
}

ssize_t pread64(int fd, void *data, size_t size, off64_t offset) {
    __typeof__(pread64) *next = (__typeof__(pread64) *)dlsym(RTLD_NEXT, "pread64");

    while (file_is_affected(fd, "HANGING_VALUES", ".values"))
        usleep(10000);
    if (!is_unreadable(fd, "UNREADABLE_LOG", "/log/") &&
        !is_unreadable(fd, "UNREADABLE_SYNCED", "/log/synced") &&
        !is_unreadable(fd, "UNREADABLE_MANIFEST", "/manifest") &&
        !is_unreadable(fd, "UNREADABLE_VALUES", ".values"))
        return next(fd, data, size, offset);
    errno = EIO;
    return -1;
}

ssize_t preadv64v2(int fd, const struct iovec *parts, int count, off64_t offset, int flags) {
    __typeof__(preadv64v2) *next = (__typeof__(preadv64v2) *)dlsym(RTLD_NEXT, "preadv64v2");

    if (!file_is_affected(fd, "COLD_STATE", "/state") &&
        !is_unreadable(fd, "UNREADABLE_VALUES", ".values") &&
        !file_is_affected(fd, "HANGING_VALUES", ".values"))
        return next(fd, parts, count, offset, flags);
    errno = EAGAIN;
    return -1;
}

int fsync(int fd) {
    return sync_or_fail("fsync", fd);
}

int fdatasync(int fd) {
    return sync_or_fail("fdatasync", fd);
}
