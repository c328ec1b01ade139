/* Links to nodes whose names have several addresses, resolve slowly, or never resolve. The test
 * fakes the resolver. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include <arpa/inet.h>
#include <netdb.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/listen.h"
#include "tests/support/net/links_world.h"

int __real_getaddrinfo(const char *host, const char *service, const struct addrinfo *hints,
                       struct addrinfo **ret);
int __wrap_getaddrinfo(const char *host, const char *service, const struct addrinfo *hints,
                       struct addrinfo **ret);

/* ---- the resolver ---- */

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static unsigned hanging;       /* look-ups of names that begin with "silent" */
static bool silence_ends;      /* the hanging look-ups now return */
static atomic_bool is_deleted; /* names that begin with "deleted" do not resolve */

static void wait_for_answer(void) {
    pthread_mutex_lock(&mutex);
    hanging++;
    pthread_cond_broadcast(&changed);
    while (!silence_ends)
        pthread_cond_wait(&changed, &mutex);
    hanging--;
    pthread_cond_broadcast(&changed);
    pthread_mutex_unlock(&mutex);
}

static void end_silence(void) {
    pthread_mutex_lock(&mutex);
    silence_ends = true;
    pthread_cond_broadcast(&changed);
    while (hanging > 0)
        pthread_cond_wait(&changed, &mutex);
    silence_ends = false;
    pthread_mutex_unlock(&mutex);
}

static void await_hanging(unsigned count) {
    pthread_mutex_lock(&mutex);
    while (hanging < count)
        pthread_cond_wait(&changed, &mutex);
    pthread_mutex_unlock(&mutex);
}

/* A name encodes its addresses: "N.2-3-1" has the addresses 127.0.0.2, 127.0.0.3 and 127.0.0.1. */
int __wrap_getaddrinfo(const char *host, const char *service, const struct addrinfo *hints,
                       struct addrinfo **ret) {
    const char *digits = host && host[0] != '1' ? strchr(host, '.') : NULL;
    struct addrinfo numeric = *hints, **end = ret;
    char address[] = "127.0.0.x";

    if (!digits || (hints->ai_flags & AI_NUMERICHOST))
        return __real_getaddrinfo(host, service, hints, ret);
    if (strncmp(host, "silent", 6) == 0)
        wait_for_answer();
    if (is_deleted && strncmp(host, "deleted", 7) == 0)
        return EAI_NONAME;
    numeric.ai_flags |= AI_NUMERICHOST;
    for (*ret = NULL; *digits; digits += 2) {
        address[8] = digits[1];
        assert_int_equal(__real_getaddrinfo(address, service, &numeric, end), 0);
        end = &(*end)->ai_next;
    }
    return 0;
}

/* ---- addresses that do not answer ---- */

/* Port `port` of 127.0.0.`host`, where the kernel drops connections because the queue is full. */
struct mute {
    int listening, connected;
};

