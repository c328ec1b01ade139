/* The last replies on a connection that is about to be closed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <poll.h>
#include <sys/socket.h>

#include "api/dbus/flush.h"

enum { MESSAGES = 200, MESSAGE_SIZE = 256 * 1024 };

struct pair {
    sd_bus *node, *other;
};

static sd_bus *open_end(int fd, bool server) {
    sd_bus *bus = NULL;
    sd_id128_t id = {.bytes = {1}};

    assert_true(sd_bus_new(&bus) >= 0);
    assert_true(sd_bus_set_fd(bus, fd, fd) >= 0);
    if (server)
        assert_true(sd_bus_set_server(bus, true, id) >= 0);
    assert_true(sd_bus_set_anonymous(bus, true) >= 0);
    assert_true(sd_bus_start(bus) >= 0);
    return bus;
}

static struct pair connect_pair(void) {
    struct pair pair;
    int fds[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds), 0);
    pair.other = open_end(fds[0], true);
    pair.node = open_end(fds[1], false);
    while (sd_bus_is_ready(pair.node) <= 0 || sd_bus_is_ready(pair.other) <= 0) {
        assert_true(sd_bus_process(pair.node, NULL) >= 0);
        assert_true(sd_bus_process(pair.other, NULL) >= 0);
    }
    return pair;
}

static void emit(sd_bus *bus, size_t size) {
    static const uint8_t zeros[MESSAGE_SIZE];
    sd_bus_message *message = NULL;

    assert_true(sd_bus_message_new_signal(bus, &message, "/", "a.b", "C") >= 0);
    assert_true(sd_bus_message_append_array(message, 'y', zeros, size) >= 0);
    assert_true(sd_bus_send(bus, message, NULL) >= 0);
    sd_bus_message_unref(message);
}

static void close_pair(struct pair *pair) {
    sd_bus_close(pair->node);
    sd_bus_close(pair->other);
    sd_bus_unref(pair->node);
    sd_bus_unref(pair->other);
}

static void a_bus_that_stops_reading_does_not_keep_a_node_from_ending(void **state) {
    struct pair pair = connect_pair();
    struct pollfd pollfd = {.fd = sd_bus_get_fd(pair.node), .events = POLLOUT};
    uint64_t queued = 0;

    (void)state;
    for (int i = 0; i < MESSAGES; i++)
        emit(pair.node, MESSAGE_SIZE);
    /* Let the other side read only until the socket is writable again, so that messages remain
     * queued. */
    while (poll(&pollfd, 1, 0) == 0)
        assert_true(sd_bus_process(pair.other, NULL) >= 0);
    bus_flush(pair.node, 100);
    assert_true(sd_bus_get_n_queued_write(pair.node, &queued) >= 0);
    assert_true(queued > 0);
    close_pair(&pair);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_bus_that_stops_reading_does_not_keep_a_node_from_ending),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
