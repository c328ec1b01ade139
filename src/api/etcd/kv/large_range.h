/* Responses with more items than one native page holds. They are never in memory as a whole. */
#pragma once

#include "api/etcd/core/call.h"

struct etcd_large_range {
    Raftkv__V1__ListRequest *list; /* names a revision; must last as long as the call */
    uint64_t limit;
    uint64_t header_revision;
    uint64_t count;  /* for the response's `count` or `deleted` */
    bool is_delete;  /* the response is a DeleteRangeResponse, not a RangeResponse */
    bool was_latest; /* the client did not choose the revision */
};

/* Sends the response and ends the call. */
void etcd_send_large_range(struct etcd_call *call, const struct etcd_large_range *range);
