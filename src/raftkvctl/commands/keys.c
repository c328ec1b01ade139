/* get, put, whose value may come from a file, and delete, of a key or a range. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/limits.h"
#include "base/memory.h"
#include "library/internal.h"
#include "raftkvctl/bulk/mode_deletes.h"
#include "raftkvctl/bulk/writes.h"
#include "raftkvctl/commands/commands.h"
#include "raftkvctl/compare/listing.h"
#include "raftkvctl/core/hints.h"
#include "raftkvctl/output/text.h"

/* The condition of a put or delete. Returns `compare` filled in, or NULL when there is none. */
static Raftkv__V1__Compare *condition_of(const struct arguments *arguments,
                                         Raftkv__V1__Compare *compare) {
    raftkv__v1__compare__init(compare); /* its relation is: equal */
    if (arguments->if_absent) {
        compare->target_case = RAFTKV__V1__COMPARE__TARGET_EXISTS;
        compare->exists = false;
    } else if (arguments->if_revision > 0) {
        compare->target_case = RAFTKV__V1__COMPARE__TARGET_MODIFY_REVISION;
        compare->modify_revision = arguments->if_revision;
    } else if (arguments->if_value) {
        compare->target_case = RAFTKV__V1__COMPARE__TARGET_VALUE;
        compare->value = bytes_field_of(arguments->if_value);
    } else {
        return NULL;
    }
    return compare;
}

static int send_put(struct invocation *invocation, const char *key, ProtobufCBinaryData value) {
    Raftkv__V1__PutRequest body = RAFTKV__V1__PUT_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    Raftkv__V1__Compare compare;
    int r;

    body.key = bytes_field_of(key);
    body.value = value;
    body.only_if = condition_of(invocation->arguments, &compare);
    body.previous = invocation->arguments->previous;
    body.lease = invocation->arguments->lease;
    body.ttl_ms = invocation->arguments->key_ttl_ms;
    r = write_once(invocation, REQUEST_OF(PUT, put, &body), &response);
    if (r == 0)
        output_put(&invocation->output, response->put, body.previous);
    return r;
}

int run_put(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_(buffer_deinit) struct buffer read = BUFFER_NULL;
    const char *value = arguments->positional_count > 1 ? arguments->positional[1] : NULL;
    const char *source = arguments->file ? arguments->file : "standard input";
    int r;

    if (!value == !arguments->file)
        return fail_usage(invocation, "put requires either VALUE or --file=PATH. To read standard "
                                      "input, use \"-\" as VALUE.");
    if (value && strcmp(value, "-") != 0)
        return send_put(invocation, arguments->positional[0], bytes_field_of(value));

    /* One byte too many is enough for the node to refuse the value. */
    r = arguments->file ? file_load(arguments->file, 0, VALUE_SIZE_MAX, &read)
                        : fd_read(STDIN_FILENO, &read, VALUE_SIZE_MAX + 1);
    if (r < 0 && r != -EFBIG)
        return fail_local(invocation, "%s: %s", source, strerror(-r));
    return send_put(invocation, arguments->positional[0],
                    (ProtobufCBinaryData){.data = read.data, .len = read.size});
}

/* An empty bound, as of a variable that is not set, would delete more than was meant. */
static const char *wrong_delete(const struct arguments *arguments) {
    const char *prefix = arguments->prefix, *from = arguments->from, *to = arguments->to;
    bool has_key = arguments->positional_count > 0;

    if (has_key + (prefix != NULL) + (from || to) != 1 || !from != !to)
        return "delete requires exactly one of: KEY, --prefix=PREFIX, or --from=KEY with --to=KEY.";
    if ((prefix && !*prefix) || (from && (!*from || !*to)))
        return "delete does not accept an empty --prefix, --from or --to.";
    if (!has_key && (arguments->if_revision > 0 || arguments->previous))
        return "--if-revision and --previous cannot be used when deleting a range.";
    return NULL;
}

