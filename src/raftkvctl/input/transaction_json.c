/* Parses a transaction in JSON, with the protocol's field names. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/limits.h"
#include "raftkvctl/input/json_read.h"
#include "raftkvctl/input/transaction_input.h"
#include "raftkvctl/input/transaction_parts.h"

static int fail_type(struct place place, const char *name, const char *wanted,
                     struct failure *failure) {
    return fail_at(failure, place, "%s must be %s.", name, wanted);
}

static int set_bytes(const struct part_field *member, struct place place, const char *name,
                     struct json_object *value, struct failure *failure) {
    bool is_base64 = name[json_name_length(name)] != 0;
    size_t size;
    _cleanup_free_ uint8_t *bytes = json_bytes(value, is_base64, &size);

    if (!bytes)
        return fail_type(place, name,
                         is_base64 ? "a string in base64"
                                   : "a string in UTF-8 without \\u0000; for other bytes, use "
                                     "base64 and append _base64 to the member name",
                         failure);
    field_set_bytes(member, bytes, size);
    return 0;
}

static int set_member(const struct part_field *member, struct place place, const char *name,
                      struct json_object *value, struct failure *failure) {
    switch (member->field->type) {
    case PROTOBUF_C_TYPE_BYTES:
        return set_bytes(member, place, name, value, failure);
    case PROTOBUF_C_TYPE_BOOL:
        if (!json_object_is_type(value, json_type_boolean))
            return fail_type(place, name, "true or false", failure);
        field_set_flag(member, json_object_get_boolean(value));
        return 0;
    case PROTOBUF_C_TYPE_ENUM:
        if (!json_object_is_type(value, json_type_string) ||
            !field_set_relation(member, json_object_get_string(value)))
            return fail_type(place, name, "\"=\", \"!=\", \"<\" or \">\"", failure);
        return 0;
    default:
        if (json_object_is_type(value, json_type_string)) {
            const char *text = json_object_get_string(value);
            _cleanup_free_ char *reason = member_explain_time(member, text);

            if (reason)
                return fail_at(failure, place, "%s", reason);
            if (field_set_time(member, text))
                return 0;
        }
        if (!json_object_is_type(value, json_type_int) || (json_object_get_int64(value) < 0) ||
            !field_set_number(member, json_object_get_uint64(value)))
            return fail_type(place, name, member_describe_number(member), failure);
        return 0;
    }
}

static int fill_member(const struct part *part, const char *name, struct json_object *value,
                       struct failure *failure) {
    char plain[64]; /* longer than any valid name */
    struct part_field member;
    int r;

    snprintf(plain, sizeof plain, "%.*s", (int)json_name_length(name), name);
    r = part_find(part, part->place, plain, &member, failure);
    if (r == 0 && member.field->type != PROTOBUF_C_TYPE_BYTES)
        r = part_find(part, part->place, name, &member, failure); /* _base64 is for bytes */
    return r != 0 ? r : set_member(&member, part->place, name, value, failure);
}

static int fill(const struct part *part, struct json_object *object, struct failure *failure) {
    if (!json_object_is_type(object, json_type_object))
        return fail_type(part->place, part->kind->name, "an object", failure);
    json_object_object_foreach(object, name, value) {
        int r = fill_member(part, name, value, failure);

        if (r != 0)
            return r;
    }
    return part_finish(part, failure);
}

static int take(void *data, struct place place, const char *member, bool is_element,
                struct json_object *value, struct failure *failure) {
    Raftkv__V1__TransactionRequest *transaction = data;
    bool is_compare = strcmp(member, "compares") == 0;
    bool is_otherwise = strcmp(member, "otherwise") == 0;
    struct part part;

    if (!is_compare && !is_otherwise && strcmp(member, "operations") != 0)
        return fail_at(failure, place,
                       "Unknown member. A transaction accepts compares, operations and otherwise.");
    if (!is_element)
        return fail_type(place, member, "an array", failure);
    if (transaction_check_parts(transaction, failure) != 0)
        return ERROR_TOO_LARGE;
    if (is_compare) {
        part = transaction_add_compare(transaction, place);
        return fill(&part, value, failure);
    }
    if (!json_object_is_type(value, json_type_object) || json_object_object_length(value) != 1)
        return fail_at(failure, place,
                       "An operation must be an object with one member: put, get, delete or list.");
    json_object_object_foreach(value, name, body) {
        int r = transaction_add_operation(transaction, is_otherwise, place, name, &part, failure);

        return r != 0 ? r : fill(&part, body, failure);
    }
    return 0;
}

static int transaction_read_json(struct source *source, Raftkv__V1__TransactionRequest *transaction,
                                 struct failure *failure) {
    int r = json_read(source, NULL, NULL, take, transaction, failure);

    if (r == 0 && source_skip_blanks(source, true) >= 0)
        return fail_at(failure, source->place, "Unexpected text after the transaction has ended.");
    return r;
}

int transaction_read(struct source *source, Raftkv__V1__TransactionRequest **ret,
                     struct failure *failure) {
    Raftkv__V1__TransactionRequest *transaction;
    int r = source_begin(source, failure);

    if (r != 0)
        return r;
    transaction = xcalloc(1, sizeof *transaction);
    raftkv__v1__transaction_request__init(transaction);
    source->limit = TRANSACTION_TEXT_MAX;
    r = source_skip_blanks(source, true) == '{'
            ? transaction_read_json(source, transaction, failure)
            : transaction_read_text(source, transaction, failure);
    if (source->error == EFBIG)
        r = failure_set(failure, ERROR_TOO_LARGE,
                        "The input has more than %d bytes, which is too much for a transaction.",
                        TRANSACTION_TEXT_MAX);
    if (r == 0)
        *ret = transaction;
    else
        raftkv__v1__transaction_request__free_unpacked(transaction, NULL);
    return r;
}
