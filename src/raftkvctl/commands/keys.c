/* put, whose value may come from a file, delete, of a key or a range, and list, which asks for page
 * after page. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/limits.h"
#include "base/memory.h"
#include "library/internal.h"
#include "raftkvctl/bulk/writes.h"
#include "raftkvctl/commands/commands.h"
#include "raftkvctl/core/hints.h"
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

int run_delete(struct invocation *invocation, const struct arguments *arguments) {
    Raftkv__V1__DeleteRequest body = RAFTKV__V1__DELETE_REQUEST__INIT;
    Raftkv__V1__KeyRange range = RAFTKV__V1__KEY_RANGE__INIT;
    _cleanup_(response_free) Response *response = NULL;
    const char *wrong = wrong_delete(arguments);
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
    r = write_once(invocation, REQUEST_OF(DELETE, delete_, &body), &response);
    if (r != 0)
        return r;
    if (body.range)
        output_delete_range(&invocation->output, response->delete_);
    else
        output_delete(&invocation->output, response->delete_, body.previous);
    if (!body.range && !response->delete_->existed)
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

/* Asks for pages until the list or the limit ends. */
static int list_keys(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_(response_free) Response *page = NULL, *next = NULL;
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
        if (r != 0) {
            if (!first)
                list.table = table_free(list.table);
            return r;
        }
        if (first)
            output_list_begin(&list, &invocation->output, arguments->keys_only);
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
