#include "raftkvctl/pull/hooks.h"

#include <errno.h>
#include <inttypes.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/without_const.h"
#include "raftkvctl/pull/starting_services.h"

struct hook_run {
    const struct pull_hooks *hooks;
    uint64_t revision;
    struct prepare_options options;
};

/* ---- the mount namespace ---- */

static int write_setting(const char *path, const char *text) {
    _cleanup_close_ int fd = open(path, O_WRONLY | O_CLOEXEC);

    return fd < 0 ? -errno : fd_write(fd, text_bytes(text));
}

/* Enters a user namespace in which the process keeps its user and group; see user_namespaces(7). */
static int enter_user_namespace(void) {
    _cleanup_free_ char *user = xasprintf("%u %u 1", geteuid(), geteuid());
    _cleanup_free_ char *group = xasprintf("%u %u 1", getegid(), getegid());
    int r;

    if (unshare(CLONE_NEWUSER) < 0)
        return -errno;
    r = write_setting("/proc/self/uid_map", user);
    if (r < 0)
        return r;
    r = write_setting("/proc/self/setgroups", "deny");
    if (r < 0)
        return r;
    return write_setting("/proc/self/gid_map", group);
}

/* Bind-mounts the current directory at `path`, in a mount namespace that only this process and its
 * children see. An ordinary user needs a user namespace for that. Root does without one, because
 * inside it root could not open the files of other users. */
static int mount_privately(const char *path) {
    int r = geteuid() == 0 ? 0 : enter_user_namespace();

    if (r < 0)
        return r;
    if (unshare(CLONE_NEWNS) < 0 || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) < 0 ||
        mount(".", path, NULL, MS_BIND, NULL) < 0 || chdir(path) < 0)
        return -errno;
    return 0;
}

/* Tries mount_privately() in a child process. Returns 0 or a positive errno. */
static int try_namespace(const char *path, int work) {
    pid_t child;
    int status;

    signal(SIGCHLD, SIG_DFL);
    child = fork();
    if (child == 0)
        _exit(fchdir(work) < 0 ? errno : -mount_privately(path));
    if (child < 0 || TEMP_FAILURE_RETRY(waitpid(child, &status, 0)) < 0)
        return errno;
    /* The child dies from a signal if a seccomp filter forbids one of its system calls. */
    return WIFEXITED(status) ? WEXITSTATUS(status) : EPERM;
}

int pull_hooks_probe(struct pull_hooks *hooks, int work, struct failure *failure) {
    int error = hooks->prepare ? try_namespace(hooks->directory, work) : 0;

    hooks->has_namespace = error == 0;
    if (error == 0 || hooks->invocation->arguments->prepare_is_relative)
        return 0;
    return failure_set(failure, ERROR_UNSUPPORTED,
                       "No private mount namespace is available (%s), so --prepare would check the "
                       "old files at %.300s. Make it check those in its working directory, and add "
                       "--prepare-is-relative, or PREPARE_IS_RELATIVE=yes for a unit.",
                       strerror(error), hooks->directory);
}

/* ---- running ---- */

static int set_environment(const void *data) {
    const struct hook_run *run = data;
    _cleanup_free_ char *revision = xasprintf("%" PRIu64, run->revision);

    unsetenv("NOTIFY_SOCKET");
    return setenv("RAFTKV_REVISION", revision, true) < 0 ? -errno : 0;
}

static int enter_candidate(const void *data) {
    const struct hook_run *run = data;
    int r = set_environment(run);

    if (r < 0)
        return r;
    umask(run->options.umask);
    if (fchdir(run->options.candidate) < 0)
        return -errno;
    return run->hooks->has_namespace ? mount_privately(run->hooks->directory) : 0;
}

static int run_hook(const char *name, const char *limit_option, const struct job_command *command,
                    struct job_outcome *outcome, struct failure *failure) {
    _cleanup_free_ char *result = NULL;
    int r = job_command_run(command, outcome);

    if (r < 0)
        return failure_set(failure, ERROR_INTERNAL, "%s cannot be started: %s: %s.", name,
                           command->words[0], strerror(-r));
    if (outcome->timed_out)
        return failure_set(failure, ERROR_TIMEOUT,
                           "%s did not finish within %g s (--%s=), and was killed.", name,
                           (double)command->timeout_ms / 1000, limit_option);
    if (outcome->wait_status == 0)
        return 0;
    result = job_outcome_describe(outcome);
    return failure_set(failure, ERROR_INTERNAL, "%s %s.", name, result);
}

int pull_hooks_prepare(const struct pull_hooks *hooks, uint64_t revision,
                       struct prepare_options options, struct job_outcome *outcome,
                       struct failure *failure) {
    _cleanup_close_ int input = open("/dev/null", O_RDONLY | O_CLOEXEC);
    const struct job_command command = {
        .words = (char *[]){"/bin/sh", "-c", without_const(hooks->prepare), NULL},
        .input = input,
        .mask = hooks->mask,
        .timeout_ms = hooks->invocation->arguments->timeout_ms,
        .kill_descendants = true, /* no leftover process may change the checked files */
        .captures_output = true,
        .background = hooks->background,
        .set_up = enter_candidate,
        .data = &(struct hook_run){hooks, revision, options},
    };

    return run_hook("--prepare", "timeout", &command, outcome, failure);
}

static int run_command_once(const struct pull_hooks *hooks, uint64_t revision,
                            struct job_outcome *outcome, struct failure *failure) {
    const struct job_command command = {
        .words = hooks->command,
        .input = -1,
        .mask = hooks->mask,
        .timeout_ms = hooks->command_timeout_ms,
        .captures_output = hooks->command_timeout_ms > 0,
        .echoes_output = true,
        .shares_output = hooks->shares_output,
        .background = hooks->background,
        .set_up = set_environment,
        .data = &(struct hook_run){.hooks = hooks, .revision = revision},
    };

    return run_hook("The command", "command-timeout", &command, outcome, failure);
}

/* Waits for services that are starting, and then runs the user's command. The wait is limited,
 * because a service whose start hangs may need the command in order to recover. */
int pull_hooks_run_command(const struct pull_hooks *hooks, uint64_t revision,
                           struct job_outcome *outcome, struct failure *failure) {
    struct starting_services services;
    bool was_early = false;
    int r;

    if (!hooks->command)
        return 0;
    starting_services_find(&services, hooks->command);
    starting_services_wait(&services, hooks->invocation->arguments->timeout_ms, hooks->background);
    r = run_command_once(hooks, revision, outcome, failure);
    for (size_t i = 0; r == 0 && i < services.count; i++) {
        enum start_state state = starting_service_state(&services.list[i]);

        if (state == START_RUNNING)
            return failure_set(failure, ERROR_TIMEOUT,
                               "The command may have had no effect, because %s is still starting "
                               "after --timeout=.",
                               services.list[i].name);
        was_early |= state == START_FINISHED;
    }
    return was_early ? run_command_once(hooks, revision, outcome, failure) : r;
}
