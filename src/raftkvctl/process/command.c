#include "raftkvctl/process/command.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "library/internal.h"
#include "raftkvctl/process/shared_output.h"

enum { RETRY_MIN_MS = 1000, RETRY_MAX_MS = 60000 };
enum { READ_SIZE = 4096, PIPE_READS_MAX = 256 };

struct execution {
    const struct job_command *command;
    struct job_outcome *outcome; /* shared with the front */
    int pipe;                    /* with the command's output, or -1 */
    int echo;                    /* where the command's output is copied to, or -1 */
    struct shared_output shared;
};

/* Redirects standard output and standard error to a pipe. The supervisor keeps the writing end
 * open, so the pipe is readable only if it has data. */
static int redirect_output(struct execution *execution) {
    int ends[2];

    if (execution->command->echoes_output)
        execution->echo = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO);
    if (pipe2(ends, O_CLOEXEC) < 0 || fcntl(ends[0], F_SETFL, O_NONBLOCK) < 0 ||
        dup2(ends[1], STDOUT_FILENO) < 0 || dup2(ends[1], STDERR_FILENO) < 0)
        return -errno;
    execution->pipe = ends[0];
    return 0;
}

/* Reads the command's pending output, and keeps its last part in the outcome. The number of reads
 * is limited, so that endless output does not postpone the timeout. */
static void take_output(const struct execution *execution) {
    struct job_outcome *outcome = execution->outcome;

    for (int i = 0; execution->pipe >= 0 && i < PIPE_READS_MAX; i++) {
        char piece[READ_SIZE];
        ssize_t size = read(execution->pipe, piece, sizeof piece);
        size_t kept;

        if (size <= 0)
            return;
        if (execution->echo >= 0)
            (void)fd_write(execution->echo, (struct bytes){(uint8_t *)piece, (size_t)size});
        kept = MIN(outcome->output_size, JOB_OUTPUT_MAX - (size_t)size);
        memmove(outcome->output, outcome->output + outcome->output_size - kept, kept);
        memcpy(outcome->output + kept, piece, (size_t)size);
        outcome->output_size = kept + (size_t)size;
    }
}

/* Leaves a cat(1) behind that copies `from` to `to`. A daemon that the command has started would
 * get SIGPIPE if the pipe lost its reader. */
static void keep_copying(const struct command_job *job, int from, int to) {
    if (from < 0 || to < 0 || fork() != 0)
        return;
    sigprocmask(SIG_SETMASK, &job->mask, NULL);
    if (fcntl(from, F_SETFL, 0) == 0 && dup2(from, STDIN_FILENO) >= 0 &&
        dup2(to, STDOUT_FILENO) >= 0 && dup2(to, STDERR_FILENO) >= 0)
        execl("/bin/cat", "cat", NULL);
    _exit(EXIT_FAILURE);
}

static int start_command(struct command_job *job, struct execution *execution) {
    const struct job_command *command = execution->command;
    int r;

    signal(SIGPIPE, SIG_DFL);
    r = command->set_up ? command->set_up(command->data) : 0;
    if (r < 0)
        return r;
    if (command->captures_output)
        r = redirect_output(execution);
    else if (command->shares_output)
        r = shared_output_begin(&execution->shared);
    if (r < 0)
        return r;
    return job_start(job, command->words, command->input);
}

static void wait_for_descendants(struct command_job *job) {
    uint64_t until = loop_now() + JOB_GRACE_MS;

    while (job->has_children && loop_now() < until)
        job_wait(job, -1, until);
}

/* Records the command's status. If its output was lost in the relay, a success is reported as
 * SIGPIPE, because the command itself may not have noticed the loss. */
static void note_exit(struct command_job *job, struct execution *execution) {
    struct job_outcome *outcome = execution->outcome;

    if (execution->command->shares_output)
        outcome->has_written = shared_output_end(&execution->shared, job);
    outcome->wait_status = job->wait_status
                               ?: execution->shared.error != 0 ? W_EXITCODE(0, SIGPIPE)
                                                               : 0;
}

/* Returns 0, or the errno with which the command could not be started. */
static int supervise(struct command_job *job, void *data) {
    struct execution *execution = data;
    const struct job_command *command = execution->command;
    uint64_t deadline = command->timeout_ms > 0 ? loop_now() + command->timeout_ms : LOOP_NEVER;
    int r = start_command(job, execution);

    if (r < 0)
        return -r;
    while (job->command > 0 && !job_front_is_gone(job) && loop_now() < deadline) {
        job_wait(job, command->captures_output ? execution->pipe : execution->shared.pipe,
                 deadline);
        take_output(execution);
        shared_output_relay(&execution->shared);
    }
    execution->outcome->timed_out = job->command > 0;
    if (job->command == 0) {
        bool has_left_processes = job->has_children;

        note_exit(job, execution);
        if (job_was_interrupted(job)) {
            wait_for_descendants(job);
        } else if (!command->kill_descendants) {
            if (has_left_processes) {
                keep_copying(job, execution->pipe, execution->echo);
                keep_copying(job, execution->shared.pipe, execution->shared.destination);
            }
            return 0;
        }
    }
    job_kill(job);
    return 0;
}

int job_command_run(const struct job_command *command, struct job_outcome *ret) {
    struct execution execution = {
        .command = command, .pipe = -1, .echo = -1, .shared = SHARED_OUTPUT_NULL};
    struct command_job job = {.background = command->background,
                              .mask = command->mask,
                              .forwards_reload = command->forwards_reload};
    int r;

    execution.outcome =
        mmap(NULL, sizeof *ret, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (execution.outcome == MAP_FAILED)
        return -errno;
    /* This status remains if the supervisor does not see the command exit. */
    execution.outcome->wait_status = W_EXITCODE(0, SIGKILL);
    r = job_run(&job, supervise, &execution);
    *ret = *execution.outcome;
    munmap(execution.outcome, sizeof *ret);
    if (job.received)
        raise(job.received);
    if (r > 128) /* the supervisor was killed, and the command with it */
        return 0;
    return r > 0 ? -r : r;
}

char *job_outcome_describe(const struct job_outcome *outcome) {
    if (WIFSIGNALED(outcome->wait_status))
        return xasprintf("was killed by a signal (%s)", strsignal(WTERMSIG(outcome->wait_status)));
    return xasprintf("ended with status %d", WEXITSTATUS(outcome->wait_status));
}

uint64_t job_retry_delay(uint64_t last_ms) {
    return last_ms > 0 ? MIN(2 * last_ms, RETRY_MAX_MS) : RETRY_MIN_MS;
}
