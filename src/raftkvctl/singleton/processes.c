/*
 * A kill must spare the unit's stop commands, which may have to undo something. So it cannot use
 * systemd's KillUnit with "all", or cgroup.kill: both would also hit an ExecStopPost= that has just
 * started. Asking systemd first whether a stop command runs would not help. One could start right
 * after the answer, and the unit's workers can still be running beside it.
 *
 * The processes are therefore killed one by one. A process that systemd is still setting up is
 * spared too, because it may become a stop command. So are the descendants of a spared process.
 */
#include "raftkvctl/singleton/processes.h"

#include <glob.h>
#include <signal.h>
#include <systemd/sd-login.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/shortage.h"
#include "base/starts_with.h"
#include "raftkvctl/singleton/run_files.h"

#define CGROUPS "/sys/fs/cgroup"
#define SESSIONS CGROUPS "/user.slice/user-*.slice/session-*.scope"
#define _cleanup_buffer_ _cleanup_(buffer_deinit)

enum {
    FILE_MAX = 16 << 20,
    ENVIRONMENT_MAX = 16 << 10, /* enough, because systemd's own variables come first */
    STAT_PARENT = 4,            /* fields of /proc/PID/stat */
    STAT_START = 22,
    CLOCK_TICK_MS = 10,
};

struct pids {
    pid_t *of;
    size_t count;
};

static void pids_deinit(struct pids *pids) {
    free(pids->of);
}

/* ---- one process ---- */

/* Returns the field `number` of /proc/PID/stat, or 0 if the process is gone. */
static uint64_t stat_field(pid_t pid, int number) {
    _cleanup_free_ char *path = xasprintf("/proc/%d/stat", pid);
    _cleanup_buffer_ struct buffer text = BUFFER_NULL;
    const char *at =
        file_load(path, 0, FILE_MAX, &text) < 0 ? NULL : strrchr((char *)text.data, ')');

    for (int field = 2; at && field < number; field++)
        at = strchr(at + 1, ' ');
    return at ? strtoull(at, NULL, 10) : 0;
}

/* Returns the time at which the process started, on the clock of loop_now(), rounded up. */
static uint64_t started_at(pid_t pid) {
    return (stat_field(pid, STAT_START) + 1) * CLOCK_TICK_MS;
}

struct environment {
    char text[ENVIRONMENT_MAX + 1];
    ssize_t size;
};

/* Reads the process's environment with a single read(), because a second one gets nothing if the
 * process has called execve(). */
static void environment_read(pid_t pid, struct environment *ret) {
    _cleanup_free_ char *path = xasprintf("/proc/%d/environ", pid);
    _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = fd < 0 ? 0 : read(fd, ret->text, ENVIRONMENT_MAX);

    ret->size = size < 0 ? 0 : size;
    ret->text[ret->size] = '\0';
}

/* Returns the value of a variable, or NULL if it is not set. `name` must end with "=". */
static const char *environment_get(const struct environment *environment, const char *name) {
    const char *end = environment->text + environment->size;

    for (const char *at = environment->text; at < end; at += strlen(at) + 1)
        if (starts_with(at, name))
            return at + strlen(name);
    return NULL;
}

/* Whether systemd has forked the process, but has not yet executed the unit's command in it. */
static bool is_being_set_up(pid_t pid) {
    _cleanup_free_ char *path = xasprintf("/proc/%d/exe", pid);
    char program[256] = "";

    if (readlink(path, program, sizeof program - 1) < 0)
        return false;
    program[strcspn(program, " ")] = '\0'; /* " (deleted)" follows after an upgrade */
    return strcmp(basename(program), "systemd") == 0 ||
           strcmp(basename(program), "systemd-executor") == 0;
}

/*
 * Whether the process runs ExecStop= or ExecStopPost=. Only those get $SERVICE_RESULT; see
 * systemd.exec(5). Asking systemd for the unit's state instead would be a race, because killing the
 * service makes systemd start ExecStopPost=.
 */
