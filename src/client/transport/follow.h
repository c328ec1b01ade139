/*
 * Follows the changes of some keys, for as long as it is wanted. When a node dies, does
 * not answer or is cut off from the others, it goes on at another endpoint, from the first change
 * that has not come: each comes once, in the order of the revisions.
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
    const struct login *login; /* as of a transport */
    Raftkv__V1__WatchRequest *request;
    uint32_t timeout_ms; /* without an answer of any endpoint; then it gives up */
    int signals;         /* a signalfd: it ends when one comes */
    int output;          /* it ends when nobody reads from it any more; -1: that does not matter */
    /* Gets the events of one answer. False: it ends. */
    bool (*take)(void *data, Raftkv__V1__Event *const *events, size_t count);
    void *data;

    bool no_leader; /* as last reported */
    uint64_t next;  /* after a failure: everything before this revision has come; 0: nothing has */
};

/* Follows over one kind of transport. Returns ENDED (follow_way.h) or a failure. */
typedef int follow_way(struct follow *follow, struct failure *failure);

int follow_over_tcp(struct follow *follow, struct failure *failure);

/*
 * Returns 0 after a signal, when nobody reads the output any more, and when `take` says so;
 * ERROR_COMPACTED when no endpoint has the changes from `next` on; the error of the last endpoint
 * when all have failed; or a negative errno, with a message, when that could not be reached.
 */
int follow_run(struct follow *follow, follow_way *way, struct failure *failure);

/* Prints a warning when the node has lost its leader, and a notice when that is over. */
void follow_report_leader(bool *reported, bool no_leader);
