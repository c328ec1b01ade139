/*
 * service/keys: put, get, delete, list and transactions. It never changes the state itself: it
 * proposes commands, which the state machine applies. May use the core, auth, history and lease.
 */
#pragma once

#include "service/core/feature.h"

extern const struct feature keys_feature;

/* ---- private to this folder ---- */

extern const struct request_handler read_handlers[];
extern const struct request_handler write_handlers[];

extern const struct reader transaction_reader;

/* Which keys each request reads and writes. */
void keys_of_put(struct look *look, const Raftkv__V1__Request *request);
void keys_of_get(struct look *look, const Raftkv__V1__Request *request);
void keys_of_delete(struct look *look, const Raftkv__V1__Request *request);
void keys_of_transaction(struct look *look, const Raftkv__V1__Request *request);

/* The hooks `work` and `measure` of put, delete and transaction. */
uint64_t work_of_write(const Raftkv__V1__Request *request);
[[nodiscard]] int measure_write(struct kv_slice *slice, const Raftkv__V1__Request *request);

/* Answers a delete. `at_least` means that not all deleted keys were counted. */
void answer_deleted(struct call *call, uint64_t revision, uint64_t deleted, bool at_least);
/* Proposes a transaction, or a put or delete with options that the plain commands lack. A
 * transaction follows the rules of `protocol` if all members speak it, and otherwise those of
 * version 2. A put or delete ignores `protocol`, and uses version 5 in its place. */
void transaction_propose(struct call *call, uint32_t protocol);
/* Answers with the result of a transaction. First completes the continuations in `response`, in
 * place. */
void answer_transacted(struct call *call, Raftkv__V1__TransactionResponse *response);

/* Answers TooLarge, and names the limit. */
void fail_too_large(struct call *call, enum kv_limit limit);

/* lock_writes.c: whether a put or a transaction takes a lock or enters an election. */
enum lock_write lock_write_of(const Raftkv__V1__Request *request);
