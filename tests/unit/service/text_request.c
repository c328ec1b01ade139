#include "tests/unit/service/text_request.h"

#include <stdlib.h>
#include <string.h>

#include "proto/bytes.h"
#include "tests/support/worlds/service_world.h"

void *new_message(const ProtobufCMessageDescriptor *type) {
    ProtobufCMessage *message = xmalloc(type->sizeof_message);

    protobuf_c_message_init(type, message);
    return message;
}

/* Appends an element to a repeated field, and returns its address. */
static void *append_element(const ProtobufCFieldDescriptor *field, char *message, size_t size) {
    size_t *count = (size_t *)(message + field->quantifier_offset);
    char **elements = (char **)(message + field->offset);

    *elements = xrealloc(*elements, (*count + 1) * size);
    memset(*elements + *count * size, 0, size);
    return *elements + (*count)++ * size;
}

void set_field(ProtobufCMessage *message, const char *word) {
    size_t length = strcspn(word, ".:=");
    _cleanup_free_ char *name = xmemdup(word, length + 1);
    const char *rest = word + length + 1;
    const ProtobufCFieldDescriptor *field;
    void *at;

    name[length] = 0;
    field = protobuf_c_message_descriptor_get_field_by_name(message->descriptor, name);
    assert_non_null(field);
    at = (char *)message + field->offset;
    if (word[length] == ':')
        at = *(void ***)at + *(size_t *)((char *)message + field->quantifier_offset) - 1;
    else if (field->label == PROTOBUF_C_LABEL_REPEATED)
        at = append_element(field, (char *)message,
                            field->type == PROTOBUF_C_TYPE_BYTES    ? sizeof(ProtobufCBinaryData)
                            : field->type == PROTOBUF_C_TYPE_UINT64 ? sizeof(uint64_t)
                                                                    : sizeof(void *));
    else if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF)
        *(uint32_t *)((char *)message + field->quantifier_offset) = field->id;
    switch (field->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        if (!*(void **)at)
            *(void **)at = new_message(field->descriptor);
        set_field(*(void **)at, rest);
        break;
    case PROTOBUF_C_TYPE_STRING:
        *(char **)at = xstrdup(rest);
        break;
    case PROTOBUF_C_TYPE_BYTES:
        *(ProtobufCBinaryData *)at = bytes_field(xstrdup(rest), strlen(rest));
        break;
    case PROTOBUF_C_TYPE_BOOL:
        *(protobuf_c_boolean *)at = atoi(rest);
        break;
    case PROTOBUF_C_TYPE_ENUM:
        *(int *)at = atoi(rest);
        break;
    case PROTOBUF_C_TYPE_UINT32:
        *(uint32_t *)at = (uint32_t)atoi(rest);
        break;
    default:
        *(uint64_t *)at = strtoull(rest, NULL, 10);
        break;
    }
}

Raftkv__V1__Request *make_request(const char *text) {
    Raftkv__V1__Request *request = new_message(&raftkv__v1__request__descriptor);
    _cleanup_free_ char *words = xstrdup(text);
    char *rest = words, *word = strsep(&rest, " ");
    const ProtobufCFieldDescriptor *body =
        protobuf_c_message_descriptor_get_field_by_name(&raftkv__v1__request__descriptor, word);

    assert_non_null(body);
    request->id = 42;
    request->body_case = (Raftkv__V1__Request__BodyCase)body->id;
    request->put = new_message(body->descriptor);
    while ((word = strsep(&rest, " ")))
        set_field(&request->put->base, word);
    return request;
}
