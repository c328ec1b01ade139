/* Carrying out transactions: of the kv room only. */
#pragma once

#include "kv/write.h"
#include "proto/unpack.h"

/*
 * Carries one out at the writer's revision, in the open transaction of the state. A kv_limit:
 * it would have had to answer too much, or to give a lease too much; ERROR_NOT_FOUND: it puts with
 * a lease that there is not. What it wrote has to be undone then.
 */
int transaction_execute(const struct writer *writer, const Raftkv__V1__TransactionRequest *request,
                        Raftkv__V1__TransactionResponse **ret);
