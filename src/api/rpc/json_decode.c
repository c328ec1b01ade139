#include <ctype.h>
#include <errno.h>
#include <json-c/json.h>

#include "api/rpc/field_types.h"
#include "api/rpc/json.h"
#include "api/rpc/limits.h"
#include "base/base64.h"
#include "base/check.h"
#include "base/json_piece.h"
#include "base/utf8.h"

struct decoder {
    struct arena *arena;
    struct failure *failure;
    unsigned depth;
};

struct integer {
    bool negative;
    uint64_t magnitude;
};

static int refuse(const struct decoder *decoder, const ProtobufCFieldDescriptor *field,
                  const char *expected) {
    return failure_set(decoder->failure, ERROR_INVALID_ARGUMENT, "The field \"%s\" must be %s.",
                       field->name, expected);
}

/* ---- scalars ---- */

static bool get_text(struct json_object *value, struct bytes *ret) {
    if (!json_object_is_type(value, json_type_string))
        return false;
    *ret = (struct bytes){(const uint8_t *)json_object_get_string(value),
                          (size_t)json_object_get_string_len(value)};
    return true;
}

static bool parse_integer(struct bytes text, struct integer *ret) {
    const char *start = (const char *)text.data;
    char *end;

    ret->negative = start[0] == '-';
    errno = 0;
    ret->magnitude = strtoull(start + ret->negative, &end, 10);
    return isdigit(text.data[ret->negative]) && errno == 0 && end == start + text.size;
}

static bool get_integer(struct json_object *value, struct integer *ret) {
    const double exact_max = 0x1p53;
    struct bytes text;
    int64_t number;

    if (get_text(value, &text))
        return parse_integer(text, ret);
    if (json_object_is_type(value, json_type_double)) {
        double real = json_object_get_double(value);

        if (!(real > -exact_max && real < exact_max) || real != (double)(int64_t)real)
            return false;
    } else if (!json_object_is_type(value, json_type_int)) {
        return false;
    }
    number = json_object_get_int64(value);
    ret->negative = number < 0;
    ret->magnitude = number < 0 ? -(uint64_t)number : json_object_get_uint64(value);
    /* json-c clamps numbers that are out of range to INT64_MIN or UINT64_MAX, so those two values
     * are accepted only in quotes. */
    return number != INT64_MIN && ret->magnitude != UINT64_MAX;
}

static bool store_integer(ProtobufCType type, struct json_object *value, void *place) {
    bool is_wide = field_type_size(type) == sizeof(uint64_t);
    uint64_t max = is_wide ? UINT64_MAX : UINT32_MAX, bits;
    struct integer integer;

    if (!get_integer(value, &integer))
        return false;
    if (!field_type_is_unsigned(type))
        max = max / 2 + integer.negative;
    else if (integer.negative)
        max = 0;
    bits = integer.negative ? -integer.magnitude : integer.magnitude;
    if (is_wide)
        *(uint64_t *)place = bits;
    else
        *(uint32_t *)place = (uint32_t)bits;
    return integer.magnitude <= max;
}

static int store_enum(const struct decoder *decoder, const ProtobufCFieldDescriptor *field,
                      struct json_object *value, int *place) {
    const ProtobufCEnumDescriptor *type = field->descriptor;
    _cleanup_(buffer_deinit) struct buffer names = BUFFER_NULL;
    struct bytes text = {0};

    if (!get_text(value, &text) && store_integer(field->type, value, place))
        return 0;
    for (const ProtobufCEnumValue *at = type->values; at < type->values + type->n_values; at++) {
        if (bytes_compare(text, (struct bytes){(const uint8_t *)at->name, strlen(at->name)}) == 0) {
            *place = at->value;
            return 0;
        }
        buffer_append_text(&names, at->name);
        buffer_append_text(&names, ", ");
    }
    buffer_append(&names, "or a number", sizeof "or a number");
    return refuse(decoder, field, (const char *)names.data);
}

static bool store_string(struct arena *arena, struct json_object *value, char **place) {
    struct bytes text;

    if (!get_text(value, &text) || !utf8_is_text(text.data, text.size))
        return false;
    *place = memcpy(arena_take(arena, text.size + 1), text.data, text.size + 1);
    return true;
}

static bool store_bytes(struct arena *arena, struct json_object *value,
                        ProtobufCBinaryData *place) {
    struct bytes text;

    if (!get_text(value, &text))
        return false;
    place->data = arena_take(arena, base64_decoded_max(text.size));
    return base64_decode(text, place->data, &place->len);
}

/* ---- messages ---- */

static int decode_message(struct decoder *decoder, const ProtobufCMessageDescriptor *type,
                          struct json_object *object, ProtobufCMessage **ret);

