/*
 * removal: a member that has learned that the cluster removed it, from a removal notice
 * (src/raft/removing.c) or because it asked (announce.c), remembers that durably. Started again it
 * waits to be added, and takes no further notice of its removal.
 *
 * A removed node can be added back with its data, and a late notice of the old removal must not
 * stop it a second time. So the restarted node ignores removal notices until it has seen a
 * configuration that is newer than its removal.
 *
 * A node that has no leader accepts a removal notice from any member. A node never concludes from a
 * refused link that it was removed: no majority has confirmed that refusal.
 */
#include "node/peers/peers.h"

void removal_begin(struct node *node) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_ADDING_AWAITED);
    struct member_view view;

    member_get_view(node->member, &view);
    node->peers->removal.index = view.removed_index;
    if (!view.awaits_adding)
        return;
    node_event(&event, node, 0, NULL);
    journal_with(LOG_NOTICE, event.fields, "The cluster has removed this node; %s.",
                 node->peers->adapts_name
                     ? "after etcdctl member add, start it with an empty data directory"
                     : "waiting to be added again");
}

static int write_removal(struct node *node, const void *index) {
    return directory_set_removed(&node->directory, *(const uint64_t *)index);
}

static const struct node_record removal_record = {
    .file = "identity", .lane = LANE_LOG, .write = write_removal};

void removal_note(struct node *node) {
    struct removal *removal = &node->peers->removal;
    struct member_view view;

    /* The note goes when the node is added again, as raftkvctl leave relies on it. */
    if (!member_is_removed(node->member) && removal->index == 0)
        return;
    member_get_view(node->member, &view);
    if (records_is_writing(node, &removal_record) || removal->index == view.removed_index)
        return;
    removal->index = view.removed_index;
    records_write(node, &removal_record, &removal->index, sizeof removal->index);
}
