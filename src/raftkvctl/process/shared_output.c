#include "raftkvctl/process/shared_output.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/file.h"
#include "library/internal.h"

/* How long the supervisor waits for room in the destination before it checks for signals again. */
enum { READER_WAIT_MS = 100 };

static bool is_also_standard_error(const struct stat *output) {
    struct stat errors;

    return fstat(STDERR_FILENO, &errors) == 0 && errors.st_dev == output->st_dev &&
           errors.st_ino == output->st_ino;
}

bool shared_output_includes_errors(void) {
    struct stat output;

    return fstat(STDOUT_FILENO, &output) == 0 && is_also_standard_error(&output);
}

bool shared_output_is_log(bool is_service) {
    struct stat output;

    if (isatty(STDOUT_FILENO) || fstat(STDOUT_FILENO, &output) < 0)
        return true;
    return is_also_standard_error(&output) && (is_service || S_ISSOCK(output.st_mode));
}

/* Whether the output is a device, which gets no summary. A device such as a tape does not show
 * whether it was written to, and no script reads a summary from one. With /dev/null, the user wants
 * none. */
static bool is_device(const struct stat *output) {
    return S_ISCHR(output->st_mode) || S_ISBLK(output->st_mode);
}

FILE *shared_output_for_summary(void) {
    struct stat output;

    if (fstat(STDOUT_FILENO, &output) < 0)
        return NULL;
    /* Standard error may lead to the command's data, because nohup(1) redirects it there without
     * being asked. */
    return is_device(&output) || is_also_standard_error(&output) ? NULL : stderr;
}

int shared_output_begin(struct shared_output *output) {
    int ends[2];

    if (fstat(STDOUT_FILENO, &output->before) < 0)
        return -errno;
    if (is_device(&output->before) ||
        (S_ISREG(output->before.st_mode) && !is_also_standard_error(&output->before)))
        return 0;
    output->destination = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO);
    if (output->destination < 0 || pipe2(ends, O_CLOEXEC) < 0 || dup2(ends[1], STDOUT_FILENO) < 0)
        return -errno;
    output->pipe = ends[0];
    return 0;
}

static ssize_t count_waiting(const struct shared_output *output) {
    int count;

    return output->pipe >= 0 && ioctl(output->pipe, FIONREAD, &count) == 0 ? count : 0;
}

/* A write of PIPE_BUF bytes does not block once poll() has reported room. */
ssize_t shared_output_relay(struct shared_output *output) {
    struct pollfd room = {.fd = output->destination, .events = POLLOUT};
    uint8_t piece[PIPE_BUF];
    ssize_t size;

    if (count_waiting(output) == 0 || poll(&room, 1, READER_WAIT_MS) <= 0)
        return 0;
    size = read(output->pipe, piece, sizeof piece);
    output->has_relayed = true;
    output->error = size < 0 ? errno : -fd_write(room.fd, (struct bytes){piece, (size_t)size});
    if (output->error == 0)
        return size;
    close(output->pipe); /* the command gets SIGPIPE, as it would without the relay */
    output->pipe = -1;
    return 0;
}

static bool was_written(const struct shared_output *output) {
    const struct stat *before = &output->before;
    struct stat now;

    if (output->destination >= 0)
        return output->has_relayed || count_waiting(output) > 0;
    return is_device(before) || fstat(STDOUT_FILENO, &now) < 0 || now.st_size != before->st_size ||
           now.st_mtim.tv_sec != before->st_mtim.tv_sec ||
           now.st_mtim.tv_nsec != before->st_mtim.tv_nsec;
}

bool shared_output_end(struct shared_output *output, struct command_job *job) {
    uint64_t until = loop_now() + JOB_GRACE_MS;

    while (job->has_children && !was_written(output) && loop_now() < until)
        job_wait(job, output->pipe, until);
    /* Relay only the data that is waiting now, because a leftover process may write forever. */
    for (ssize_t left = count_waiting(output); left > 0 && output->error == 0;) {
        ssize_t size = shared_output_relay(output);

        left -= size;
        if (size > 0)
            continue;
        job_wait(job, -1, 0);
        if (job_signal_is_ending(job->received) || job_front_is_gone(job))
            output->error = EINTR;
    }
    return was_written(output);
}
