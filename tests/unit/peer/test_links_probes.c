/*
 * Tests the probes with which a node distinguishes a paused member from a lost one, using the real
 * links on a fake network. Each seed chooses the proxies, their timeouts, the listen backlog, the
 * length of the pause, and when and how DNS fails. The simulator cannot test this, as it has links
 * of its own.
 *
 * A node admits another incarnation of a member as soon as it has no link to or from that member
 * (node/peers/copies.c). That must never happen while the member is paused, and must happen soon
 * after it is lost.
 *
 * The last tests are about lines that are slow, or keep breaking.
 */
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/memory.h"
#include "net/peer/links.h"
#include "net/peer/liveness.h"
#include "net/peer/resume.h"
#include "tests/support/net/fake_network.h"

enum {
    SEEDS = 200,
    SECOND = 1000,
    SOON = 10 * SECOND,
    LOOKUPS = 30 * SECOND, /* what the dials and probes may wait for a name, one after the other */
    HEARTBEAT = 250,
};

struct node {
    struct fake_machine *machine;
    struct identity identity;
    struct links *links;
    size_t received;
    struct buffer large; /* the last message of more than one byte */
    uint64_t alive_at;   /* of the last ping or receipt */
};

static struct node observer, member;
static unsigned seed, random_state;
static bool sends_heartbeats; /* the observer sends heartbeats, as a leader does */
static enum fake_dns dns_failure;
static uint64_t dns_fails_at;

/* ---- nodes ---- */

static const struct identity *on_identity(void *data) {
    return &((struct node *)data)->identity;
}

static int on_hello(void *data, const struct identity *from, uint64_t expected,
                    struct failure *failure) {
    (void)data, (void)from, (void)expected, (void)failure;
    return 0;
}

static int on_receive(void *data, uint64_t from, const uint8_t *message, size_t size,
                      const char **ret_reason) {
    struct node *node = data;

    (void)from, (void)ret_reason;
    node->received++;
    if (size > 1) {
        node->large.size = 0;
        buffer_append(&node->large, message, size);
    }
    return 0;
}

static void on_alive(void *data, uint64_t member_id) {
    (void)member_id;
    ((struct node *)data)->alive_at = fake_network.now;
}

static void on_describe(void *data, uint64_t member_id, struct journal_event *event) {
    (void)data, (void)member_id, (void)event;
}

static void start_node(struct node *node, unsigned number, const char *address) {
    struct links_options options = {
        .loop = &fake_network.machines[number].loop,
        .handler = {.data = node,
                    .identity = on_identity,
                    .admit = on_hello,
                    .check_welcome = on_hello,
                    .receive = on_receive,
                    .alive = on_alive,
                    .describe = on_describe},
    };
    struct failure failure;

    *node = (struct node){
        .machine = &fake_network.machines[number],
        .identity = {.cluster_id = 77, .member_id = number + 1, .incarnation = 1},
    };
    snprintf(node->identity.name, sizeof node->identity.name, "node%u", number);
    strcpy(node->identity.peer_address, address);
    strcpy(node->identity.client_address, "127.0.0.1:4711");
    assert_int_equal(links_open(&node->links, &options, &failure), 0);
}

static void stop_node(struct node *node) {
    if (node->links)
        links_close(TAKE(node->links), NULL, NULL);
    buffer_deinit(&node->large);
}

static void dial(struct node *from, const struct node *to) {
    struct peer peer = {.member_id = to->identity.member_id};

    strcpy(peer.address, to->identity.peer_address);
    links_set_peers(from->links, &peer, 1);
}

static void send_message(struct node *from, const struct node *to) {
    links_send(from->links, to->identity.member_id, true, xcalloc(1, 1), 1);
}

static bool admits_another_incarnation(void) {
    uint64_t id = member.identity.member_id;

    return !links_hears(observer.links, id) && !links_linked(observer.links, id);
}

/* ---- time ---- */

static void step(void) {
    if (fake_network.now >= dns_fails_at)
        fake_network.dns = dns_failure;
    if (sends_heartbeats && fake_network.now % HEARTBEAT == 0)
        send_message(&observer, &member);
    fake_network_step();
}

