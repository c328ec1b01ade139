/* Tests the times at which raftkv-bench starts operations when it runs at a steady rate. Latency
 * counts from the time at which an operation is due, so a late start would be reported as a slow
 * cluster. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/epoll.h>
#include <time.h>

#include <cmocka.h>

#include "bench/engine.h"
#include "bench/reach.h"

enum { SECOND = 1000 * 1000 * 1000, RATE = 500, INTERVAL = SECOND / RATE };

/* The time is virtual, in nanoseconds. The cluster never answers. */
static struct world {
    uint64_t now;
    uint64_t step; /* how much time passes whenever the engine reads the clock */
    uint64_t last_start, longest_pause;
    unsigned starts, waits;
} world;

__typeof__(clock_gettime) __wrap_clock_gettime;
__typeof__(epoll_pwait2) __wrap_epoll_pwait2;
__typeof__(endpoint_reach) __wrap_endpoint_reach;

int __wrap_clock_gettime(clockid_t clock, struct timespec *ret) {
    (void)clock;
    world.now += world.step;
    *ret = (struct timespec){(time_t)(world.now / SECOND), (long)(world.now % SECOND)};
    return 0;
}

/* Returns after half of the timeout, as if an event had arrived. The engine thus also wakes up just
 * before an operation is due. */
int __wrap_epoll_pwait2(int fd, struct epoll_event *events, int count,
                        const struct timespec *timeout, const sigset_t *signals) {
    (void)fd, (void)events, (void)count, (void)signals;
    world.now += (uint64_t)timeout->tv_nsec / 2;
    world.waits++;
    return 0;
}

int __wrap_endpoint_reach(const char *endpoint, struct sockaddr_storage *ret, socklen_t *ret_size,
                          struct failure *failure) {
    (void)endpoint, (void)ret, (void)failure;
    *ret_size = 0;
    return 0;
}

static void *open_session(struct connection *connection, const char *endpoints, int *ret_fd) {
    (void)endpoints;
    *ret_fd = INT32_MAX; /* no such descriptor is open */
    return connection;
}

static void free_session(void *session) {
    (void)session;
}

static int submit(void *session, unsigned client, const struct operation *operation) {
    (void)session, (void)client, (void)operation;
    if (world.starts++ > 0 && world.now - world.last_start > world.longest_pause)
        world.longest_pause = world.now - world.last_start;
    world.last_start = world.now;
    return 0;
}

static void run_for_a_second(unsigned clients, uint64_t step) {
    const struct protocol protocol = {
        .open = open_session, .session_free = free_session, .submit = submit};
    const struct bench_options options = {
        .endpoints = {"node:1"},
        .endpoints_count = 1,
        .clients = clients,
        .pipeline = clients,
        .keys = 1,
        .value_size = 1,
        .rate = RATE,
        .seconds = 1,
    };
    static struct result result;
    struct failure failure;

    world = (struct world){.step = step};
    assert_int_equal(engine_run(&options, &protocol, NULL, NULL, &result, &failure), 0);
}

static void a_free_client_starts_an_operation_whenever_it_becomes_due(void **state) {
    (void)state;
    for (uint64_t step = 50; step < 500; step += 97) {
        run_for_a_second(RATE + 10, step);
        assert_in_range(world.starts, RATE, RATE + 9);
        assert_in_range(world.longest_pause, 1, INTERVAL + INTERVAL / 2);
    }
}

static void the_engine_sleeps_while_all_clients_are_busy(void **state) {
    (void)state;
    run_for_a_second(2, 1000);
    assert_int_equal(world.starts, 2);
    assert_in_range(world.waits, 1, world.now / INTERVAL);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_free_client_starts_an_operation_whenever_it_becomes_due),
        cmocka_unit_test(the_engine_sleeps_while_all_clients_are_busy),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
