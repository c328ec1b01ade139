/* Prints keys, and the results of operations on them. */
#include <inttypes.h>

#include "base/memory.h"
#include "base/shell.h"
#include "base/utf8.h"
#include "proto/bytes.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/output.h"
#include "raftkvctl/output/text.h"

/* `item` is NULL if the key did not exist. */
static void add_previous(struct json_object *object, const Raftkv__V1__KeyValue *item) {
    json_object_object_add(object, "previous", item ? json_item(item, true) : NULL);
}

static void print_previous(const struct output *output, const Raftkv__V1__KeyValue *item) {
    _cleanup_free_ char *value = text_escape(item->value.data, item->value.len);

    fprintf(output->file, "previous revision %" PRIu64 ": %s\n", item->modify_revision, value);
}

static struct json_object *json_put(const Raftkv__V1__PutResponse *response, bool previous) {
    struct json_object *object = json_from_fields(response, "revision", "created");

    if (previous)
        add_previous(object, response->previous);
    return object;
}

void output_put(const struct output *output, const Raftkv__V1__PutResponse *response,
                bool previous) {
    if (output->json) {
        json_print(output, json_put(response, previous));
        return;
    }
    fprintf(output->file, "revision %" PRIu64 "\n", response->revision);
    if (previous && response->previous)
        print_previous(output, response->previous);
}

static struct json_object *json_get(const Raftkv__V1__GetResponse *response) {
    struct json_object *object = json_item(response->item, true);

    return json_add_fields(object, response, "revision");
}

void output_get(const struct output *output, const Raftkv__V1__GetResponse *response, bool raw) {
    const ProtobufCBinaryData *value = &response->item->value;
    _cleanup_free_ char *escaped = NULL;

    if (output->json) {
        json_print(output, json_get(response));
        return;
    }
    if (output->terminal && !raw && !text_is_printable(value->data, value->len, true)) {
        escaped = text_escape(value->data, value->len);
        fputs(escaped, output->file);
    } else if (value->len > 0) {
        fwrite(value->data, 1, value->len, output->file);
    }
    if (!raw)
        fputc('\n', output->file);
}

static struct json_object *json_delete(const Raftkv__V1__DeleteResponse *response, bool previous) {
    struct json_object *object = json_from_fields(response, "revision", "existed");

    if (previous)
        add_previous(object, response->n_previous > 0 ? response->previous[0] : NULL);
    return object;
}

void output_delete(const struct output *output, const Raftkv__V1__DeleteResponse *response,
                   bool previous) {
    const Raftkv__V1__KeyValue *item = response->n_previous > 0 ? response->previous[0] : NULL;

    if (output->json) {
        json_print(output, json_delete(response, previous));
        return;
    }
    fputs(response->existed ? "deleted\n" : "there was no such key\n", output->file);
    if (previous && item)
        print_previous(output, item);
}

static struct json_object *json_delete_range(const Raftkv__V1__DeleteResponse *response) {
    struct json_object *object = json_from_fields(response, "revision", "deleted");

    if (response->at_least)
        json_add_boolean(object, "at_least", true);
    return object;
}

void output_delete_range(const struct output *output, const Raftkv__V1__DeleteResponse *response) {
    json_print_or_text(output, json_delete_range(response), "deleted %s%" PRIu64 " %s\n",
                       response->at_least ? "at least " : "", response->deleted,
                       response->deleted == 1 ? "key" : "keys");
}

/* ---- lists ---- */

static struct json_object *json_count(uint64_t count, uint64_t revision) {
    struct json_object *object = json_object_new_object();

    json_add_number(object, "count", count);
    json_add_number(object, "revision", revision);
    return object;
}

void output_count(const struct output *output, uint64_t count, uint64_t revision) {
    json_print_or_text(output, json_count(count, revision), "%" PRIu64 "\n", count);
}

void output_list_open_table(struct output_list *list, const char *const *headers) {
    list->table = table_new(headers);
    table_limit_width(list->table, list->output->line_width);
}

void output_list_close_table(struct output_list *list) {
    if (list->table && table_is_shortened(list->table))
        fputs("Long values are shortened; --full shows them whole.\n", list->output->file);
    list->table = table_free(list->table);
}

void output_list_begin(struct output_list *list, const struct output *output, bool keys_only) {
    static const char *const with_values[] = {"KEY", "REVISION", "VERSION", "VALUE", NULL};
    static const char *const without_values[] = {"KEY", "REVISION", "VERSION", NULL};

    *list = (struct output_list){.output = output, .keys_only = keys_only};
    if (output->json)
        json_array_print(output, &list->array, "items", NULL);
    else if (!keys_only || output->terminal)
        output_list_open_table(list, keys_only ? without_values : with_values);
}

