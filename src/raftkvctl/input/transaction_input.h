/* Parses a transaction in text or JSON form. raftkvctl(1) describes both. */
#pragma once

#include "proto/unpack.h"
#include "raftkvctl/input/source.h"

/*
 * Reads `source` to its end, as JSON if it starts with "{". Returns 0 and the transaction, to free
 * with raftkv__v1__transaction_request__free_unpacked(t, NULL); ERROR_INVALID_ARGUMENT with the
 * position; or a negative errno.
 */
[[nodiscard]] int transaction_read(struct source *source, Raftkv__V1__TransactionRequest **ret,
                                   struct failure *failure);

/* Reads a transaction in the text form. After an error, `transaction` holds the parts that were
 * read before it. */
[[nodiscard]] int transaction_read_text(struct source *source,
                                        Raftkv__V1__TransactionRequest *transaction,
                                        struct failure *failure);

/* If a get or list names a time instead of a revision, the parser stores the time in the revision
 * field, and sets this bit. The caller must replace the field with the revision at that time. */
constexpr uint64_t REVISION_IS_TIME = UINT64_C(1) << 63;
