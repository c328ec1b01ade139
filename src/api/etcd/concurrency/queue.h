/*
 * Locks and elections are queues of keys NAME/LEASE, with the lease ID in hexadecimal. The key with
 * the lowest create revision holds the lock or leads. etcd's client libraries use the same layout,
 * so a lock is the same whether it is taken through such a library or through the Lock service.
 */
#pragma once

#include "api/etcd/core/call.h"

struct etcd_contender {
    ProtobufCBinaryData name;
    const ProtobufCBinaryData *value; /* NULL: empty for a new key, unchanged for an existing one */
    int64_t lease;                    /* 0: grant one */
    /* Called when the contender is first in the queue, as of `revision`. Must end the call. */
    void (*first)(struct etcd_call *call, const Etcd__LeaderKey *key, uint64_t revision);
};

/* Adds the contender's key unless it exists, and waits for the keys before it to be deleted. If the
 * call ends before that, the key is deleted. */
void etcd_queue_enter(struct etcd_call *call, const struct etcd_contender *contender);

/* Returns a request that lists the first key of the queue `name`. The request is valid until the
 * call ends. */
Raftkv__V1__ListRequest *etcd_queue_head(struct etcd_call *call, ProtobufCBinaryData name);
/* The condition that a key has this create revision. */
Raftkv__V1__Compare etcd_created_at(int64_t revision);
/* Like etcd_fail_native(), with the codes that etcd uses in the Lock and Election services. */
void etcd_queue_fail(struct etcd_call *call, const Raftkv__V1__Response *response);
