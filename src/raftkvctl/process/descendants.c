#include "raftkvctl/process/descendants.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"

/* Fields of proc_pid_stat(5). */
enum { STAT_PARENT = 4, STAT_GROUP = 5, STAT_SESSION = 6, STAT_THREADS = 20, STAT_START = 22 };

enum { KILL_PAUSE_MAX_MS = 128 };

struct process {
    pid_t pid, parent, group, session;
    uint64_t start; /* clock ticks since boot */
    bool busy, stopped, dead;
};

static bool process_read(pid_t pid, struct process *ret) {
    _cleanup_free_ char *path = xasprintf("/proc/%d/stat", (int)pid);
    _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
    long long fields[STAT_START + 1];
    char text[1024] = "", *at, state;

    if (fd < 0 || read(fd, text, sizeof text - 1) <= 0)
        return false;
    at = strrchr(text, ')'); /* the process name, which ends here, may contain any character */
    if (!at || strlen(at) < 3)
        return false;
    state = at[2];
    at += 3;
    for (int i = STAT_PARENT; i <= STAT_START; i++)
        fields[i] = strtoll(at, &at, 10);
    *ret = (struct process){
        .pid = pid,
        .parent = (pid_t)fields[STAT_PARENT],
        .group = (pid_t)fields[STAT_GROUP],
        .session = (pid_t)fields[STAT_SESSION],
        .start = (uint64_t)fields[STAT_START],
        .busy = state == 'R' || state == 'D',
        .stopped = state == 'T',
        /* A process whose main thread is a zombie may still have other threads running. */
        .dead = state == 'Z' && fields[STAT_THREADS] <= 1,
    };
    return true;
}

bool descendants_are_visible(void) {
    char self[16] = "";

    return readlink("/proc/self", self, sizeof self - 1) > 0 && strtol(self, NULL, 10) == getpid();
}

bool process_is_stopped(pid_t pid) {
    struct process process;

    return descendants_are_visible() && process_read(pid, &process) && process.stopped;
}

static bool is_older_child(const struct descendants *which, const struct process *process) {
    uint64_t since = which->since_ms * (uint64_t)sysconf(_SC_CLK_TCK) / 1000;

    return process->parent == which->root &&
           (process->start < since || (process->start == since && process->pid < which->first));
}

/* Lists the processes that may be descendants, and returns their number. It has to scan all of
 * /proc, because /proc/PID/task/TID/children is an optional feature of the kernel. */
static size_t read_candidates(const struct descendants *which, struct process **ret) {
    _cleanup_closedir_ DIR *directory = descendants_are_visible() ? opendir("/proc") : NULL;
    struct process *list = NULL, process;
    const struct dirent *entry;
    size_t count = 0, capacity = 0;

    while (directory && (entry = readdir(directory))) {
        pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);

        if (pid <= 0 || !process_read(pid, &process) || is_older_child(which, &process))
            continue;
        if (count == capacity) {
            capacity = 2 * capacity + 256;
            list = xrealloc(list, capacity * sizeof *list);
        }
        list[count++] = process;
    }
    *ret = list;
    return count;
}

/* list[0..found) holds the processes found so far. Moves the children of `parent` from the rest of
 * the list to the end of that part, and returns the part's new length. */
static size_t gather_children(struct process *list, size_t count, size_t found, pid_t parent) {
    for (size_t i = found; i < count; i++) {
        const struct process process = list[i];

        if (process.parent != parent)
            continue;
        list[i] = list[found];
        list[found++] = process;
    }
    return found;
}

static bool is_selected(const struct descendants *which, const struct process *process) {
    return !process->dead && process->pid != which->except_process &&
           (which->only_group == 0 || process->group == which->only_group) &&
           (which->only_session == 0 || process->session == which->only_session) &&
           (!which->only_busy || process->busy) &&
           (which->except_group == 0 || process->group != which->except_group);
}

size_t descendants_signal(struct descendants which, int number) {
    _cleanup_free_ struct process *list = NULL;
    size_t count = read_candidates(&which, &list), signalled = 0;
    size_t found = gather_children(list, count, 0, which.root);

    for (size_t i = 0; i < found; i++) {
        if (is_selected(&which, &list[i]) && kill(list[i].pid, number) == 0)
            signalled++;
        found = gather_children(list, count, found, list[i].pid);
    }
    return signalled;
}

void descendants_kill(struct descendants which) {
    int pause_ms = 1;

    /* Stop only after two passes in a row have found no process. A single pass can miss a process
     * whose parent exits meanwhile. */
    for (int empty = 0; empty < 2;) {
        empty = descendants_signal(which, SIGKILL) > 0 ? 0 : empty + 1;
        poll(NULL, 0, pause_ms);
        if (pause_ms < KILL_PAUSE_MAX_MS)
            pause_ms *= 2;
    }
}
