/*
 * delete_range: deletes a range of any size without one long transaction. The first entry removes
 * some keys and stores a tombstone for the rest (src/kv/mvcc/deletes.h), which hides them from
 * readers. Later entries remove them in batches. Private to src/kv.
 */
#pragma once

#include "kv/core/result.h"
#include "kv/mvcc/list.h"
#include "kv/write/writes.h"
#include "kv/write/write.h"

/* Starts a range delete, and removes its first keys. Returns ERROR_BUSY if RANGE_DELETES_MAX range
 * deletes are already unfinished. */
[[nodiscard]] int delete_range_begin(const struct writer *writer,
                                     const Raftkv__V1__Command *command, struct kv_result *result);
[[nodiscard]] int delete_range_continue(const struct writer *writer,
                                        const Raftkv__V1__ContinueDeleteCommand *command,
                                        struct kv_result *result);
/* If the result's revision has an unfinished range delete, adds its progress to the result. */
[[nodiscard]] int delete_range_find(struct state *state, struct kv_result *result);

/* How many more keys and bytes the range deletes of a transaction may remove immediately. */
struct allowance {
    uint64_t keys, bytes;
};

/*
 * Deletes a range in a transaction, and sets the response's `deleted` and `at_least`. With
 * writer->extended, one range of the transaction may exceed the allowance, and its remaining keys
 * are left to later entries. In any other case, exceeding the allowance returns a kv_limit, and the
 * transaction has to be undone.
 */
[[nodiscard]] int delete_range_in_transaction(const struct writer *writer,
                                              const Raftkv__V1__KeyRange *range,
                                              struct allowance *allowance,
                                              Raftkv__V1__DeleteResponse *response);
