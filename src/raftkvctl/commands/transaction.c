/* txn: a transaction from a file or standard input. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "proto/transactions.h"
#include "raftkvctl/bulk/mode_deletes.h"
#include "raftkvctl/bulk/writes.h"
#include "raftkvctl/commands/commands.h"
#include "raftkvctl/core/point.h"
#include "raftkvctl/input/transaction_input.h"

typedef Raftkv__V1__TransactionRequest Transaction;

static void free_transaction(Transaction **transaction) {
    if (*transaction)
        raftkv__v1__transaction_request__free_unpacked(*transaction, NULL);
}

static int read_from(int fd, Transaction **ret, struct failure *failure) {
    _cleanup_(source_deinit) struct source source;

    source_init(&source, fd, stderr);
    return transaction_read(&source, ret, failure);
}

/* Checks that the node's results match the operations in number and kind. */
static bool fits(const Transaction *request, const Raftkv__V1__TransactionResponse *response) {
    size_t count = response->succeeded ? request->n_operations : request->n_otherwise;
    Raftkv__V1__TransactionOperation **operations =
        response->succeeded ? request->operations : request->otherwise;

    if (response->n_results != count)
        return false;
    /* An operation and its result have the same field number in their messages. */
    for (size_t i = 0; i < count; i++)
        if ((int)response->results[i]->body_case != (int)operations[i]->body_case)
            return false;
    return true;
}

static int resolve_times(struct invocation *invocation,
                         Raftkv__V1__TransactionOperation **operations, size_t count) {
    uint64_t last_time = 0, last_revision = 0;

    for (size_t i = 0; i < count; i++) {
        uint64_t *revision = NULL;

        if (operations[i]->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET)
            revision = &operations[i]->get->revision;
        if (operations[i]->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST)
            revision = &operations[i]->list->revision;
        if (!revision || *revision < REVISION_IS_TIME)
            continue;
        if (*revision != last_time) {
            struct point point = {.time = (int64_t)(*revision - REVISION_IS_TIME)};
            int status = point_resolve(invocation, point, &last_revision);

            if (status != 0)
                return status;
            last_time = *revision;
        }
        *revision = last_revision;
    }
    return 0;
}

static int carry_out(struct invocation *invocation, Transaction *transaction) {
    _cleanup_(response_free) Response *response = NULL;
    _cleanup_(mode_deletes_deinit) struct mode_deletes modes = {0};
    Raftkv__V1__TransactionResponse shown;
    int status = resolve_times(invocation, transaction->operations, transaction->n_operations)
                     ?: resolve_times(invocation, transaction->otherwise, transaction->n_otherwise)
                     ?: mode_deletes_add(&modes, invocation, transaction, "transaction");

    if (status != 0)
        return status;
    status =
        write_once(invocation, REQUEST_OF(TRANSACTION, transaction, &modes.transaction), &response);
    if (status != 0)
        return status;
    if (!fits(&modes.transaction, response->transaction))
        return fail_local(invocation,
                          "The node's response does not match the transaction. The transaction may "
                          "have taken effect.");
    shown = *response->transaction;
    shown.n_results = transaction_branch(transaction, shown.succeeded).count;
    output_transaction(&invocation->output, transaction, &shown);
    return response->transaction->succeeded ? 0 : EXIT_STATUS_OTHERWISE;
}

int run_transaction(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_(free_transaction) Transaction *transaction = NULL;
    const char *name = arguments->file ? arguments->file : "standard input";
    int fd = arguments->file ? open(arguments->file, O_RDONLY | O_CLOEXEC) : STDIN_FILENO;
    struct failure failure = {0};
    int r = fd < 0 ? -errno : 0;

    if (isatty(fd))
        fputs("Enter the transaction, then press Ctrl-D:\n", stderr);
    if (r == 0)
        r = read_from(fd, &transaction, &failure);
    if (fd > STDIN_FILENO)
        close(fd);
    if (r < 0)
        return fail_local(invocation, "%s: %s", name, strerror(-r));
    return r > 0 ? fail_with(invocation, &failure) : carry_out(invocation, transaction);
}
