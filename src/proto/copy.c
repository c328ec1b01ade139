#include "proto/copy.h"

#include "base/memory.h"
#include "base/without_const.h"
#include "proto/wire.h"

/* Returns NULL for size 0, as protobuf-c does for empty bytes and arrays. */
static void *duplicate(struct arena *arena, const void *data, size_t size) {
    if (size == 0)
        return NULL;
    return memcpy(arena ? arena_take(arena, size) : xmalloc(size), data, size);
}

ProtobufCBinaryData bytes_copy_into(struct arena *arena, ProtobufCBinaryData bytes) {
    return (ProtobufCBinaryData){.data = duplicate(arena, bytes.data, bytes.len), .len = bytes.len};
}

/* Copies a string. A non-repeated field that has its default value keeps pointing to the default,
 * which protobuf-c does not free. It frees every element of an array, so those are always copied.
 */
static char *copy_string(struct arena *arena, const ProtobufCFieldDescriptor *field,
                         const char *text) {
    if (field->label != PROTOBUF_C_LABEL_REPEATED && (!text || text == field->default_value))
        return without_const(field->default_value);
    text = text ?: "";
    return duplicate(arena, text, strlen(text) + 1);
}

/* If `value` refers to bytes, a string or a message, makes it refer to a new copy of them. */
static void detach_value(struct arena *arena, const ProtobufCFieldDescriptor *field, void *value) {
    void **pointer = value;

    if (field->type == PROTOBUF_C_TYPE_BYTES)
        *(ProtobufCBinaryData *)value = bytes_copy_into(arena, *(ProtobufCBinaryData *)value);
    else if (field->type == PROTOBUF_C_TYPE_STRING)
        *pointer = copy_string(arena, field, *pointer);
    else if (field->type == PROTOBUF_C_TYPE_MESSAGE && *pointer)
        *pointer = message_copy_into(arena, *pointer);
}

static void detach_array(struct arena *arena, const ProtobufCFieldDescriptor *field, char **array,
                         size_t count) {
    size_t element_size = size_in_memory(field->type), size = count * element_size;

    *array = duplicate(arena, *array, size);
    for (size_t offset = 0; offset < size; offset += element_size)
        detach_value(arena, field, *array + offset);
}

static void detach_unknown_fields(struct arena *arena, ProtobufCMessage *message) {
    ProtobufCMessageUnknownField *fields =
        duplicate(arena, message->unknown_fields, message->n_unknown_fields * sizeof *fields);

    for (unsigned i = 0; i < message->n_unknown_fields; i++)
        fields[i].data = duplicate(arena, fields[i].data, fields[i].len);
    message->unknown_fields = fields;
}

void *message_copy_into(struct arena *arena, const ProtobufCMessage *message) {
    const ProtobufCMessageDescriptor *type = message->descriptor;
    ProtobufCMessage *copy = duplicate(arena, message, type->sizeof_message);

    for (unsigned i = 0; i < type->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &type->fields[i];
        const void *quantifier = (char *)copy + field->quantifier_offset;
        void *value = (char *)copy + field->offset;

        if (field->label == PROTOBUF_C_LABEL_REPEATED)
            detach_array(arena, field, value, *(const size_t *)quantifier);
        else if (!(field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) ||
                 *(const uint32_t *)quantifier == field->id)
            detach_value(arena, field, value);
    }
    detach_unknown_fields(arena, copy);
    return copy;
}
