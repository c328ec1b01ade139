/* What is allowed in requests about keys. 0, or a positive code with the failure.
 */
#pragma once

#include "base/error.h"
#include "proto/unpack.h"

int validate_put(const Raftkv__V1__PutRequest *put, struct failure *failure);
int validate_get(const Raftkv__V1__GetRequest *get, struct failure *failure);
int validate_delete(const Raftkv__V1__DeleteRequest *delete, struct failure *failure);
int validate_list(const Raftkv__V1__ListRequest *list, struct failure *failure);
int validate_transaction(const Raftkv__V1__TransactionRequest *transaction,
                         struct failure *failure);
int validate_compare(const Raftkv__V1__Compare *compare, struct failure *failure);
/* Whether the log can take a write of this encoded size as one entry. */
int validate_size(size_t size, struct failure *failure);
