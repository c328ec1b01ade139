/* The singleton's subscription to systemd's signals. The test's own client is systemd here. */
#include "tests/support/net/bus_fixture.h"

#include <stdlib.h>

#include "raftkvctl/dbus/systemd.h"
#include "raftkvctl/singleton/subscription.h"

#define UNIT UNIT_PATHS "/app"
#define PROPERTIES "org.freedesktop.DBus.Properties"

struct listener {
    struct subscription subscription;
    size_t signals;
    char *last_sender;
};

static int on_message(sd_bus_message *message, void *data, sd_bus_error *error) {
    struct listener *listener = data;

    (void)error;
    if (sd_bus_message_is_signal(message, PROPERTIES, NULL) <= 0)
        return 0;
    listener->signals++;
    free(listener->last_sender);
    listener->last_sender = xstrdup(sd_bus_message_get_sender(message));
    return 0;
}

static int accept_subscription(sd_bus_message *message, void *data, sd_bus_error *error) {
    (void)data;
    (void)error;
    if (sd_bus_message_is_method_call(message, NULL, "Subscribe") <= 0)
        return 0;
    return sd_bus_reply_method_return(message, "");
}

static bool is_active(void *data) {
    struct listener *listener = data;

    subscription_process(&listener->subscription);
    return listener->subscription.is_active;
}

static bool has_signal(void *data) {
    struct listener *listener = data;

    subscription_process(&listener->subscription);
    return listener->signals > 0;
}

/* Emits PropertiesChanged, and returns once the bus has passed the signal on. If `destination` is
 * NULL, the signal is a broadcast. */
static void emit_change(sd_bus *from, const char *destination) {
    _cleanup_message_ sd_bus_message *signal = NULL;

    assert_true(sd_bus_message_new_signal(from, &signal, UNIT, PROPERTIES, "PropertiesChanged") >=
                0);
    assert_true(sd_bus_message_append(signal, "sa{sv}as", SYSTEMD ".Unit", 0, 0) >= 0);
    assert_true(sd_bus_send_to(from, signal, destination, NULL) >= 0);
    assert_true(sd_bus_call_method(from, "org.freedesktop.DBus", "/", "org.freedesktop.DBus",
                                   "GetId", NULL, NULL, "") >= 0);
}

static void only_signals_from_systemd_are_passed_on(void **state) {
    struct fixture *f = *state;
    struct listener listener = {
        .subscription = {.paths = {UNIT}, .filter = on_message, .data = &listener}};
    sd_bus *other = connect_client(f);
    const char *singleton, *systemd;

    setenv("DBUS_SYSTEM_BUS_ADDRESS", f->address, true);
    assert_true(sd_bus_add_filter(f->client, NULL, accept_subscription, NULL) >= 0);
    assert_true(sd_bus_request_name(f->client, SYSTEMD, 0) >= 0);
    run_until(f, NULL, is_active, &listener);
    assert_true(sd_bus_get_unique_name(listener.subscription.bus, &singleton) >= 0);
    assert_true(sd_bus_get_unique_name(f->client, &systemd) >= 0);
    emit_change(other, singleton);
    emit_change(other, NULL);
    emit_change(f->client, NULL);
    run_until(f, NULL, has_signal, &listener);
    assert_int_equal(listener.signals, 1);
    assert_string_equal(listener.last_sender, systemd);
    free(listener.last_sender);
    subscription_close(&listener.subscription);
    sd_bus_close_unref(other);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_signals_from_systemd_are_passed_on, fixture_setup,
                                        fixture_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
