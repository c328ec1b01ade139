/*
 * A batch is a set of writes that fits into one transaction. import, revert and push fill one,
 * write it, read the outcomes and clear it. Functions that return an int return an exit status.
 */
#pragma once

#include "raftkvctl/bulk/writes.h"
#include "raftkvctl/compare/key_stream.h"

enum { BATCH_ITEMS_MAX = 500 };

enum batch_outcome {
    BATCH_WRITTEN,
    BATCH_CONFLICT, /* the key's modify revision is not the expected one */
    BATCH_LEASE_GONE,
    BATCH_NO_SPACE,
};

/* How the key in the cluster compares with what the item would write. */
enum batch_state {
    BATCH_SAME,
    BATCH_DIFFERENT,
    BATCH_MISSING,
};

struct batch_item {
    struct bytes key, value;
    uint64_t lease;
    bool needs_lease; /* the old lease has ended, and a revert grants another one */
    bool deletes;
    /* Also store `mode` for the key; see batch_item_set_mode(). */
    bool sets_mode;
    unsigned mode;
    uint64_t expected; /* the modify revision that the key must have; 0: it must be missing */

    struct bytes mode_key;      /* set by batch_append() */
    enum batch_outcome outcome; /* set by batch_write() */
    enum batch_state state;     /* set by batch_compare() */
};

struct batch {
    struct writes writes;
    /* If true, each item is written only if its key has the modify revision `expected`. A
     * conditional batch uses nested transactions, and so can hold more items than a plain one. */
    bool conditional;
    /* Detects keys that another client has created and deleted again. If this revision is not 0, an
     * item creates its key only if the key has not existed at any time since the revision. If the
     * cluster cannot check that, batch_write() warns and sets this member to 0. */
    uint64_t absent_since;
    /* If this is set and the cluster is full, batch_write() succeeds, and the items get the outcome
     * BATCH_NO_SPACE. */
    bool tolerates_no_space;
    /* An optional key and value for detecting that another writer has taken over. batch_write()
     * fails unless the key still has this value, and rewrites the key with each batch. Key and
     * value are borrowed. An empty key turns the check off. */
    struct batch_item guard;

    struct batch_item items[BATCH_ITEMS_MAX];
    size_t count, bytes;

    uint64_t revision;    /* the revision of the last transaction */
    bool outcome_unknown; /* batch_write() has failed, but may have written */
};

struct batch *batch_new(struct invocation *invocation, bool conditional);
struct batch *batch_free(struct batch *batch);
void batch_reset(struct batch *batch);

/* Makes the item write its key's mode too, or delete the mode if it is the ordinary one. Without
 * this call, the key keeps the mode that it has. */
void batch_item_set_mode(struct batch_item *item, unsigned mode);

/* batch_item_size() returns the bytes that an item takes in a conditional batch. batch_holds()
 * returns whether one such batch has room for `count` items with this total size. */
size_t batch_item_size(const struct batch_item *item);
bool batch_holds(uint64_t count, uint64_t size);

bool batch_has_key(const struct batch *batch, struct bytes key);
/* Whether the item fits into the batch. An empty batch takes any item, and no batch takes a key
 * twice, or both a key and the key of its mode. */
bool batch_can_take(const struct batch *batch, const struct batch_item *item);
/* Adds an item, and copies its key and value. The item must fit; see batch_can_take(). */
void batch_append(struct batch *batch, const struct batch_item *item);

/* Writes the items in one transaction. Afterwards, each item's `outcome` says whether it was
 * written, or why it was skipped. */
[[nodiscard]] int batch_write(struct batch *batch);
/* Compares the items with the keys and modes in the cluster, and sets each `state`. Writes nothing.
 */
[[nodiscard]] int batch_compare(struct batch *batch);

/* The protobuf messages of one put or delete, for a caller that builds its own transaction from a
 * batch's items. */
struct batch_operation {
    Raftkv__V1__TransactionOperation operation;
    Raftkv__V1__PutRequest put;
    Raftkv__V1__DeleteRequest delete;
};

/* Fills `write` for the item, and returns its operation, which borrows the item's key and value. */
Raftkv__V1__TransactionOperation *batch_operation_set(struct batch_operation *write,
                                                      const struct batch_item *item);
/* The same for the write of the item's mode. */
Raftkv__V1__TransactionOperation *batch_operation_set_mode(struct batch_operation *write,
                                                           const struct batch_item *item);
/* Sends a request with writes_try(), returns that function's result, and sets `outcome_unknown`. */
[[nodiscard]] int batch_send(struct batch *batch, Request *request, Response **ret,
                             struct failure *failure);
