/* put, whose value may come from a file, delete, of a key or a range, and list, which asks for page
 * after page. */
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
#include "raftkvctl/compare/file_modes.h"
#include "raftkvctl/core/hints.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/spooled_stream.h"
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

/* What each page of the list is asked with. `last`: the page before; NULL: there is none yet. */
static Raftkv__V1__ListRequest list_request(const struct arguments *arguments,
                                            const Raftkv__V1__ListResponse *last) {
    Raftkv__V1__ListRequest body = RAFTKV__V1__LIST_REQUEST__INIT;

    if (arguments->prefix)
        body.prefix = bytes_field_of(arguments->prefix);
    else if (arguments->positional_count > 0)
        body.prefix = bytes_field_of(arguments->positional[0]);
    if (arguments->from)
        body.from = bytes_field_of(arguments->from);
    if (arguments->to)
        body.to = bytes_field_of(arguments->to);
    if (last)
        body.continuation = last->continuation;
    body.reverse = arguments->reverse;
    body.stale = arguments->stale;
    body.keys_only = arguments->keys_only;
    body.count_only = arguments->count;
    body.revision = last ? last->revision : arguments->revision;
    /* The client may have moved to a node that is behind. */
    body.min_revision = last && body.stale ? last->revision : arguments->min_revision;
    return body;
}

static int ask_for_page(struct invocation *invocation, const Raftkv__V1__ListResponse *last,
                        uint32_t limit, Response **ret) {
    Raftkv__V1__ListRequest body = list_request(invocation->arguments, last);

    body.limit = limit;
    /* The default timeout applies to each page, so that it does not cut off a large list. */
    if (!invocation->arguments->timeout_given)
        invocation_restart_timeout(invocation);
    return invocation_call(invocation, REQUEST_OF(LIST, list, &body), ret);
}

/* Where a list that was cut at its limit goes on: the key that --from= takes or, with --reverse,
 * --to=. NULL when the keys behind are gone meanwhile. It is one of `last` or, where the node did
 * not say it (over D-Bus, or an older one), of *ret. */
static int find_next(struct invocation *invocation, const struct arguments *arguments,
                     const Raftkv__V1__ListResponse *last, Response **ret,
                     const ProtobufCBinaryData **ret_key) {
    int r;

    if (arguments->reverse) {
        *ret_key = last->n_items > 0 ? &last->items[last->n_items - 1]->key : NULL;
        return 0;
    }
    if (last->next.len > 0) {
        *ret_key = &last->next;
        return 0;
    }
    r = ask_for_page(invocation, last, 1, ret);
    if (r == 0)
        *ret_key = (*ret)->list->n_items > 0 ? &(*ret)->list->items[0]->key : NULL;
    return r;
}

/* Gives a hint if an empty result may come from a prefix that was meant as a pattern. */
static void hint_if_pattern(struct invocation *invocation, const struct arguments *arguments) {
    ProtobufCBinaryData prefix = list_request(arguments, NULL).prefix;

    if (prefix.len > 0 && prefix.data[prefix.len - 1] == '*')
        invocation->failure.advice = hint_for_prefix("list", (const char *)prefix.data);
}

static int count_keys(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_(response_free) Response *page = NULL;
    uint64_t count = 0;

    do {
        _cleanup_(response_free) Response *previous = TAKE(page);
        int r;

        progress_count("counting", count, 0, "keys");
        r = ask_for_page(invocation, previous ? previous->list : NULL, 0, &page);
        if (r != 0)
            return r;
        count += page->list->count;
    } while (page->list->continuation.len > 0);
    output_count(&invocation->output, count, page->list->revision);
    if (count == 0)
        hint_if_pattern(invocation, arguments);
    return 0;
}

/* A list with values in JSON is an export, from which import must be able to restore the modes. */
struct exported_modes {
    struct bytes prefix;
    struct file_modes of_page;
};

static void exported_modes_deinit(struct exported_modes *modes) {
    file_modes_deinit(&modes->of_page);
}

