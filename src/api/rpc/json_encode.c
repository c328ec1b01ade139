/* Encodes messages as JSON by writing the text directly. A tree of json-c objects would take
 * several times the memory, and could not be sent in pieces. */
#include <stdio.h>

#include "api/rpc/field_types.h"
#include "api/rpc/json.h"
#include "base/base64.h"
#include "base/utf8.h"

void json_put_number(struct buffer *to, uint64_t number) {
    char digits[20];
    size_t start = sizeof digits;

    do
        digits[--start] = (char)('0' + number % 10);
    while ((number /= 10) > 0);
    buffer_append(to, digits + start, sizeof digits - start);
}

void json_put_string(struct buffer *to, const char *text) {
    buffer_append_text(to, "\"");
    for (const char *end = text + strlen(text); text < end;) {
        uint32_t character;
        size_t size = utf8_decode((const uint8_t *)text, (size_t)(end - text), &character);
        char escape[sizeof "\\u0000"];

        if (size == 0 || character < ' ') {
            snprintf(escape, sizeof escape, "\\u%04x", size == 0 ? 0xfffd : (uint8_t)character);
            buffer_append_text(to, escape);
            text++;
            continue;
        }
        if (character == '"' || character == '\\')
            buffer_append_text(to, "\\");
        buffer_append(to, text, size);
        text += size;
    }
    buffer_append_text(to, "\"");
}

static void put_bytes(struct buffer *to, const ProtobufCBinaryData *bytes) {
    size_t size = base64_encoded_size(bytes->len);

    buffer_append_text(to, "\"");
    base64_encode((struct bytes){bytes->data, bytes->len}, (char *)buffer_reserve(to, size));
    to->size += size;
    buffer_append_text(to, "\"");
}

/* Numbers of 64 bits are quoted, because many parsers would round them. */
static void put_integer(struct buffer *to, ProtobufCType type, const void *place) {
    bool is_wide = field_type_size(type) == sizeof(uint64_t);
    int64_t as_signed = is_wide ? *(const int64_t *)place : *(const int32_t *)place;

    buffer_append_text(to, is_wide ? "\"" : "");
    if (as_signed < 0 && !field_type_is_unsigned(type)) {
        buffer_append_text(to, "-");
        json_put_number(to, -(uint64_t)as_signed);
    } else {
        json_put_number(to, is_wide ? (uint64_t)as_signed : (uint32_t)as_signed);
    }
    buffer_append_text(to, is_wide ? "\"" : "");
}

static void put_value(struct buffer *to, const ProtobufCFieldDescriptor *field, const void *place) {
    const ProtobufCEnumValue *named;

    switch (field->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        json_put_message(to, *(const ProtobufCMessage *const *)place);
        break;
    case PROTOBUF_C_TYPE_BOOL:
        buffer_append_text(to, *(const protobuf_c_boolean *)place ? "true" : "false");
        break;
    case PROTOBUF_C_TYPE_STRING:
        json_put_string(to, *(const char *const *)place);
        break;
    case PROTOBUF_C_TYPE_BYTES:
        put_bytes(to, place);
        break;
    case PROTOBUF_C_TYPE_ENUM:
        named = protobuf_c_enum_descriptor_get_value(field->descriptor, *(const int *)place);
        if (named)
            json_put_string(to, named->name);
        else
            put_integer(to, field->type, place);
        break;
    default:
        put_integer(to, field->type, place);
    }
}

static bool is_present(const ProtobufCFieldDescriptor *field, const void *place,
                       const void *quantifier) {
    static const uint64_t zero;

    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF)
        return *(const uint32_t *)quantifier == field->id;
    if (field->type == PROTOBUF_C_TYPE_BYTES)
        return ((const ProtobufCBinaryData *)place)->len > 0;
    if (memcmp(place, &zero, field_type_size(field->type)) == 0)
        return false;
    return field->type != PROTOBUF_C_TYPE_STRING || **(const char *const *)place;
}

static void begin_member(struct buffer *to, struct json_writer *writer, const char *name) {
    if (TAKE(writer->open_array))
        buffer_append_text(to, "]");
    buffer_append_text(to, writer->has_members ? ",\"" : "\"");
    buffer_append_text(to, name);
    buffer_append_text(to, "\":");
    writer->has_members = true;
}

static void begin_element(struct buffer *to, struct json_writer *writer,
                          const ProtobufCFieldDescriptor *field) {
    if (writer->open_array != field)
        begin_member(to, writer, field->name);
    buffer_append_text(to, writer->open_array ? "," : "[");
    writer->open_array = field;
}

static void end_object(struct buffer *to, const struct json_writer *writer) {
    buffer_append_text(to, writer->open_array ? "]}" : "}");
}

/* Writes one field. If it is an array, leaves it open, so that the next piece can continue it. */
static void put_field(struct buffer *to, struct json_writer *writer,
                      const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field) {
    const void *place = (const char *)message + field->offset;
    const void *quantifier = (const char *)message + field->quantifier_offset;

    if (field->label != PROTOBUF_C_LABEL_REPEATED) {
        if (!is_present(field, place, quantifier))
            return;
        begin_member(to, writer, field->name);
        put_value(to, field, place);
        return;
    }
    for (size_t i = 0; i < *(const size_t *)quantifier; i++) {
        begin_element(to, writer, field);
        put_value(to, field, *(const char *const *)place + i * field_type_size(field->type));
    }
}

static void put_fields(struct buffer *to, struct json_writer *writer, const ProtobufCMessage *piece,
                       bool repeated) {
    for (unsigned i = 0; i < piece->descriptor->n_fields; i++)
        if ((piece->descriptor->fields[i].label == PROTOBUF_C_LABEL_REPEATED) == repeated)
            put_field(to, writer, piece, &piece->descriptor->fields[i]);
}

void json_put_piece(struct buffer *to, struct json_writer *writer, const ProtobufCMessage *piece,
                    bool last) {
    bool first = !writer->has_members;

    if (!writer->begun)
        buffer_append_text(to, "{");
    writer->begun = true;
    if (first && last) {
        for (unsigned i = 0; i < piece->descriptor->n_fields; i++)
            put_field(to, writer, piece, &piece->descriptor->fields[i]);
    } else {
        /* The array that spans the pieces is written last in the first piece, and first in the
         * others, so that its elements are adjacent. */
        put_fields(to, writer, piece, !first);
        put_fields(to, writer, piece, first);
    }
    if (last)
        end_object(to, writer);
}

void json_enter_field(struct buffer *to, struct json_writer *writer,
                      const ProtobufCFieldDescriptor *field) {
    if (field->label == PROTOBUF_C_LABEL_REPEATED)
        begin_element(to, writer, field);
    else
        begin_member(to, writer, field->name);
    buffer_append_text(to, "{");
    *writer = (struct json_writer){.begun = true};
}

void json_leave_field(struct buffer *to, struct json_writer *writer,
                      const ProtobufCFieldDescriptor *field) {
    end_object(to, writer);
    writer->has_members = true;
    writer->open_array = field->label == PROTOBUF_C_LABEL_REPEATED ? field : NULL;
}

void json_put_message(struct buffer *to, const ProtobufCMessage *message) {
    json_put_piece(to, &(struct json_writer){0}, message, true);
}
