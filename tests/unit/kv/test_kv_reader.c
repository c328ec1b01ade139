/* A reader's pages, compared with the same list on one page. */
#include "tests/support/store/kv_fixture.h"

#include "kv/mvcc/reader.h"

enum { KEYS = 30 };

static const uint8_t value[1000];

static void put_keys(struct kv_fixture *fixture, unsigned count) {
    for (unsigned i = 0; i < count; i++) {
        uint8_t key = (uint8_t)('A' + kv_fixture_random(fixture, KEYS));
        struct command command;

        kv_encode_put(&key, 1, value, kv_fixture_random(fixture, sizeof value), &command.data,
                      &command.size);
        assert_int_equal(kv_fixture_apply(fixture, command).code, ERROR_OK);
    }
}

static size_t item_size(const Raftkv__V1__KeyValue *item) {
    return item->key.len + item->value_size;
}

static struct kv_list_options draw_options(struct kv_fixture *fixture) {
    struct kv_list_options options = {.max_bytes = LIST_BYTES_MAX};

    options.limit = 1 + kv_fixture_random(fixture, KEYS);
    options.reverse = kv_fixture_random(fixture, 2);
    options.keys_only = kv_fixture_random(fixture, 2);
    options.with_sizes = options.keys_only && kv_fixture_random(fixture, 2);
    options.with_total = kv_fixture_random(fixture, 2);
    options.sort = kv_fixture_random(fixture, 2) ? 0 : kv_fixture_random(fixture, 5);
    options.min_modify_revision = kv_fixture_random(fixture, 2) ? 0 : fixture->next - KEYS;
    return options;
}

/* Reads a page in the smallest possible slices. */
static struct kv_page read_page(struct kv_fixture *fixture, const struct kv_reader *reader,
                                const struct kv_list_options *options) {
    struct kv_slice slice = kv_slice_latest(fixture->state);
    struct kv_page page = {0};
    int r;

    assert_int_equal(kv_slice_rewind(&slice, reader->revision ?: slice.revision, false), 0);
    do {
        slice.work = 1;
        r = kv_reader_read(reader, &slice, options, &page);
    } while (r == KV_AGAIN);
    assert_int_equal(r, 0);
    return page;
}

static void assert_pages(struct kv_fixture *fixture, struct kv_list_options options,
                         const struct kv_list *whole) {
    struct kv_reader reader = {.remaining = options.limit, .item_size = item_size};
    struct kv_extent extent = {.more = whole->more};
    size_t count = 0;

    for (size_t i = 0; i < whole->count; i++)
        extent.bytes += 1 + whole->items[i].value_size + whole->items[i].omitted_size;
    options.limit = 1 + kv_fixture_random(fixture, 4);
    reader.ahead_bytes = kv_fixture_random(fixture, 3) ? kv_fixture_random(fixture, 4000) : 0;
    for (bool is_last = false; !is_last; put_keys(fixture, 1)) {
        _cleanup_(kv_page_deinit) struct kv_page page = read_page(fixture, &reader, &options);

        is_last = page.is_last;
        assert_int_equal(page.list.total, count == 0 ? whole->total : 0);
        assert_int_equal(page.list.more, !is_last || whole->more);
        assert_int_equal(page.extent.bytes, count == 0 && !is_last ? extent.bytes : 0);
        assert_int_equal(page.extent.more, count == 0 && !is_last && extent.more);
        assert_true(count + page.list.count <= whole->count);
        for (size_t i = 0; i < page.list.count; i++, count++) {
            assert_int_equal(page.list.items[i].modify_revision,
                             whole->items[count].modify_revision);
            assert_int_equal(page.list.items[i].value_size, whole->items[count].value_size);
        }
        kv_reader_advance(&reader, &page);
        assert_true(reader.ahead.count <= 1 || reader.ahead.bytes <= reader.ahead_bytes);
    }
    assert_int_equal(count, whole->count);
    kv_reader_close(&reader);
}

static void pages_and_extent_match_the_whole_list_despite_writes(void **data) {
    struct kv_fixture *fixture = *data;

    fixture->random = 1;
    put_keys(fixture, 2 * KEYS);
    for (unsigned i = 0; i < 300; i++) {
        const struct kv_list_options options = draw_options(fixture);
        struct kv_slice slice = kv_slice_latest(fixture->state);
        _cleanup_(kv_list_deinit) struct kv_list whole = {0};

        assert_int_equal(kv_list(&slice, &options, &whole), 0);
        assert_pages(fixture, options, &whole);
    }
}

static void the_total_and_the_extent_take_one_pass_without_values(void **data) {
    struct kv_fixture *fixture = *data;
    const struct kv_list_options options = {.limit = 1, .max_bytes = 1, .with_total = true};
    const struct kv_reader reader = {.remaining = UINT64_MAX, .item_size = item_size};
    _cleanup_(kv_page_deinit) struct kv_page page = {0};
    struct kv_slice slice;

    fixture->random = 1;
    put_keys(fixture, 4 * KEYS);
    slice = kv_slice_latest(fixture->state);
    slice.limited = true; /* counts the keys and bytes that are read */
    assert_int_equal(kv_reader_read(&reader, &slice, &options, &page), 0);
    assert_int_equal(slice.keys, page.list.total + 1);
    assert_true(slice.bytes <= 2 * sizeof value + slice.keys);
    assert_true(page.extent.bytes > 5 * sizeof value);
}

static void a_sorted_list_takes_two_passes_however_many_pages_it_has(void **data) {
    struct kv_fixture *fixture = *data;
    const struct kv_list_options options = {
        .limit = 1,
        .max_bytes = 1,
        .keys_only = true,
        .sort = RAFTKV__V1__SORT_TARGET__SORT_TARGET_MODIFY_REVISION};
    struct kv_reader reader = {UINT64_MAX, item_size, .ahead_bytes = LIST_BYTES_MAX};
    struct kv_slice slice;

    fixture->random = 1;
    put_keys(fixture, 4 * KEYS);
    slice = kv_slice_latest(fixture->state);
    slice.limited = true;
    for (bool is_last = false; !is_last;) {
        _cleanup_(kv_page_deinit) struct kv_page page = {0};

        assert_int_equal(kv_reader_read(&reader, &slice, &options, &page), 0);
        is_last = page.is_last;
        kv_reader_advance(&reader, &page);
    }
    assert_in_range(slice.keys, KEYS, 2 * KEYS + 1);
    kv_reader_close(&reader);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, kv_setup, kv_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(pages_and_extent_match_the_whole_list_despite_writes),
        TEST(a_sorted_list_takes_two_passes_however_many_pages_it_has),
        TEST(the_total_and_the_extent_take_one_pass_without_values),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
