/* A link over a network that is cut for a while. The network is the test's own. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include <net/if.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/support/net/links_world.h"

enum {
    CUT_MS = 4000, /* TCP retransmits after about 3.3 s, and then only after 6 s */
    LIMIT_MS = 60000,
};

static bool set_network(bool up) {
    struct ifreq request = {.ifr_name = "lo", .ifr_flags = (short)(up ? IFF_UP : 0)};
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    int result = ioctl(fd, SIOCSIFFLAGS, &request);

    close(fd);
    return result == 0;
}

static void set_mtu(int mtu) {
    struct ifreq request = {.ifr_name = "lo", .ifr_mtu = mtu};
    int fd = socket(AF_INET, SOCK_DGRAM, 0);

    assert_int_equal(ioctl(fd, SIOCSIFMTU, &request), 0);
    close(fd);
}

static void run_for(struct world *world, uint64_t milliseconds) {
    uint64_t end = uv_now(&world->loop) + milliseconds;

    while (uv_now(&world->loop) < end) {
        run_turns(&world->loop, 1);
        usleep(1000);
    }
}

/* Silence alone must not close the link, or the member would be reported as unreachable. */
static void a_silent_link_is_replaced_once_the_network_is_back(void **state) {
    struct world *world = *state;
    struct node *from = &world->nodes[0], *to = &world->nodes[1];
    uint64_t end;

    node_start(world, 0, 0);
    node_start(world, 1, 0);
    node_dial(from, to);
    node_await_link(from, 2);
    assert_true(set_network(false));
    node_send(from, 2, true, 1, 100);
    run_for(world, CUT_MS);
    assert_true(links_linked(from->links, 2));
    assert_true(set_network(true));

    end = uv_now(&world->loop) + LIMIT_MS;
    while (to->received_count == 0 && uv_now(&world->loop) < end) {
        node_send(from, 2, true, 2, 100);
        run_for(world, 10);
    }
    assert_true(to->received_count > 0);
    assert_int_equal(to->admitted, 2);
    assert_int_equal(world->warnings, 0);
}

/* A node that does not read is not silent, because its kernel still acknowledges packets. */
static void a_busy_member_keeps_its_link(void **state) {
    struct world *world = *state;
    struct node *from = &world->nodes[0];
    struct plain_peer plain;
    struct wire wire;
    struct peer peer = {.member_id = 9};

    node_start(world, 0, 0);
    plain_peer_open(&plain, world);
    snprintf(peer.address, sizeof peer.address, "127.0.0.1:%u", plain.port);
    links_set_peers(from->links, &peer, 1);
    plain_peer_accept(&plain, &wire);
    wire_send_welcome(&wire, 9);
    node_await_link(from, 9);
    for (uint32_t i = 0; i < 8; i++)
        node_send(from, 9, false, i, 4 << 20);
    run_for(world, 2000);
    assert_true(links_linked(from->links, 9));
    assert_int_equal(plain_peer_refuse_all(&plain), 0);
    wire_close(&wire);
    plain_peer_close(&plain);
}

/* TCP lets a new connection send only ten packets at first. The urgent message must overtake the
 * rest of the large one, which would take 2 s at 1 Mbit/s. */
static void an_urgent_message_overtakes_what_the_network_cannot_take_yet(void **state) {
    struct world *world = *state;
    struct node *from = &world->nodes[0], *to = &world->nodes[1];

    set_mtu(1500);
    node_start(world, 0, 0);
    node_start(world, 1, 0);
    node_dial(from, to);
    node_await_link(from, 2);
    node_send(from, 2, false, 1, 250 * 1000);
    run_turns(&world->loop, 1);
    node_send(from, 2, true, 2, 50);
    node_await_messages(to, 2);
    assert_int_equal(to->received[0].mark, 2);
    assert_true(to->received[1].intact);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up_world, tear_down_world)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_silent_link_is_replaced_once_the_network_is_back),
        TEST(a_busy_member_keeps_its_link),
        TEST(an_urgent_message_overtakes_what_the_network_cannot_take_yet),
    };

    if (unshare(CLONE_NEWUSER | CLONE_NEWNET) < 0 || !set_network(true)) {
        puts("skipped: needs to create namespaces");
        return 77; /* skipped */
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