/* Escapes the key, so that it takes one line even if it contains a newline. */
static void print_key(const struct output *output, const ProtobufCBinaryData *key) {
    _cleanup_free_ char *text = text_escape(key->data, key->len);

    fprintf(output->file, "%s\n", text);
}

void output_list_key(struct output_list *list, const Raftkv__V1__KeyValue *item) {
    if (list->output->json) {
        struct json_object *object = json_item(item, !list->keys_only);

        if (list->describe)
            list->describe(list->data, bytes_in(item->key), object);
        json_array_print(list->output, &list->array, "items", object);
    } else if (!list->table) {
        print_key(list->output, &item->key);
    } else {
        table_add(list->table, text_escape(item->key.data, item->key.len));
        table_add_number(list->table, item->modify_revision, 0);
        table_add_number(list->table, item->version, 0);
        if (!list->keys_only)
            table_add(list->table, text_escape(item->value.data, item->value.len));
    }
}

void output_list_folder(struct output_list *list, struct bytes name) {
    const ProtobufCBinaryData folder = bytes_field(name.data, name.size);

    if (list->output->json) {
        struct json_object *object = json_object_new_object();

        json_add_bytes(object, "folder", &folder);
        json_array_print(list->output, &list->array, "items", object);
    } else if (!list->table) {
        print_key(list->output, &folder);
    } else {
        table_add(list->table, text_escape(name.data, name.size));
        for (int cells = list->keys_only ? 2 : 3; cells > 0; cells--)
            table_add(list->table, xstrdup("-"));
    }
}

void output_list_flush(struct output_list *list) {
    if (list->table)
        table_print(list->table, list->output->file, list->output->color);
}

void output_list_page(struct output_list *list, const Raftkv__V1__ListResponse *page) {
    for (size_t i = 0; i < page->n_items; i++)
        output_list_key(list, page->items[i]);
    output_list_flush(list);
}

static void print_next(const struct output *output, const ProtobufCBinaryData *key) {
    bool is_text = utf8_is_text(key->data, key->len);
    _cleanup_free_ char *encoded = is_text ? NULL : text_base64(key->data, key->len);
    struct json_object *text =
        is_text ? json_object_new_string_len(key->len ? (const char *)key->data : "", (int)key->len)
                : json_object_new_string(encoded);

    fprintf(output->file, ", \"%s\": ", is_text ? "next" : "next_base64");
    json_print_part(output, text);
}

void output_list_end(struct output_list *list, uint64_t revision, bool more,
                     const ProtobufCBinaryData *next, const char *option) {
    FILE *file = list->output->file;

    output_list_close_table(list);
    if (list->output->json) {
        fprintf(file, " ], \"revision\": %" PRIu64 ", \"more\": %s", revision,
                more ? "true" : "false");
        if (next)
            print_next(list->output, next);
        fputs(" }\n", file);
    } else if (next && list->output->terminal) {
        _cleanup_free_ char *word = shell_word_of_bytes((struct bytes){next->data, next->len});

        fprintf(file, "There are more: %s=%s\n", option, word);
    }
}

void output_import(const struct output *output, uint64_t count, uint64_t leased, uint64_t kept,
                   uint64_t revision) {
    struct json_object *object;

    if (!output->json) {
        fprintf(output->file, "imported %" PRIu64 " %s", count, count == 1 ? "key" : "keys");
        if (kept > 0)
            fprintf(output->file, ", kept %" PRIu64 " existing", kept);
        if (leased > 0)
            fprintf(output->file, ", left out %" PRIu64 " with a lease", leased);
        fputc('\n', output->file);
        return;
    }
    object = json_object_new_object();
    json_add_number(object, "imported", count);
    json_add_number(object, "left_out", leased);
    json_add_number(object, "kept", kept);
    json_add_number(object, "revision", revision);
    json_print(output, object);
}

/* ---- events ---- */

/* Prints a tab and the escaped bytes. If `bytes` is NULL, prints only the tab. */
static void print_field(const struct output *output, const ProtobufCBinaryData *bytes) {
    _cleanup_free_ char *text = bytes ? text_escape(bytes->data, bytes->len) : NULL;

    fputc('\t', output->file);
    fputs(text ?: "", output->file);
}

