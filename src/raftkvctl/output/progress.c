#include "raftkvctl/output/progress.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/escape.h"
#include "base/memory.h"

#define ERASE "\r\033[K"

enum { DELAY_MS = 2000, REDRAW_MS = 200, PROBE_INTERVAL_MS = 2000, BAR_WIDTH = 30 };

static struct {
    bool enabled;
    pthread_t thread;
    pthread_cond_t stopped;
    progress_probe *probe;
    void *probe_data;

    pthread_mutex_t mutex; /* protects the rest, and the terminal */
    bool running, shown;
    char phase[256], unit[32]; /* no phase: no task */
    uint64_t done, total;
    uint64_t started_at, output_at;
    bool mid_line;          /* the last output did not end with a newline */
    uint64_t waiting_since; /* 0: no request is in flight */
    uint64_t probe_at;
    const char *cause; /* from the probe */
} line = {.stopped = PTHREAD_COND_INITIALIZER, .mutex = PTHREAD_MUTEX_INITIALIZER};

/* ---- drawing, with the mutex held ---- */

static size_t write_all(int fd, const char *data, size_t size) {
    size_t done = 0;

    while (done < size) {
        ssize_t n = write(fd, data + done, size - done);

        if (n < 0 && errno != EINTR)
            break;
        done += n > 0 ? (size_t)n : 0;
    }
    return done;
}

static bool is_in_background(void) {
    pid_t foreground = tcgetpgrp(STDERR_FILENO);

    return foreground > 0 && foreground != getpgrp();
}

static void erase(void) {
    if (line.shown && !is_in_background())
        write_all(STDERR_FILENO, ERASE, strlen(ERASE));
    line.shown = false;
}

static double fraction_done(void) {
    return (double)line.done / (double)line.total;
}

static char *describe(void) {
    uint64_t elapsed = clock_ms(CLOCK_MONOTONIC) - line.started_at;
    char numbers[128] = "", time[32] = "";

    if (line.total > 0)
        snprintf(numbers, sizeof numbers, "%3.0f %%  %" PRIu64 " of %" PRIu64 " %s  ",
                 fraction_done() * 100, line.done, line.total, line.unit);
    else if (line.done > 0)
        snprintf(numbers, sizeof numbers, "%" PRIu64 " %s  ", line.done, line.unit);
    if (elapsed >= DELAY_MS)
        snprintf(time, sizeof time, " (%" PRIu64 " s)", elapsed / 1000);
    return xasprintf("%s%s%s", numbers,
                     line.cause ?: (*line.phase ? line.phase : "waiting for a response"), time);
}

/* A line that wraps could not be erased, so the bar shrinks and then the text is cut. */
static void draw(void) {
    _cleanup_free_ char *text = describe();
    char output[512] = ERASE, *at = output + strlen(ERASE);
    size_t room = sizeof output - strlen(ERASE), needed = strlen(text) + sizeof "[] ";
    struct winsize window;

    if (line.mid_line || is_in_background())
        return;
    if (ioctl(STDERR_FILENO, TIOCGWINSZ, &window) == 0 && window.ws_col > 0)
        room = MIN(room, window.ws_col);
    if (line.total > 0 && room >= needed + BAR_WIDTH / 3) {
        size_t width = MIN(room - needed, BAR_WIDTH);

        *at++ = '[';
        memset(at, '.', width);
        memset(at, '#', (size_t)(fraction_done() * (double)width));
        at = stpcpy(at + width, "] ");
        room -= width + strlen("[] ");
    }
    escape_line(at, room, text);
    write_all(STDERR_FILENO, output, strlen(output));
    line.shown = true;
}

/* ---- the thread ---- */

static bool is_active(void) {
    return *line.phase || line.waiting_since > 0;
}

static void run_probe(void) {
    uint64_t request = line.waiting_since;
    const char *cause;

    line.probe_at = clock_ms(CLOCK_MONOTONIC) + PROBE_INTERVAL_MS;
    pthread_mutex_unlock(&line.mutex);
    cause = line.probe(line.probe_data);
    pthread_mutex_lock(&line.mutex);
    if (line.waiting_since == request)
        line.cause = cause;
}

static void *keep_drawing(void *unused) {
    pthread_mutex_lock(&line.mutex);
    while (line.running) {
        uint64_t now = clock_ms(CLOCK_MONOTONIC), next = now + REDRAW_MS;
        const struct timespec until = {(time_t)(next / 1000), (long)(next % 1000 * 1000000)};

        if (is_active() && now >= MAX(line.started_at, line.output_at) + DELAY_MS)
            draw();
        if (line.probe && line.waiting_since > 0 && now >= line.probe_at)
            run_probe();
        else
            pthread_cond_clockwait(&line.stopped, &line.mutex, CLOCK_MONOTONIC, &until);
    }
    pthread_mutex_unlock(&line.mutex);
    return unused;
}

