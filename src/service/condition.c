/*
 * The table of what each obstacle refuses. docs/guide/troubleshooting.md lists every reason.
 *
 * With EtcdLifecycle=yes, the etcd port stays silent until the node has caught up; see "Readiness"
 * in raftkv-etcd(8). A node has caught up once it has applied the entries that its leader had at
 * their first contact. condition_port_mode() moves the port between four modes:
 *
 *  opened with EtcdLifecycle=yes           opened without it
 *         |                                       |
 *         v         can serve, or is stranded     v
 *       SILENT ------------------------------> SERVING <--+
 *         |                                     ^ |       | gRPC is
 *         | gRPC is refused                     | |       | allowed
 *         v         can serve, or is stranded   | | gRPC is refused
 *       NO_HTTP --------------------------------+ v       |
 *                                              NO_GRPC ---+
 *
 * - SILENT: connections wait in the kernel's queue. Scripts that wait for the port go on, and gRPC
 *   clients use endpoints that complete the handshake.
 * - NO_HTTP: the connections of etcd's clients are closed, so that they do not wait in vain.
 *   raftkvctl gets answers, if it shares the port.
 * - SERVING: all connections are served.
 * - NO_GRPC: connections with HTTP/2 are closed.
 */
#include "service/condition.h"

#include "cluster/host.h"
#include "proto/health.h"

enum {
    /* The uses that a node refuses if it knows that it is not a member. Its data can still be
     * backed up. */
    AS_OUTSIDER =
        USE_STALE_READ | USE_WATCH | USE_WAIT_FOR_LEADER | USE_GRPC | USE_VERDICT | USE_PROBE_VOTER,
};

static const char catching_up[] = "the node is catching up";
static const char data_differs[] = "the data differs from that of other members";
static const char disk_hangs[] = "a disk operation hangs";
static const char no_leader[] = "there is no leader";
static const char no_member[] = "the node is not a member of a cluster";
static const char is_no_member[] = "is not a member of its cluster; use another node.";
static const char waiting[] = "waiting to be added to a cluster";

/* clang-format off */
static const struct row {
    unsigned refuses;   /* enum use */
    const char *reason; /* for probes and the status */
    /* The parts of a request's error message before and after the node's name. By default, the
     * message is built from `reason`. */
    const char *before, *after;
    const char *standing; /* for condition_standing(); required if the row refuses USE_VERDICT */
} rows[OBSTACLE_COUNT] = {
    [OBSTACLE_DUPLICATE] = {AS_OUTSIDER,
        "the node has the wrong data directory",
        .standing = "running on the wrong data directory"},
    [OBSTACLE_REMOVED] = {AS_OUTSIDER,
        "the node was removed from its cluster", .after = is_no_member,
        .standing = "removed from its cluster"},
    [OBSTACLE_ROLLED_BACK] = {AS_OUTSIDER | USE_CURRENT_REVISION | USE_OWN_STATE,
        "the data does not match the cluster's since a disk image was restored",
        .standing = "out of step since a disk image was restored"},
    [OBSTACLE_DATA_DIFFERS] = {USE_AS_SOURCE, .reason = data_differs},
    [OBSTACLE_DISK_DEAD] = {USE_PROBE_LIVE, .reason = disk_hangs},
    [OBSTACLE_DISK_HANGS] = {USE_PROMPT_STALE_READ, .reason = disk_hangs},
    /* Admission refuses new requests. Requests that are already admitted continue. */
    [OBSTACLE_STOPPING] = {USE_PROMPT_STALE_READ | USE_WATCH,
        "the node is stopping", "Member ", .after = "is stopping; use another member."},
    [OBSTACLE_DISK_STALLED] = {USE_STALE_READ | USE_OWN_STATE | USE_WATCH,
        disk_hangs, "The disk of member ", .after = "is not responding; use another member."},
    [OBSTACLE_INSTALLING] = {USE_PROMPT_STALE_READ, .reason = "the node is installing a snapshot"},
    [OBSTACLE_REPAIRING] = {AS_OUTSIDER | USE_CURRENT_REVISION,
        "the node is in repair", .after = "is in repair (see its status); use another node.",
        .standing = "in repair"},
    [OBSTACLE_NEW] = {USE_STALE_READ | USE_CURRENT_REVISION | USE_WAIT_FOR_LEADER | USE_VERDICT,
        no_member, .standing = waiting},
    [OBSTACLE_TURNED_AWAY] = {AS_OUTSIDER, no_member, .after = is_no_member, .standing = waiting},
    /* Stale reads stay allowed. No leader has confirmed the other nodes' refusal, so this node may
     * have the last copy of the data. */
    [OBSTACLE_LEFT_BEHIND] = {USE_GRPC | USE_VERDICT,
        "there is no leader, and other nodes refuse this one",
        .standing = "refused by other nodes"},
    [OBSTACLE_JOINING] = {USE_PROMPT_STALE_READ | USE_VERDICT, no_member, .standing = waiting},
    [OBSTACLE_DAMAGED] = {USE_ALL_KEYS, .reason = HEALTH_KEYS_UNREADABLE},
    [OBSTACLE_NO_LEADER] = {USE_PROMPT_REQUEST, .reason = no_leader},
    [OBSTACLE_STRANDED] = {USE_PROMPT_REQUEST, .reason = no_leader},
    [OBSTACLE_REPLAYING] = {USE_STALE_READ | USE_CURRENT_REVISION,
        catching_up, "Member ",
        .after = "has not caught up since it started. Try again later, or use another member."},
    [OBSTACLE_ROLES_UNKNOWN] = {USE_PROMPT_STALE_READ, .reason = catching_up},
    [OBSTACLE_OLD_MEMBER_LIST] = {USE_PROMPT_REQUEST | USE_VERDICT,
        catching_up, .standing = "catching up with its cluster"},
    [OBSTACLE_STATE_WRONG] = {USE_OWN_STATE | USE_WATCH,
        data_differs, "The data of member ",
        .after = "differs from that of other members; use another member."},
    [OBSTACLE_NO_SOURCE] = {USE_PROMPT_STALE_READ,
        .reason = "the data differs, and there is no leader to read from"},
    [OBSTACLE_LEADER_STARTS] = {USE_PROMPT_REQUEST, .reason = catching_up},
    [OBSTACLE_LEADER_UNLINKED] = {USE_PROMPT_REQUEST,
        .reason = "there is no connection to the leader"},
    [OBSTACLE_WRITES_WAIT] = {USE_PROMPT_REQUEST, .reason = "writes have been waiting for 5 s"},
    [OBSTACLE_LAGGING] = {USE_PROMPT_REQUEST | USE_WATCH,
        "the node is too far behind the leader", "Member ",
        .after = "is too far behind the leader; use another member."},
    [OBSTACLE_WRITES_FAIL] = {USE_PROMPT_REQUEST, .reason = "writes through this node fail"},
    [OBSTACLE_BACKLOG] = {USE_PROMPT_VOTE, .reason = catching_up},
    [OBSTACLE_NOT_VOTER] = {USE_PROBE_VOTER, .reason = "the node is not a voter"},
};
/* clang-format on */

