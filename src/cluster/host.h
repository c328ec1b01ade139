/*
 * host: the functions through which a node gets time, chance, threads and other nodes. The daemon's
 * host is libuv (src/daemon), the simulator's a queue of virtual events (tests/sim). Everything
 * between the doors and the disk reaches the outside through this structure only.
 *
 * All functions are called on the loop thread, and all completions come there.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cluster/cluster_ids.h"
#include "cluster/repair.h"
#include "cluster/standing.h"
#include "base/error.h"
#include "base/limits.h"

/*
 * A lane is a serial queue of blocking work: its jobs run one after another in the order of their
 * submission, off the loop thread. The log lane appends and flushes, the state lane applies and
 * reads what is in memory, the merge lane writes the state's files, the background lane does all
 * other disk work, and that of passwords only computes.
 *
 * LANE_READERS stands for all reader lanes: its jobs run side by side, and end in any order.
 */
enum lane {
    LANE_LOG,
    LANE_STATE,
    LANE_BACKGROUND,
    LANE_MERGE,
    LANE_PASSWORDS,
    LANE_READERS,
    LANE_COUNT
};

/* One piece of work. Embed it; whoever submits it owns the memory, and frees it in done() at the
 * earliest. */
struct job {
    void (*run)(struct job *job);  /* on the lane; must not touch anything of the loop thread */
    void (*done)(struct job *job); /* on the loop thread, after run, in the order of the lane */
    /* Optional. While the lane is idle, the host may call this on the loop thread, which saves two
     * hand-overs between threads. It must be brief, and must not use the disk. If it returns false,
     * run() follows before any other job of the lane. It is never called within submit(). */
    bool (*attempt)(struct job *job);
    struct job *next;              /* the host's */
    bool low_priority;             /* on LANE_READERS: other threads get the CPU first */
};

/* Of how many starts of a node others can tell whether they are in the past of a later one. */
enum { RUNS_KEPT = 32 };

/* Bytes of an encoded configuration with the members of InitialCluster=. */
enum {
    FORMATION_CONFIGURATION_MAX = 16 + INITIAL_MEMBERS_MAX * (MEMBER_NAME_MAX + 2 * ADDRESS_MAX + 12)
};

/* A node's durable part in forming a cluster by InitialCluster= (node/forming/agreement.h). */
struct formation {
    uint64_t list;               /* the checksum of InitialCluster=; 0: the node has no part */
    uint64_t token;              /* the checksum of InitialClusterToken=; 0: unknown */
    uint64_t promised, accepted; /* ballots; 0: none */
    uint64_t existing_id;        /* of a cluster that was chosen or met; 0: none */
    /* The accepted proposal: a cluster id, and the data of its entry 1. */
    uint64_t proposed_id;
    uint64_t first_index; /* in place of 1, if the cluster starts with restored data; else 0 */
    size_t size;
    uint8_t configuration[FORMATION_CONFIGURATION_MAX];
};

/* Who a node is, as a hello says (proto/peer.proto, Identity). */
struct identity {
    uint64_t cluster_id;      /* 0: has not joined a cluster yet */
    uint64_t member_id;       /* never 0 */
    uint64_t incarnation;     /* raised at each start of the node, from 1 */
    uint64_t runs[RUNS_KEPT]; /* random numbers of this start and of those before; 0: unknown */
    uint32_t protocol;        /* the newest version of the peers' protocol that it speaks */
    uint64_t start_term,
        start_index; /* of its log at this start: term, last index; 0, 0: unknown */
    char name[MEMBER_NAME_MAX + 1];
    char peer_address[ADDRESS_MAX + 1];   /* as advertised */
    char client_address[ADDRESS_MAX + 1]; /* as advertised */
    struct cluster_ids replaces; /* the clusters whose place its cluster has taken */
    struct standing standing;
    struct formation formation;
    struct repair_request repair;
    bool certified; /* set by the receiver of a hello: a certificate has proved the name */
};

/* Where to reach a member. */
struct peer {
    uint64_t member_id;
    char address[ADDRESS_MAX + 1];
    char name[MEMBER_NAME_MAX + 1]; /* empty: unknown */
};

/* The answer to host->identify: failure is NULL and identity set, or the other way round. Called
 * once. */
typedef void (*identify_cb)(void *data, const struct identity *identity,
                            const struct failure *failure);

