#include "raftkvctl/backup/backup_target.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdcountof.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "raftkvctl/output/notice.h"
#include "raftkvctl/output/progress.h"

/* The most symbolic links that are followed in a row. The kernel has the same limit. */
enum { LINKS_MAX = 40 };
enum { READER_POLL_MS = 20 };
/* How long to wait for the reader of a pipe to fail after it has taken the last bytes. */
enum { READER_GRACE_MS = 1000 };

/* The incomplete file, which is removed if a signal ends the program. */
static char *volatile to_remove;
static const int ending[] = {SIGINT, SIGTERM, SIGHUP};

static void remove_and_die(int number) {
    if (to_remove)
        unlink(to_remove);
    signal(number, SIG_DFL);
    raise(number);
}

bool signal_is_ignored_hangup(int number) {
    struct sigaction action;

    return number == SIGHUP && sigaction(number, NULL, &action) == 0 &&
           action.sa_handler == SIG_IGN;
}

static void catch_signals(void) {
    struct sigaction action = {.sa_handler = remove_and_die};

    for (size_t i = 0; i < countof(ending); i++)
        if (!signal_is_ignored_hangup(ending[i]))
            sigaction(ending[i], &action, NULL);
    signal(SIGXFSZ, SIG_IGN); /* fail as on a full disk */
    /* Survive the loss of a pipe's reader, so that the node can be told to stop the backup. */
    signal(SIGPIPE, SIG_IGN);
}

/* Blocks all signals, and returns the old mask. This keeps remove_and_die() from running between a
 * change of the temporary file and the matching update of `to_remove`. */
static sigset_t block_signals(void) {
    sigset_t all, before;

    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &before);
    return before;
}

static int make_temporary(struct target *target) {
    sigset_t before = block_signals();
    int r = new_file_open(&target->file, target->final);

    to_remove = target->file.temporary;
    sigprocmask(SIG_SETMASK, &before, NULL);
    return r;
}

/* Follows symbolic links from `path`, and sets *ret to the final path (malloc'd), which need not
 * exist yet. The backup then replaces the link's target, and not the link itself. */
static int resolve(const char *path, char **ret) {
    _cleanup_free_ char *at = xstrdup(path);

    for (int links = 0; links < LINKS_MAX; links++) {
        _cleanup_free_ char *copy = xstrdup(at);
        char target[PATH_MAX];
        ssize_t n = readlink(at, target, sizeof target - 1);
        char *next;

        if (n < 0 && (errno == EINVAL || errno == ENOENT)) {
            *ret = TAKE(at);
            return 0;
        }
        if (n < 0)
            return -errno;
        target[n] = 0;
        next = target[0] == '/' ? xstrdup(target) : xasprintf("%s/%s", dirname(copy), target);
        free(at);
        at = next;
    }
    return -ELOOP;
}

int target_open(struct target *target, const char *path) {
    struct stat found;
    int r;

    *target = (struct target){.path = path, .file.fd = STDOUT_FILENO};
    catch_signals();
    if (strcmp(path, "-") == 0) {
        target->path = "standard output";
        return isatty(STDOUT_FILENO) ? -ENOTSUP : 0;
    }
    if (stat(path, &found) == 0 && !S_ISREG(found.st_mode))
        return S_ISDIR(found.st_mode) ? -EISDIR : -EEXIST;
    r = resolve(path, &target->final);
    return r < 0 ? r : make_temporary(target);
}

int target_write(struct target *target, struct buffer *buffer) {
    int r = fd_write(target->file.fd, buffer_bytes(buffer));

    buffer->size = 0;
    return r;
}

static void show_read(void *size, uint64_t bytes) {
    progress_count("checking the file", bytes, *(const uint64_t *)size, "bytes");
}

int target_read_back(struct target *target, const struct backup_visitor *visitor,
                     struct failure *failure) {
    uint64_t size = (uint64_t)lseek(target->file.fd, 0, SEEK_CUR);
    struct backup_summary summary;
    int r;

    if (fsync(target->file.fd) < 0 || lseek(target->file.fd, 0, SEEK_SET) < 0)
        return -errno;
    (void)posix_fadvise(target->file.fd, 0, 0, POSIX_FADV_DONTNEED);
    r = backup_read(target->file.fd, visitor, show_read, &size, &summary, failure);
    if (r == 0)
        backup_summary_deinit(&summary);
    return r;
}

/* A scheduled backup job may keep running after its node has become a new, empty cluster by
 * mistake. It must not overwrite the backup of the lost data then. */
int target_keep_foreign(const struct target *target, uint64_t cluster_id) {
    _cleanup_close_ int fd = target->final ? open(target->final, O_RDONLY | O_CLOEXEC) : -1;
    _cleanup_(backup_file_deinit) struct backup_file file = {.fd = fd};
    _cleanup_free_ char *kept = NULL;
    struct backup_header header;
    struct failure ignored;

    if (fd < 0 || backup_file_begin(&file, &header, &ignored) != 0)
        return 0;
    if (header.cluster_id != cluster_id)
        kept = xasprintf("%s.%016" PRIx64, target->final, header.cluster_id);
    backup_header_deinit(&header);
    if (!kept)
        return 0;
    if (rename(target->final, kept) < 0)
        return -errno;
    warning("%s was a backup of another cluster, and is kept as %s.", target->path, kept);
    return 0;
}

bool target_is_file(const struct target *target) {
    struct stat found;

    return fstat(target->file.fd, &found) == 0 && S_ISREG(found.st_mode);
}

bool target_wait_for_reader(const struct target *target, uint32_t timeout_ms) {
    struct pollfd closed = {.fd = target->file.fd};
    struct stat found;
    int unread;

    if (fstat(closed.fd, &found) < 0 || !(S_ISFIFO(found.st_mode) || S_ISSOCK(found.st_mode)))
        return false;
    for (uint64_t waited_ms = 0; waited_ms <= timeout_ms; waited_ms += READER_POLL_MS) {
        if (ioctl(closed.fd, S_ISFIFO(found.st_mode) ? FIONREAD : TIOCOUTQ, &unread) < 0 ||
            poll(&closed, 1, unread > 0 ? READER_POLL_MS : READER_GRACE_MS) > 0)
            return false;
        if (unread == 0)
            return true;
    }
    return false;
}

int target_finish(struct target *target) {
    if (target->file.is_open)
        return new_file_commit(&target->file, AT_FDCWD, target->final);
    return target_is_file(target) && fsync(target->file.fd) < 0 ? -errno : 0;
}

void target_close(struct target *target) {
    sigset_t before = block_signals();

    to_remove = NULL;
    new_file_close(&target->file);
    sigprocmask(SIG_SETMASK, &before, NULL);
    free(target->final);
}

const char *target_strerror(int error) {
    if (error == -EEXIST)
        return "It exists, and is not a regular file";
    return error == -ENOTSUP ? "Refusing to write a backup to a terminal" : strerror(-error);
}
