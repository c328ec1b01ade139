#include "raftkvctl/edit/editor.h"

#include <errno.h>
#include <stdcountof.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/memory.h"
#include "raftkvctl/process/user_program.h"

static const char *chosen_editor(void) {
    return environment_value("VISUAL") ?: environment_value("EDITOR");
}

bool editor_is_chosen(void) {
    return chosen_editor();
}

static int start(const struct user_program *program, pid_t *ret, struct failure *failure) {
    const char *chosen = chosen_editor();
    const int r = chosen ? user_program_start(program, chosen, ret)
                         : user_program_start_any(
                               program, (const char *[]){"editor", "nano", "vim", "vi", NULL}, ret);

    if (r < 0)
        failure_set(failure, ERROR_INTERNAL,
                    "Cannot run the editor \"%.100s\": %s. Set VISUAL or EDITOR to another one.",
                    chosen ?: "editor", user_program_error(r));
    return r;
}

/* The signals that end the process, unless it ignores them, and SIGCHLD. */
static sigset_t awaited_signals(void) {
    static const int numbers[] = {SIGINT, SIGQUIT, SIGTERM, SIGHUP};
    struct sigaction action;
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGCHLD);
    for (size_t i = 0; i < countof(numbers); i++)
        if (sigaction(numbers[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN)
            sigaddset(&set, numbers[i]);
    return set;
}

/* Returns the editor's status from waitpid(). Leaves none of the signals pending. */
static int await(pid_t editor, const sigset_t *signals, int *ret_signal) {
    int wait_status = W_EXITCODE(0, SIGKILL);

    for (bool runs = true;;) {
        const int number = sigtimedwait(signals, NULL, runs ? NULL : &(struct timespec){0});

        if (number < 0 && !runs)
            return wait_status;
        if (number == SIGTERM || number == SIGHUP) {
            *ret_signal = number;
            if (runs)
                kill(editor, number);
        }
        runs = runs && waitpid(editor, &wait_status, WNOHANG) == 0;
    }
}

int editor_run(const char *path, int *ret_signal, struct failure *failure) {
    const sigset_t signals = awaited_signals();
    /* The editor's screen must not get into a pipe that expects the result. */
    struct user_program program = {.argument = path,
                                   .input = STDIN_FILENO,
                                   .output = isatty(STDOUT_FILENO) ? STDOUT_FILENO : STDERR_FILENO};
    int r, wait_status = 0;
    pid_t editor;

    *ret_signal = 0;
    sigprocmask(SIG_BLOCK, &signals, &program.mask);
    r = start(&program, &editor, failure);
    if (r == 0)
        wait_status = await(editor, &signals, ret_signal);
    sigprocmask(SIG_SETMASK, &program.mask, NULL);
    if (r < 0 || (wait_status == 0 && *ret_signal == 0))
        return r;
    if (*ret_signal != 0 || WIFSIGNALED(wait_status))
        failure_set(failure, ERROR_INTERNAL, "The editor was ended by a signal (%s).",
                    strsignal(*ret_signal ?: WTERMSIG(wait_status)));
    else
        failure_set(failure, ERROR_INTERNAL, "The editor exited with status %d.",
                    WEXITSTATUS(wait_status));
    return -ECANCELED;
}
