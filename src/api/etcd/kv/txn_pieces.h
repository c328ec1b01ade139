/* Sends a TxnResponse in pieces, with gaps into which the caller sends further pieces of ranges. */
#pragma once

#include "api/etcd/core/messages.h"
#include "api/rpc/rpc.h"

/* The end of a RangeResponse. */
struct txn_gap {
    const Etcd__ResponseOp *operation;
    uint64_t size; /* of the pieces that fill it; JSON does not need it */
};

struct txn_pieces {
    const Etcd__TxnResponse *response;
    struct txn_gap *gaps; /* in the order of the response */
    size_t gap_count;
};

/* The encoded size of the response, with its gaps filled. */
uint64_t txn_pieces_size(const struct txn_pieces *pieces);
/* Sends what lies between gap `next` and the one before it. With next == gap_count, that completes
 * the message. */
void txn_pieces_send(struct rpc_call *rpc, const struct txn_pieces *pieces, size_t next);