/* What a node answers to one that announces itself. */
struct announce_reply {
    /* ERROR_OK: it is seen to, and the message says how. ERROR_NOT_LEADER: the leader is to be
     * told. */
    struct failure said;
    char leader_address[ADDRESS_MAX + 1]; /* for peers; empty: not known */
    /* Not 0: the committed configuration of this index does not name who announces itself; the
     * leader has made sure that it still leads. */
    uint64_t configuration_index;
    /* Who announces itself runs on a copy of the data directory of another node, which the leader
     * reaches. */
    bool copy;
    char name[MEMBER_NAME_MAX + 1]; /* the only one under which an empty node can join, or empty */
    /* The repair that the leader grants, and the member that it lists under the node's name. */
    enum damage repair;
    uint64_t repair_id;
    /* The node is at the member's address, with an older data directory. In a grant: its files
     * contradict the leader's log. */
    bool outdated;
    uint64_t fork_index; /* in both cases: where its log differs from the leader's; 0: unknown */
};

/* The answer to host->announce: failure is NULL and `announced` set, or the other way round. Called
 * once. */
typedef void (*announce_cb)(void *data, const struct announce_reply *announced,
                            const struct failure *failure);

struct host {
    void *data;            /* the host's own */
    unsigned reader_lanes; /* at least 2; no more jobs may be submitted to them at a time */

    /* Monotonic time in milliseconds. */
    uint64_t (*now)(struct host *host);
    /* Monotonic time in microseconds, to measure with and for nothing else. On any lane too. */
    uint64_t (*microseconds)(struct host *host);
    /* Milliseconds since the epoch. It may be wrong, and may jump in either direction. */
    uint64_t (*wall_clock)(struct host *host);
    /* Milliseconds that now() has gained on the hardware's clock, because NTP corrects both the
     * monotonic and the wall clock by changing their rate. Only differences have a meaning. */
    int64_t (*clock_gain)(struct host *host);
    /* 64 random bits. */
    uint64_t (*random)(struct host *host);
    /* Runs a job on a lane. */
    void (*submit)(struct host *host, enum lane lane, struct job *job);
    /* Milliseconds for which the lane's oldest job has been running; 0: the lane is idle. On a
     * reader lane, each page that is read starts the time again. */
    uint64_t (*job_age)(struct host *host, enum lane lane);
    /* Has node_tick() called at that time (of now()), or soon after; replaces what was asked
     * before. */
    void (*wake_at)(struct host *host, uint64_t time);

    /*
     * Sends one encoded PeerMessage (malloc'd; taken over in every case) to a member. Urgent
     * messages overtake the others. Order within each of the two kinds is kept on one connection;
     * what can't be sent (no link, queue full) is dropped silently: raft repeats it, and the
     * service has deadlines.
     */
    void (*send)(struct host *host, uint64_t member_id, bool urgent, uint8_t *message, size_t size);
    /* Bytes that wait on the link to that member, in its bulk queue or for the kernel; 0 without a
     * link. While it is 0, an urgent message overtakes nothing. */
    size_t (*backlog)(struct host *host, uint64_t member_id);
    /* Whether the link to that member is up. */
    bool (*linked)(struct host *host, uint64_t member_id);
    /* The link's round-trip time in microseconds, or 0 if it is not known. May be NULL. */
    uint64_t (*round_trip)(struct host *host, uint64_t member_id);
    /* A number that changes with each new connection to that member, and when a bulk message is
     * dropped. While it stays the same, what was sent is still on its way or has arrived. */
    uint64_t (*link_epoch)(struct host *host, uint64_t member_id);
    /* Whether a link from that member is up. */
    bool (*hears)(struct host *host, uint64_t member_id);
    /* The other members by the newest configuration: dial these, drop all others. The array is
     * copied. */
    void (*set_peers)(struct host *host, const struct peer *peers, size_t count);
    /* Contacts the node at an address and learns who it is; gives up after timeout_ms. */
    void (*identify)(struct host *host, const char *address, uint64_t timeout_ms,
                     identify_cb callback, void *data);
    /* Like identify(), for a name that may stand for several nodes: asks a random one of them. */
    void (*search)(struct host *host, const char *address, uint64_t timeout_ms,
                   identify_cb callback, void *data);
    /* Tells the node at an address who this node is and where; gives up after timeout_ms. If the
     * name stands for several nodes, a node without a cluster looks for one that has a leader. */
    void (*announce)(struct host *host, const char *address, uint64_t timeout_ms,
                     announce_cb callback, void *data);

    /* The node can't go on (a failed disk, a broken invariant of a library): end the process, with
     * this reason. */
    void (*fatal)(struct host *host, const char *reason);
};
