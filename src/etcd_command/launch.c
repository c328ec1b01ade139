#include "etcd_command/launch.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"

/* The configuration is stored in a memfd. Its descriptor stays open for the life of the node, which
 * reads the file again at a reload. */
int launch_prepare(struct launch *ret, const struct translation *translation,
                   struct failure *failure) {
    _cleanup_free_ char *text = translation_format(translation);
    struct failure first = {0};
    int fd = memfd_create("raftkv.conf", 0), r;

    if (fd < 0 || dprintf(fd, "%s", text) < 0)
        return failure_set(failure, ERROR_INTERNAL, "Cannot store the configuration: %s.",
                           strerror(errno));
    snprintf(ret->file, sizeof ret->file, "/proc/self/fd/%d", fd);
    if (access(ret->file, F_OK) < 0)
        return failure_set(failure, ERROR_INTERNAL, "Cannot access %s: %s. Is /proc mounted?",
                           ret->file, strerror(errno));
    r = options_load(&ret->options, NULL, ret->file, config_keep_first_error, &first);
    if (first.code != ERROR_OK) /* omit the file and line: the user has never seen that file */
        failure_set(failure, first.code, "The settings give an invalid raftkv.conf(5)%s.",
                    strstr(first.message, ": "));
    return r;
}

static bool is_journal(const char *output) {
    return strcmp(output, "default") == 0 || strcmp(output, "systemd/journal") == 0;
}

static bool is_file(const char *output) {
    return !is_journal(output) && strcmp(output, "stderr") != 0 && strcmp(output, "stdout") != 0;
}

int launch_redirect_log(struct settings *settings, struct failure *failure) {
    _cleanup_free_ char *list = xstrdup(settings_text(settings, "log-outputs"));
    _cleanup_close_ int fd = -1;
    const char *chosen = NULL;
    size_t count = 0;

    for (char *rest = list, *output; (output = list_next(&rest)); count++)
        if (!chosen || (is_file(output) && !is_file(chosen)))
            chosen = output;
    if (count > 1)
        settings_remark(settings, "log-outputs", "raftkv has one log; %s is used.", chosen);
    if (!chosen || is_journal(chosen))
        return 0;
    unsetenv("JOURNAL_STREAM");
    if (strcmp(chosen, "stderr") == 0)
        return 0;
    fd = is_file(chosen) ? open(chosen, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640)
                         : fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    if (fd < 0 || dup2(fd, STDERR_FILENO) < 0)
        return settings_refuse(settings, "log-outputs", failure, "cannot open %.200s: %s.", chosen,
                               strerror(errno));
    return 0;
}

/* Returns the path (malloc'd) of the raftkvd next to this program, or else of the installed one.
 * The fallback is needed because installers copy this program elsewhere as `etcd`. */
static char *find_daemon(void) {
    _cleanup_free_ char *self = realpath("/proc/self/exe", NULL);
    _cleanup_free_ char *neighbour = self ? xasprintf("%s/raftkvd", dirname(self)) : NULL;

    return neighbour && access(neighbour, X_OK) == 0 ? TAKE(neighbour) : xstrdup(DAEMON_PATH);
}

int launch_recover(const struct launch *launch, struct failure *failure) {
    _cleanup_free_ char *daemon = find_daemon(), *config = xasprintf("--config=%s", launch->file);
    char recover[] = "--recover", yes[] = "--yes";
    int status = 0;
    pid_t pid;
    int error = posix_spawn(&pid, daemon, NULL, NULL,
                            (char *[]){daemon, config, recover, yes, NULL}, environ);

    if (error == 0 && waitpid(pid, &status, 0) < 0)
        error = errno;
    if (error != 0)
        return failure_set(failure, ERROR_INTERNAL, "Cannot run %s: %s.", daemon, strerror(error));
    if (status != 0)
        return failure_set(failure, ERROR_INTERNAL,
                           "No new cluster was created: raftkvd --recover has failed.");
    return 0;
}

int launch_node(const struct launch *launch, const char *option, struct failure *failure) {
    _cleanup_free_ char *daemon = find_daemon(), *config = xasprintf("--config=%s", launch->file);

    execl(daemon, daemon, config, "--bus=none", option, (char *)NULL);
    return failure_set(failure, ERROR_INTERNAL, "Cannot run %s: %s.", daemon, strerror(errno));
}
