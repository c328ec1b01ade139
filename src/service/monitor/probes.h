/* Monitoring for the daemon. These calls bypass admission, so that they work on an overloaded node.
 */
#pragma once

#include "base/list.h"
#include "service/service.h"

/* A scrape waits this long for the sizes of log and state and for the cluster's health, and then
 * uses the previous values. */
enum { SCRAPE_WAIT_MS = 250 };

/* A request for the metrics, to be embedded in the caller's structure. It must be finished or
 * cancelled before service_free(). */
struct scrape {
    /* Called once, after service_scrape() has returned. The text is valid during the call. */
    void (*done)(struct scrape *scrape, const char *text);
    struct list link; /* private to the service */
};

/* Requests the metrics in the Prometheus text format. Concurrent scrapes share the work. */
void service_scrape(struct service *service, struct scrape *scrape);
void service_cancel_scrape(struct scrape *scrape);

/* Makes the service log each request that takes at least `milliseconds`. With 0, the initial value,
 * no request is logged. */
void service_set_slow_threshold(struct service *service, uint64_t milliseconds);

/* From now on, the status and the metrics show a turn to restart or reboot that is stuck. */
void service_watch_turn(struct service *service);
