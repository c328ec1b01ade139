/*
 * model: the state machine as it has to be, in the plainest form: every version that each key ever
 * had. It is fed with the entries in the order of the log, once each, and shares no code with
 * src/kv. Sets of keys are bits: key 3 is 1 << 3.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cluster/entry.h"
#include "proto/unpack.h"

enum { MODEL_KEYS_MAX = 64 };

struct version {
    uint64_t revision; /* of the write that made it so */
    bool exists;
    uint64_t operation; /* number of the client's operation that put it; 0: there is no such key */
    uint64_t create_revision;
    uint64_t version;
    uint64_t lease; /* 0: none */
    ProtobufCBinaryData value;
};

/* For a scenario in which users name each other's leases. Without rules, all uses are allowed. */
struct model_lease_rules {
    /* Whether the command may attach a key to a lease that exists, or end it. */
    bool (*may_use)(uint64_t index, const Raftkv__V1__Command *command, uint64_t lease);
    /* After each command, even one without effect. */
    void (*applied)(uint64_t index, const Raftkv__V1__Command *command);
};
void model_set_lease_rules(const struct model_lease_rules *rules);

/* The first entry is that of index 1. */
void model_apply(uint64_t index, const struct log_entry *entry);
uint64_t model_last(void);
/* Term and content of an entry that was applied. */
uint64_t model_term(uint64_t index);
uint64_t model_entry_hash(uint64_t index);
uint64_t model_hash(const void *data, size_t size);

/* Keys are numbers; this is how they are written. */
size_t model_key(unsigned key, char *ret, size_t size);
unsigned model_key_of(const ProtobufCBinaryData *data);
/* Those with the prefix that are >= from and < to; an empty one bounds nothing. */
uint64_t model_keys_in(ProtobufCBinaryData prefix, ProtobufCBinaryData from,
                       ProtobufCBinaryData to);
uint64_t model_keys_of_delete(const Raftkv__V1__DeleteRequest *delete);

/* How the key is at a revision; never NULL. */
const struct version *model_at(unsigned key, uint64_t revision);
/* Below, at or above 0, like memcmp(). The target must not be the key. */
int model_order(Raftkv__V1__SortTarget target, const struct version *a, const struct version *b);
/* Whether it holds for that key at that revision. */
bool model_compare(const Raftkv__V1__Compare *compare, unsigned key, uint64_t revision);
/* The first compare that does not hold at that revision; their number when all do. */
size_t model_failed_compare(const Raftkv__V1__TransactionRequest *transaction, uint64_t revision);

/* The keys that a revision put and deleted; those that it deleted had existed. What watches are
 * told differs where a range is deleted bit by bit (model_deletes.h). */
struct changes {
    uint64_t put, deleted;
    uint64_t removed;     /* watches are sent their deletes now; deleted by it or before */
    uint64_t put_removed; /* of those put: watches are sent no delete before the put */
    uint64_t granted_lease, ended_lease; /* 0: none */
};
struct changes model_changes(uint64_t revision);

/* How many of the entries are commands that clients' writes were decided with. */
uint64_t model_commands(void);
/* Gives the revision away as that of an acknowledged write: false when it was before, or when that
 * entry is no command. */
bool model_acknowledge(uint64_t revision);
bool model_acknowledged(uint64_t revision);
/* The revision at which an operation put something; 0: it did not. */
uint64_t model_operation(uint64_t operation);

/* Values begin with the number of their operation. */
uint8_t *model_value(uint64_t operation, size_t size);
