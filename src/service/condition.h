/*
 * The condition of a node, and what it may serve in that condition. Requests, probes, the status,
 * the unit's text and the etcd port all ask here, so they cannot disagree. The condition is derived
 * from other facts (core/current_condition.c), and is neither stored nor sent to other nodes.
 * docs/internals/architecture.md#conditions has a picture.
 *
 * To add an obstacle, put it into enum obstacle, which is ordered by priority. Derive it in
 * core/current_condition.c, and give it a row in the table in condition.c. Record what a node with
 * this obstacle serves in tests/unit/service/test_service_condition.c, and add its message to
 * docs/guide/troubleshooting.md.
 */
#pragma once

#include <stdint.h>

#include "base/error.h"

struct service;

/* The reasons why a node may not serve. If several forbid a use, the first is reported. Those
 * marked "membership" exclude each other, and a current member has none of them. In the comments
 * below, "it" is the node. */
enum obstacle {
    OBSTACLE_DUPLICATE,    /* membership: its directory is a copy, or holds a second cluster */
    OBSTACLE_REMOVED,      /* membership: it has learned of its removal, now or before a restart */
    OBSTACLE_ROLLED_BACK,  /* membership: it is suspect; see
                              docs/internals/repair.md#rolled-back-disks */
    OBSTACLE_DATA_DIFFERS, /* it has the alarm data-differs */
    OBSTACLE_DISK_DEAD,    /* a disk operation has run for so long that only a restart helps */
    OBSTACLE_DISK_HANGS,   /* a disk operation has run for DUE_MS, and blocks requests */
    OBSTACLE_STOPPING,
    OBSTACLE_DISK_STALLED, /* member_view.stalled */
    OBSTACLE_INSTALLING,   /* member_view.installing */
    OBSTACLE_REPAIRING,    /* membership: it has lost its data, and has not received it again */
    OBSTACLE_NEW,          /* membership: it is empty, and does not ask to join a cluster */
    OBSTACLE_TURNED_AWAY,  /* it is empty, and a cluster has refused it or expects another node */
    OBSTACLE_LEFT_BEHIND,  /* membership: stranded, and other nodes have refused it */
    OBSTACLE_JOINING,      /* membership: it waits for a leader to add it */
    OBSTACLE_DAMAGED,      /* some of its keys cannot be read; it serves the others */
    OBSTACLE_NO_LEADER,
    /* It has had no leader for long enough to ask the other members whether it was removed. */
    OBSTACLE_STRANDED,
    OBSTACLE_REPLAYING,     /* not member_view.readable */
    OBSTACLE_ROLES_UNKNOWN, /* see core/known_roles.h */
    /* Its applied configuration does not list it, or does not list its leader. */
    OBSTACLE_OLD_MEMBER_LIST,
    OBSTACLE_STATE_WRONG,   /* its data differs, and the leader should answer its reads */
    OBSTACLE_NO_SOURCE,     /* its data differs, and no leader can be reached */
    OBSTACLE_LEADER_STARTS, /* it leads, but has not applied an entry of its term */
    OBSTACLE_LEADER_UNLINKED,
    OBSTACLE_WRITES_WAIT, /* see core/due.h */
    OBSTACLE_LAGGING,     /* member_view.lagging */
    OBSTACLE_WRITES_FAIL, /* see core/failed_writes.h */
    /* It has not applied all entries that its leader had when the two first made contact. */
    OBSTACLE_BACKLOG,
    OBSTACLE_NOT_VOTER,
    OBSTACLE_COUNT
};

/* A zeroed condition is that of a voter that serves everything. */
struct node_condition {
    uint64_t obstacles;   /* bit N is obstacle N */
    bool repair_proceeds; /* a repair is receiving data on a working disk, so obstacles will end */
};

/* The things that a node may be asked to do. Each value is a set of columns of the table in
 * condition.c. */