static void run_for(uint64_t duration) {
    for (uint64_t end = fake_network.now + duration; fake_network.now < end;)
        step();
}

static bool admits_within(uint64_t duration) {
    uint64_t end = fake_network.now + duration;

    while (!admits_another_incarnation() && fake_network.now < end)
        step();
    return admits_another_incarnation();
}

static bool both_links_deliver(void) {
    observer.received = member.received = 0;
    send_message(&observer, &member);
    send_message(&member, &observer);
    run_for(HEARTBEAT);
    return observer.received > 0 && member.received > 0;
}

/* ---- seeds ---- */

static unsigned below(unsigned limit) {
    return (unsigned)rand_r(&random_state) % limit;
}

static unsigned one_of(unsigned a, unsigned b, unsigned c) {
    return (unsigned[]){a, b, c}[below(3)];
}

static void start_seed(void) {
    random_state = seed;
    fake_network_start(seed);
    fake_network.backlog = one_of(8, 16, LISTEN_BACKLOG);
    fake_network.has_arp = below(2);
    fake_network.dns_timeout = one_of(10, 30, 60) * SECOND;
    fake_network.proxies = one_of(PROXIES_NONE, PROXIES_LOCAL, PROXIES_CENTRAL);
    fake_network.proxy_connect_timeout = one_of(3 * SECOND, 15 * SECOND, FAKE_SYN_TIMEOUT_MS);
    fake_network.proxy_keepalive = one_of(0, 0, 60 * SECOND);
    sends_heartbeats = below(2);
    dns_failure = one_of(DNS_WORKS, DNS_NAME_DELETED, DNS_TIMES_OUT);
    dns_fails_at = UINT64_MAX;
    start_node(&observer, 0, "10.0.0.0:4712");
    start_node(&member, 1, "machine1:4712");
    dial(&observer, &member);
    dial(&member, &observer);
    run_for(SECOND + below(5 * SECOND));
    assert_true(both_links_deliver());
    dns_fails_at = fake_network.now + one_of(0, below(20 * SECOND), below(200 * SECOND));
}

static void stop_seed(void) {
    stop_node(&observer);
    stop_node(&member);
    fake_network_stop();
}

static void run_seeds(void (*scenario)(void)) {
    for (seed = 1; seed <= SEEDS; seed++) {
        start_seed();
        scenario();
        stop_seed();
    }
}

static int tear_down(void **state) {
    (void)state;
    if (observer.links)
        print_message("Seed %u: proxies %d, DNS failure %d, backlog %u.\n", seed,
                      fake_network.proxies, dns_failure, fake_network.backlog);
    stop_seed();
    return 0;
}

/* ---- faults ---- */

/* Avoids combining a full listen backlog with a proxy that has a short connect timeout. Such a
 * proxy closes every dial to a member whose backlog is full, just as if the member were lost.
 * docs/reference/copies.md#members-behind-proxies names this limit. */
static void avoid_impatient_proxy_with_full_backlog(void) {
    if (fake_network.proxies != PROXIES_NONE &&
        fake_network.proxy_connect_timeout < HELLO_TIMEOUT_MS)
        fake_network.backlog = LISTEN_BACKLOG;
}

static void pause_member(uint64_t duration) {
    avoid_impatient_proxy_with_full_backlog();
    member.machine->is_paused = true;
    assert_false(admits_within(duration));
}

static void cut_power(void) {
    fake_network_power_off(member.machine);
    stop_node(&member);
}

/* How long the observer may take to find that a machine has lost power. */
static uint64_t time_to_notice(void) {
    uint64_t connecting = fake_network.proxies == PROXIES_CENTRAL
                              ? fake_network.proxy_connect_timeout
                              : FAKE_SYN_TIMEOUT_MS;

    if (fake_network.proxies == PROXIES_NONE)
        return SOON;
    if (fake_network.proxies == PROXIES_LOCAL && dns_failure == DNS_WORKS)
        return 2 * SOON;
    return 2 * SOON + (dns_failure == DNS_TIMES_OUT ? LOOKUPS : 0) +
           (fake_network.has_arp ? 0 : connecting);
}

