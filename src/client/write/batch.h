/*
 * A batch is a set of writes that fits into one transaction. import, revert and push fill one,
 * write it, read the outcomes and clear it. Functions that return an int return an exit status.
 */
#pragma once

#include "client/compare/key_stream.h"
#include "client/write/writes.h"

enum { BATCH_ITEMS_MAX = 500 };

enum batch_outcome {
    BATCH_WRITTEN,
    BATCH_CONFLICT, /* the key is not as expected */
    BATCH_LEASE_GONE,
    BATCH_NO_SPACE,
};

/* The key in the cluster, compared with the result of a write. */
enum batch_state {
    BATCH_SAME,
    BATCH_DIFFERENT,
    BATCH_MISSING,
};

struct batch_item {
    struct bytes key, value;
    uint64_t lease;
    bool deletes;
    uint64_t expected; /* the modify revision that the key must have; 0: it must be missing */

    enum batch_outcome outcome; /* set by batch_write() */
    enum batch_state state;     /* set by batch_compare() */
};

struct batch {
    struct writes writes;
    bool conditional; /* otherwise `expected` is ignored, and batches are smaller */
    /* If not 0, a missing key must have been missing since this revision. Reset with a warning if
     * the cluster cannot tell. */
    uint64_t absent_since;
    bool tolerates_no_space; /* that refusal is an outcome, and no error */
    /* Unless its key is empty, batch_write() fails if that has another value, and otherwise
     * rewrites it. Borrowed. */
    struct batch_item guard;

    struct batch_item items[BATCH_ITEMS_MAX];
    size_t count, bytes;

    uint64_t revision;    /* of the last transaction */
    bool outcome_unknown; /* batch_write() has failed, but may have written */
};

struct batch *batch_new(struct invocation *invocation, bool conditional);
struct batch *batch_free(struct batch *batch);
void batch_reset(struct batch *batch);

/* What an item counts for in a conditional batch, and whether that holds so many. */
size_t batch_item_size(const struct batch_item *item);
bool batch_holds(uint64_t count, uint64_t size);

bool batch_has_key(const struct batch *batch, struct bytes key);
/* An empty batch takes any item. No batch takes a key twice. */
bool batch_can_take(const struct batch *batch, const struct batch_item *item);
/* Copies the key and value. */
void batch_append(struct batch *batch, const struct batch_item *item);

/* Writes all items atomically, except those whose outcome says otherwise. */
int batch_write(struct batch *batch);
/* Writes nothing. */
int batch_compare(struct batch *batch);

/* For a caller that builds its own transaction from the items. */
struct batch_operation {
    Raftkv__V1__TransactionOperation operation;
    Raftkv__V1__PutRequest put;
    Raftkv__V1__DeleteRequest delete;
};

/* The result points to the item's key and value. */
Raftkv__V1__TransactionOperation *batch_operation_set(struct batch_operation *write,
                                                      const struct batch_item *item);
/* Like writes_try(), and sets `outcome_unknown`. */
int batch_send(struct batch *batch, Request *request, Response **ret, struct failure *failure);

/* The result has the ID 0 if the lease does not exist, or is not visible to the user. */
int lease_look_up(struct invocation *invocation, uint64_t lease, struct lease_identity *ret);
