/* The transport over D-Bus, with a node of the first release: its methods take no options. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>

#include <systemd/sd-bus.h>

#include "base/without_const.h"
#include "raftkvctl/dbus/bus.h"
#include "raftkvctl/transport/transport.h"

enum { TIMEOUT_MS = 60 * 1000 }; /* only a test that fails waits that long */

/* A bus with this node alone on it. */
struct old_node {
    pthread_t thread;
    int listener;
    char address[64];
    _Atomic unsigned refused;     /* calls of methods that the node lacks */
    _Atomic bool answers_nothing; /* answer those calls with an empty dictionary, not an error */
};

static int answer(sd_bus_message *m, void *userdata, sd_bus_error *error) {
    struct old_node *node = userdata;

    (void)error;
    if (sd_bus_message_is_method_call(m, "org.freedesktop.DBus", "Hello"))
        return sd_bus_reply_method_return(m, "s", ":1.1");
    if (node->answers_nothing)
        return sd_bus_reply_method_return(m, "a{sv}", 0);
    node->refused++;
    return sd_bus_reply_method_errorf(m, SD_BUS_ERROR_UNKNOWN_METHOD, "There is no %s.",
                                      sd_bus_message_get_member(m));
}

/* The node's thread: serves one client until it closes its connection. */
static void *serve(void *data) {
    struct old_node *node = data;
    int fd = accept(node->listener, NULL, NULL);
    sd_bus *bus = NULL;
    sd_id128_t id;

    assert_true(fd >= 0);
    assert_true(sd_id128_randomize(&id) >= 0);
    assert_true(sd_bus_new(&bus) >= 0);
    assert_true(sd_bus_set_fd(bus, fd, fd) >= 0);
    assert_true(sd_bus_set_server(bus, true, id) >= 0);
    assert_true(sd_bus_add_filter(bus, NULL, answer, node) >= 0);
    assert_true(sd_bus_start(bus) >= 0);
    while (sd_bus_process(bus, NULL) >= 0 && sd_bus_wait(bus, UINT64_MAX) >= 0)
        ;
    sd_bus_close_unref(bus);
    return NULL;
}

static void start(struct old_node *node) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    socklen_t size = sizeof address;

    *node = (struct old_node){.listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    /* The kernel chooses an abstract name. */
    assert_int_equal(bind(node->listener, (void *)&address, sizeof address.sun_family), 0);
    assert_int_equal(getsockname(node->listener, (void *)&address, &size), 0);
    assert_int_equal(listen(node->listener, 1), 0);
    snprintf(node->address, sizeof node->address, "unix:abstract=%.*s",
             (int)(size - offsetof(struct sockaddr_un, sun_path) - 1), address.sun_path + 1);
    assert_int_equal(pthread_create(&node->thread, NULL, serve, node), 0);
}

static Raftkv__V1__Response *ask(struct transport *transport, Raftkv__V1__Request *request) {
    Raftkv__V1__Response *response = NULL;
    struct failure failure = {0};

    if (transport_call(transport, request, &response, &failure) != 0)
        fail_msg("%s", failure.message);
    return response;
}

static void a_node_that_lacks_a_method_is_called_too_old(void **state) {
    Raftkv__V1__ListRequest list = RAFTKV__V1__LIST_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__Response *response;
    struct transport *transport;
    struct old_node node;

    (void)state;
    start(&node);
    transport = transport_bus_new(node.address, "nodeA", transport_now() + TIMEOUT_MS);
    request.body_case = RAFTKV__V1__REQUEST__BODY_LIST;
    request.list = &list;
    list.reverse = true;
    response = ask(transport, &request);
    assert_int_equal(response->error->code, ERROR_UNSUPPORTED);
    assert_non_null(strstr(response->error->message, "too old"));
    assert_int_equal(node.refused, 1);
    raftkv__v1__response__free_unpacked(response, NULL);
    transport_free(transport);
    assert_int_equal(pthread_join(node.thread, NULL), 0);
    close(node.listener);
}

static void a_reply_to_get_without_an_item_is_an_error(void **state) {
    Raftkv__V1__GetRequest get = RAFTKV__V1__GET_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__Response *response = NULL;
    struct failure failure = {0};
    struct transport *transport;
    struct old_node node;

    (void)state;
    start(&node);
    node.answers_nothing = true;
    transport = transport_bus_new(node.address, "nodeA", transport_now() + TIMEOUT_MS);
    get.key = (ProtobufCBinaryData){.data = without_const("k"), .len = 1};
    request.body_case = RAFTKV__V1__REQUEST__BODY_GET;
    request.get = &get;
    assert_int_equal(transport_call(transport, &request, &response, &failure), ERROR_UNAVAILABLE);
    assert_non_null(strstr(failure.message, "invalid reply"));
    transport_free(transport);
    assert_int_equal(pthread_join(node.thread, NULL), 0);
    close(node.listener);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_that_lacks_a_method_is_called_too_old),
        cmocka_unit_test(a_reply_to_get_without_an_item_is_an_error),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