/* ---- tests ---- */

static unsigned full_backlogs, stuck_proxies;

static void pause_and_resume(void) {
    pause_member(below(400 * SECOND));
    full_backlogs += fake_network_backlog_is_full(member.machine);
    dns_failure = DNS_WORKS;
    member.machine->is_paused = false;
    run_for(SOON + LOOKUPS);
    assert_true(both_links_deliver());
}

static void no_copy_is_admitted_while_the_original_is_paused(void **state) {
    (void)state;
    run_seeds(pause_and_resume);
    assert_true(full_backlogs >= SEEDS / 10);
}

static void lose_power(void) {
    cut_power();
    assert_true(admits_within(time_to_notice()));
}

static void a_member_that_has_lost_power_can_move(void **state) {
    (void)state;
    run_seeds(lose_power);
}

static void hang_and_die(void) {
    pause_member(below(200 * SECOND));
    stop_node(&member);
    assert_true(admits_within(SOON + (dns_failure == DNS_TIMES_OUT ? LOOKUPS : 0)));
}

static void a_member_that_was_killed_while_it_hung_can_move(void **state) {
    (void)state;
    run_seeds(hang_and_die);
}

/* Behind a central proxy without keepalive, this looks like a pause with a full backlog. The
 * refusal then advises to restart the proxy. */
static void hang_and_lose_power(void) {
    pause_member(below(200 * SECOND));
    cut_power();
    if (admits_within(time_to_notice() + fake_network.proxy_keepalive))
        return;
    assert_true(fake_network.proxies == PROXIES_CENTRAL && fake_network.proxy_keepalive == 0);
    stuck_proxies++;
    fake_network_restart_proxies();
    assert_true(admits_within(SECOND));
}

static void a_member_that_lost_power_while_it_hung_can_move(void **state) {
    (void)state;
    run_seeds(hang_and_lose_power);
    assert_true(stuck_proxies > 0);
}

/* The failing dials and probes must not free the link that they belong to. */
static void lose_power_and_be_removed(void) {
    cut_power();
    run_for(below(SOON));
    links_set_peers(observer.links, NULL, 0);
    run_for(time_to_notice());
    sends_heartbeats = false;
    run_for(SOON);
    assert_false(links_linked(observer.links, member.identity.member_id));
}

static void a_member_can_be_removed_while_it_is_probed(void **state) {
    (void)state;
    run_seeds(lose_power_and_be_removed);
}

/* The member stops dialling. It then receives only pings, and the observer receives only
 * receipts. */
static void idle_in_one_direction(void) {
    sends_heartbeats = false;
    links_set_peers(member.links, NULL, 0);
    run_for(SOON);
    assert_false(links_hears(observer.links, member.identity.member_id));
    for (uint64_t end = fake_network.now + SOON; fake_network.now < end; step()) {
        assert_true(fake_network.now - observer.alive_at < PING_OVERDUE_MS);
        assert_true(fake_network.now - member.alive_at < PING_OVERDUE_MS);
    }
}

static void both_ends_of_an_idle_link_get_signs_of_life(void **state) {
    (void)state;
    run_seeds(idle_in_one_direction);
}

/* ---- poor lines ---- */

enum { SATELLITE = 1700, LARGE = 4 << 20, SHORT_TIMEOUT = 1500 };

static void start_line(uint64_t round_trip) {
    fake_network_start(1);
    fake_network.round_trip = round_trip;
    sends_heartbeats = false;
    dns_fails_at = UINT64_MAX;
    start_node(&observer, 0, "10.0.0.0:4712");
    start_node(&member, 1, "10.0.0.1:4712");
}

/* Otherwise a clone could be admitted in the member's place. */
static void an_idle_link_with_a_long_round_trip_is_never_silent(void **state) {
    (void)state;
    start_line(SATELLITE);
    dial(&member, &observer);
    run_for(SOON);
    for (uint64_t end = fake_network.now + 3 * SOON; fake_network.now < end; step())
        assert_true(fake_network.now - observer.alive_at < PING_OVERDUE_MS);
}

