#include <errno.h>
#include <glob.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "base/file.h"
#include "tests/support/directories.h"

static void assert_only_file(const char *path, const char *text) {
    _cleanup_(buffer_deinit) struct buffer found = BUFFER_NULL;
    _cleanup_free_ char *pattern = xasprintf("%s?*", path);
    glob_t others;

    assert_int_equal(file_load(path, 0, strlen(text), &found), 0);
    assert_string_equal((const char *)found.data, text);
    assert_int_equal(glob(pattern, 0, NULL, &others), GLOB_NOMATCH);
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
        cmocka_unit_test(loading_stops_one_byte_above_the_limit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
