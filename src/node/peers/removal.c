/*
 * removal: a member that has learned that the cluster removed it, from a removal notice
 * (src/raft/removing.c) or because it asked (announce.c), remembers that durably. Started again it
 * waits to be added, and takes no further notice of its removal.
 */
#include <errno.h>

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

/* Beside the cluster's id, which is in the same file. */
static void run_note(struct job *job) {
    struct node *node = container_of(job, struct peers, removal.job)->node;

    node->peers->removal.result =
        directory_set_removed(&node->directory, node->peers->removal.index);
}

static void note_done(struct job *job) {
    struct peers *peers = container_of(job, struct peers, removal.job);
    struct node *node = peers->node;

    peers->removal.writing = false;
    /* Without space it is not remembered: who is started again is told once more. */
    if (peers->removal.result < 0 && peers->removal.result != -ENOSPC &&
        peers->removal.result != -EDQUOT)
        node_fatal(node, "Cannot record the removal of this node", peers->removal.result);
}

void removal_note(struct node *node) {
    struct removal *removal = &node->peers->removal;
    struct member_view view;

    /* The note goes when the node is added again, as raftkvctl leave relies on it. */
    if (!member_is_removed(node->member) && removal->index == 0)
        return;
    member_get_view(node->member, &view);
    if (removal->writing || removal->index == view.removed_index)
        return;
    removal->index = view.removed_index;
    removal->writing = true;
    removal->job = (struct job){.run = run_note, .done = note_done};
    node->host->submit(node->host, LANE_LOG, &removal->job);
}
