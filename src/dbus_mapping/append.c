/* From messages to D-Bus. */
#include <errno.h>

#include "base/check.h"
#include "dbus_mapping/mapping.h"
#include "dbus_mapping/fields.h"
#include "proto/requests.h"

/* What is left out of dictionaries. */
enum omitted {
    OMIT_ABSENT, /* messages that are not there, and others of a kind than the one that is */
    OMIT_EMPTY,  /* what has its first value, too: 0, false, nothing */
};

static int append_dictionary(sd_bus_message *message, const ProtobufCMessage *from,
                             const char *const *allowed, enum omitted omitted);

static int append_bytes(sd_bus_message *message, const ProtobufCBinaryData *bytes) {
    return sd_bus_message_append_array(message, SD_BUS_TYPE_BYTE, bytes->data, bytes->len);
}

static int append_word(sd_bus_message *message, const ProtobufCEnumDescriptor *type, int value) {
    for (unsigned i = 0; i < type->n_values; i++) {
        char word[ENUM_WORD_MAX];

        if (type->values[i].value != value)
            continue;
        enum_word(type, i, word);
        return sd_bus_message_append_basic(message, SD_BUS_TYPE_STRING, word);
    }
    return -EBADMSG;
}

static int append_item(sd_bus_message *message, const Raftkv__V1__KeyValue *item) {
    int r = sd_bus_message_open_container(message, SD_BUS_TYPE_STRUCT, ITEM_TYPES);

    if (r >= 0)
        r = append_bytes(message, &item->key);
    if (r >= 0)
        r = append_bytes(message, &item->value);
    if (r >= 0)
        r = sd_bus_message_append(message, "ttt", item->create_revision, item->modify_revision,
                                  item->version);
    return r < 0 ? r : sd_bus_message_close_container(message);
}

/* Which one, and its fields. */
static int append_choice(sd_bus_message *message, const ProtobufCMessage *from,
                         enum omitted omitted) {
    const ProtobufCFieldDescriptor *field = from->descriptor->fields;
    int r;

    field = protobuf_c_message_descriptor_get_field(from->descriptor,
                                                    (unsigned)*field_case(field, from));
    if (!field)
        return -EBADMSG;
    r = sd_bus_message_open_container(message, SD_BUS_TYPE_STRUCT, "sa{sv}");
    if (r >= 0)
        r = sd_bus_message_append_basic(message, SD_BUS_TYPE_STRING, field->name);
    if (r >= 0)
        r = append_dictionary(message, *(ProtobufCMessage **)field_value(field, from), NULL,
                              omitted);
    return r < 0 ? r : sd_bus_message_close_container(message);
}

static int append_message(sd_bus_message *message, const ProtobufCMessage *from,
                          enum omitted omitted) {
    if (message_is_item(from->descriptor))
        return append_item(message, (const Raftkv__V1__KeyValue *)from);
    if (message_is_choice(from->descriptor))
        return append_choice(message, from, omitted);
    return append_dictionary(message, from, NULL, omitted);
}

static int append_value(sd_bus_message *message, const ProtobufCFieldDescriptor *field,
                        const void *value, enum omitted omitted) {
    switch (field->type) {
    case PROTOBUF_C_TYPE_BYTES:
        return append_bytes(message, value);
    case PROTOBUF_C_TYPE_MESSAGE:
        return append_message(message, *(ProtobufCMessage *const *)value, omitted);
    case PROTOBUF_C_TYPE_ENUM:
        return append_word(message, field->descriptor, *(const int *)value);
    case PROTOBUF_C_TYPE_STRING:
        return sd_bus_message_append_basic(message, SD_BUS_TYPE_STRING, *(char *const *)value);
    default:
        return sd_bus_message_append_basic(message, *field_type(field), value);
    }
}

