/*
 * refresh: with EtcdRules=yes, uses certificates, keys and CRLs as soon as their files change. The
 * CAs stay as they are until a reload: a new CA file on one node must not cut its links.
 */
#pragma once

#include "base/host.h"
#include "daemon/ports/ports.h"

struct refresh {
    struct ports *ports;
    struct certificates *certificates;
    struct host *host; /* NULL: stopped */
    uv_timer_t timer;
    struct job job;
    uint32_t found[SIDES];  /* the stamps that the job has read */
    uint32_t failed[SIDES]; /* the stamps of files that were logged as unusable */
};

void refresh_init(struct refresh *refresh, struct ports *ports, struct certificates *certificates);
/* Starts to watch the files. Call it once the ports are open. */
void refresh_start(struct refresh *refresh, struct host *host);
/* Stops watching the files. Call it before the ports close. */
void refresh_stop(struct refresh *refresh);
/* Closes the timer. Call it once the lanes are idle. */
void refresh_close(struct refresh *refresh);