static int store(struct decoder *decoder, const ProtobufCFieldDescriptor *field,
                 struct json_object *value, void *place) {
    switch (field->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        if (!json_object_is_type(value, json_type_object))
            return refuse(decoder, field, "an object");
        return decode_message(decoder, field->descriptor, value, place);
    case PROTOBUF_C_TYPE_BOOL:
        if (!json_object_is_type(value, json_type_boolean))
            return refuse(decoder, field, "true or false");
        *(protobuf_c_boolean *)place = json_object_get_boolean(value);
        return 0;
    case PROTOBUF_C_TYPE_ENUM:
        return store_enum(decoder, field, value, place);
    case PROTOBUF_C_TYPE_STRING:
        if (!store_string(decoder->arena, value, place))
            return refuse(decoder, field, "a string in UTF-8 without NUL");
        return 0;
    case PROTOBUF_C_TYPE_BYTES:
        if (!store_bytes(decoder->arena, value, place))
            return refuse(decoder, field, "a string in base64");
        return 0;
    default:
        if (!store_integer(field->type, value, place))
            return refuse(decoder, field, "an integer within the range of its type");
        return 0;
    }
}

static int store_array(struct decoder *decoder, const ProtobufCFieldDescriptor *field,
                       struct json_object *array, char **elements, size_t *count) {
    size_t size = field_type_size(field->type);
    int r = 0;

    if (!json_object_is_type(array, json_type_array))
        return refuse(decoder, field, "an array");
    *count = json_object_array_length(array);
    *elements = arena_take(decoder->arena, *count * size);
    for (size_t i = 0; r == 0 && i < *count; i++)
        r = store(decoder, field, json_object_array_get_idx(array, i), *elements + i * size);
    return r;
}

static int decode_field(struct decoder *decoder, const ProtobufCFieldDescriptor *field,
                        struct json_object *value, ProtobufCMessage *message) {
    void *place = (char *)message + field->offset;
    void *quantifier = (char *)message + field->quantifier_offset;

    if (field->label == PROTOBUF_C_LABEL_REPEATED)
        return store_array(decoder, field, value, place, quantifier);
    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
        if (*(uint32_t *)quantifier != 0)
            return refuse(decoder, field, "the only one of its alternatives");
        *(uint32_t *)quantifier = field->id;
    }
    return store(decoder, field, value, place);
}

static bool is_camel_case_of(const char *member, const char *name) {
    for (; *name; name++, member++) {
        bool starts_word = name[0] == '_' && name[1];

        name += starts_word;
        if (*member != (starts_word ? toupper(*name) : *name))
            return false;
    }
    return !*member;
}

static const ProtobufCFieldDescriptor *find_field(const ProtobufCMessageDescriptor *type,
                                                  const char *member) {
    for (const ProtobufCFieldDescriptor *at = type->fields;
         at && at < type->fields + type->n_fields; at++)
        if (strcmp(member, at->name) == 0 || is_camel_case_of(member, at->name))
            return at;
    return NULL;
}

static int decode_message(struct decoder *decoder, const ProtobufCMessageDescriptor *type,
                          struct json_object *object, ProtobufCMessage **ret) {
    ProtobufCMessage *message = arena_take(decoder->arena, type->sizeof_message);
    struct json_object_iterator at = json_object_iter_begin(object);
    struct json_object_iterator end = json_object_iter_end(object);

    if (++decoder->depth > RPC_DEPTH_MAX)
        return failure_set(decoder->failure, ERROR_INVALID_ARGUMENT,
                           "The request is nested more than %d messages deep.", RPC_DEPTH_MAX);
    protobuf_c_message_init(type, message);
    for (; !json_object_iter_equal(&at, &end); json_object_iter_next(&at)) {
        const ProtobufCFieldDescriptor *field = find_field(type, json_object_iter_peek_name(&at));
        struct json_object *value = json_object_iter_peek_value(&at); /* NULL for null */
        int r = field && value ? decode_field(decoder, field, value, message) : 0;

        if (r != 0)
            return r;
    }
    decoder->depth--;
    *ret = message;
    return 0;
}

int json_to_message(const ProtobufCMessageDescriptor *type, struct bytes text, struct arena *arena,
                    ProtobufCMessage **ret, struct failure *failure) {
    struct json_pieces pieces = {.tokener = json_tokener_new_ex(RPC_JSON_DEPTH_MAX + 1),
                                 .flags = JSON_TOKENER_STRICT};
    struct decoder decoder = {.arena = arena, .failure = failure};
    size_t end = 0;
    int r;

    check(pieces.tokener);
    for (; end < text.size && !pieces.is_complete && !pieces.error; end += pieces.used)
        json_parse_piece(&pieces, text.data + end, text.size - end);
    /* json-c treats NUL as the end of the text, and may then return a nested value. */
    if (json_object_is_type(pieces.value, json_type_object) && end == text.size)
        r = decode_message(&decoder, type, pieces.value, ret);
    else
        r = failure_set(failure, ERROR_INVALID_ARGUMENT, "Invalid JSON at byte %zu: %s.", end,
                        pieces.error
                            ?: pieces.value ? "unexpected NUL"
                                            : "unexpected end of data");
    json_object_put(pieces.value);
    json_tokener_free(pieces.tokener);
    return r;
}