static int append_array(sd_bus_message *message, const ProtobufCFieldDescriptor *field,
                        const ProtobufCMessage *from, enum omitted omitted) {
    size_t count = *field_count(field, from), size = field_size(field);
    const uint8_t *values = *(uint8_t **)field_value(field, from);
    int r = sd_bus_message_open_container(message, SD_BUS_TYPE_ARRAY, field_type(field));

    for (size_t i = 0; r >= 0 && i < count; i++)
        r = append_value(message, field, values + i * size, omitted);
    return r < 0 ? r : sd_bus_message_close_container(message);
}

static int append_field(sd_bus_message *message, const ProtobufCFieldDescriptor *field,
                        const ProtobufCMessage *from, enum omitted omitted) {
    if (field_is_repeated(field))
        return append_array(message, field, from, omitted);
    return append_value(message, field, field_value(field, from), omitted);
}

static bool is_omitted(const ProtobufCFieldDescriptor *field, const ProtobufCMessage *from,
                       enum omitted omitted) {
    const void *value = field_value(field, from);

    if (field_is_repeated(field))
        return omitted == OMIT_EMPTY && *field_count(field, from) == 0;
    if (field_is_one_of(field))
        return *field_case(field, from) != (int)field->id;
    if (field->type == PROTOBUF_C_TYPE_MESSAGE)
        return !*(ProtobufCMessage *const *)value;
    if (omitted != OMIT_EMPTY)
        return false;
    if (field->type == PROTOBUF_C_TYPE_BYTES)
        return ((const ProtobufCBinaryData *)value)->len == 0;
    if (field->type == PROTOBUF_C_TYPE_STRING)
        return **(char *const *)value == 0;
    return field_size(field) == sizeof(int) ? *(const int *)value == 0
                                            : *(const uint64_t *)value == 0;
}

static int append_variant(sd_bus_message *message, const ProtobufCFieldDescriptor *field,
                          const ProtobufCMessage *from, enum omitted omitted) {
    char type[16] = "a";
    int r;

    for (size_t i = 0; field_type(field)[i]; i++)
        type[i + 1] = field_type(field)[i];
    r = sd_bus_message_open_container(message, SD_BUS_TYPE_VARIANT,
                                      field_is_repeated(field) ? type : type + 1);
    if (r >= 0)
        r = append_field(message, field, from, omitted);
    return r < 0 ? r : sd_bus_message_close_container(message);
}

static int append_entry(sd_bus_message *message, const ProtobufCFieldDescriptor *field,
                        const ProtobufCMessage *from, enum omitted omitted) {
    int r = sd_bus_message_open_container(message, SD_BUS_TYPE_DICT_ENTRY, "sv");

    if (r >= 0)
        r = sd_bus_message_append_basic(message, SD_BUS_TYPE_STRING, field->name);
    if (r >= 0)
        r = append_variant(message, field, from, omitted);
    return r < 0 ? r : sd_bus_message_close_container(message);
}

/* The leases or value sizes of the field's items, where they have any. */
static int append_extra(sd_bus_message *message, unsigned extra,
                        const ProtobufCFieldDescriptor *field, const ProtobufCMessage *from) {
    bool repeated = field_is_repeated(field), any = false;
    size_t count = repeated ? *field_count(field, from) : 1;
    Raftkv__V1__KeyValue *const *items = field_value(field, from);
    char name[EXTRA_ENTRY_MAX];
    int r;

    if (repeated)
        items = *(Raftkv__V1__KeyValue *const *const *)items;
    for (size_t i = 0; i < count; i++)
        any |= *item_extra(&items[i]->base, extra) > 0;
    if (!any)
        return 0;
    extra_entry_name(field, extra, name);
    if (!repeated)
        return sd_bus_message_append(message, "{sv}", name, "t",
                                     *item_extra(&items[0]->base, extra));
    r = sd_bus_message_open_container(message, SD_BUS_TYPE_DICT_ENTRY, "sv");
    if (r >= 0)
        r = sd_bus_message_append_basic(message, SD_BUS_TYPE_STRING, name);
    if (r >= 0)
        r = sd_bus_message_open_container(message, SD_BUS_TYPE_VARIANT, "at");
    if (r >= 0)
        r = sd_bus_message_open_container(message, SD_BUS_TYPE_ARRAY, "t");
    for (size_t i = 0; r >= 0 && i < count; i++)
        r = sd_bus_message_append_basic(message, SD_BUS_TYPE_UINT64,
                                        item_extra(&items[i]->base, extra));
    for (int i = 0; r >= 0 && i < 3; i++)
        r = sd_bus_message_close_container(message);
    return r;
}

