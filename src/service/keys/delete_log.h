/* Logs range deletes, on the leader that confirms them, so that a wrong one can be found. */
#pragma once

#include <stdint.h>

#include "raftkv.pb-c.h"

struct call;

/* Limits the rate of messages about small deletes. */
struct delete_log {
    uint64_t since; /* host time */
    unsigned count;
    uint64_t omitted;
};

/* Logs a delete, but only if the request has a range and has deleted keys. */
void log_delete(struct call *call, const Raftkv__V1__DeleteRequest *request,
                const Raftkv__V1__DeleteResponse *response, uint64_t revision);
/* Calls log_delete() for each delete that a transaction has executed. */
void log_transaction_deletes(struct call *call, const Raftkv__V1__TransactionRequest *request,
                             const Raftkv__V1__TransactionResponse *response, uint64_t revision);
