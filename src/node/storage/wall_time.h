/*
 * wall_time: the node's use of the wall clock. As leader it records the time of revisions
 * (kv/mvcc/times.h). Those times give the age of the changes from before this start. The age of
 * later changes is measured with the monotonic clock (timeline.h), so a wall clock that jumps
 * expires nothing.
 */
#pragma once

#include "kv/mvcc/times.h"
#include "raft/member.h"

struct node;

struct wall_time {
    uint64_t inherited;    /* the last revision from before this start, or of an installed state */
    int64_t offset;        /* recorded time minus host time, in ms; never overestimated */
    int64_t started;       /* the host time of this start or install */
    int64_t start_offset;  /* the wall clock minus the host time, at `started` */
    uint64_t applied_time; /* the recorded time of the state */
    struct kv_moment logged; /* the last time that only the log had at the start */
    bool disagrees;          /* the recorded time is far ahead of the wall clock */
};

/* Starts from the applied index and the time of a state that was just opened or installed. */
void wall_time_start(struct node *node, uint64_t applied, uint64_t time);
/* Finds the time of the last write among the log's entries after `applied`. A node that starts
 * without a leader does not apply them, but a recovery would. Blocks, so call it only at a start.
 */
void wall_time_read_log(struct node *node, uint64_t applied, uint64_t last_index);
/* Returns the time of the last write that has reached this node, or 0 if it is unknown. */
uint64_t wall_time_last_write(const struct wall_time *wall, uint64_t applied, uint64_t last_index);
/* Implements member_effects.submitting. Adds the time to the first command of each second. */
void wall_time_stamp(void *data, struct proposal *proposal);
/* Updates the offset after an applied revision has changed the recorded time. */
void wall_time_applied(struct node *node, struct kv_moment moment);

/* Returns the host time by which the change at `moment` had been made. Returns INT64_MAX unless its
 * revision is at most `inherited`. */
int64_t wall_time_to_host(const struct wall_time *wall, struct kv_moment moment);
/* Returns the last full second of recorded time that had ended by `host_time`, or 0 if there is
 * none. */
uint64_t wall_time_ended_by(const struct wall_time *wall, int64_t host_time);
