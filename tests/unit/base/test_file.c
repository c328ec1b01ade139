#include <errno.h>
#include <glob.h>
#include <libgen.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "backup/archive/write.h"
#include "base/file.h"
#include "tests/support/directories.h"

static void (*before_sync)(int fd);

int fsync(int fd) {
    void (*function)(int fd) = TAKE(before_sync);

    if (function)
        function(fd);
    return (int)syscall(SYS_fsync, fd);
}

static size_t count_files(const char *directory) {
    _cleanup_free_ char *pattern = xasprintf("%s/*", directory);
    glob_t found;
    size_t count;

    assert_int_equal(glob(pattern, GLOB_PERIOD, NULL, &found), 0);
    count = found.gl_pathc - 2; /* "." and ".." */
    globfree(&found);
    return count;
}

static void assert_only_file(const char *path, const char *text) {
    _cleanup_(buffer_deinit) struct buffer found = BUFFER_NULL;
    _cleanup_free_ char *copy = xstrdup(path);

    assert_int_equal(file_load(path, 0, strlen(text), &found), 0);
    assert_string_equal((const char *)found.data, text);
    assert_int_equal(count_files(dirname(copy)), 1);
}

static void saving_replaces_a_file_unless_it_is_exclusive(void **directory) {
    _cleanup_free_ char *path = xasprintf("%s/file", (char *)*directory);
    struct file_options options = {.mode = 0666, .exclusive = true};
    struct stat status;

    assert_int_equal(file_save(path, text_bytes("old"), &options), 0);
    assert_int_equal(file_save(path, text_bytes("new"), &options), -EEXIST);
    assert_only_file(path, "old");
    options.exclusive = false;
    assert_int_equal(file_save(path, text_bytes("new"), &options), 0);
    assert_only_file(path, "new");
    assert_int_equal(stat(path, &status), 0);
    assert_int_equal(status.st_mode & 0777, 0666);
}

static void only_a_committed_file_remains(void **directory) {
    _cleanup_free_ char *path = xasprintf("%s/file", (char *)*directory);
    struct new_file kept, dropped;

    assert_int_equal(new_file_open(&kept, path), 0);
    assert_int_equal(new_file_open(&dropped, path), 0);
    assert_int_equal(fd_write(kept.fd, text_bytes("kept")), 0);
    assert_false(path_exists(path));
    assert_int_equal(new_file_commit(&kept, AT_FDCWD, path), 0);
    new_file_close(&kept);
    new_file_close(&dropped);
    assert_only_file(path, "kept");
}

static const struct file_options private = {.mode = 0600};

static void assert_named(int fd) {
    struct stat status;

    assert_int_equal(fstat(fd, &status), 0);
    assert_int_equal(status.st_nlink, 1);
}

/* btrfs may lose the contents of a file that is synced first and linked afterwards. */
static void a_file_has_a_name_when_it_is_synced(void **directory) {
    _cleanup_free_ char *path = xasprintf("%s/file", (char *)*directory);

    before_sync = assert_named;
    assert_int_equal(file_save(path, text_bytes("key"), &private), 0);
    assert_null(before_sync);
}

static int signal_to_raise;

static void raise_signal(int fd) {
    (void)fd;
    raise(signal_to_raise);
}

/* Saves the file in a child process, which raises signal `number` before the sync. Returns the
 * child's PID once the signal has ended or stopped it. */
static pid_t save_until_signal(const char *path, int number) {
    pid_t child = fork();
    int status;

    if (child == 0) {
        signal_to_raise = number;
        before_sync = raise_signal;
        _exit(file_save(path, text_bytes("child"), &private) < 0);
    }
    assert_int_equal(waitpid(child, &status, WUNTRACED), child);
    assert_int_equal(WIFSTOPPED(status) ? WSTOPSIG(status) : WTERMSIG(status), number);
    return child;
}

static void an_interrupted_command_leaves_no_temporary_file(void **directory) {
    _cleanup_free_ char *path = xasprintf("%s/file", (char *)*directory);

    save_until_signal(path, SIGTERM);
    assert_only_file(path, "child");
}

static void saving_removes_what_a_killed_command_has_left(void **directory) {
    _cleanup_free_ char *key = xasprintf("%s/key", (char *)*directory);
    _cleanup_free_ char *path = xasprintf("%s/file", (char *)*directory);

    save_until_signal(key, SIGKILL);
    assert_int_equal(count_files(*directory), 1);
    assert_int_equal(file_save(path, text_bytes("new"), &private), 0);
    assert_only_file(path, "new");
}

static void saving_does_not_disturb_a_running_command(void **directory) {
    _cleanup_free_ char *path = xasprintf("%s/file", (char *)*directory);
    pid_t child = save_until_signal(path, SIGSTOP);
    int status, r = file_save(path, text_bytes("parent"), &private);

    kill(child, SIGCONT);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(r, 0);
    assert_int_equal(status, 0);
    assert_only_file(path, "child");
}

static void saving_does_not_disturb_a_running_backup(void **directory) {
    _cleanup_free_ char *prefix = xasprintf("%s/" ARCHIVE_INCOMPLETE, (char *)*directory);
    _cleanup_free_ char *path = xasprintf("%s/file", (char *)*directory);
    _cleanup_(new_file_close) struct new_file backup = {0};

    assert_int_equal(new_file_open(&backup, prefix), 0);
    assert_int_equal(file_save(path, text_bytes("key"), &private), 0);
    assert_true(path_exists(backup.temporary));
}

static void loading_stops_one_byte_above_the_limit(void **unused) {
    _cleanup_(buffer_deinit) struct buffer found = BUFFER_NULL;

    (void)unused;
    assert_int_equal(file_load("/dev/zero", 0, 10000, &found), -EFBIG);
    assert_int_equal(found.size, 10001);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        WITH_DIRECTORY(saving_replaces_a_file_unless_it_is_exclusive),
        WITH_DIRECTORY(only_a_committed_file_remains),
        WITH_DIRECTORY(a_file_has_a_name_when_it_is_synced),
        WITH_DIRECTORY(an_interrupted_command_leaves_no_temporary_file),
        WITH_DIRECTORY(saving_removes_what_a_killed_command_has_left),
        WITH_DIRECTORY(saving_does_not_disturb_a_running_command),
        WITH_DIRECTORY(saving_does_not_disturb_a_running_backup),
        cmocka_unit_test(loading_stops_one_byte_above_the_limit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
