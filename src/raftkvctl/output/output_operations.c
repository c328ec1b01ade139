/* How raftkvctl shows operations. */
#include <inttypes.h>

#include "raftkvctl/output/json.h"
#include "raftkvctl/output/text.h"

static const char *state_word(Raftkv__V1__OperationState state) {
    switch (state) {
    case RAFTKV__V1__OPERATION_STATE__OPERATION_STATE_DONE:
        return "done";
    case RAFTKV__V1__OPERATION_STATE__OPERATION_STATE_FAILED:
        return "failed";
    default:
        return "running";
    }
}

static struct json_object *json_operation(const Raftkv__V1__Operation *operation) {
    struct json_object *object = json_object_new_object();

    json_add_id(object, "token", operation->token);
    json_add_fields(object, operation, "request", "subject", "asked_by");
    json_add_string(object, "state", state_word(operation->state));
    return json_add_fields(object, operation, "phase", "unit", "done", "total", "milliseconds");
}

static void print_json(const struct output *output, Raftkv__V1__Operation *const *operations,
                       size_t count) {
    struct json_object *object = json_object_new_object();
    struct json_object *array = json_add_array(object, "operations");

    for (size_t i = 0; i < count; i++)
        json_object_array_add(array, json_operation(operations[i]));
    json_print(output, object);
}

void output_backup_read(const struct output *output) {
    fputs(output->json ? "{ \"last\": true }\n" : "read to its end\n", output->file);
}

void output_operations(const struct output *output, Raftkv__V1__Operation *const *operations,
                       size_t count) {
    static const char *const headers[] = {"TOKEN",    "REQUEST", "MEMBER", "ASKED-BY", "STATE",
                                          "PROGRESS", "SECONDS", "PHASE",  NULL};
    struct table *table;

    if (output->json) {
        print_json(output, operations, count);
        return;
    }
    table = table_new(headers);
    for (size_t i = 0; i < count; i++) {
        const Raftkv__V1__Operation *operation = operations[i];

        table_add_format(table, "%016" PRIx64, operation->token);
        table_add(table, text_cell(operation->request));
        table_add(table, text_cell(operation->subject));
        table_add(table, text_cell(operation->asked_by));
        table_add_format(table, "%s", state_word(operation->state));
        if (operation->total > 0)
            table_add_format(table, "%.0f%%",
                             (double)operation->done / (double)operation->total * 100);
        else
            table_add_format(table, "-");
        table_add_format(table, "%.1f", (double)operation->milliseconds / 1000);
        table_add(table, text_cell(operation->phase));
    }
    table_print(table, output->file, output->color);
    table_free(table);
}
