/*
 * The only file that writes to struct raft, or depends on how libraft keeps its timers, its log and
 * the state of each role. Other files read only the id, state, term, vote, commit index and
 * configuration. None of this is a stable interface, so meson.build accepts only tested versions.
 */
#pragma once

#include <raft.h>

#include "base/check.h"
#include "base/memory.h"

/* Removes the tracer, because with any tracer every step formats text. */
static inline void libraft_disable_tracing(struct raft *raft) {
    raft->tracer = NULL;
}

/* Finds a server in the newest configuration, committed or not. Returns NULL if it is not there. */
static inline struct raft_server *libraft_find_server(const struct raft *raft, raft_id id) {
    for (unsigned i = 0; i < raft->configuration.n; i++)
        if (raft->configuration.servers[i].id == id)
            return &raft->configuration.servers[i];
    return NULL;
}

/* ---- the log ---- */

/* Returns the term of an entry, or 0 if the entry is neither in the log nor the last one of the
 * snapshot. */
static inline raft_term libraft_term_of(const struct raft *raft, raft_index index) {
    const struct raft_trail *trail = &raft->trail;

    /* A ring of records in ascending order, each with the last index of its term. */
    if (index > trail->offset)
        for (unsigned i = trail->front; i != trail->back; i = (i + 1) % trail->size)
            if (index <= trail->records[i].index)
                return trail->records[i].term;
    return index == trail->snapshot.index ? trail->snapshot.term : 0;
}

/* Like raft_last_index(), which does not accept a const pointer. */
static inline raft_index libraft_last_index(const struct raft *raft) {
    const struct raft_trail *trail = &raft->trail;

    if (trail->front == trail->back)
        return trail->snapshot.index;
    return trail->records[(trail->back + trail->size - 1) % trail->size].index;
}

static inline raft_term libraft_last_term(const struct raft *raft) {
    return libraft_term_of(raft, libraft_last_index(raft));
}

static inline raft_index libraft_last_stored(const struct raft *raft) {
    return raft->last_stored;
}

struct libraft_snapshot {
    raft_index index;
    raft_term term;
    bool installing;
};

static inline struct libraft_snapshot libraft_snapshot(const struct raft *raft) {
    return (struct libraft_snapshot){raft->trail.snapshot.index, raft->trail.snapshot.term,
                                     raft->snapshot.installing};
}

/* Whether a follower needs a snapshot, because libraft does not know the term of entry `match`, the
 * follower's last matching entry. libraft does not even know the term of the entry just before the
 * start of the log, unless the snapshot ends with that entry. */
static inline bool libraft_needs_snapshot(const struct raft *raft, raft_index match) {
    if (match == 0)
        return raft->trail.offset > 0;
    return match <= raft->trail.offset && match != raft->trail.snapshot.index;
}

/* ---- followers and candidates ---- */

/* Returns the leader that this follower knows; 0 if it knows none, or is not a follower. */
static inline raft_id libraft_followed_leader(const struct raft *raft) {
    return raft->state == RAFT_FOLLOWER ? raft->follower_state.current_leader.id : 0;
}

/* Makes a follower forget its leader. A follower grants votes only while it knows no leader. */
static inline void libraft_forget_leader(struct raft *raft) {
    raft->follower_state.current_leader.id = 0;
    raft_free(TAKE(raft->follower_state.current_leader.address));
}

/* Returns the last index that this follower has confirmed to the leader of `term`. Returns 0 if
 * `term` is not the current term, or if this member is not a follower. */
static inline raft_index libraft_confirmed_index(const struct raft *raft, raft_term term) {
    return raft->state == RAFT_FOLLOWER && term == raft->current_term ? raft->follower_state.match
                                                                      : 0;
}

static inline void libraft_set_own_role(struct raft *raft, int role) {
    libraft_find_server(raft, raft->id)->role = role;
}

static inline raft_time libraft_election_timer_start(const struct raft *raft) {
    return raft->election_timer_start;
}

/* Makes the next RAFT_TIMEOUT start an election. Not for a leader. */
static inline void libraft_expire_election_timer(struct raft *raft) {
    if (raft->state == RAFT_FOLLOWER)
        raft->follower_state.randomized_election_timeout = 0;
    else
        raft->candidate_state.randomized_election_timeout = 0;
}

/* Undoes libraft_expire_election_timer() if no election followed. libraft itself chooses a new
 * timeout only when its state changes. */
static inline void libraft_restore_election_timer(struct raft *raft) {
    if (raft->state == RAFT_FOLLOWER && raft->follower_state.randomized_election_timeout == 0)
        raft->follower_state.randomized_election_timeout = raft->election_timeout * 3 / 2;
}

static inline void libraft_restart_election_timer(struct raft *raft, raft_time now) {
    libraft_restore_election_timer(raft);
    raft->election_timer_start = now;
}

/* These two are for a candidate only. */
static inline bool libraft_in_pre_vote(const struct raft *raft) {
    return raft->candidate_state.in_pre_vote;
}

static inline void libraft_return_to_pre_vote(struct raft *raft) {
    raft->candidate_state.in_pre_vote = true;
    raft->candidate_state.disrupt_leader = false;
}

/* ---- leaders ---- */

static inline void libraft_cancel_transfer(struct raft *raft) {
    raft->leader_state.transferee = 0;
    raft->leader_state.transferring = false;
}

/*
 * Makes a RAFT_TIMEOUT at `now` depose this leader; libraft has no call for that. A leader steps
 * down if its election timer started an election timeout ago, and no majority has answered since.
 * This sets the timer's start to a time in the future, which meets both conditions, because the
 * elapsed time is unsigned and wraps around.
 */
static inline void libraft_expire_leadership(struct raft *raft, raft_time now) {
    raft->election_timer_start = now + 1;
}

/*
 * Makes libraft rebuild its progress array. Call it before submitting a configuration with the same
 * number of servers. libraft matches progress to servers by id only if the number of servers
 * changes. So this adds a dummy server to the old configuration, which is about to be discarded.
 * The dummy's progress is never read, provided that the id `unused` is in neither configuration.
 */
static inline int libraft_rebuild_progress(struct raft *raft, raft_id unused) {
    return raft_configuration_add(&raft->configuration, unused, "unused", RAFT_SPARE);
}

/* Makes the leader forget a follower's match index, and probe the follower's log again. The layout
 * of struct raft_progress is repeated here, because raft.h does not define it. */
static inline void libraft_forget_match(struct raft *raft, raft_id id) {
    enum { PROBING = 0 };
    struct {
        unsigned short state, unchanged[3];
        raft_index next, match;
        unsigned long long also_unchanged[4];
    } *progress = (void *)raft->leader_state.progress;
    raft_index match;

    check(raft_match_index(raft, id, &match) == 0);
    progress += libraft_find_server(raft, id) - raft->configuration.servers;
    check(progress->match == match);
    progress->state = PROBING;
    progress->next = libraft_last_index(raft) + 1;
    progress->match = 0;
}