static int read_modes_of_page(struct exported_modes *modes, struct invocation *invocation,
                              const Raftkv__V1__ListResponse *page) {
    const bool reverse = invocation->arguments->reverse;
    struct failure failure = {0};
    struct bytes first, last;
    int r;

    if (page->n_items == 0)
        return 0;
    first = bytes_in(page->items[reverse ? page->n_items - 1 : 0]->key);
    last = bytes_in(page->items[reverse ? 0 : page->n_items - 1]->key);
    r = file_modes_read(&modes->of_page, invocation, file_keys_between(first, last), page->revision,
                        &failure);
    return r != 0 ? fail_call(invocation, r, NULL, &failure) : 0;
}

static void describe_mode(const void *data, struct bytes key, struct json_object *object) {
    const struct exported_modes *modes = data;

    if (is_mode_of_other_key(key, modes->prefix))
        json_add_boolean(object, "is_mode", true);
    else if (!is_below_file_modes_root(key))
        json_add_string(object, "mode", file_mode_text(file_modes_find(&modes->of_page, key)));
}

/* Asks for pages until the list or the limit ends. */
static int list_keys(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_(response_free) Response *page = NULL, *next = NULL;
    _cleanup_(exported_modes_deinit) struct exported_modes modes = {
        .prefix = bytes_in(list_request(arguments, NULL).prefix)};
    const bool is_export = arguments->json && !arguments->keys_only;
    struct output_list list;
    uint64_t left = arguments->limit, listed = 0;
    const ProtobufCBinaryData *next_key = NULL;
    int status = 0;
    bool more;

    for (bool first = true;; first = false) {
        _cleanup_(response_free) Response *previous = TAKE(page);
        uint32_t limit = left && left < LIST_ITEMS_DEFAULT ? (uint32_t)left : LIST_ITEMS_DEFAULT;
        int r;

        progress_count("listing", listed, 0, "keys");
        r = ask_for_page(invocation, previous ? previous->list : NULL, limit, &page);
        if (r == 0 && is_export)
            r = read_modes_of_page(&modes, invocation, page->list);
        if (r != 0) {
            if (!first)
                list.table = table_free(list.table);
            return r;
        }
        if (first)
            output_list_begin(&list, &invocation->output, arguments->keys_only);
        list.describe = is_export ? describe_mode : NULL;
        list.data = &modes;
        output_list_page(&list, page->list);
        if (page->list->continuation.len == 0 || (left && page->list->n_items >= left))
            break;
        fflush(invocation->output.file); /* progress is not drawn in the middle of a line */
        listed += page->list->n_items;
        left -= left ? page->list->n_items : 0;
    }
    more = page->list->continuation.len > 0;
    if (more && (arguments->json || invocation->output.terminal))
        status = find_next(invocation, arguments, page->list, &next, &next_key);
    output_list_end(&list, page->list->revision, more, next_key,
                    arguments->reverse ? "--to" : "--from");
    if (listed + page->list->n_items == 0)
        hint_if_pattern(invocation, arguments);
    return status;
}

/* All pages have one revision, which the history must keep until the last page is read. So the list
 * does not wait for a slow reader of its output. */
int run_list(struct invocation *invocation, const struct arguments *arguments) {
    FILE *direct = invocation->output.file;
    int status;

    if (arguments->count)
        return count_keys(invocation, arguments);
    invocation->output.file = spooled_stream_open(direct);
    status = list_keys(invocation, arguments);
    if (invocation->output.file != direct) {
        bool has_failed = ferror(invocation->output.file);

        if ((fclose(invocation->output.file) != 0 || has_failed) && status == 0)
            status = fail_local(invocation, "standard output: %s", strerror(errno));
    }
    invocation->output.file = direct;
    return status;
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
                 arguments->keys_only || arguments->count || arguments->consistent;

    if (has_key == (arguments->prefix != NULL))
        return fail_usage(invocation, "get requires either KEY or --prefix=PREFIX.");
    if (has_key && lists)
        return fail_usage(invocation, "get accepts the options of list only with --prefix=PREFIX.");
    return has_key ? get_key(invocation, arguments) : run_list(invocation, arguments);
}
