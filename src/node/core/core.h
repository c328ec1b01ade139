/*
 * core: the state that all parts of a node share, and helpers for their journal messages and for
 * writing their small files. It refers to the parts only through pointers. It may not use another
 * folder of src/node.
 */
#pragma once

#include "base/check.h"
#include "base/journal.h"
#include "base/memory.h"
#include "kv/kv.h"
#include "node/core/records.h"
#include "raft/configuration.h"
#include "raft/effects.h"
#include "service/service.h"
#include "store/fs/directory.h"
#include "store/log/log.h"
#include "store/state/state.h"

struct node {
    struct host *host;
    struct identity identity;
    struct directory directory;
    struct log_store *log;
    struct state *state;
    struct reader_lanes *reader_lanes;
    struct member *member;
    struct service *service;
    struct service_node service_node;
    struct member_effects effects;
    bool changed; /* the service has yet to be notified of a change in the node */
    struct {
        uint64_t snapshot_entries, snapshot_bytes, trailing_entries, trailing_bytes;
        uint64_t table_bytes;
        size_t chunk_bytes, state_file_bytes;
    } limits;

    struct record_write *records; /* the records that are not on the disk yet */
    struct peers *peers;
    struct forming *forming;
    struct storage *storage;
    struct transfers *transfers;
    struct repair *repair;
    enum repair_policy repair_policy;

    /* stop.c */
    bool stopping, stop_delayed;
    uint64_t stop_deadline;
    /* Host time at which to stop waiting for the farewell messages to be sent; 0 until they have
     * been queued. */
    uint64_t farewell_until;
    void (*stopped)(void *data);
    void *stopped_data;
    struct change transfer; /* the transfer of the leadership to another voter */
    bool transfer_under_way;
};

/* The host time. */
static inline uint64_t node_now(const struct node *node) {
    return node->host->now(node->host);
}

/* Returns a random id for a member, an incarnation or a cluster. Never 0. */
uint64_t node_random_id(struct host *host);
/* Whether the other voters could be a majority without this member, as a repair requires. */
bool node_can_spare(const struct node *node, uint64_t member_id);
bool node_is_only_voter(const struct node *node);

/* Adds journal fields to `event`: the term, the cluster, `index` unless it is 0, and the member
 * name `about` unless it is NULL. */
void node_event(struct journal_event *event, const struct node *node, uint64_t index,
                const char *about);
/* Ends the process. `error` is a negative errno. */
void node_fatal(struct node *node, const char *what, int error);
/* Ends the process after an error in accessing the state. If a file is damaged, records that on
 * disk, so that the next incarnation raises an alarm. */
void node_state_fatal(struct node *node, const char *what, int error);
