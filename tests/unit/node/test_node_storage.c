/* A node's writes to its log while the disk is full: Berkeley DB's writes go through a hook that
 * finds no space when told to. */
#include "base/without_const.h"
#include "tests/support/store/log_tools.h"

#include <db.h>
#include <errno.h>

#include "node/parts.h"
#include "store/fs/hooks.h"
#include "store/state/state_internal.h"
#include "tests/support/fake_host.h"

static bool full;

static ssize_t limited_write(int fd, const void *data, size_t size) {
    if (full) {
        errno = ENOSPC;
        return -1;
    }
    return write(fd, data, size);
}

static int setup(void **state) {
    full = false;
    store_hooks_init();
    db_env_set_func_write(limited_write);
    return test_log_setup(state);
}

/* What waits for space is the log's: a mark, say. Then a write with a new term and entries. */
static void entries_that_come_with_a_vote_are_written_when_there_is_space(void **state) {
    struct test_log *test = *state;
    struct node *node = xcalloc(1, sizeof *node);
    const uint64_t now = 0;
    static struct peers peers;
    struct fake_host host;
    struct log_entry entry = {.term = 7, .type = ENTRY_COMMAND, .size = 10};

    test_log_open(test);
    test_write(test, 1, 100, 1, 200);
    full = true;
    assert_int_equal(test_try_append(test, 101, 300, 1, 200), -ENOSPC);

    entry.data = test_data(401, 7, entry.size);
    node->peers = &peers;
    node->storage = xcalloc(1, sizeof *node->storage);
    node->storage->node = node;
    storage_init(node);
    fake_host_init(&host, &now, NULL, NO_LANES);
    node->host = &host.base;
    node->log = test->log;
    node->directory.log_path = node->directory.state_path = test->directory;
    node->state = xcalloc(1, sizeof *node->state); /* that takes nothing of the disk */
    node->storage->write = (struct member_write){
        .set_vote = true,
        .term = 7,
        .vote = 8,
        .first_index = 401,
        .entries = &entry,
        .count = 1,
    };
    node->storage->persist_job.run(&node->storage->persist_job);
    assert_int_equal(node->storage->write_result, -ENOSPC);
    full = false;
    node->storage->persist_job.run(&node->storage->persist_job);
    assert_int_equal(node->storage->write_result, 0);

    test_log_open(test);
    assert_int_equal(test->recovery.term, 7);
    assert_int_equal(test->recovery.vote, 8);
    assert_int_equal(test->recovery.last_index, 401);
    test_expect(test, 101, 400, 1, 200);
    test_expect(test, 401, 401, 7, 10);
    free(without_const(entry.data));
    free(node->state);
    free(node->storage);
    free(node);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            entries_that_come_with_a_vote_are_written_when_there_is_space, setup,
            test_log_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