void output_event(const struct output *output, const Raftkv__V1__Event *event, bool keys_only,
                  bool previous) {
    const Raftkv__V1__KeyValue *item = event->item;
    bool is_put = event->kind == RAFTKV__V1__EVENT_KIND__EVENT_KIND_PUT;
    const char *kind = is_put ? "put" : "delete";
    struct json_object *object;

    if (!output->json) {
        fprintf(output->file, "%" PRIu64 "\t%s", item->modify_revision, kind);
        print_field(output, &item->key);
        if (!keys_only)
            print_field(output, &item->value);
        if (previous)
            print_field(output, event->previous ? &event->previous->value : NULL);
        fputc('\n', output->file);
        return;
    }
    object = json_event(event, keys_only);
    if (previous)
        json_object_object_add(object, "previous",
                               event->previous ? json_item(event->previous, !event->previous_lost)
                                               : NULL);
    json_print(output, object);
}

/* ---- transactions ---- */

typedef Raftkv__V1__TransactionOperation Operation;
typedef Raftkv__V1__TransactionResult Result;

static struct json_object *json_list(const Raftkv__V1__ListResponse *list, bool keys_only) {
    struct json_object *object = json_object_new_object();
    struct json_object *items = json_add_array(object, "items");

    for (size_t i = 0; i < list->n_items; i++)
        json_object_array_add(items, json_item(list->items[i], !keys_only));
    json_add_fields(object, list, "revision");
    json_add_boolean(object, "more", list->continuation.len > 0);
    if (list->next.len > 0)
        json_add_fields(object, list, "next");
    return object;
}

/* Returns the result of an operation in the form in which the command of the same name prints it.
 * Returns NULL for a get of a missing key. */
static struct json_object *json_result(const Operation *operation, const Result *result) {
    switch (result->body_case) {
    case RAFTKV__V1__TRANSACTION_RESULT__BODY_GET:
        return result->get->item ? json_get(result->get) : NULL;
    case RAFTKV__V1__TRANSACTION_RESULT__BODY_LIST:
        return operation->list->count_only ? json_count(result->list->count, result->list->revision)
                                           : json_list(result->list, operation->list->keys_only);
    case RAFTKV__V1__TRANSACTION_RESULT__BODY_PUT:
        return json_put(result->put, operation->put->previous);
    default:
        return operation->delete_->range
                   ? json_delete_range(result->delete_)
                   : json_delete(result->delete_, operation->delete_->previous);
    }
}

static void print_result(const struct output *output, const Operation *operation,
                         const Result *result) {
    struct output_list list;

    switch (result->body_case) {
    case RAFTKV__V1__TRANSACTION_RESULT__BODY_GET:
        if (result->get->item)
            output_get(output, result->get, false);
        else
            fputs("there is no such key\n", output->file);
        return;
    case RAFTKV__V1__TRANSACTION_RESULT__BODY_LIST:
        if (operation->list->count_only) {
            output_count(output, result->list->count, result->list->revision);
            return;
        }
        output_list_begin(&list, output, operation->list->keys_only);
        output_list_page(&list, result->list);
        output_list_end(&list, result->list->revision, false, NULL, NULL);
        return;
    case RAFTKV__V1__TRANSACTION_RESULT__BODY_PUT:
        output_put(output, result->put, operation->put->previous);
        return;
    default:
        if (operation->delete_->range)
            output_delete_range(output, result->delete_);
        else
            output_delete(output, result->delete_, operation->delete_->previous);
    }
}

void output_transaction(const struct output *output, const Raftkv__V1__TransactionRequest *request,
                        const Raftkv__V1__TransactionResponse *response) {
    static const char *const names[] = {
        [RAFTKV__V1__TRANSACTION_RESULT__BODY_GET] = "get",
        [RAFTKV__V1__TRANSACTION_RESULT__BODY_LIST] = "list",
        [RAFTKV__V1__TRANSACTION_RESULT__BODY_PUT] = "put",
        [RAFTKV__V1__TRANSACTION_RESULT__BODY_DELETE] = "delete",
    };
    Operation **operations = response->succeeded ? request->operations : request->otherwise;
    struct json_object *object, *results;

    if (!output->json) {
        for (size_t i = 0; i < response->n_results; i++)
            print_result(output, operations[i], response->results[i]);
        return;
    }
    object = json_object_new_object();
    results = json_object_new_array();
    json_add_fields(object, response, "revision", "succeeded");
    if (!response->succeeded)
        json_add_fields(object, response, "failed_compare");
    for (size_t i = 0; i < response->n_results; i++) {
        struct json_object *result = json_object_new_object();

        json_object_object_add(result, names[response->results[i]->body_case],
                               json_result(operations[i], response->results[i]));
        json_object_array_add(results, result);
    }
    json_object_object_add(object, "results", results);
    json_print(output, object);
}