/* Sends the delete, in a transaction if its keys have modes. `ret_result` points into *ret. */
static int send_delete(struct invocation *invocation, Raftkv__V1__DeleteRequest *body, Response **ret,
                       const Raftkv__V1__DeleteResponse **ret_result) {
    _cleanup_(mode_deletes_deinit) struct mode_deletes modes = {0};
    Raftkv__V1__TransactionRequest transaction = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__TransactionOperation operation = RAFTKV__V1__TRANSACTION_OPERATION__INIT;
    Raftkv__V1__TransactionResult **results;
    int status;

    operation.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE;
    operation.delete_ = body;
    transaction.operations = (Raftkv__V1__TransactionOperation *[]){&operation};
    transaction.n_operations = 1;
    status = mode_deletes_add(&modes, invocation, &transaction, "delete");
    if (status != 0)
        return status;
    if (modes.transaction.n_operations == 1) {
        status = write_once(invocation, REQUEST_OF(DELETE, delete_, body), ret);
        if (status == 0)
            *ret_result = (*ret)->delete_;
        return status;
    }

    Raftkv__V1__Compare *condition = TAKE(body->only_if);

    if (condition) {
        condition->key = body->key;
        modes.transaction.compares = &condition;
        modes.transaction.n_compares = 1;
    }
    status = write_once(invocation, REQUEST_OF(TRANSACTION, transaction, &modes.transaction), ret);
    if (status != 0)
        return status;
    results = (*ret)->transaction->results;
    if ((*ret)->transaction->n_results == 0 ||
        results[0]->body_case != RAFTKV__V1__TRANSACTION_RESULT__BODY_DELETE)
        return fail_code(invocation, ERROR_INTERNAL, "The node's response lacks a result.");
    *ret_result = results[0]->delete_;
    return 0;
}

int run_delete(struct invocation *invocation, const struct arguments *arguments) {
    Raftkv__V1__DeleteRequest body = RAFTKV__V1__DELETE_REQUEST__INIT;
    Raftkv__V1__KeyRange range = RAFTKV__V1__KEY_RANGE__INIT;
    _cleanup_(response_free) Response *response = NULL;
    const char *wrong = wrong_delete(arguments);
    const Raftkv__V1__DeleteResponse *result = NULL;
    Raftkv__V1__Compare compare;
    int r;

    if (wrong)
        return fail_usage(invocation, "%s", wrong);
    if (arguments->positional_count > 0) {
        body.key = bytes_field_of(arguments->positional[0]);
        body.only_if = condition_of(arguments, &compare);
        body.previous = arguments->previous;
    } else {
        progress_phase("deleting keys");
        body.range = &range;
        if (arguments->prefix)
            range.prefix = bytes_field_of(arguments->prefix);
        if (arguments->from) {
            range.from = bytes_field_of(arguments->from);
            range.to = bytes_field_of(arguments->to);
        }
    }
    r = send_delete(invocation, &body, &response, &result);
    if (r != 0)
        return r;
    if (body.range)
        output_delete_range(&invocation->output, result);
    else
        output_delete(&invocation->output, result, body.previous);
    if (!body.range && !result->existed)
        invocation->failure.advice = hint_for_prefix("delete", arguments->positional[0]);
    return 0;
}

static int get_key(struct invocation *invocation, const struct arguments *arguments) {
    const char *key = arguments->positional[0];
    _cleanup_free_ char *name = NULL, *message = NULL;
    int status = run_exchange(invocation, arguments);

    if (invocation->failure.code != ERROR_NOT_FOUND || !isatty(STDERR_FILENO))
        return status;
    name = text_escape((const uint8_t *)key, strlen(key));
    message = TAKE(invocation->failure.message);
    invocation->failure.advice = hint_for_prefix("get", key);
    return fail_status(invocation, status, "%s: %s", name, message);
}

/* With --prefix= it is list, as people know it from other stores. */
int run_get(struct invocation *invocation, const struct arguments *arguments) {
    bool has_key = arguments->positional_count > 0;
    bool lists = arguments->from || arguments->to || arguments->reverse || arguments->limit ||
                 arguments->keys_only || arguments->count || arguments->consistent ||
                 listing_is_filtered(arguments);

    if (has_key == (arguments->prefix != NULL))
        return fail_usage(invocation, "get requires either KEY or --prefix=PREFIX.");
    if (has_key && lists)
        return fail_usage(invocation, "get accepts the options of list only with --prefix=PREFIX.");
    return has_key ? get_key(invocation, arguments) : run_list(invocation, arguments);
}
