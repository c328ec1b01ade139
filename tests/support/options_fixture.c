#include "options_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <syslog.h>

#include "directories.h"

int fixture_setup(void **state) {
    struct fixture *f = xcalloc(1, sizeof *f);

    f->directory = make_directory();
    f->file = xasprintf("%s/nodeA.conf", f->directory);
    *state = f;
    return 0;
}

int fixture_teardown(void **state) {
    struct fixture *f = *state;

    remove_directory(f->directory);
    free(f->file);
    free(f);
    return 0;
}

void put_bytes(struct fixture *f, const char *name, const char *data, size_t size) {
    _cleanup_free_ char *path = xasprintf("%s/%s", f->directory, name);
    FILE *stream = fopen(path, "we");

    assert_non_null(stream);
    assert_int_equal(fwrite(data, 1, size, stream), size);
    assert_int_equal(fclose(stream), 0);
}

void put(struct fixture *f, const char *name, const char *text) {
    put_bytes(f, name, text, strlen(text));
}

void make_drop_ins(struct fixture *f) {
    _cleanup_free_ char *path = xasprintf("%s.d", f->file);

    assert_int_equal(mkdir(path, 0700), 0);
}

void remember(void *data, int priority, const char *file, unsigned line, const char *message) {
    struct fixture *f = data;
    size_t used = strlen(f->said);
    size_t prefix = strlen(f->directory);

    if (strncmp(file, f->directory, prefix) == 0)
        file += prefix + 1;
    assert_true(priority == LOG_ERR || priority == LOG_WARNING);
    snprintf(f->said + used, sizeof f->said - used, "%c %s:%u: %s\n",
             priority == LOG_ERR ? 'e' : 'w', file, line, message);
}

int load(struct fixture *f, struct options *ret) {
    f->said[0] = 0;
    return options_load(ret, "nodeA", f->file, remember, f);
}

struct options good(struct fixture *f, const char *text) {
    struct options options;

    put(f, "nodeA.conf", text);
    assert_int_equal(load(f, &options), 0);
    assert_string_equal(f->said, "");
    return options;
}

void bad(struct fixture *f, const char *text, const char *said) {
    struct options options;

    put(f, "nodeA.conf", text);
    assert_int_equal(load(f, &options), ERROR_INVALID_ARGUMENT);
    assert_string_equal(f->said, said);
}
