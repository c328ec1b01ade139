/* Sends responses that consist of one list of any length, without holding the whole list in memory.
 */
#pragma once

#include "api/etcd/core/call.h"

/* Answers a Range call with the results of the request `list`, which must have `with_total` set. */
void etcd_send_range(struct etcd_call *call, Raftkv__V1__ListRequest *list);
/* Answers a RangeStream call with the results of `list`, a request from etcd_native_list(). */
void etcd_stream_range(struct etcd_call *call, Raftkv__V1__ListRequest *list);
/* Answers a DeleteRange call with the items that the delete at this revision has removed. */
void etcd_send_deleted(struct etcd_call *call, uint64_t revision);
/* Counts the items that the delete at this revision has removed. `done` gets a list with their
 * number as its total. */
void etcd_count_deleted(struct etcd_call *call, const Etcd__DeleteRangeRequest *request,
                        uint64_t revision, etcd_done done);
