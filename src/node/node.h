/*
 * node: one whole raftkv node below the doors: it opens the data directory, and ties raft, kv,
 * store and service to the lanes of a host. The daemon runs one on libuv, the simulator several in
 * virtual time: this is the code that both share. May use base, proto, store, kv, raft and service.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "cluster/host.h"
#include "node/peers/handshake.h"
#include "proto/unpack.h"
#include "service/service.h"

struct node;

struct node_options {
    const char *name;
    /* A member keeps its stored name, and a new node takes the one that the cluster offers. */
    bool adapts_name;
    const char *data_directory;
    /* Reports the progress of a long start; may be NULL. */
    void (*start_status)(const char *text);
    const char *peer_address;   /* as advertised */
    const char *client_address; /* as advertised */
    bool may_not_move;          /* ERROR_CONFIGURATION_CONFLICT if it was a member elsewhere */
    const char *join; /* addresses, with spaces between, of nodes to ask for an empty directory */
    /* The same form: where to look for members that have moved, unless initial_cluster is set. */
    const char *hints;
    /* A valid value of InitialCluster= that has this name and peer address; NULL or empty: none. */
    const char *initial_cluster;
    const char *initial_cluster_token; /* NULL or empty: none */
    enum join_policy allow_join;  /* who asks this node, as leader */
    bool bootstrap;               /* makes a cluster of one out of an empty directory */
    uint64_t bootstrap_wait_ms;   /* BootstrapWaitSec= */
    uint64_t election_timeout;    /* ms */
    uint64_t heartbeat;           /* ms */
    size_t state_cache_size;      /* bytes; 0: the default */
    size_t state_table_size;      /* bytes of changes that wait in memory; 0: by the cache's size */
    size_t state_file_size;       /* bytes of one file of the state; 0: the default */
    uint64_t snapshot_entries;    /* the log is cut when so many have gathered; 0: the default */
    uint64_t snapshot_bytes;      /* or so many bytes of them */
    uint64_t trailing_entries;    /* and keeps so many ... */
    uint64_t trailing_bytes;      /* ... within so many bytes */
    size_t snapshot_chunk_bytes;  /* of the state, in one chunk of a stream; 0: the default */
    size_t entry_cache_size;      /* bytes of recent log entries in memory; 0: the default */
    size_t log_batch_bytes;       /* of entries in one record of the log; 0: the default */
    uint32_t log_file_size;       /* bytes of one file of the log; 0: the default */
    uint64_t history_ms;          /* HistorySec=; 0: the default */
    uint64_t history_changes;     /* the newest changes, which do not expire by age */
    uint64_t history_revisions;   /* before the last change, which do not either */
    uint64_t history_bytes;       /* HistoryBytes=; 0: the default */
    bool history_keeps_recent;    /* recent changes may exceed that, while disk space is ample */
    uint64_t quota_bytes;         /* QuotaBytes=; 0: none */
    bool quota_spares_larger;     /* it is not enforced while the data already exceeds it */
    unsigned auto_promote_voters; /* how many voters are to answer; 0: any number */
    uint64_t auto_promote_after;  /* ms of silence after which a voter is replaced */
    bool avoids_leadership;       /* Leadership=avoid */
    enum repair_policy repair;
    uint32_t read_slice_work;     /* as in struct kv_slice; 0: the default */
    uint32_t delete_step_keys;    /* of a range, that one entry removes; 0: the default */
    uint64_t scrub_ms;            /* ScrubSec=; 0: never */
    size_t scrub_step_bytes;      /* read at a time; 0: the default */
    uint64_t reserve_bytes; /* of the disk, which writes that grow leave free; 0: the default */
    bool without_ballast;         /* the data is not worth reserving space for */
};

/*
 * Opens and recovers everything, on the calling thread (it may take a while), and starts raft. The
 * host's functions are called from here on; the loop need not run yet. Failures as
 * directory_open(), log_store_open() and state_open() say. If the directory can be repaired, the
 * result is an empty node that asks for that.
 */
int node_open(struct node **ret, struct host *host, const struct node_options *given,
              struct failure *failure);

/* Takes over what can change while a node runs: allow_join, and the snapshot_, trailing_, history_,
 * reserve_ and auto_promote_ options, scrub_ms, repair and avoids_leadership. */
void node_set_limits(struct node *node, const struct node_options *options);

/* Who this node is now. */
const struct identity *node_identity(const struct node *node);
struct service *node_service(struct node *node);
struct member *node_member(struct node *node);

/* Why a node must be stopped. service/condition.h says what it serves while it runs. */
enum node_exit {
    NODE_EXIT_NONE,
    /* It has created a cluster in place of a member of another one, and has recorded that. */
    NODE_EXIT_SECOND_CLUSTER,
    /* Its data directory is a copy of one that has run since, and it has recorded that. */
    NODE_EXIT_COPY,
    NODE_EXIT_REMOVED, /* it has learned in this run that the cluster has removed it */
    /* It must then be opened again: for the next step of a repair, or because it has formed a
     * cluster with restored data. */
    NODE_EXIT_REOPEN,
};
enum node_exit node_exit(const struct node *node);
/* Whether it is about to create a cluster alone, unless a former member dials it first. */
bool node_is_bootstrapping(const struct node *node);
/* Whether it waits for a repair, or has not finished one. */
bool node_is_in_repair(const struct node *node);
/* How to bring back writes that only this node may have. NULL unless it contradicts the cluster. */
char *node_advise_salvage(const struct node *node);

/* The time asked for by host->wake_at() has come. */
void node_tick(struct node *node);
/* To be called at the end of every turn of the loop in which something happened: submits what has
 * gathered as one batch. */
void node_flush(struct node *node);

/*
 * One encoded PeerMessage from an admitted link. 0, or -EBADMSG with a reason: the sender broke the
 * protocol and the link must be closed.
 */
int node_receive(struct node *node, uint64_t from, const uint8_t *message, size_t size,
                 const char **ret_reason);
/* Bytes of a message that is not complete yet have arrived on that link. */
void node_receive_part(struct node *node, uint64_t from);

/*
 * Stops: refuses new requests, hands leadership over if leader, waits for what is under way, all
 * within timeout_ms; then `stopped` is called once, and node_close() may follow when all lanes are
 * idle.
 */
void node_stop(struct node *node, uint64_t timeout_ms, void (*stopped)(void *data), void *data);
/* While `delayed`, a stopping node keeps serving the reads of held revisions, up to its timeout. */
void node_delay_stop(struct node *node, bool delayed);
/* Closes the environments. All lanes must be idle. Takes NULL; returns NULL. */
struct node *node_close(struct node *node);
