/* Sends a TxnResponse in pieces. Sending stops at each gap, so that the caller can send the
 * remaining items of a range there. */
#pragma once

#include "api/etcd/core/messages.h"
#include "api/rpc/rpc.h"

/* A place at the end of a RangeResponse, where the caller sends further items. */
struct txn_gap {
    const Etcd__ResponseOp *operation;
    uint64_t size; /* of the pieces that fill it; JSON does not need it */
};

struct txn_piece;

/* Splits a response into a list of pieces in the arena. `gaps` must be in the order of the
 * response, and end with an element whose `operation` is NULL. Returns the encoded size that the
 * response has once its gaps are filled. */
uint64_t txn_pieces_split(struct arena *arena, const Etcd__TxnResponse *response,
                          const struct txn_gap *gaps, const struct txn_piece **ret);
/* Sends pieces up to the next gap. Returns the first piece after that gap, or NULL if the message
 * is complete. */
const struct txn_piece *txn_pieces_send(struct rpc_call *rpc, const struct txn_piece *piece);
