/* All parts of a node, for the files that tie them together and for tests. */
#pragma once

#include "node/forming/forming.h"
#include "node/node.h"
#include "node/peers/peers.h"
#include "node/repair/repair.h"
#include "node/storage/storage.h"
#include "node/transfer/transfer.h"

/* node.c: whether any part has unfinished work. node_close() requires that there is none. The
 * exception is the work that storage_waits() reports, because that work is not on any lane. */
bool node_is_busy(const struct node *node);

/* messages.c */
/* Notifies the members that this node accepts no more forwarded requests. */
void messages_send_farewell(struct node *node);
/* Whether the send queues of all links are empty. */
bool messages_all_sent(const struct node *node);

/* status.c: these implement struct service_node. */
struct node_facts status_get_facts(void *data, const struct member_view *view);
void status_compact(void *data);
bool status_compacting(void *data, uint64_t *ret_done, uint64_t *ret_total);
void status_state_failed(void *data, int error);
void status_fill(void *data, Raftkv__V1__MemberStatus *status);

/* stop.c */
void stop_advance(struct node *node);
uint64_t stop_deadline(const struct node *node);
