/*
 * Follows the changes of some keys. If a node fails, hangs or is cut off from the cluster, it
 * resumes at another endpoint with the first change not yet received. Each change is delivered
 * once, in revision order.
 */
#pragma once

#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "base/error.h"
#include "client/transport/route.h"
#include "proto/unpack.h"

struct follow {
    const struct route *route;
    Raftkv__V1__WatchRequest *request;
    uint32_t timeout_ms; /* following fails if no endpoint responds for this long */
    int signals;         /* a signalfd; following ends when a signal arrives */
    int output;          /* following ends when this descriptor loses its reader; -1: none */
    /* Receives the events of one response. Returns false to stop. */
    bool (*take)(void *data, Raftkv__V1__Event *const *events, size_t count);
    /* Called once when the watch has started, before `take`. All changes after `revision` will be
     * delivered. Returns false to stop. */
    bool (*start)(void *data, uint64_t revision);
    /* A timer callback, which runs at the time `wake_at` of transport_now(), unless that is 0. It
     * must give `wake_at` a new value. */
    bool (*wake)(void *data);
    uint64_t wake_at;
    void *data;

    /* How long `wake` ran in the last follow_wait(). That does not count towards the timeout. */
    uint64_t paused_ms;
    bool started;
    bool no_leader; /* the user was last told that the node has no leader */
    uint64_t next;  /* after a failure: the first revision not delivered; 0: unknown */
};

/* Special results of the follow_...() functions. ENDED means that following was ended on purpose,
 * and SILENT that a wait has timed out. */
enum { ENDED = -EINTR, SILENT = -ETIMEDOUT };

/*
 * Watches the keys over TCP, and passes their changes to the callbacks. Returns:
 *
 * - ENDED after a signal, when the output is closed, or when `take` returns false;
 * - ERROR_COMPACTED if no endpoint has the changes from follow->next on;
 * - the error of the last endpoint if all have failed. That is a negative errno, with a message in
 *   `failure`, if the endpoint could not be reached.
 */
int follow_over_tcp(struct follow *follow, struct failure *failure);

/* Ignores SIGPIPE, blocks SIGINT and SIGTERM, and returns a signalfd for those two. On failure,
 * returns -1 with errno set, and does not block them. `ret_mask` receives the previous signal mask,
 * and may be NULL. */
int follow_catch_signals(sigset_t *ret_mask);
/* Waits until `fd` (-1: none) is readable. Returns 0, ENDED, or SILENT at the time `until`. */
int follow_wait(struct follow *follow, int fd, uint64_t until);
/* Passes a response to the callbacks, except for its first `known` events. Returns 0 or ENDED. */
int follow_deliver(struct follow *follow, const Raftkv__V1__WatchResponse *changes, size_t known);
/* Flushes the output, and returns false if that fails. If the only cause is that the reader has
 * gone (EPIPE), the stream's error flag is cleared. */
bool follow_flush(FILE *file);

/* Prints a warning when the node has lost its leader, and a notice when that is over. */
void follow_report_leader(bool *reported, bool no_leader);
