/* service/monitor: statistics, metrics, the list of clients and the log of slow requests. It only
 * observes. From other nodes, it requests only their status and load. May use the core and auth. */
#pragma once

#include "service/core/feature.h"
#include "service/monitor/probes.h"

extern const struct feature monitor_feature;

/* ---- private to this folder ---- */

struct monitor {
    /* Calls that wait for service_measured(). metrics_calls and scrapes wait only until
     * scrape_deadline. */
    struct list stats_calls, metrics_calls, scrapes;
    uint64_t scrape_deadline; /* UINT64_MAX: none is waiting */
    bool measuring;           /* the metrics are waiting for service_measured() */
    struct {
        struct call *call;        /* the status request in flight, or NULL */
        Raftkv__V1__Health *last; /* NULL: none has been answered */
        uint64_t time;            /* when `last` was received */
        size_t differences;       /* the number of differences between the members in `last` */
        void (*done)(struct service *service);
    } health;
    struct turn_age {
        struct call *call; /* the read in flight, or NULL */
        uint64_t look_at;  /* host time; 0: never */
        uint64_t revision; /* that has created the key; 0: it does not exist */
        uint64_t seen_at;  /* when that was first seen */
    } turn;
    unsigned load_collections; /* the number of `clients` requests that wait for other members */
    service_doors doors;
    void *doors_data;
    uint64_t leader_changes; /* the number of terms in which a leader was known */
    uint64_t led_term;       /* the last term in which a leader was known */
    struct {
        uint64_t taken, revision, size;
    } backup;
    struct {
        uint64_t window_end; /* host time */
        unsigned logged;     /* in this window */
        uint64_t omitted;    /* since the last message */
    } slow_log;
};

extern const struct request_handler client_handlers[];
extern const struct request_handler collect_handlers[];

/* collect.c */
uint64_t collect_deadline(const struct service *service);
void collect_tick(struct service *service);

/* health.c */
/* Requests the status of all members, unless such a request is in flight. Calls `done` after an
 * answer. */
void health_refresh(struct service *service, void (*done)(struct service *service));
void health_drain(struct service *service);
void health_add_statistics(const struct service *service, struct statistics *statistics);

/* leadership.c */
void leadership_view_changed(struct service *service);
void leadership_add_statistics(const struct service *service, struct statistics *statistics);

/* slow_log.c */
void slow_log(struct service *service, const struct call *call, const char *outcome);

/* turn_age.c */
uint64_t turn_age_deadline(const struct service *service);
void turn_age_tick(struct service *service);
void turn_age_drain(struct service *service);
void turn_age_add_statistics(const struct service *service, struct statistics *statistics);
