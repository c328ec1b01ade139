/* A configuration in a directory of its own, and the diagnostics of its parser. */
#pragma once

#include "base/error.h"
#include "base/memory.h"
#include "config/options.h"

struct fixture {
    char *directory;
    char *file;      /* directory/nodeA.conf */
    char said[8192]; /* "e FILE:LINE: MESSAGE\n" or "w ...", FILE without the directory */
};

int fixture_setup(void **state);
int fixture_teardown(void **state);

#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

/* Writes a file of this name in the directory. */
void put_bytes(struct fixture *f, const char *name, const char *data, size_t size);
void put(struct fixture *f, const char *name, const char *text);
/* Makes the directory for drop-ins. */
void make_drop_ins(struct fixture *f);
/* A report_fn of options_load(): adds to f->said. */
void remember(void *data, int priority, const char *file, unsigned line, const char *message);
int load(struct fixture *f, struct options *ret);
/* Asserts that the configuration is accepted without diagnostics. */
struct options good(struct fixture *f, const char *text);
/* Asserts that the configuration is rejected with exactly these diagnostics. */
void bad(struct fixture *f, const char *text, const char *said);
