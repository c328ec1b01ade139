/* Reads that need several slices, and reads at a revision. */
#include "tests/support/worlds/service_world.h"

#include <stdio.h>

#include "proto/reason.h"
#include "service/core/core.h"
#include "store/state/state_internal.h"

enum { CALLERS = 40, KEYS = 200 };

static struct caller callers[CALLERS];

static int set_up(void **state) {
    world_setup(state);
    have_keys(KEYS, 1);
    become_leader();
    world.service->long_reads.slice_work = 1;
    return 0;
}

static int tear_down(void **state) {
    world_teardown(state);
    for (size_t i = 0; i < CALLERS; i++)
        caller_clear(&callers[i]);
    return 0;
}

static void run_all(void) {
    for (size_t i = 0; run_jobs() > 0; i++)
        assert_true(i < 1000);
}

static void finish_lists(void) {
    world.service->long_reads.slice_work = KV_SLICE_WORK;
    run_all();
}

static void a_get_waits_for_at_most_two_slices_of_eight_lists(void **state) {
    (void)state;
    for (size_t i = 0; i < 8; i++) {
        ask(&callers[i], stale_list_request());
        run_jobs();
    }
    run_jobs();
    world.reads = 0;
    ask(&callers[8], get_request("key", true));
    while (callers[8].answers == 0)
        run_jobs();
    assert_in_range(world.reads, 1, 3);
    finish_lists();
}

static void a_list_pins_its_revision_until_it_ends(void **state) {
    uint64_t revision = world.view.applied_index;

    (void)state;
    ask(&callers[0], stale_list_request());
    run_jobs();
    have_applied(revision + 1);
    service_member_changed(world.service);
    run_jobs();
    run_jobs();
    assert_int_equal(world.state->pinned, revision);
    finish_lists();
    assert_int_equal(callers[0].response->list->revision, revision);
    assert_int_equal(service_take_oldest_pin(world.service), 0);
}

static void entries_are_applied_under_the_pin_of_a_first_slice(void **state) {
    Raftkv__V1__Request *request = stale_list_request();

    (void)state;
    request->list->revision = world.view.applied_index - 1;
    ask(&callers[0], request);
    assert_int_equal(service_take_oldest_pin(world.service), world.view.applied_index - 1);
    finish_lists();
}

static void a_transaction_pins_the_revision_that_it_names(void **state) {
    Raftkv__V1__TransactionRequest transaction = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__TransactionOperation operation = RAFTKV__V1__TRANSACTION_OPERATION__INIT;
    Raftkv__V1__TransactionOperation *operations[] = {&operation};
    Raftkv__V1__ListRequest list = RAFTKV__V1__LIST_REQUEST__INIT;

    (void)state;
    list.revision = world.view.applied_index - 1;
    operation.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST;
    operation.list = &list;
    transaction.n_operations = 1;
    transaction.operations = operations;
    transaction.stale = true;
    ask(&callers[0], new_request(RAFTKV__V1__REQUEST__BODY_TRANSACTION, &transaction.base));
    run_jobs();
    world.service->compacted_revision = world.view.applied_index + 1;
    run_jobs();
    assert_int_equal(world.state->pinned, list.revision);
    finish_lists();
    assert_body(&callers[0], RAFTKV__V1__RESPONSE__BODY_TRANSACTION);
}

static uint64_t oldest_after_pinning(struct kv_pin *pin, uint64_t revision) {
    service_pin(world.service, pin, revision);
    return service_take_oldest_pin(world.service);
}

static void the_oldest_pin_is_retained_unless_it_came_after_its_history_compaction(void **state) {
    struct kv_pin pins[3] = {0};

    (void)state;
    assert_int_equal(oldest_after_pinning(&pins[0], 9), 9);
    assert_int_equal(oldest_after_pinning(&pins[1], 5), 5);
    assert_int_equal(oldest_after_pinning(&pins[1], 6), 5);
    world.service->compacted_revision = 8;
    assert_int_equal(oldest_after_pinning(&pins[2], 3), 5);
    kv_pin_release(&pins[1]);
    assert_int_equal(service_take_oldest_pin(world.service), 9);
    kv_pin_release(&pins[0]);
    assert_int_equal(service_take_oldest_pin(world.service), 0);
}