static bool is_stop_command(pid_t pid, uint64_t since) {
    struct environment environment;

    if (is_being_set_up(pid))
        return true;
    environment_read(pid, &environment);
    if (environment.size == 0) /* during execve(), or after "env -i" */
        return started_at(pid) >= since;
    return environment_get(&environment, "SERVICE_RESULT=") != NULL;
}

/* ---- finding them ---- */

static void add_cgroup(struct pids *pids, const char *cgroup) {
    _cleanup_free_ char *path = xasprintf("%s/cgroup.procs", cgroup);
    _cleanup_buffer_ struct buffer text = BUFFER_NULL;
    _cleanup_closedir_ DIR *directory = opendir(cgroup);
    const struct dirent *entry;
    char *rest = NULL;

    if (!directory || file_load(path, 0, FILE_MAX, &text) < 0)
        return;
    pids->of = xrealloc(pids->of, (pids->count + text.size / 2 + 1) * sizeof *pids->of);
    for (char *line = strtok_r((char *)text.data, "\n", &rest); line;
         line = strtok_r(NULL, "\n", &rest)) {
        pid_t pid = (pid_t)strtol(line, NULL, 10);

        if (pid > 1) /* processes of another PID namespace are listed as 0 */
            pids->of[pids->count++] = pid;
    }
    while ((entry = readdir(directory))) {
        _cleanup_free_ char *child = NULL;

        if (entry->d_type != DT_DIR || strcmp(entry->d_name, ".") == 0 ||
            strcmp(entry->d_name, "..") == 0)
            continue;
        child = xasprintf("%s/%s", cgroup, entry->d_name);
        add_cgroup(pids, child);
    }
}

/* Whether the login session at `cgroup` has a process whose $RAFTKV_LOCK_KEY is `key`. The process
 * must also have $INVOCATION_ID, which marks it as coming from a service. That excludes a shell in
 * which an administrator has set the lock's variables. */
static bool session_has_key(const char *cgroup, const char *key) {
    _cleanup_(pids_deinit) struct pids pids = {0};

    add_cgroup(&pids, cgroup);
    for (size_t i = 0; i < pids.count; i++) {
        struct environment environment;

        environment_read(pids.of[i], &environment);
        if (environment_get(&environment, "INVOCATION_ID=") &&
            strcmp(environment_get(&environment, "RAFTKV_LOCK_KEY=") ?: "", key) == 0)
            return true;
    }
    return false;
}

/* Adds the processes of the login sessions that the unit has opened. pam_systemd moves a process
 * out of its unit's cgroup, but the process keeps its environment variables, which identify the
 * unit. */
static void add_sessions(struct pids *pids, const struct manager *manager) {
    _cleanup_free_ char *key = variables_load_key(manager->units[0].name);
    _cleanup_(globfree) glob_t sessions = {0};

    if (!key || glob(SESSIONS, GLOB_NOSORT, NULL, &sessions) != 0)
        return;
    for (size_t i = 0; i < sessions.gl_pathc; i++)
        if (session_has_key(sessions.gl_pathv[i], key))
            add_cgroup(pids, sessions.gl_pathv[i]);
}

static bool has_known_session(const struct manager *manager) {
    _cleanup_(pids_deinit) struct pids pids = {0};

    add_sessions(&pids, manager);
    return pids.count > 0;
}

/* Returns a descriptor or a negative errno. */
static int open_in_cgroup(const struct unit *unit, const char *name, int flags) {
    _cleanup_free_ char *path = xasprintf(CGROUPS "%s/%s", unit->state.cgroup, name);
    int fd;

    if (!*unit->state.cgroup)
        return -ENOENT;
    fd = open(path, flags | O_CLOEXEC);
    return fd < 0 ? -errno : fd;
}

bool processes_are_visible(void) {
    return path_exists(CGROUPS "/cgroup.controllers");
}