static struct mute mute_open(unsigned host, unsigned port) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    struct mute mute = {.listening = socket(AF_INET, SOCK_STREAM, 0),
                        .connected = socket(AF_INET, SOCK_STREAM, 0)};

    address.sin_addr.s_addr = htonl(0x7f000000 + host);
    assert_int_equal(bind(mute.listening, (struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(listen(mute.listening, 0), 0);
    assert_int_equal(connect(mute.connected, (struct sockaddr *)&address, sizeof address), 0);
    return mute;
}

static void mute_close(struct mute *mute) {
    close(mute->connected);
    close(mute->listening);
}

/* ---- tests ---- */

static void dial_by_name(struct node *from, const struct node *to, const char *host) {
    struct peer peer = {.member_id = to->identity.member_id};

    snprintf(peer.address, sizeof peer.address, "%s:%u", host, links_port(to->links));
    links_set_peers(from->links, &peer, 1);
}

static void all_addresses_of_a_name_are_tried(void **state) {
    struct world *world = *state;
    struct node *to = &world->nodes[1];
    struct mute mute;

    node_start(world, 0, 0);
    node_start(world, 1, 0);
    /* Nothing listens at 127.0.0.3. */
    mute = mute_open(2, links_port(to->links));
    dial_by_name(&world->nodes[0], to, "node.2-3-1");
    node_await_link(&world->nodes[0], 2);
    mute_close(&mute);
}

static void an_address_of_something_else_is_passed_over(void **state) {
    struct world *world = *state;
    struct node *to = &world->nodes[1];
    struct sockaddr_in address = {.sin_family = AF_INET};
    struct plain_peer other = {.world = world,
                               .fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0)};
    struct answer answer;
    struct wire wire;
    char name[64];

    node_start(world, 0, 0);
    node_start(world, 1, 0);
    address.sin_port = htons((uint16_t)links_port(to->links));
    address.sin_addr.s_addr = htonl(0x7f000002);
    assert_int_equal(bind(other.fd, (struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(listen(other.fd, 8), 0);
    snprintf(name, sizeof name, "node.2-1:%u", links_port(to->links));
    node_identify(&world->nodes[0], name, 60000, &answer);
    plain_peer_accept(&other, &wire);
    wire_send_refusal(&wire, ERROR_NOT_FOUND, "I am another one.");
    await_answer(world, &answer);
    assert_false(answer.failed);
    assert_true(answer.identity.member_id == 2);
    wire_close(&wire);
    plain_peer_close(&other);
}

static void names_that_hang_delay_neither_others_nor_the_end(void **state) {
    struct world *world = *state;
    struct answer answers[12];

    node_start(world, 0, 0);
    node_start(world, 1, 0);
    for (unsigned i = 0; i < 12; i++) {
        char name[64];

        snprintf(name, sizeof name, "silent%u.1:4712", i);
        node_identify(&world->nodes[0], name, 60000, &answers[i]);
    }
    await_hanging(12);
    dial_by_name(&world->nodes[0], &world->nodes[1], "node.1");
    node_await_link(&world->nodes[0], 2);
    node_stop(&world->nodes[0]); /* all names still hang */
    for (unsigned i = 0; i < 12; i++)
        assert_true(answers[i].failed);
    end_silence();
}

static void an_answer_that_comes_late_serves_the_next_attempt(void **state) {
    struct world *world = *state;
    struct answer answer;
    char name[64];

    node_start(world, 0, 0);
    snprintf(name, sizeof name, "silent.1:%u", links_port(world->nodes[0].links));
    node_identify(&world->nodes[0], name, 50, &answer);
    await_answer(world, &answer);
    assert_true(answer.failed);
    assert_non_null(strstr(answer.failure.message, "its name was not resolved within 50 ms"));
    await_hanging(
        2); /* the second look-up examines whether the address is slow, and takes one answer */
    end_silence();
    node_identify(&world->nodes[0], name, 60000, &answer); /* a look-up of its own would hang */
    await_answer(world, &answer);
    assert_false(answer.failed);
    assert_true(answer.identity.member_id == 1);
}

static void on_announced(void *data, const struct announce_reply *reply,
                         const struct failure *failure) {
    struct answer *answer = data;

    (void)reply, (void)failure;
    answer->given = true;
}

/* A joining node tries several names in turn. If it did not wait for a slow lookup, the late answer
 * would have expired before its next attempt with that name. */
static void a_joining_node_waits_for_a_slow_name(void **state) {
    struct world *world = *state;
    struct node *node = &world->nodes[0];
    struct answer joined = {0}, later;
    char name[64];

    node_start(world, 0, 0);
    node->identity.cluster_id = 0;
    snprintf(name, sizeof name, "silent-join.1:%u", links_port(node->links));
    links_announce(node->links, name, 50, on_announced, &joined);
    node_identify(node, name, 100, &later);
    await_answer(world, &later);
    await_hanging(2);
    end_silence();
    assert_false(joined.given);
    await_answer(world, &joined);
}

static void a_node_listens_at_all_addresses_of_a_name(void **state) {
    struct sockaddr_in address;
    struct listen_sockets sockets;
    struct failure failure;
    uint16_t port = 0;

    (void)state;
    assert_int_equal(listen_bind("node.2-3-2:0", &sockets, &failure), 0);
    assert_int_equal(sockets.count, 2);
    for (size_t i = 0; i < 2; i++) {
        socklen_t size = sizeof address;

        assert_int_equal(getsockname(sockets.fds[i], (struct sockaddr *)&address, &size), 0);
        assert_int_equal(ntohl(address.sin_addr.s_addr), 0x7f000002 + i);
        assert_true(address.sin_port != 0 && (i == 0 || address.sin_port == port));
        port = address.sin_port;
        close(sockets.fds[i]);
    }
}

/* Opens a link from the member `from` that stays silent, like a dead link that a proxy has kept
 * open. */
static void open_silent_link(struct wire *wire, struct node *to, struct peer *from) {
    struct hello hello;

    hello_init(&hello, to->identity.member_id);
    hello.identity.member_id = from->member_id;
    hello.identity.peer_address = from->address;
    wire_greet(wire, to, &hello);
}

static void the_link_from_a_lost_member_is_closed_although_its_name_is_deleted(void **state) {
    struct world *world = *state;
    struct node *node = &world->nodes[0], *lost = &world->nodes[1];
    struct peer peer = {.member_id = 2};
    struct wire wire;

    node_start(world, 0, 0);
    node_start(world, 1, 0);
    snprintf(peer.address, sizeof peer.address, "deleted.1:%u", links_port(lost->links));
    links_set_peers(node->links, &peer, 1);
    node_await_link(node, 2);
    is_deleted = true;
    node_stop(lost);
    open_silent_link(&wire, node, &peer);
    wire_await_end(&wire);
    wire_close(&wire);
}

static bool has_two_warnings(void *data) {
    return ((struct world *)data)->warnings >= 2;
}

static void the_link_from_a_paused_member_stays_when_its_backlog_is_full(void **state) {
    struct world *world = *state;
    struct node *node = &world->nodes[0];
    struct peer peer = {.member_id = 2};
    struct wire link, filler, waiting[3]; /* two dials and the long probe */
    struct plain_peer paused;

    node_start(world, 0, 0);
    plain_peer_open(&paused, world);
    snprintf(peer.address, sizeof peer.address, "127.0.0.1:%u", paused.port);
    open_silent_link(&link, node, &peer);
    links_set_peers(node->links, &peer, 1);
    for (size_t i = 0; i < 3; i++)
        plain_peer_accept(&paused, &waiting[i]);
    wire_open(&filler, &world->loop, paused.port);
    assert_int_equal(listen(paused.fd, 0), 0);
    /* The first warning is "no answer to the hello", and the second "no connection". */
    run_until(&world->loop, has_two_warnings, world);
    assert_true(links_hears(node->links, 2));
    for (size_t i = 0; i < 3; i++)
        wire_close(&waiting[i]);
    wire_await_end(&link);
    wire_close(&link);
    wire_close(&filler);
    plain_peer_close(&paused);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, set_up_world, tear_down_world)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(all_addresses_of_a_name_are_tried),
        TEST(an_address_of_something_else_is_passed_over),
        TEST(names_that_hang_delay_neither_others_nor_the_end),
        TEST(a_node_listens_at_all_addresses_of_a_name),
        TEST(an_answer_that_comes_late_serves_the_next_attempt),
        TEST(a_joining_node_waits_for_a_slow_name),
        TEST(the_link_from_a_lost_member_is_closed_although_its_name_is_deleted),
        TEST(the_link_from_a_paused_member_stays_when_its_backlog_is_full),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