/* The fields as entries of the dictionary that is open. */
static int append_entries(sd_bus_message *message, const ProtobufCMessage *from,
                          const char *const *allowed, enum omitted omitted) {
    const ProtobufCMessageDescriptor *type = from->descriptor;
    int r = 0;

    for (unsigned i = 0; r >= 0 && i < type->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &type->fields[i];

        if (!field_find(type, field->name, allowed) || is_omitted(field, from, omitted))
            continue;
        r = append_entry(message, field, from, omitted);
        if (r >= 0 && field->type == PROTOBUF_C_TYPE_MESSAGE && message_is_item(field->descriptor))
            for (unsigned extra = 0; r >= 0 && extra < ITEM_EXTRAS; extra++)
                r = append_extra(message, extra, field, from);
    }
    return r;
}

static int append_dictionary(sd_bus_message *message, const ProtobufCMessage *from,
                             const char *const *allowed, enum omitted omitted) {
    int r = sd_bus_message_open_container(message, SD_BUS_TYPE_ARRAY, "{sv}");

    if (r >= 0)
        r = append_entries(message, from, allowed, omitted);
    return r < 0 ? r : sd_bus_message_close_container(message);
}

/* ---- requests and responses ---- */

static const ProtobufCMessage *body_of(const ProtobufCMessage *message, unsigned body) {
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field(message->descriptor, body);

    check(field && *field_case(field, message) == (int)body);
    return *(ProtobufCMessage **)field_value(field, message);
}

int dictionary_append_response(sd_bus_message *message, const Raftkv__V1__Response *response) {
    return append_dictionary(message, body_of(&response->base, response->body_case), NULL,
                             OMIT_ABSENT);
}

int dictionary_append_argument(sd_bus_message *message, const ProtobufCMessage *body,
                               const char *field) {
    return append_field(message, field_find(body->descriptor, field, NULL), body, OMIT_EMPTY);
}

int dictionary_append_request(sd_bus_message *message, const struct dictionary_method *method,
                              const Raftkv__V1__Request *request) {
    const ProtobufCMessage *body = body_of(&request->base, method->body);
    int r = 0;

    for (const char *const *name = method->arguments; r >= 0 && *name; name++) {
        const ProtobufCFieldDescriptor *field = field_find(body->descriptor, *name, NULL);

        r = field->type == PROTOBUF_C_TYPE_BYTES ? append_variant(message, field, body, OMIT_EMPTY)
                                                 : append_field(message, field, body, OMIT_EMPTY);
    }
    if (r >= 0)
        r = sd_bus_message_open_container(message, SD_BUS_TYPE_ARRAY, "{sv}");
    if (r >= 0)
        r = append_entries(message, body, method->options, OMIT_EMPTY);
    if (r >= 0 && (request_kind(method->body)->flags & REQUEST_SESSION))
        r = append_entries(message, &request->base, session_options, OMIT_EMPTY);
    return r < 0 ? r : sd_bus_message_close_container(message);
}

int dictionary_append_changes(sd_bus_message *signal, const Raftkv__V1__WatchResponse *changes) {
    int r = 0;

    for (const char *const *name = changes_arguments; r >= 0 && *name; name++)
        r = append_field(signal, field_find(changes->base.descriptor, *name, NULL), &changes->base,
                         OMIT_ABSENT);
    return r;
}