static const struct row *find_refusal(struct node_condition condition, enum use use) {
    for (uint64_t rest = condition.obstacles; rest != 0; rest &= rest - 1) {
        const struct row *row = &rows[__builtin_ctzll(rest)];

        if (row->refuses & use)
            return row;
    }
    return NULL;
}

const char *condition_refuses(struct node_condition condition, enum use use) {
    const struct row *row = find_refusal(condition, use);

    return row ? row->reason : NULL;
}

bool condition_refuses_for(struct node_condition condition, enum use use, enum obstacle obstacle) {
    return find_refusal(condition, use) == &rows[obstacle];
}

int condition_check(struct node_condition condition, enum use use, const struct identity *node,
                    struct failure *failure) {
    const struct row *row = find_refusal(condition, use);

    if (!row)
        return 0;
    if (row == &rows[OBSTACLE_NEW])
        return failure_set(
            failure, ERROR_UNAVAILABLE,
            "%s is not in a cluster: run raftkvctl init if there is none yet, or else "
            "raftkvctl join. If it was in one, first check that its data is mounted. "
            "If its configuration has changed, restart it. "
            "To add it by hand, run this on a member: raftkvctl member add %s %s",
            node->name, node->name, node->peer_address);
    if (!row->after)
        return failure_set(failure, ERROR_UNAVAILABLE,
                           "%s cannot serve this (%s); use another node.", node->name, row->reason);
    return failure_set(failure, ERROR_UNAVAILABLE, "%s%s %s", row->before ?: "", node->name,
                       row->after);
}

const char *condition_standing(struct node_condition condition) {
    const struct row *row = find_refusal(condition, USE_VERDICT);

    return row ? row->standing : NULL;
}

/* Keeps etcd's clients away from a node that cannot serve them. These clients spread their calls
 * over all endpoints that answer, and do not repeat a write. A starting node waits for a leader,
 * because only a leader can confirm that the node is still a member. If no leader appears, the port
 * serves once the node is stranded. A node that has survived the loss of a majority can then be
 * inspected and backed up. */
enum port_mode condition_port_mode(struct node_condition condition, enum port_mode current) {
    bool has_served = current == PORT_MODE_SERVING || current == PORT_MODE_NO_GRPC;

    if (condition_refuses(condition, USE_GRPC))
        return has_served ? PORT_MODE_NO_GRPC : PORT_MODE_NO_HTTP;
    if (has_served || !condition_refuses(condition, USE_REPORT_STARTED) ||
        condition_has(condition, OBSTACLE_STRANDED))
        return PORT_MODE_SERVING;
    return current;
}