static void each_round_trip_of_a_dial_gets_the_whole_timeout(void **state) {
    (void)state;
    start_line(HELLO_TIMEOUT_MS * 2 / 3);
    dial(&observer, &member);
    run_for(SOON);
    assert_true(links_linked(observer.links, member.identity.member_id));
}

static void on_identified(void *data, const struct identity *identity,
                          const struct failure *failure) {
    (void)failure;
    *(int *)data = identity ? 1 : -1;
}

static bool member_answers(uint64_t *ret_duration) {
    uint64_t begun = fake_network.now;
    int result = 0;

    links_identify(observer.links, member.identity.peer_address, SHORT_TIMEOUT, on_identified,
                   &result);
    while (result == 0)
        step();
    *ret_duration = fake_network.now - begun;
    return result > 0;
}

static void only_an_address_that_answers_late_gets_more_time(void **state) {
    uint64_t duration;

    (void)state;
    start_line(SATELLITE);
    for (unsigned i = 0; i < 5 && !member_answers(&duration); i++)
        continue;
    for (unsigned i = 0; i < 3; i++)
        assert_true(member_answers(&duration));
    cut_power();
    assert_false(member_answers(&duration));
    for (unsigned i = 0; i < 10; i++) {
        assert_false(member_answers(&duration));
        assert_in_range(duration, SHORT_TIMEOUT, SHORT_TIMEOUT + FAKE_STEP_MS);
    }
}

/* Sends the message on each new link, as raft does, until it has arrived. Each time, the byte at
 * `changing` has another value. Returns whether it has arrived as it was last sent. */
static bool large_message_arrives(size_t changing, unsigned links_that_break) {
    _cleanup_free_ uint8_t *message = xmalloc(LARGE);
    uint64_t id = member.identity.member_id, epoch = 0, end;

    for (size_t i = 0; i < LARGE; i++)
        message[i] = (uint8_t)(i ^ i >> 8 ^ i >> 16);
    start_line(0);
    end = fake_network.now + 6 * SOON;
    sends_heartbeats = true;
    dial(&observer, &member);
    for (unsigned sent = 0; member.large.size == 0 && fake_network.now < end; step()) {
        if (!links_linked(observer.links, id) || links_epoch(observer.links, id) == epoch)
            continue;
        epoch = links_epoch(observer.links, id);
        fake_network.breaks_after = sent++ < links_that_break ? LARGE / 10 : 0;
        message[changing]++;
        links_send(observer.links, id, false, xmemdup(message, LARGE), LARGE);
    }
    return member.large.size == LARGE && memcmp(member.large.data, message, LARGE) == 0;
}

static void a_large_message_keeps_its_progress_when_links_break(void **state) {
    (void)state;
    assert_true(large_message_arrives(10, UINT_MAX));
    assert_in_range(fake_network.delivered, LARGE, LARGE + LARGE / 100);
}

static void a_kept_part_is_not_joined_to_another_message(void **state) {
    (void)state;
    assert_true(large_message_arrives(RESUME_HEAD_SIZE, 3));
}

#define TEST(function) cmocka_unit_test_teardown(function, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(no_copy_is_admitted_while_the_original_is_paused),
        TEST(a_member_that_has_lost_power_can_move),
        TEST(a_member_that_was_killed_while_it_hung_can_move),
        TEST(a_member_that_lost_power_while_it_hung_can_move),
        TEST(a_member_can_be_removed_while_it_is_probed),
        TEST(both_ends_of_an_idle_link_get_signs_of_life),
        TEST(an_idle_link_with_a_long_round_trip_is_never_silent),
        TEST(each_round_trip_of_a_dial_gets_the_whole_timeout),
        TEST(only_an_address_that_answers_late_gets_more_time),
        TEST(a_large_message_keeps_its_progress_when_links_break),
        TEST(a_kept_part_is_not_joined_to_another_message),
    };

    journal_set_level(LOG_ERR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
