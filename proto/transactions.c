#include "proto/transactions.h"

static bool branch_any(struct branch branch, operation_test test, void *data) {
    for (size_t i = 0; i < branch.count; i++) {
        const Raftkv__V1__TransactionOperation *operation = branch.operations[i];

        if (test(operation, data) ||
            (operation_is_nested(operation) && transaction_any(operation->transaction, test, data)))
            return true;
    }
    return false;
}

bool transaction_any(const Raftkv__V1__TransactionRequest *transaction, operation_test test,
                     void *data) {
    return branch_any(transaction_branch(transaction, true), test, data) ||
           branch_any(transaction_branch(transaction, false), test, data);
}
