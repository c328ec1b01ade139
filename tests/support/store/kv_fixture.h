/* An empty state in a temporary directory, to which the tests of src/kv apply commands. */
#pragma once

#include "state_fixture.h"

#include "kv/kv.h"

struct kv_fixture {
    char *directory;
    struct state *state;
    uint64_t next;             /* the index of the next entry */
    uint64_t random;           /* the state of kv_fixture_random(); set it to a seed */
    struct kv_changes changes; /* made by the last kv_fixture_apply() */
};

/* An encoded command, in allocated memory. */
struct command {
    uint8_t *data;
    size_t size;
};

void kv_fixture_init(struct kv_fixture *fixture);
void kv_fixture_deinit(struct kv_fixture *fixture);
/* kv_fixture_init() and kv_fixture_deinit() in the form of cmocka's setup and teardown. */
int kv_setup(void **ret);
int kv_teardown(void **data);

/* Applies a command as the next entry, and frees it. The caller calls kv_result_deinit(). */
struct kv_result kv_fixture_apply(struct kv_fixture *fixture, struct command command);
/* A reproducible number below `count`. */
unsigned kv_fixture_random(struct kv_fixture *fixture, uint64_t count);
