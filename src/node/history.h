/*
 * history: keeps the history within HistorySec=, HistoryBytes= and the free disk space. The leader
 * proposes compactions. While it cannot, because a member is too old, each node trims its own.
 */
#pragma once

#include "kv/history.h"
#include "node/timeline.h"
#include "service/service.h"
#include "store/state/maintenance.h"

struct node;
struct statistics;

struct node_history {
    uint64_t max_age, max_bytes;
    struct kv_history extent; /* as last reported by the state lane */
    bool replicated;          /* a compaction command has been applied */
    struct timeline timeline;
    uint64_t compactions;
    uint64_t deadline, not_before; /* host time */

    /* From history_load() to history_start(): */
    struct {
        struct kv_history extent;
        Raftkv__V1__StoredHistory *stored;
        uint64_t unmarked; /* the applied index if `stored` lacks the age of a change, or 0 */
    } loaded;

    /* One compaction at a time: a job that finds the new floor, then perhaps a proposal. */
    bool planning, proposing;
    struct {
        struct job job;
        bool local;
        uint64_t floor, bytes;
        struct kv_history extent;
        struct state_backlog backlog;
        int result;
    } plan;
    struct proposal proposal;
};

/* On the state lane, for a state that was just opened or installed. */
int history_load(struct node *node);
/* Follows it on the loop thread. */
void history_start(struct node *node);
void history_applied(struct node *node, const struct service_batch *batch,
                     struct kv_history extent);
/* Starts a compaction if one is due, and sets the deadline. */
void history_advance(struct node *node);
void history_fill_status(const struct node *node, Raftkv__V1__MemberStatus *status);
void history_add_statistics(const struct node *node, struct statistics *statistics);
