/*
 * Runs some of the clients of bench/fleet. It uses only released functions of libraftkv.
 *
 *     fleet-clients CLIENTS LOCKS TTL_SECONDS ENDPOINTS...
 *
 * The lists of endpoints are assigned to the clients round-robin. Each client watches a counter,
 * and the first LOCKS clients hold a lock. For each byte of input, the program prints a line with
 * these numbers for each client: the counter (-1 until it has started), handshakes, lost events,
 * lost locks.
 */
#include <err.h>
#include <raftkv.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    CLIENTS_MAX = 5000,
    STARTING_MAX = 4,
    EVENTS_MAX = 64,
    TLS_HANDSHAKE = 22,
    TLS_CLIENT_HELLO = 1
};

struct member {
    struct raftkv_client *client;
    bool watches, awaits_lock, lost_lock;
    uint64_t revision;
    long counter, handshakes, lost_events;
};

static struct member fleet[CLIENTS_MAX], *running;
static long starting; /* watches and locks */

/* Replaces the C library's send(), to count every TLS handshake that is begun. */
ssize_t send(int fd, const void *buf, size_t n, int flags) {
    const uint8_t *bytes = buf;

    if (running && n > 5 && bytes[0] == TLS_HANDSHAKE && bytes[5] == TLS_CLIENT_HELLO)
        running->handshakes++;
    return sendto(fd, buf, n, flags, NULL, 0);
}

/* The size of the watched value serves as the counter. The same count may be written twice. */
static void on_changes(void *data, const struct raftkv_answer *answer) {
    struct member *member = data;
    const struct raftkv_event *event;

    if (raftkv_answer_failure(answer))
        errx(1, "a watch has failed: %s", raftkv_answer_failure(answer)->message);
    starting -= !member->watches;
    member->watches = true;
    for (size_t i = 0; (event = raftkv_answer_event(answer, i)); i++) {
        long counter = (long)event->item->value.size;

        if (event->item->modify_revision <= member->revision)
            errx(1, "an event was repeated");
        member->revision = event->item->modify_revision;
        if (counter <= member->counter)
            continue;
        member->lost_events += counter - member->counter - 1;
        member->counter = counter;
    }
}

/* A lock that is in doubt counts as lost, because its holder has to stop working. */
static void on_lock(void *data, struct raftkv_lock *, int state) {
    struct member *member = data;

    starting -= member->awaits_lock;
    member->awaits_lock = false;
    member->lost_lock |= state != RAFTKV_LOCK_HELD;
}

static void add_descriptor(int epoll, int fd, struct member *member) {
    if (epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &(struct epoll_event){EPOLLIN, {member}}) < 0)
        err(1, "epoll_ctl");
}

/* Starts a client with its watch. If `ttl_ms` is 0, the client takes no lock. */
static void start(struct member *member, int epoll, const char *endpoints, uint64_t ttl_ms) {
    char name[64];

    if (raftkv_client_new(&member->client, endpoints) < 0)
        errx(1, "cannot create a client for %s", endpoints);
    add_descriptor(epoll, raftkv_client_descriptor(member->client), member);
    raftkv_call_async(member->client, raftkv_watch(raftkv_prefix("counter")), on_changes, member);
    member->awaits_lock = ttl_ms > 0;
    starting += 1 + member->awaits_lock;
    snprintf(name, sizeof name, "locks/%d-%td", (int)getpid(), member - fleet);
    if (member->awaits_lock)
        raftkv_lock_new(raftkv_session_new(member->client, ttl_ms, NULL, NULL), name,
                        raftkv_text(""), on_lock, member);
}

static void report(long count) {
    char byte;

    if (read(STDIN_FILENO, &byte, 1) != 1)
        exit(0);
    for (const struct member *member = fleet; member < fleet + count; member++)
        printf("%ld %ld %ld %d ", member->watches && !member->awaits_lock ? member->counter : -1,
               member->handshakes, member->lost_events, member->lost_lock);
    putchar('\n');
    fflush(stdout);
}

int main(int argc, char **argv) {
    long count = argc < 5 ? 0 : strtol(argv[1], NULL, 10), locks, started = 0;
    int epoll = epoll_create1(0);
    uint64_t ttl_ms;

    if (count < 1 || count > CLIENTS_MAX)
        errx(2, "expected CLIENTS (1 to %d) LOCKS TTL_SECONDS ENDPOINTS...", CLIENTS_MAX);
    locks = strtol(argv[2], NULL, 10);
    ttl_ms = 1000 * strtoull(argv[3], NULL, 10);
    add_descriptor(epoll, STDIN_FILENO, NULL);
    for (;;) {
        struct epoll_event events[EVENTS_MAX];
        int ready;

        for (; started < count && starting < STARTING_MAX; started++)
            start(&fleet[started], epoll, argv[4 + started % (argc - 4)],
                  started < locks ? ttl_ms : 0);
        ready = epoll_wait(epoll, events, EVENTS_MAX, -1);
        for (int i = 0; i < ready; i++) {
            running = events[i].data.ptr;
            if (running)
                raftkv_client_process(running->client);
            else
                report(count);
        }
    }
}
