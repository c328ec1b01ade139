#include "proto/versions.h"

#include "base/limits.h"
#include "proto/requests.h"

static void note_field(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field,
                       bool is_kind, struct request_option *newest) {
    for (const struct request_addition *row = request_additions; row->message; row++) {
        if (row->message != message->descriptor || row->number != field->id ||
            row->protocol <= PROTOCOL_MIN)
            continue;
        if (row->protocol > newest->protocol) {
            newest->protocol = row->protocol;
            newest->name = field->name;
            newest->is_kind = is_kind;
        }
        if (!is_kind && !row->is_translated && row->protocol > newest->log_protocol)
            newest->log_protocol = row->protocol;
    }
}

static bool is_default(ProtobufCType type, const void *value) {
    switch (type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        return !*(const ProtobufCMessage *const *)value;
    case PROTOBUF_C_TYPE_STRING:
        return !*(const char *const *)value || !**(const char *const *)value;
    case PROTOBUF_C_TYPE_BYTES:
        return ((const ProtobufCBinaryData *)value)->len == 0;
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return *(const uint64_t *)value == 0;
    default:
        return *(const uint32_t *)value == 0;
    }
}

/* How many values of the field are encoded. */
static size_t count_values(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field) {
    const void *quantifier = (const char *)message + field->quantifier_offset;

    if (field->label == PROTOBUF_C_LABEL_REPEATED)
        return *(const size_t *)quantifier;
    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF)
        return *(const uint32_t *)quantifier == field->id;
    return !is_default(field->type, (const char *)message + field->offset);
}

static void visit_message(const ProtobufCMessage *message, struct request_option *newest);

static void visit_field(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field,
                        struct request_option *newest) {
    const void *values = (const char *)message + field->offset;
    size_t count = count_values(message, field);

    if (count == 0)
        return;
    note_field(message, field, false, newest);
    if (field->type != PROTOBUF_C_TYPE_MESSAGE)
        return;
    if (field->label == PROTOBUF_C_LABEL_REPEATED)
        values = *(const void *const *)values;
    for (size_t i = 0; i < count; i++)
        visit_message(((const ProtobufCMessage *const *)values)[i], newest);
}

static void visit_message(const ProtobufCMessage *message, struct request_option *newest) {
    for (size_t i = 0; message && i < message->descriptor->n_fields; i++)
        visit_field(message, &message->descriptor->fields[i], newest);
}

struct request_option request_newest_option(const Raftkv__V1__Request *request) {
    const ProtobufCMessageDescriptor *type = &raftkv__v1__request__descriptor;
    struct request_option newest = {};

    if (!request_additions[0].message || !request_kind(request->body_case))
        return newest;
    note_field(&request->base, protobuf_c_message_descriptor_get_field(type, request->body_case),
               true, &newest);
    /* The fields that all requests share come before the bodies, which are one union. */
    for (auto field = type->fields; !(field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF); field++)
        visit_field(&request->base, field, &newest);
    visit_message(request_body(request), &newest);
    return newest;
}

int request_option_refuse(struct request_option option, struct failure *failure) {
    return failure_set(failure, ERROR_UNSUPPORTED,
                       "The %s \"%s\" is not supported by a member that runs an older version "
                       "of raftkv. Nothing was changed. Upgrade all members, then try again.",
                       option.is_kind ? "request" : "option", option.name);
}
