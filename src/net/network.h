/*
 * net: listeners and TCP connections on libuv, with optional TLS, framing and backpressure. It
 * never interprets the contents of a frame. It may use base, tls, protobuf-c and libuv.
 *
 * network: what the connections of one door share: the loop, the buffer that all of them read into,
 * deadlines, work that is gathered until the end of a turn of the loop, and the count of what must
 * be gone before the door's memory may go.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>
#include <uv.h>

#include "net/accounts.h"
#include "net/secure.h"
#include "net/send_queue.h"

enum { NETWORK_SCRATCH_SIZE = 256 * 1024 };

/* Something to do at the end of the turn. Embed it; zero-initialised, with `run` set. */
struct turn_task {
    void (*run)(struct turn_task *task);
    bool queued, is_urgent;
    TAILQ_ENTRY(turn_task) entry;
};

struct turn_queue {
    TAILQ_HEAD(, turn_task) tasks;
    size_t count;
};

/* A point in time. Embed it; zero-initialised, with `passed` set. */
struct deadline {
    void (*passed)(struct deadline *deadline);
    uint64_t time; /* of uv_now() */
    bool active;
    LIST_ENTRY(deadline) entry;
};

/* TLS handshakes that others have begun, the oldest first. */
struct handshakes {
    TAILQ_HEAD(, secure) under_way;
    size_t count, max;
    struct deadline deadline; /* of the first */

    /* Those with input that waits for the task: for their first step, and for a later one. */
    TAILQ_HEAD(handshake_queue, secure) starting, continuing;
    struct handshake_queue patient; /* like `starting`, for clients that can wait */
    unsigned slices;
    struct turn_task task;
    uint64_t yield_until; /* of uv_hrtime(): other work goes first until then */
    unsigned quiet_turns; /* consecutive turns of the loop without such work */
    bool has_yielded;     /* a turn has passed without a slice */
};

struct network {
    uv_loop_t *loop;
    uint8_t *scratch;          /* NETWORK_SCRATCH_SIZE bytes, used within one read callback */
    struct buffer plain;       /* what they say, where they are TLS */
    struct secure_rules rules; /* the owner sets them */
    struct schemes accepting;  /* of the socket whose connection is being accepted */
    bool carries_http;         /* see struct tls_options */
    struct handshakes handshakes;
    LIST_HEAD(, secure) to_recheck; /* see recheck.h */
    struct turn_task recheck_task;
    /* Bytes of frames that are not complete yet, over all connections; overfull() has to drop some
     * if accounts_are_overfull(). */
    size_t held;
    size_t held_max;
    struct accounts accounts; /* the same by user; only ports use them */
    void (*overfull)(struct network *network);
    uint64_t received, sent; /* bytes, ever */
    size_t buffered;         /* bytes in the output buffers of all connections */
    struct send_pool pool;   /* of their send queues */

    LIST_HEAD(, connection) connections; /* that are not closed */

    /* Private. */
    uv_idle_t idle;
    uv_timer_t timer;
    struct turn_queue urgent, ordinary;
    LIST_HEAD(, deadline) deadlines;
    size_t live; /* handles and requests of which a callback is still to come */
    bool closing;
    void (*closed)(void *data);
    void *closed_data;
};

/* Bytes of memory held by output that the kernel has not taken yet. */
static inline size_t network_unsent(const struct network *network) {
    return network->buffered + network->pool.memory;
}

void network_init(struct network *network, uv_loop_t *loop);
/* `closed` is called when everything that was held is released. Whatever uses the network is closed
 * by its owner. */
void network_close(struct network *network, void (*closed)(void *data), void *data);
/* Between the two the network must stay. */
void network_hold(struct network *network);
void network_release(struct network *network);

/* Runs the task before the loop waits again, once, however often it was asked for. If many tasks
 * are queued, the loop polls between them. */
void network_at_turn_end(struct network *network, struct turn_task *task);
/* The same, but it overtakes the ordinary tasks. Those still get their share of every turn. */
void network_hurry(struct network *network, struct turn_task *task);
void network_forget(struct network *network, struct turn_task *task);

/* Calls deadline->passed() in so many milliseconds; replaces what was asked before. */
void deadline_start(struct network *network, struct deadline *deadline, uint64_t milliseconds);
void deadline_stop(struct deadline *deadline);
