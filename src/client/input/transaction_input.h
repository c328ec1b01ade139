/* A transaction as a person writes it, line by line, or as a JSON object: raftkvctl(1) has both
 * forms. */
#pragma once

#include "client/input/source.h"
#include "proto/unpack.h"

/*
 * Reads one from `source` to its end: JSON when it begins with "{". Returns 0 and the transaction,
 * to free with raftkv__v1__transaction_request__free_unpacked(t, NULL); ERROR_INVALID_ARGUMENT with
 * the place; or a negative errno.
 */
int transaction_read(struct source *source, Raftkv__V1__TransactionRequest **ret,
                     struct failure *failure);

/* The same for one form each; what was read before an error is in the transaction. */
int transaction_read_text(struct source *source, Raftkv__V1__TransactionRequest *transaction,
                          struct failure *failure);
int transaction_read_json(struct source *source, Raftkv__V1__TransactionRequest *transaction,
                          struct failure *failure);