static uint64_t retained_after(uint64_t ms) {
    pass(ms);
    run_all();
    return world.state->pinned;
}

static void pins_expire_by_time_and_by_free_space(void **state) {
    struct kv_pin pins[3] = {0};

    (void)state;
    world.free_mib = 100;
    kv_retain_from(world.state, oldest_after_pinning(&pins[0], 4));
    pass(RESPONSE_PIN_MS / 2);
    service_pin(world.service, &pins[1], 5);
    world.free_mib = 60;
    service_pin(world.service, &pins[2], 6);
    world.service->compacted_revision = 9;
    assert_int_equal(retained_after(RESPONSE_PIN_MS / 2 - 1000), 4);
    assert_int_equal(retained_after(1000), 5);
    world.free_mib = 49;
    assert_int_equal(retained_after(1000), 6);
    kv_pin_release(&pins[2]);
    assert_int_equal(retained_after(1000), 0);
}

static void a_list_starts_again_on_a_replaced_state(void **state) {
    (void)state;
    ask(&callers[0], stale_list_request());
    run_jobs();
    assert_int_equal(state_begin(world.state), 0);
    state_set_installed(world.state, ++world.view.applied_index);
    assert_int_equal(state_commit(world.state, world.view.applied_index, world.view.term), 0);
    finish_lists();
    assert_int_equal(callers[0].response->list->revision, world.view.applied_index);
}

static void lists_stop_when_they_are_cancelled_or_time_out(void **state) {
    (void)state;
    ask(&callers[0], stale_list_request());
    ask(&callers[1], stale_list_request());
    run_jobs();
    run_jobs();
    service_cancel(world.service, callers[0].call);
    run_jobs();
    pass(REQUEST_TIMEOUT_DEFAULT_MS);
    assert_error(&callers[1], ERROR_TIMEOUT);
    run_all();
    assert_int_equal(service_take_oldest_pin(world.service), 0);
}

static void partial_results_have_bounded_memory(void **state) {
    (void)state;
    have_value("k", LIST_BYTES_MAX / 2);
    for (size_t i = 0; i < CALLERS; i++) {
        Raftkv__V1__Request *request = stale_list_request();

        request->list->max_bytes = LIST_BYTES_MAX;
        ask(&callers[i], request);
        run_jobs();
        assert_true(world.service->long_reads.bytes <= (size_t)5 * LIST_BYTES_MAX);
    }
    finish_lists();
    for (size_t i = 0; i < CALLERS; i++)
        assert_body(&callers[i], RAFTKV__V1__RESPONSE__BODY_LIST);
}

/* Asks for the page that follows this many keys. Returns whether it counted all further ones. */
static bool page_is_counted(Raftkv__V1__ListRequest how, unsigned passed, uint64_t total) {
    Raftkv__V1__Request *request = stale_list_request();
    Raftkv__V1__ListRequest *list = request->list;
    char key[16];

    snprintf(key, sizeof key, "k%04u", 1 + (how.reverse ? KEYS - passed : passed));
    list->from = bytes_field_of(xstrdup(how.reverse ? "k0" : key));
    list->to = bytes_field_of(xstrdup(how.reverse ? key : "k1"));
    list->with_total = true;
    list->limit = 2;
    list->revision = how.revision;
    list->reverse = how.reverse;
    list->max_modify_revision = how.max_modify_revision;
    caller_clear(&callers[0]);
    ask(&callers[0], request);
    run_all();
    assert_int_equal(callers[0].response->list->total, total);
    return world.listed.with_total;
}

static void later_pages_are_not_counted_again_whichever_member_served_the_others(void **state) {
    (void)state;
    for (unsigned variant = 0; variant < 8; variant++) {
        Raftkv__V1__ListRequest how = {.reverse = variant & 1};
        /* With a filter (variant & 4), the list skips one more key. */
        unsigned step = (variant & 2 ? 6 : 2) + (variant & 4 ? 1 : 0);

        have_keys(KEYS, 1);
        how.max_modify_revision = variant & 4 ? world.view.applied_index : 0;
        have_value("k0001", 1);
        have_value("k0008", 1);
        how.revision = world.view.applied_index;
        for (unsigned passed = 0; passed < 30; passed += step)
            assert_int_equal(page_is_counted(how, passed, KEYS - passed), passed == 0);
    }
}

