/* Callers that do not read their answers, on a bus with the limits of Debian's system bus. */
#include "tests/support/net/bus_fixture.h"

#include <poll.h>
#include <string.h>

#include "base/limits.h"
#include "base/memory.h"

static int setup(void **state) {
    struct fixture *f;

    fixture_usual_limits = true;
    f = fixture_start_daemon("");
    fixture_open(f);
    *state = f;
    return 0;
}

static const Raftkv__V1__Response *large_value(void) {
    static uint8_t data[VALUE_SIZE_MAX];
    static Raftkv__V1__KeyValue item;
    static Raftkv__V1__GetResponse get;
    static Raftkv__V1__Response response;

    raftkv__v1__key_value__init(&item);
    item.value = (ProtobufCBinaryData){.data = data, .len = sizeof data};
    raftkv__v1__get_response__init(&get);
    get.item = &item;
    raftkv__v1__response__init(&response);
    response.body_case = RAFTKV__V1__RESPONSE__BODY_GET;
    response.get = &get;
    return &response;
}

struct answers {
    size_t given, errors, wanted;
};

static int count_answer(sd_bus_message *reply, void *userdata, sd_bus_error *error) {
    struct answers *answers = userdata;

    (void)error;
    answers->given++;
    answers->errors += sd_bus_message_is_method_error(reply, NULL) > 0;
    return 0;
}

static bool all_given(void *data) {
    const struct answers *answers = data;

    return answers->given == answers->wanted;
}

static bool many_handled(void *data) {
    return fake.handled >= *(size_t *)data;
}

static void send_get(sd_bus *client, struct answers *answers) {
    _cleanup_message_ sd_bus_message *message = new_call(client, KV, "GetBytes");

    assert_true(sd_bus_message_append_array(message, 'y', "k", 1) >= 0);
    assert_true(sd_bus_call_async(client, NULL, message, count_answer, answers, UINT64_MAX) >= 0);
}

static void assert_others_are_served(struct fixture *f) {
    _cleanup_message_ sd_bus_message *message = new_call(f->client, KV, "GetBytes"), *reply = NULL;

    assert_true(sd_bus_message_append_array(message, 'y', "k", 1) >= 0);
    reply = call_message(f, f->client, message);
    assert_success(reply);
}

static void who_does_not_read_large_values_keeps_nobody_out_and_gets_them_later(void **state) {
    struct fixture *f = *state;
    sd_bus *mute = connect_client(f);
    struct answers answers = {.wanted = 60};
    size_t handled = answers.wanted;

    fake.response = large_value();
    for (size_t i = 0; i < answers.wanted; i++)
        send_get(mute, &answers);
    assert_true(sd_bus_flush(mute) >= 0);
    run_until(f, NULL, many_handled, &handled);
    for (int i = 0; i < 3; i++)
        assert_others_are_served(f);
    /* The caller gets the answers when it finally reads. */
    run_until(f, mute, all_given, &answers);
    assert_int_equal(answers.errors, 0);
    sd_bus_close(mute);
    sd_bus_unref(mute);
}

static void a_small_reply_does_not_hold_back_one_that_fills_the_limit(void **state) {
    enum { ITEMS = BUS_SENDER_UNREAD_MAX / VALUE_SIZE_MAX };
    struct fixture *f = *state;
    Raftkv__V1__KeyValue *items[ITEMS];
    Raftkv__V1__ListResponse list = RAFTKV__V1__LIST_RESPONSE__INIT;
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    _cleanup_message_ sd_bus_message *small = NULL, *large = NULL;

    response.body_case = RAFTKV__V1__RESPONSE__BODY_LIST;
    response.list = &list;
    fake.response = &response;
    small = call(f, KV, "ListWithOptions", "a{sv}", 0);
    assert_success(small);
    for (list.items = items; list.n_items < ITEMS; list.n_items++)
        items[list.n_items] = large_value()->get->item;
    large = call(f, KV, "ListWithOptions", "a{sv}", 0);
    assert_success(large);
}

static void send_put_with_previous(sd_bus *client, struct answers *answers) {
    _cleanup_message_ sd_bus_message *message = new_call(client, KV, "PutWithOptions");

    assert_true(sd_bus_message_append(message, "vva{sv}", "s", "k", "s", "v", 1, "previous", "b",
                                      true) >= 0);
    assert_true(sd_bus_call_async(client, NULL, message, count_answer, answers, UINT64_MAX) >= 0);
}