static void activate(void) {
    sigset_t all, before;

    if (!is_active())
        line.started_at = clock_ms(CLOCK_MONOTONIC);
    if (line.running)
        return;
    /* Signals are for the main thread. */
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    line.running = pthread_create(&line.thread, NULL, keep_drawing, NULL) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
}

/* ---- updates ---- */

static void update(const char *phase, uint64_t done, uint64_t total, const char *unit,
                   bool at_once) {
    if (!line.enabled)
        return;
    pthread_mutex_lock(&line.mutex);
    activate();
    escape_line(line.phase, sizeof line.phase, phase);
    escape_line(line.unit, sizeof line.unit, unit);
    line.done = total > 0 ? MIN(done, total) : done;
    line.total = total;
    line.cause = NULL;
    line.probe_at = clock_ms(CLOCK_MONOTONIC) + DELAY_MS;
    if (at_once)
        draw();
    pthread_mutex_unlock(&line.mutex);
}

void progress_count(const char *phase, uint64_t done, uint64_t total, const char *unit) {
    update(phase, done, total, unit, false);
}

void progress_phase(const char *phase) {
    update(phase, 0, 0, "", false);
}

void progress_show_bytes(const char *phase, uint64_t done, uint64_t total) {
    update(phase, done, total > 0 ? MAX(done, total) : 0, "bytes", true);
}

void progress_show_operation(const Raftkv__V1__Operation *operation) {
    update(*operation->phase ? operation->phase : "started", operation->done, operation->total,
           operation->unit, true);
}

void progress_set_waiting(bool waiting) {
    if (!line.enabled)
        return;
    pthread_mutex_lock(&line.mutex);
    if (waiting)
        activate();
    line.waiting_since = waiting ? clock_ms(CLOCK_MONOTONIC) : 0;
    line.probe_at = line.waiting_since + DELAY_MS;
    line.cause = NULL;
    pthread_mutex_unlock(&line.mutex);
    if (!is_active())
        progress_end();
}

void progress_set_probe(progress_probe *probe, void *data) {
    check(!line.running);
    line.probe = probe;
    line.probe_data = data;
}

void progress_end(void) {
    bool was_running = line.running;

    pthread_mutex_lock(&line.mutex);
    erase();
    line.phase[0] = 0;
    line.done = line.total = line.waiting_since = 0;
    line.running = false;
    pthread_cond_signal(&line.stopped);
    pthread_mutex_unlock(&line.mutex);
    if (was_running)
        pthread_join(line.thread, NULL);
}

/* ---- other output ---- */

static FILE *original_stdout, *original_stderr;

static ssize_t write_output(void *original, const char *data, size_t size) {
    size_t written;

    pthread_mutex_lock(&line.mutex);
    erase();
    written = write_all(fileno(original), data, size);
    if (written > 0)
        line.mid_line = data[written - 1] != '\n';
    line.output_at = clock_ms(CLOCK_MONOTONIC);
    pthread_mutex_unlock(&line.mutex);
    return (ssize_t)written;
}

static FILE *intercept(FILE *original, int buffering) {
    FILE *file = fopencookie(original, "w", (cookie_io_functions_t){.write = write_output});

    check(file);
    setvbuf(file, NULL, buffering, 0);
    return file;
}

static void restore_streams(void) {
    if (stdout != original_stdout)
        fclose(stdout);
    fclose(stderr);
    stdout = original_stdout;
    stderr = original_stderr;
}

void progress_init(void) {
    struct stat output;

    line.enabled = isatty(STDERR_FILENO) == 1;
    if (!line.enabled)
        return;
    original_stdout = stdout;
    original_stderr = stderr;
    stderr = intercept(stderr, _IONBF);
    if (isatty(STDOUT_FILENO) == 1)
        stdout = intercept(stdout, _IOLBF);
    /* The reader of a pipe, such as grep or a pager, may write to the same terminal. */
    else if (fstat(STDOUT_FILENO, &output) == 0 &&
             (S_ISFIFO(output.st_mode) || S_ISSOCK(output.st_mode)))
        stdout = intercept(stdout, _IOFBF);
    atexit(restore_streams);
}

void progress_disable(void) {
    progress_end();
    line.enabled = false;
}

bool progress_is_enabled(void) {
    return line.enabled;
}