static void pages_at_the_latest_revision_are_not_counted_again(void **state) {
    const Raftkv__V1__ListRequest how = {0};

    (void)state;
    world.service->long_reads.slice_work = KV_SLICE_WORK;
    assert_true(page_is_counted(how, 0, KEYS));
    have_value("k0001-in-the-page", 1);
    have_value("k0003-in-the-gap", 1);
    have_value("k0100-in-the-rest", 1);
    assert_false(page_is_counted(how, 6, KEYS - 6 + 1));
}

static void a_list_that_starts_far_from_the_last_page_counts_its_own_keys(void **state) {
    const Raftkv__V1__ListRequest how = {.revision = world.view.applied_index};

    (void)state;
    assert_true(page_is_counted(how, 0, KEYS));
    assert_true(page_is_counted(how, KEYS - 1, 1));
    assert_false(page_is_counted(how, KEYS - 1, 1));
}

static void assert_total(const char *prefix, uint64_t total, bool scans) {
    Raftkv__V1__Request *request = stale_list_request();

    request->list->with_total = true;
    request->list->limit = 1;
    free(request->list->prefix.data);
    request->list->prefix = (ProtobufCBinaryData){strlen(prefix), (uint8_t *)xstrdup(prefix)};
    caller_clear(&callers[0]);
    ask(&callers[0], request);
    finish_lists();
    assert_int_equal(callers[0].response->list->total, total);
    assert_int_equal(world.listed.with_total, scans);
}

static void a_range_is_counted_again_only_after_many_writes_or_in_a_new_state(void **state) {
    (void)state;
    assert_total("k0", KEYS, true);
    assert_total("k01", 100, true);
    have_value("k00-new", 1);
    assert_total("k0", KEYS + 1, false);
    assert_total("k01", 100, false);
    have_keys(KEYS, 1);
    assert_total("k0", KEYS + 1, true);
    assert_int_equal(state_begin(world.state), 0);
    state_set_installed(world.state, ++world.view.applied_index);
    assert_int_equal(state_commit(world.state, world.view.applied_index, world.view.term), 0);
    assert_total("k0", KEYS + 1, true);
}

static void a_stale_read_catches_up_before_it_reports_a_future_revision(void **state) {
    uint64_t committed = world.view.applied_index + 1;

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        Raftkv__V1__Request *request = get_request("key", true);

        request->get->revision = committed + i;
        ask(&callers[i], request);
        run_all();
        assert_int_equal(callers[i].answers, 0);
    }
    have_applied(committed);
    while (world.proposed_count > 0)
        apply_proposal(committed, false);
    run_all();
    assert_body(&callers[0], RAFTKV__V1__RESPONSE__BODY_GET);
    assert_int_equal(assert_error(&callers[1], ERROR_INVALID_ARGUMENT)->reason,
                     REASON(FUTURE_REVISION));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_get_waits_for_at_most_two_slices_of_eight_lists),
        TEST(a_list_pins_its_revision_until_it_ends),
        TEST(entries_are_applied_under_the_pin_of_a_first_slice),
        TEST(the_oldest_pin_is_retained_unless_it_came_after_its_history_compaction),
        TEST(a_transaction_pins_the_revision_that_it_names),
        TEST(pins_expire_by_time_and_by_free_space),
        TEST(a_list_starts_again_on_a_replaced_state),
        TEST(lists_stop_when_they_are_cancelled_or_time_out),
        TEST(partial_results_have_bounded_memory),
        TEST(later_pages_are_not_counted_again_whichever_member_served_the_others),
        TEST(pages_at_the_latest_revision_are_not_counted_again),
        TEST(a_list_that_starts_far_from_the_last_page_counts_its_own_keys),
        TEST(a_range_is_counted_again_only_after_many_writes_or_in_a_new_state),
        TEST(a_stale_read_catches_up_before_it_reports_a_future_revision),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