static void a_write_whose_answer_is_not_read_is_not_executed_again(void **state) {
    struct fixture *f = *state;
    sd_bus *mute = connect_client(f);
    struct answers answers = {.wanted = 30};
    size_t handled = answers.wanted;
    Raftkv__V1__PutResponse put = RAFTKV__V1__PUT_RESPONSE__INIT;
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;

    put.previous = large_value()->get->item;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_PUT;
    response.put = &put;
    fake.response = &response;
    for (size_t i = 0; i < answers.wanted; i++)
        send_put_with_previous(mute, &answers);
    assert_true(sd_bus_flush(mute) >= 0);
    run_until(f, NULL, many_handled, &handled);
    run_until(f, mute, all_given, &answers);
    assert_int_equal(fake.handled, handled);
    assert_int_equal(answers.errors, 0);
    sd_bus_close(mute);
    sd_bus_unref(mute);
}

static void who_does_not_read_what_sd_bus_answers_keeps_nobody_out(void **state) {
    enum { CALLS = 10000 }; /* more than 127 MiB of answers */
    struct fixture *f = *state;
    sd_bus *mute = connect_client(f);

    for (int i = 0; i < CALLS; i++) {
        _cleanup_message_ sd_bus_message *message =
            new_call(mute, "org.freedesktop.DBus.Introspectable", "Introspect");

        assert_true(sd_bus_send(mute, message, NULL) >= 0);
        if (i % 100 == 99) {
            _cleanup_message_ sd_bus_message *reply = NULL;

            assert_true(sd_bus_flush(mute) >= 0);
            reply = call(f, "org.freedesktop.DBus.Peer", "Ping", "");
            assert_success(reply);
        }
    }
    sd_bus_close(mute);
    sd_bus_unref(mute);
}

static bool bus_is_lost(struct fixture *f, struct failure *failure) {
    while (sd_bus_process(f->client, NULL) > 0)
        ;
    return bus_process(f->bus, failure) != 0;
}

/* A monitor receives all answers too, and the node cannot withhold them from it. */
static void a_node_takes_a_new_connection_when_a_monitor_does_not_read(void **state) {
    enum { CALLS = 40 };
    struct fixture *f = *state;
    sd_bus *monitor = connect_client(f);
    struct answers answers = {0};
    struct failure failure;
    size_t asked = 0;

    assert_true(sd_bus_call_method(monitor, "org.freedesktop.DBus", "/org/freedesktop/DBus",
                                   "org.freedesktop.DBus.Monitoring", "BecomeMonitor", NULL, NULL,
                                   "asu", 0, 0) >= 0);
    fake.response = large_value();
    while (!bus_is_lost(f, &failure)) {
        struct pollfd pollfds[] = {{.fd = bus_fd(f->bus), .events = (short)bus_events(f->bus)},
                                   {.fd = sd_bus_get_fd(f->client), .events = POLLIN}};

        if (asked == answers.given) {
            assert_true(asked++ < CALLS);
            send_get(f->client, &answers);
        }
        poll(pollfds, 2, 20);
    }
    assert_non_null(strstr(failure.message, "is not reading"));
    fixture_close_node(f);
    sd_bus_close(f->client);
    sd_bus_unref(f->client);
    fixture_open(f);
    assert_others_are_served(f);
    sd_bus_close(monitor);
    sd_bus_unref(monitor);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, fixture_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(who_does_not_read_large_values_keeps_nobody_out_and_gets_them_later),
        TEST(a_small_reply_does_not_hold_back_one_that_fills_the_limit),
        TEST(a_write_whose_answer_is_not_read_is_not_executed_again),
        TEST(who_does_not_read_what_sd_bus_answers_keeps_nobody_out),
    };
    /* Only for dbus-daemon: dbus-broker itself disconnects a monitor that does not read. */
    const struct CMUnitTest of_daemon[] = {
        TEST(a_node_takes_a_new_connection_when_a_monitor_does_not_read),
    };

    return cmocka_run_group_tests(tests, NULL, NULL) +
           (fixture_is_broker() ? 0 : cmocka_run_group_tests(of_daemon, NULL, NULL));
}
