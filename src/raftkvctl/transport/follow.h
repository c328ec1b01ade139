/*
 * Follows the changes of some keys. If a node fails, hangs or is cut off from the cluster, it
 * resumes at another endpoint with the first change not yet received. Each change is delivered
 * once, in revision order.
 */
#pragma once

#include <errno.h>
#include <signal.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "base/error.h"
#include "proto/unpack.h"
#include "raftkvctl/transport/route.h"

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
    /* A timer callback, which runs when transport_now() reaches `wake_at`. It must set `wake_at` to
     * the time of its next call, or to 0, which turns the timer off. Returns false to stop. */
    bool (*wake)(void *data);
    uint64_t wake_at;
    void *data;

    /* The time that the callback `wake` took during the last follow_wait(). The watch's timeout is
     * extended by this much. */
    uint64_t paused_ms;
    bool started;
    bool no_leader; /* the last notice to the user said that the node has no leader */
    /* After the watch has failed: the first revision whose changes were not delivered, or 0 if that
     * is unknown. */
    uint64_t next;
};

/* Special results of the follow_...() functions. ENDED means that following was ended on purpose,
 * and SILENT that a wait has timed out. */
enum { ENDED = -EINTR, SILENT = -ETIMEDOUT };

/*
 * Watches the keys over TCP, and passes their changes to the callbacks. Returns:
 *
 * - ENDED after a signal, when the output is closed, or when a callback returns false;
 * - ERROR_COMPACTED if no endpoint has the changes from follow->next on;
 * - the error of the last endpoint if all have failed. That is a negative errno, with a message in
 *   `failure`, if the endpoint could not be reached.
 */
[[nodiscard]] int follow_over_tcp(struct follow *follow, struct failure *failure);

/* Ignores SIGPIPE, blocks SIGINT and SIGTERM, and returns a signalfd for those two. On failure,
 * returns -1 with errno set, and does not block them. `ret_mask` receives the previous signal mask,
 * and may be NULL. */
[[nodiscard]] int follow_catch_signals(sigset_t *ret_mask);
/* Waits until `fd` is readable, and then returns 0. `fd` may be -1. Returns SILENT if the time
 * `until` comes first, and ENDED after a signal, when the output is closed, or when `wake` returns
 * false. */
[[nodiscard]] int follow_wait(struct follow *follow, int fd, uint64_t until);
/* Passes the events of a watch response to the callbacks. The first `known` events are skipped,
 * because they were delivered before. Returns 0, or ENDED if a callback asks to stop. */
[[nodiscard]] int follow_deliver(struct follow *follow, const Raftkv__V1__WatchResponse *changes,
                                 size_t known);
/* Flushes the output, and returns false if that fails. If the only cause is that the reader has
 * gone (EPIPE), the stream's error flag is cleared. */
bool follow_flush(FILE *file);

/* Tells the user when the watched node loses its leader, and when it has one again. `*reported`
 * keeps the previous value of `no_leader`, so that each change is printed once. */
void follow_report_leader(bool *reported, bool no_leader);
