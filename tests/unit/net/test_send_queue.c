/* Send queues deliver what was appended, and store equal large pieces once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "net/send_queue.h"

enum { VALUE_SIZE = 100000, QUEUES = 100 };

static uint8_t value[VALUE_SIZE];

static void a_value_for_many_queues_is_stored_once(void **state) {
    struct send_pool pool = {0};
    struct send_queue queues[QUEUES];

    (void)state;
    for (size_t i = 0; i < QUEUES; i++) {
        queues[i] = (struct send_queue){.pool = &pool};
        send_queue_append(&queues[i], value, VALUE_SIZE);
    }
    for (size_t i = 0; i < QUEUES; i++) {
        assert_int_equal(pool.memory, VALUE_SIZE);
        send_queue_clear(&queues[i]);
    }
    assert_int_equal(pool.memory, 0);
}

static void values_that_differ_only_in_the_middle_are_kept_apart(void **state) {
    struct send_pool pool = {0};
    struct send_queue queue = {.pool = &pool};
    struct buffer sent = BUFFER_NULL, taken = BUFFER_NULL;

    (void)state;
    for (size_t i = 0; i < 60; i++) {
        size_t size = i % 3 ? VALUE_SIZE : i;

        value[VALUE_SIZE / 2] = (uint8_t)(i / 4);
        send_queue_append(&queue, value, size);
        buffer_append(&sent, value, size);
        send_queue_take(&queue, i * 1777, &taken);
        assert_int_equal(queue.size, sent.size - taken.size);
    }
    send_queue_take(&queue, SIZE_MAX, &taken);
    assert_int_equal(bytes_compare(buffer_bytes(&sent), buffer_bytes(&taken)), 0);
    assert_int_equal(pool.memory, 0);
    buffer_deinit(&sent);
    buffer_deinit(&taken);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_value_for_many_queues_is_stored_once),
        cmocka_unit_test(values_that_differ_only_in_the_middle_are_kept_apart),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
