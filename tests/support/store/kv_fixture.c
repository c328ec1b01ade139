#include "kv_fixture.h"

void kv_fixture_init(struct kv_fixture *fixture) {
    *fixture = (struct kv_fixture){.directory = make_directory(), .next = 1};
    fixture->state = open_state(fixture->directory, 0);
}

void kv_fixture_deinit(struct kv_fixture *fixture) {
    kv_changes_deinit(&fixture->changes);
    state_close(fixture->state);
    remove_directory(fixture->directory);
}

int kv_setup(void **ret) {
    *ret = xmalloc(sizeof(struct kv_fixture));
    kv_fixture_init(*ret);
    return 0;
}

int kv_teardown(void **data) {
    kv_fixture_deinit(*data);
    free(*data);
    return 0;
}

struct kv_result kv_fixture_apply(struct kv_fixture *fixture, struct command command) {
    struct log_entry entry = {
        .term = 1, .type = ENTRY_COMMAND, .data = command.data, .size = command.size};
    struct kv_result result;
    size_t count;

    kv_changes_deinit(&fixture->changes);
    assert_int_equal(kv_apply_some(fixture->state, fixture->next, &entry, 1, UINT64_MAX, true,
                                   &result, &count, &fixture->changes),
                     0);
    fixture->next++;
    free(command.data);
    return result;
}

unsigned kv_fixture_random(struct kv_fixture *fixture, uint64_t count) {
    fixture->random = fixture->random * 6364136223846793005ULL + 1442695040888963407ULL;
    return (unsigned)((fixture->random >> 33) % count);
}
