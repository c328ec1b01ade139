/*
 * group_commit: decides how long a leader waits for more proposals before it submits.
 *
 * A submission costs each member a flush and two messages, however small it is. So the leader waits
 * up to 2 ms in two cases:
 *
 * - The leader is busy, and the waiting proposals are few, or fewer than those in flight.
 * - More writers were active a moment ago than are waiting now. Writers usually write again right
 *   after they get their response.
 *
 * A single writer never waits. The expected writers may not write again, for example because they
 * take turns with a lock, or because each write is from a different client. Waiting can save them
 * at most the time of one commit. So if the waits usually leave the cluster idle for longer than
 * one commit, the leader stops waiting for writers for a while.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* Valid when zeroed. Times are in milliseconds, unless their names say otherwise. */
struct group_commit {
    size_t waiting;     /* the proposals waiting at the last call; 0 after a submission */
    size_t writers;     /* the most proposals at one time since the last submission */
    uint64_t active_at; /* when a proposal last arrived or completed */
    uint64_t until, paused_until;
    uint64_t submitted_at_us; /* when the submission being timed was made; 0 if there is none */
    uint64_t commit_us;       /* the recent average time from a submission to its completion */
    /* The time at which proposals began to wait with none in flight; 0 if there is no such wait. */
    uint64_t idle_since_us;
    uint64_t idle_us; /* the recent average of the waits with no proposal in flight */
};

/* Returns 0 if the caller must submit the waiting proposals now. Otherwise returns the number of
 * milliseconds within which the caller must call this function again. */
uint64_t group_commit_wait(struct group_commit *group, size_t waiting, size_t in_flight,
                           uint64_t now_us);
void group_commit_note_completion(struct group_commit *group, uint64_t now_us);
