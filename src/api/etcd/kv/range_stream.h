/* RangeStream: each page of a streamed list is a message of its own. */
#pragma once

#include "api/etcd/core/call.h"

/* Answers the call with this list, which is from etcd_native_list(). */
void etcd_stream_range(struct etcd_call *call, Raftkv__V1__ListRequest *list);
