/*
 * clock: decides whether this node's wall clock is consistent with the times that the cluster has
 * recorded for its revisions. If the leader's clock is not, the leader records a clock step, which
 * invalidates the earlier times. See docs/internals/history.md.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct call;
struct kv_result;
struct service;

struct cluster_clock {
    uint64_t time; /* the time of the last applied command; 0: none */
    uint64_t step; /* the revision of the last clock step; 0: none */
    /* Host time plus `offset` is the time that the cluster records, in ms. `offset` is an estimate
     * that tends to be too low, because an entry is applied some time after it is stamped. */
    int64_t offset;
    int64_t slack;       /* the most by which `offset` is too low; 0: unknown */
    bool is_own;         /* `offset` comes from this node's own wall clock, as the leader */
    int64_t measured_at; /* host time at which `offset` and `slack` were measured */
    int64_t gain;        /* the host's clock_gain() at measured_at */
    /* Entries after this index are applied promptly, not while catching up. 0: none are. */
    uint64_t live_after;
    uint64_t stamped_term; /* the term of the last command that was given a time */
    uint64_t stamped_time; /* the time that was last given to a command */
};

/* ---- for the node ---- */

/* Resets the clock to the time and the last clock step of a state that was just opened or
 * installed. */
void cluster_clock_start(struct service *service, uint64_t time, uint64_t step);
/* Updates live_after. Call it in each turn of the loop. */
void cluster_clock_follow(struct service *service);
/* Updates the clock from an applied entry that has changed the time. */
void cluster_clock_applied(struct service *service, uint64_t revision,
                           const struct kv_result *result);
/* On the leader: adds the time to the first command of each second. */
void cluster_clock_stamp(struct service *service, uint8_t **data, size_t *size);

/* ---- for requests ---- */

/* The leader's time in seconds, as far as this node knows it. */
uint64_t cluster_clock_now(struct service *service);
/* On the leader: whether its wall clock is consistent with the recorded times of a state whose last
 * clock step was at revision `step`. */
bool cluster_clock_continues(struct service *service, uint64_t step);
/* Proposes a command that only carries the time. The handler's `applied` hook must be
 * cluster_clock_recorded(), which routes the call again. */
void cluster_clock_record(struct call *call);
void cluster_clock_recorded(struct call *call, const struct kv_result *result);
