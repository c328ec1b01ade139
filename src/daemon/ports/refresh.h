/*
 * refresh: with EtcdRules=yes, loads certificates, keys and CRLs again as soon as their files
 * change. The CAs are loaded again only at a reload, because a new CA file on one node must not
 * break that node's links to its peers.
 */
#pragma once

#include "cluster/host.h"
#include "daemon/ports/ports.h"

struct refresh {
    struct ports *ports;
    struct certificates *certificates;
    struct host *host; /* NULL: stopped */
    uv_timer_t timer;
    struct job job;
    uint32_t found[SIDES];  /* the results of tls_side_stamp() that the job has found */
    uint32_t failed[SIDES]; /* the stamps of files that were logged as unusable */
};

void refresh_init(struct refresh *refresh, struct ports *ports, struct certificates *certificates);
/* Starts to watch the files. Call it once the ports are open. */
void refresh_start(struct refresh *refresh, struct host *host);
/* Stops watching the files. Call it before the ports close. */
void refresh_stop(struct refresh *refresh);
/* Closes the timer. Call it once the lanes are idle. */
void refresh_close(struct refresh *refresh);
