/* Executing transactions. Private to src/kv. */
#pragma once

#include "kv/write/write.h"
#include "proto/unpack.h"

/*
 * Executes the request at the writer's revision, within the state's open transaction. Returns a
 * kv_limit if a limit is exceeded, or ERROR_NOT_FOUND if a put names a lease that does not exist.
 * After an error, the caller undoes the request's writes. If `ret` is NULL, no response is built.
 */
[[nodiscard]] int transaction_execute(const struct writer *writer,
                                      const Raftkv__V1__TransactionRequest *request,
                                      Raftkv__V1__TransactionResponse **ret);
