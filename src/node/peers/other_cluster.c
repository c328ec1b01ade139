/* The alarm other-cluster. After a recovery or a restore, the members of the former cluster may
 * return and serve their own data. They keep dialling the member that has left them. That member
 * raises the alarm, and gives the reason in its refusal, so that the former members raise the alarm
 * too.
 *
 * Neither side stops: only the operator knows which cluster is the real one, and which a test. */
#include <inttypes.h>

#include "node/peers/peers.h"

enum { ALARM_MS = 10 * 1000 }; /* a member dials again several times within this time */

void other_cluster_raise(struct node *node, const char *name, const char *address,
                         const char *message) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_OTHER_CLUSTER);
    struct other_cluster *other = &node->peers->other;
    bool is_new = other->ends_at == 0;

    other->ends_at = node->host->now(node->host) + ALARM_MS;
    service_set_alarm(node->service, ALARM_OTHER_CLUSTER, message);
    if (!is_new || node->identity.standing.superseded)
        return;
    member_event_at(&event, node->member, name, address);
    journal_with(LOG_ERR, event.fields,
                 "Two clusters may be accepting writes: %s. Stop the nodes of the one that you do "
                 "not want to keep.",
                 message);
}

static bool is_of_other_cluster(const struct node *node, const struct identity *from) {
    return node->identity.cluster_id != 0 && from->cluster_id != 0 &&
           from->cluster_id != node->identity.cluster_id;
}

void other_cluster_note_call(struct node *node, const struct identity *from) {
    _cleanup_free_ char *message = NULL;

    if (!is_of_other_cluster(node, from))
        return;
    node->peers->other.caller_id = from->member_id;
    message = xasprintf("%s at %s still counts this node as a member of cluster %016" PRIx64,
                        from->name, from->peer_address, from->cluster_id);
    other_cluster_raise(node, from->name, from->peer_address, message);
}

void other_cluster_explain(const struct node *node, const struct identity *from,
                           struct failure *failure) {
    if (is_of_other_cluster(node, from) && node->peers->other.caller_id == from->member_id)
        failure->reason = RAFTKV__V1__ERROR_REASON__ERROR_REASON_OTHER_CLUSTER;
}

void other_cluster_note_failure(struct node *node, const struct peer *peer,
                                const struct failure *failure) {
    _cleanup_free_ char *message = NULL;

    if (failure->reason != RAFTKV__V1__ERROR_REASON__ERROR_REASON_OTHER_CLUSTER)
        return;
    message = xasprintf("%s at %s now belongs to another cluster", peer->name, peer->address);
    other_cluster_raise(node, peer->name, peer->address, message);
}

uint64_t other_cluster_deadline(const struct node *node) {
    if (node->identity.standing.superseded)
        return UINT64_MAX;
    return node->peers->other.ends_at ?: UINT64_MAX;
}

void other_cluster_tick(struct node *node) {
    if (node->host->now(node->host) < other_cluster_deadline(node))
        return;
    node->peers->other = (struct other_cluster){0};
    service_set_alarm(node->service, ALARM_OTHER_CLUSTER, NULL);
}