enum use {
    USE_STALE_READ = 1 << 0,
    USE_OWN_STATE = 1 << 1, /* to answer reads itself, instead of passing them to the leader */
    USE_WATCH = 1 << 2,
    USE_CURRENT_REVISION = 1 << 3, /* to begin a backup, or a watch without a start revision */
    USE_WAIT_FOR_LEADER = 1 << 4,  /* if this is refused, requests fail at once without a leader */
    /* To accept gRPC connections; gRPC clients avoid a node only if they cannot connect to it. */
    USE_GRPC = 1 << 5,
    USE_VERDICT = 1 << 6, /* to give a verdict on the health of the cluster */
    USE_PROBE_LIVE = 1 << 7,
    USE_AS_SOURCE = 1 << 8, /* to be the source of other members' data */
    USE_PROBE_VOTER = 1 << 9,

    /* These columns are for obstacles that make requests wait, or that are checked elsewhere. */
    USE_PROMPT_STALE_READ = 1 << 10,
    USE_PROMPT_REQUEST = 1 << 11,
    USE_PROMPT_VOTE = 1 << 12, /* a majority that needs this node would commit without delay */
    /* To read every key; if this is refused, only the requests that need a damaged file fail. */
    USE_ALL_KEYS = 1 << 13,

    /* Each probe is a set of uses, and fails if any of them is refused. */
    USE_PROBE_DATA = USE_AS_SOURCE | USE_ALL_KEYS,
    USE_PROBE_STALE = USE_STALE_READ | USE_PROMPT_STALE_READ,
    USE_PROBE_LINEARIZABLE = USE_PROBE_STALE | USE_WAIT_FOR_LEADER | USE_GRPC | USE_PROMPT_REQUEST,
    USE_PROBE_READY = USE_PROBE_LINEARIZABLE | USE_PROBE_DATA | USE_WATCH | USE_CURRENT_REVISION,
    /* With EtcdLifecycle=yes: to report that the node has started. This requires a prompt vote,
     * because a rolling restart stops the next member right after the report. */
    USE_REPORT_STARTED = USE_PROBE_LINEARIZABLE | USE_PROMPT_VOTE,
};

static inline bool condition_has(struct node_condition condition, enum obstacle obstacle) {
    return condition.obstacles >> obstacle & 1;
}

/* Returns NULL if the use is allowed, or else a static reason, such as "there is no leader". */
const char *condition_refuses(struct node_condition condition, enum use use);
/* Whether that reason is the obstacle's. */
bool condition_refuses_for(struct node_condition condition, enum use use, enum obstacle obstacle);

struct identity;
/* Returns 0 if the use is allowed, or else ERROR_UNAVAILABLE with a message for the client. */
[[nodiscard]] int condition_check(struct node_condition condition, enum use use,
                                  const struct identity *node, struct failure *failure);

/* Returns a phrase that explains why the node may not judge the cluster's health. It completes a
 * sentence such as "NAME is in repair". Returns NULL for a current member. */
const char *condition_standing(struct node_condition condition);

enum port_mode {
    PORT_MODE_SILENT,  /* connections wait in the kernel's queue */
    PORT_MODE_NO_HTTP, /* etcd's clients would wait in vain, so their connections are closed */
    PORT_MODE_NO_GRPC,
    PORT_MODE_SERVING,
};

/* Returns how the etcd port treats clients from now on. The first mode is PORT_MODE_SILENT with
 * EtcdLifecycle=yes, and otherwise PORT_MODE_SERVING. */
enum port_mode condition_port_mode(struct node_condition condition, enum port_mode current);

/* Derives the condition. It sends nothing, and never waits. */
struct node_condition service_condition(const struct service *service);

static inline const char *service_refuses(const struct service *service, enum use use) {
    return condition_refuses(service_condition(service), use);
}

/* condition_check() for the present condition. */
[[nodiscard]] int service_check_use(const struct service *service, enum use use,
                                    struct failure *failure);
