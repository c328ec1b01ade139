#include "raftkvctl/process/pager.h"

#include <errno.h>
#include <fcntl.h>
#include <stdcountof.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/environment.h"
#include "base/memory.h"
#include "raftkvctl/output/notice.h"
#include "raftkvctl/output/progress.h"
#include "raftkvctl/output/spooled_stream.h"
#include "raftkvctl/process/user_program.h"

enum { USUAL_ROWS = 24, USUAL_COLUMNS = 80 };

static struct {
    FILE *terminal, *errors; /* stdout and stderr as they were; `terminal` is NULL unless open */
    char *messages;          /* the contents of the replaced stderr */
    size_t messages_size;

    struct buffer held;
    struct winsize screen;
    size_t row, column; /* where the cursor would be after the held output */

    FILE *target; /* NULL while the output is held; then `terminal`, or a stream to `pipe` */
    FILE *pipe;
    /* These two are for the signal handler. */
    volatile sig_atomic_t input;
    volatile sig_atomic_t pid;
} pager;

static const char *chosen_pager(void) {
    return getenv("RAFTKV_PAGER") ?: getenv("PAGER");
}

/* A pager can run commands, which a user who may run only raftkvctl as root must not do. */
static bool has_borrowed_rights(void) {
    return environment_value("SUDO_UID") || environment_value("PKEXEC_UID") ||
           environment_value("DOAS_USER");
}

/* The pager owns the terminal until it exits, so the shell must not get it back earlier. */
static void on_signal(int number) {
    if (pager.pid > 0) {
        close(pager.input);
        if (number == SIGTERM || number == SIGHUP)
            kill(pager.pid, number);
        waitpid(pager.pid, NULL, 0);
    }
    signal(number, SIG_DFL);
    raise(number);
}

static void catch_signals(void) {
    static const int numbers[] = {SIGINT, SIGQUIT, SIGTERM, SIGHUP, SIGPIPE};
    struct sigaction action = {.sa_handler = on_signal}, old;

    sigfillset(&action.sa_mask);
    for (size_t i = 0; i < countof(numbers); i++)
        if (sigaction(numbers[i], NULL, &old) == 0 && old.sa_handler != SIG_IGN)
            sigaction(numbers[i], &action, NULL);
}

static int start_program(const struct user_program *program, pid_t *ret) {
    _cleanup_free_ char *chosen = xstrdup(chosen_pager() ?: "");

    setenv("LESS", getenv("RAFTKV_LESS") ?: "FRSXMK", true);
    setenv("LESSCHARSET", "utf-8", true);
    if (has_borrowed_rights()) {
        setenv("LESSSECURE", "1", true);
        return user_program_start(program, "less", ret);
    }
    if (*chosen) {
        int r = user_program_start(program, chosen, ret);

        if (r == 0)
            return 0;
        warning("Cannot run the pager \"%s\": %s.", chosen, user_program_error(r));
    }
    return user_program_start_any(program, (const char *[]){"less", "pager", "more", NULL}, ret);
}

/* Returns the stream to the pager, or the terminal if no pager can be started. */
static FILE *start(void) {
    struct user_program program = {.output = STDOUT_FILENO};
    int ends[2];
    sigset_t all;
    pid_t pid;

    progress_end();
    if (pipe2(ends, O_CLOEXEC) < 0)
        return pager.terminal;
    program.input = ends[0];
    catch_signals();
    /* The handler must know of the pager as soon as that runs. */
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &program.mask);
    if (start_program(&program, &pid) == 0) {
        pager.input = ends[1];
        pager.pid = pid;
    }
    sigprocmask(SIG_SETMASK, &program.mask, NULL);
    close(ends[0]);
    if (pager.pid == 0) {
        close(ends[1]);
        return pager.terminal;
    }
    progress_disable();
    pager.pipe = fdopen(ends[1], "w");
    check(pager.pipe);
    /* The history may discard the revision that the command reads, so it must not wait for the
     * user. */
    return spooled_stream_open(pager.pipe);
}

/* Returns whether the held output and these bytes leave no row for the shell's prompt. */
static bool fills_screen(const char *data, size_t size) {
    for (size_t i = 0; i < size && pager.row < pager.screen.ws_row; i++) {
        const bool is_continuation = ((uint8_t)data[i] & 0xc0) == 0x80;

        if (data[i] == '\n' || (!is_continuation && ++pager.column > pager.screen.ws_col)) {
            pager.row++;
            pager.column = data[i] != '\n';
        }
    }
    return pager.row >= pager.screen.ws_row;
}

static bool pass_on(struct bytes data) {
    return (data.size == 0 || fwrite(data.data, 1, data.size, pager.target) == data.size) &&
           fflush(pager.target) == 0;
}

static ssize_t on_write(void *, const char *data, size_t size) {
    if (!pager.errors) {
        pager.errors = stderr;
        stderr = open_memstream(&pager.messages, &pager.messages_size);
        check(stderr);
    }
    if (pager.target)
        return pass_on((struct bytes){(const uint8_t *)data, size}) ? (ssize_t)size : 0;
    buffer_append(&pager.held, data, size);
    if (!fills_screen(data, size))
        return (ssize_t)size;
    pager.target = start();
    return pass_on(buffer_bytes(&pager.held)) ? (ssize_t)size : 0;
}

static bool is_wanted(void) {
    const char *terminal = environment_value("TERM"), *chosen = chosen_pager();

    if (chosen && (!*chosen || strcmp(chosen, "cat") == 0))
        return false;
    return terminal && strcmp(terminal, "dumb") != 0 && isatty(STDOUT_FILENO) &&
           isatty(STDERR_FILENO) && tcgetpgrp(STDOUT_FILENO) == getpgrp();
}

void pager_open(void) {
    if (!is_wanted())
        return;
    (void)ioctl(STDOUT_FILENO, TIOCGWINSZ, &pager.screen);
    pager.screen.ws_row = pager.screen.ws_row ?: USUAL_ROWS;
    pager.screen.ws_col = pager.screen.ws_col ?: USUAL_COLUMNS;
    pager.terminal = stdout;
    stdout = fopencookie(NULL, "w", (cookie_io_functions_t){.write = on_write});
    check(stdout);
}

static bool close_stream(FILE *file) {
    const bool has_failed = ferror(file);

    return fclose(file) == 0 && !has_failed;
}

static bool wait_for_program(void) {
    const bool is_delivered = close_stream(pager.target);
    int wait_status = 0;

    pager.input = -1;
    fclose(pager.pipe);
    while (waitpid(pager.pid, &wait_status, 0) < 0 && errno == EINTR)
        continue;
    pager.pid = 0;
    if (wait_status != 0)
        warning("The pager has failed. To do without it, use --no-pager.");
    return is_delivered;
}

int pager_close(void) {
    bool is_delivered;

    if (!pager.terminal)
        return 0;
    is_delivered = close_stream(stdout);
    stdout = pager.terminal;
    if (pager.pipe) {
        is_delivered &= wait_for_program();
    } else if (!pager.target) {
        pager.target = pager.terminal;
        is_delivered &= pass_on(buffer_bytes(&pager.held));
    }
    buffer_deinit(&pager.held);
    if (pager.errors) {
        check(fclose(stderr) == 0);
        stderr = pager.errors;
        fputs(pager.messages, stderr);
        free(pager.messages);
    }
    pager.terminal = NULL;
    return is_delivered ? 0 : -EIO;
}
