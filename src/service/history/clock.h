/*
 * clock: whether this node's wall clock continues the times that the cluster has recorded for its
 * revisions. If the leader's does not, it records a step, and the earlier times become void. See
 * docs/internals/history.md.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct call;
struct kv_result;
struct service;

struct cluster_clock {
    uint64_t time, step; /* the last applied time, or 0; the revision of the last step, or 0 */
    /* From host time to the recorded times, in ms. An entry is applied after it got its time, so
     * this errs low: by at most `slack`, or by an unknown amount if that is 0. */
    int64_t offset, slack;
    bool is_own;               /* they are from this node's wall clock, as the leader */
    int64_t measured_at, gain; /* the host's time and clock_gain() for which they hold */
    /* The entries after this one are applied as they are written, not in catching up. 0: none. */
    uint64_t live_after;
    uint64_t stamped_term, stamped_time; /* of the last command that was given a time */
};

/* ---- for the node ---- */

/* For a state that was just opened or installed, with its time and its last step. */
void cluster_clock_start(struct service *service, uint64_t time, uint64_t step);
/* In each turn of the loop. */
void cluster_clock_follow(struct service *service);
/* For each applied entry that has changed the time. */
void cluster_clock_applied(struct service *service, uint64_t revision,
                           const struct kv_result *result);
/* On the leader: adds the time to the first command of each second. */
void cluster_clock_stamp(struct service *service, uint8_t **data, size_t *size);

/* ---- for requests ---- */

/* The leader's time in seconds, as far as this node knows it. */
uint64_t cluster_clock_now(struct service *service);
/* On the leader: whether its clock continues the times of a state whose last step is this one. */
bool cluster_clock_continues(struct service *service, uint64_t step);
/* Proposes a command that only carries the time. The handler's `applied` hook must be the second
 * function, which runs the call again. */
void cluster_clock_record(struct call *call);
void cluster_clock_recorded(struct call *call, const struct kv_result *result);
