/* The part of node.h that the links to other nodes call while they connect. */
#pragma once

#include "base/error.h"
#include "cluster/host.h"
#include "base/journal.h"

struct node;

/* Decides whether to accept a link whose hello claims the identity `from`. Returns 0 to accept it,
 * or a positive code with the failure to send back. `expected` is the member id that the dialler
 * wants to reach, or 0 for any member. */
[[nodiscard]] int node_admit(struct node *node, const struct identity *from, uint64_t expected,
                             struct failure *failure);
/* Called before node_admit() if the dialler expects another member at this node's address. The
 * expected name and address are empty if the dialler did not send them. */
void node_misdialled(struct node *node, const struct identity *from, const struct peer *expected);
/* Replies to a node that announces its identity and addresses. The leader updates the addresses of
 * a member, and treats the announcement of any other node as a request to join. */
void node_announced(struct node *node, const struct identity *from, struct announce_reply *ret);
/* Checks the welcome of a node that was dialled as member `expected`, like node_admit(). */
[[nodiscard]] int node_check_welcome(struct node *node, const struct identity *from,
                                     uint64_t expected, struct failure *failure);
/* Records another node's standing. The links call it when the other node refuses a link from this
 * node; the other functions of this header call it themselves. */
void node_meet(struct node *node, const struct identity *other);
/* Records a sign of life on a link to or from a member. The links call it for pings and receipts,
 * which the node does not see. */
void node_note_alive(struct node *node, uint64_t member_id);
/* Reports that a link to a member was refused, or has failed in another way. */
void node_link_failed(struct node *node, const struct peer *peer, const struct failure *failure);
/* Adds the journal fields for a link: the term, and the member's id and name (empty if unknown). */
void node_describe_peer(const struct node *node, uint64_t member_id, struct journal_event *event);

/* Returns the id of a member whose protocol was below PROTOCOL_MIN when the node of this data
 * directory last met it, or 0. The node may be running. Never refuse a start because of the result:
 * it is outdated once all members were stopped and upgraded. */
uint64_t node_find_old_member(const char *directory);