bool processes_exist(const struct manager *manager) {
    for (size_t i = 0; i < manager->count; i++) {
        _cleanup_close_ int fd = open_in_cgroup(&manager->units[i], "cgroup.events", O_RDONLY);
        char events[256] = "";

        if (is_shortage(fd))
            return true; /* the answer is unknown, so the lock must not be released */
        if (fd >= 0 && read(fd, events, sizeof events - 1) > 0 && strstr(events, "populated 1"))
            return true;
    }
    return has_known_session(manager);
}

/* Whether the process is in a session that su or runuser has opened for an unknown service. Those
 * programs open a session only if their caller has none, as in a service. */
static bool is_in_session_of_unknown_service(pid_t pid) {
    _cleanup_free_ char *session = NULL, *service = NULL;
    struct environment environment;

    if (sd_pid_get_session(pid, &session) < 0 || sd_session_get_service(session, &service) < 0)
        return false;
    environment_read(pid, &environment);
    return !environment_get(&environment, "INVOCATION_ID=") &&
           (starts_with(service, "su") || starts_with(service, "runuser"));
}

bool processes_have_session(const struct manager *manager, uint64_t from, uint64_t to) {
    _cleanup_(globfree) glob_t sessions = {0};

    if (glob(SESSIONS, GLOB_NOSORT, NULL, &sessions) != 0)
        return false;
    for (size_t i = 0; i < sessions.gl_pathc; i++) {
        _cleanup_(pids_deinit) struct pids pids = {0};

        /* The processes are listed in the order in which they have entered the session. */
        add_cgroup(&pids, sessions.gl_pathv[i]);
        if (pids.count > 0 && started_at(pids.of[0]) >= from && started_at(pids.of[0]) <= to &&
            is_in_session_of_unknown_service(pids.of[0]))
            return true;
    }
    return has_known_session(manager);
}

/* ---- killing them ---- */

static int compare_pids(const void *a, const void *b) {
    return *(const pid_t *)a - *(const pid_t *)b;
}

/* Returns the oldest ancestor of `pid` within the sorted list `pids`, or `pid` itself. */
static pid_t root_of(const struct pids *pids, pid_t pid) {
    for (size_t depth = 0; depth < pids->count; depth++) {
        pid_t parent = (pid_t)stat_field(pid, STAT_PARENT);

        if (!bsearch(&parent, pids->of, pids->count, sizeof parent, compare_pids))
            break;
        pid = parent;
    }
    return pid;
}

static void kill_cgroups(const struct manager *manager) {
    for (size_t i = 0; i < manager->count; i++) {
        _cleanup_close_ int fd = open_in_cgroup(&manager->units[i], "cgroup.kill", O_WRONLY);

        if (fd >= 0)
            (void)fd_write(fd, text_bytes("1"));
    }
}

struct kill_result processes_kill(const struct manager *manager, const struct mercy *mercy) {
    const struct unit_state *service = &manager_service(manager)->state;
    _cleanup_free_ char *cgroup = xasprintf(CGROUPS "%s", service->cgroup);
    _cleanup_(pids_deinit) struct pids pids = {0}, victims = {0};
    struct kill_result result = {0};

    if (*service->cgroup)
        add_cgroup(&pids, cgroup);
    add_sessions(&pids, manager);
    if (!mercy)
        kill_cgroups(manager);
    if (pids.count == 0)
        return result;
    qsort(pids.of, pids.count, sizeof *pids.of, compare_pids);
    /* Choose all victims before killing any, because killing a process gives its children a new
     * parent. */
    victims.of = xcalloc(pids.count, sizeof *victims.of);
    for (size_t i = 0; i < pids.count; i++) {
        pid_t root = root_of(&pids, pids.of[i]);

        if (mercy && root != mercy->except && root != (pid_t)service->main_pid &&
            is_stop_command(root, mercy->since))
            result.spared = root;
        else
            victims.of[victims.count++] = pids.of[i];
    }
    for (size_t i = 0; i < victims.count; i++) {
        result.killed += kill(victims.of[i], SIGKILL) == 0;
        result.includes_main |= victims.of[i] == (pid_t)service->main_pid;
    }
    return result;
}
