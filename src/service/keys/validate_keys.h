/* Validates requests for keys. Each function returns 0, or fills in the failure and returns its
 * code. */
#pragma once

#include "base/error.h"
#include "proto/unpack.h"

[[nodiscard]] int validate_put(const Raftkv__V1__PutRequest *put, struct failure *failure);
[[nodiscard]] int validate_get(const Raftkv__V1__GetRequest *get, struct failure *failure);
[[nodiscard]] int validate_delete(const Raftkv__V1__DeleteRequest *delete, struct failure *failure);
[[nodiscard]] int validate_list(const Raftkv__V1__ListRequest *list, struct failure *failure);
[[nodiscard]] int validate_transaction(const Raftkv__V1__TransactionRequest *transaction,
                                       struct failure *failure);
[[nodiscard]] int validate_compare(const Raftkv__V1__Compare *compare, struct failure *failure);
/* Checks that a write of this encoded size fits in one log entry. */
[[nodiscard]] int validate_size(size_t size, struct failure *failure);
