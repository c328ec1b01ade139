/*
 * Follows the changes of some keys. If a node fails, hangs or is cut off from the cluster, it
 * resumes at another endpoint with the first change not yet received. Each change is delivered
 * once, in revision order.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "client/transport/login.h"
#include "proto/unpack.h"

struct follow {
    const char *bus;        /* over this D-Bus bus; NULL: over TCP */
    char *const *endpoints; /* HOST:PORT, at least one; over D-Bus the name of one node */
    size_t count;
    const struct login *login; /* as in struct transport */
    Raftkv__V1__WatchRequest *request;
    uint32_t timeout_ms; /* it fails if no endpoint responds for this long */
    int signals;         /* a signalfd; a signal ends it */
    int output;          /* it ends when this descriptor loses its reader; -1: none */
    /* Receives the events of one response. Returns false to stop. */
    bool (*take)(void *data, Raftkv__V1__Event *const *events, size_t count);
    void *data;

    bool no_leader; /* as last reported */
    uint64_t next;  /* after a failure: the first revision not delivered; 0: unknown */
};

/* Follows over one kind of transport. Returns ENDED (follow_way.h) or a failure. */
typedef int follow_way(struct follow *follow, struct failure *failure);

int follow_over_tcp(struct follow *follow, struct failure *failure);

/*
 * Returns 0 after a signal, when the output is closed, or when `take` returns false;
 * ERROR_COMPACTED if no endpoint has the changes from `next` on; the error of the last endpoint if
 * all have failed; or a negative errno, with a message, if that one could not be reached.
 */
int follow_run(struct follow *follow, follow_way *way, struct failure *failure);

/* Prints a warning when the node has lost its leader, and a notice when that is over. */
void follow_report_leader(bool *reported, bool no_leader);
