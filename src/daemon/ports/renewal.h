/*
 * renewal: the one timer for all that the date decides about a node's certificates. It checks them
 * for expiry, renews the node's certificate when it is due, and keeps the result in the data
 * directory. The node may write only in that directory, and root never writes there.
 */
#pragma once

#include <uv.h>

#include "daemon/ports/certificates.h"

struct backoff {
    unsigned failures; /* the number of failures in a row that were logged */
    uint64_t until;    /* the earliest time to log another one, on the clock of uv_now() */
};

struct renewal {
    struct certificates *certificates;
    const struct options *options;
    struct host *host; /* NULL: not started, or stopped */
    uv_timer_t timer;
    struct backoff signing, saving;

    bool job_runs;
    struct job job;
    struct buffer text; /* the certificate that the job saves */
    int result;
    struct failure failure;
};

void renewal_init(struct renewal *renewal, uv_loop_t *loop, struct certificates *certificates,
                  const struct options *options);
/* Starts the timer. Call it after certificates_watch(), once the data directory is open, and after
 * each reload. */
void renewal_start(struct renewal *renewal, struct host *host);
/* Submits no more jobs. A running job continues to its end. */
void renewal_stop(struct renewal *renewal);
/* Call it only once the lanes are idle. */
void renewal_close(struct renewal *renewal);
