/* Converts protobuf messages to D-Bus values. */
#include <errno.h>
#include <stdio.h>

#include "proto/dbus/mapping.h"
#include "proto/dbus/fields.h"
#include "proto/dbus/irregular.h"
#include "proto/dbus/text.h"
#include "proto/requests.h"

enum { SIGNATURE_SIZE = 256 }; /* the limit of D-Bus, with the NUL */

enum style {
    STYLE_REQUEST,  /* dictionaries omit fields that are 0, false or empty */
    STYLE_RESPONSE, /* dictionaries omit only absent messages, and unset fields of a oneof */
    STYLE_CLEANED,  /* like STYLE_RESPONSE, but strings go through text_clean() */
    /* Like STYLE_RESPONSE, but a KeyValue that is not in an array has its key and value as strings
     * instead of bytes, if both are valid text. */
    STYLE_TEXT,
};

static int append_field(sd_bus_message *message, const ProtobufCFieldDescriptor *field,
                        const ProtobufCMessage *from, enum style style);
static int append_dictionary(sd_bus_message *message, const ProtobufCMessage *from,
                             const char *const *allowed, enum style style);

static int append_bytes(sd_bus_message *message, const ProtobufCBinaryData *bytes) {
    return sd_bus_message_append_array(message, SD_BUS_TYPE_BYTE, bytes->data, bytes->len);
}

int mapping_append_enum(sd_bus_message *message, const ProtobufCEnumDescriptor *type, int value) {
    const ProtobufCEnumValue *known = protobuf_c_enum_descriptor_get_value(type, value);
    char word[ENUM_WORD_MAX];

    if (!known && !enum_has_fallback(type))
        return -EBADMSG;
    enum_word(type, known ? (unsigned)(known - type->values) : 0, word);
    return sd_bus_message_append_basic(message, SD_BUS_TYPE_STRING, word);
}

/* Appends the fields one after the other. See field_at_path(). */
static int append_fields(sd_bus_message *message, const ProtobufCMessage *from,
                         const char *const *paths, enum style style) {
    FOREACH_NAME (path, paths) {
        const ProtobufCFieldDescriptor *parent;
        const ProtobufCFieldDescriptor *field = field_at_path(from->descriptor, *path, &parent);
        const ProtobufCMessage *owner =
            parent ? *(ProtobufCMessage **)field_value(parent, from) : from;
        int r = owner ? append_field(message, field, owner, style) : -EBADMSG;

        if (r < 0)
            return r;
    }
    return 0;
}

static int append_tuple(sd_bus_message *message, const struct tuple *tuple,
                        const ProtobufCMessage *from, enum style style) {
    int r = sd_bus_message_open_container(message, SD_BUS_TYPE_STRUCT, tuple->members);

    if (r >= 0)
        r = append_fields(message, from, tuple->fields, style);
    return r < 0 ? r : sd_bus_message_close_container(message);
}

static int append_choice(sd_bus_message *message, const ProtobufCMessage *from, enum style style) {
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
        r = append_dictionary(message, *(ProtobufCMessage **)field_value(field, from), NULL, style);
    return r < 0 ? r : sd_bus_message_close_container(message);
}

static int append_message(sd_bus_message *message, const ProtobufCMessage *from, enum style style) {
    const struct tuple *tuple = tuple_of(from->descriptor);

    if (tuple)
        return append_tuple(message, tuple, from, style);
    if (message_is_choice(from->descriptor))
        return append_choice(message, from, style);
    return append_dictionary(message, from, NULL, style);
}

static int append_value(sd_bus_message *message, const ProtobufCFieldDescriptor *field,
                        const void *value, enum style style) {
    switch (field->type) {
    case PROTOBUF_C_TYPE_BYTES:
        return append_bytes(message, value);
    case PROTOBUF_C_TYPE_MESSAGE:
        return append_message(message, *(ProtobufCMessage *const *)value, style);
    case PROTOBUF_C_TYPE_ENUM:
        return mapping_append_enum(message, field->descriptor, *(const int *)value);
    case PROTOBUF_C_TYPE_STRING:
        if (style == STYLE_CLEANED)
            return text_append_clean(message, *(char *const *)value);
        return sd_bus_message_append_basic(message, SD_BUS_TYPE_STRING, *(char *const *)value);
    default:
        return sd_bus_message_append_basic(message, *field_type(field), value);
    }
}

static int append_array(sd_bus_message *message, const ProtobufCFieldDescriptor *field,
                        const uint8_t *values, size_t count, enum style style) {
    size_t size = field_size(field);
    int r = sd_bus_message_open_container(message, SD_BUS_TYPE_ARRAY, field_type(field));

    for (size_t i = 0; r >= 0 && i < count; i++)
        r = append_value(message, field, values + i * size, style);
    return r < 0 ? r : sd_bus_message_close_container(message);
}

static int append_revocation(sd_bus_message *message, const Raftkv__V1__UserCertificate *entry) {
    int r = sd_bus_message_open_container(message, SD_BUS_TYPE_ARRAY, "{sv}");

    if (r >= 0)
        r = sd_bus_message_open_container(message, SD_BUS_TYPE_DICT_ENTRY, "sv");
    if (r >= 0)
        r = sd_bus_message_append_basic(message, SD_BUS_TYPE_STRING, "serial");
    if (r >= 0)
        r = sd_bus_message_open_container(message, SD_BUS_TYPE_VARIANT, "ay");
    if (r >= 0)
        r = append_bytes(message, &entry->serial);
    for (int i = 0; r >= 0 && i < 2; i++)
        r = sd_bus_message_close_container(message);
    if (r >= 0)
        r = sd_bus_message_append(message, "{sv}", "revoked", "t", entry->revoked);
    return r < 0 ? r : sd_bus_message_close_container(message);
}

/* This list may be so long that converting it field by field would hold up the node. */
static int append_revocations(sd_bus_message *message, const Raftkv__V1__AccessResponse *access) {
    int r = sd_bus_message_open_container(message, SD_BUS_TYPE_ARRAY, "a{sv}");

    for (size_t i = 0; r >= 0 && i < access->n_revocations; i++)
        r = append_revocation(message, access->revocations[i]);
    return r < 0 ? r : sd_bus_message_close_container(message);
}

static int append_field(sd_bus_message *message, const ProtobufCFieldDescriptor *field,
                        const ProtobufCMessage *from, enum style style) {
    void *const *value = field_value(field, from);

    if (from->descriptor == &raftkv__v1__access_response__descriptor &&
        field->offset == offsetof(Raftkv__V1__AccessResponse, revocations))
        return append_revocations(message, (const Raftkv__V1__AccessResponse *)from);
    if (field_is_repeated(field))
        return append_array(message, field, *value, *field_count(field, from), style);
    if (field_is_optional_tuple(field))
        return append_array(message, field, (const uint8_t *)value, *value != NULL, style);
    return append_value(message, field, value, style);
}

static bool is_omitted(const ProtobufCFieldDescriptor *field, const ProtobufCMessage *from,
                       enum style style) {
    const void *value = field_value(field, from);

    if (field_is_repeated(field))
        return style == STYLE_REQUEST && *field_count(field, from) == 0;
    if (field_is_one_of(field))
        return *field_case(field, from) != (int)field->id;
    if (field->type == PROTOBUF_C_TYPE_MESSAGE)
        return !*(ProtobufCMessage *const *)value;
    if (style != STYLE_REQUEST)
        return false;
    if (field->type == PROTOBUF_C_TYPE_BYTES)
        return ((const ProtobufCBinaryData *)value)->len == 0;
    if (field->type == PROTOBUF_C_TYPE_STRING)
        return **(char *const *)value == 0;
    return field_size(field) == sizeof(int) ? *(const int *)value == 0
                                            : *(const uint64_t *)value == 0;
}

static bool is_text_item(const Raftkv__V1__KeyValue *item) {
    return text_valid(item->key.data, item->key.len) &&
           text_valid(item->value.data, item->value.len);
}

static int append_text_item_variant(sd_bus_message *message, const Raftkv__V1__KeyValue *item) {
    int r = sd_bus_message_open_container(message, SD_BUS_TYPE_VARIANT, "(ssttt)");

    if (r >= 0)
        r = sd_bus_message_open_container(message, SD_BUS_TYPE_STRUCT, "ssttt");
    if (r >= 0)
        r = text_append(message, &item->key);
    if (r >= 0)
        r = text_append(message, &item->value);
    if (r >= 0)
        r = sd_bus_message_append(message, "ttt", item->create_revision, item->modify_revision,
                                  item->version);
    if (r >= 0)
        r = sd_bus_message_close_container(message);
    return r < 0 ? r : sd_bus_message_close_container(message);
}

static int append_variant(sd_bus_message *message, const ProtobufCFieldDescriptor *field,
                          const ProtobufCMessage *from, enum style style) {
    char type[SIGNATURE_SIZE];
    int r;

    if (style == STYLE_TEXT && field_is_item(field) && !field_is_array(field)) {
        const Raftkv__V1__KeyValue *item = *(Raftkv__V1__KeyValue **)field_value(field, from);

        if (is_text_item(item))
            return append_text_item_variant(message, item);
    }
    snprintf(type, sizeof type, "%s%s", field_is_array(field) ? "a" : "", field_type(field));
    r = sd_bus_message_open_container(message, SD_BUS_TYPE_VARIANT, type);
    if (r >= 0)
        r = append_field(message, field, from, style);
    return r < 0 ? r : sd_bus_message_close_container(message);
}

static int append_entry(sd_bus_message *message, const ProtobufCFieldDescriptor *field,
                        const ProtobufCMessage *from, enum style style) {
    int r = sd_bus_message_open_container(message, SD_BUS_TYPE_DICT_ENTRY, "sv");

    if (r >= 0)
        r = sd_bus_message_append_basic(message, SD_BUS_TYPE_STRING, field->name);
    if (r >= 0)
        r = append_variant(message, field, from, style);
    return r < 0 ? r : sd_bus_message_close_container(message);
}

/* Appends the leases or value sizes of the field's items, unless all are 0. */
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

/* Appends the fields as entries of the open dictionary. */
static int append_entries(sd_bus_message *message, const ProtobufCMessage *from,
                          const char *const *allowed, enum style style) {
    const ProtobufCMessageDescriptor *type = from->descriptor;
    int r = 0;

    for (unsigned i = 0; r >= 0 && i < type->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &type->fields[i];

        if (!field_find(type, field->name, allowed) || is_omitted(field, from, style))
            continue;
        r = append_entry(message, field, from, style);
        if (r >= 0 && field_is_item(field))
            for (unsigned extra = 0; r >= 0 && extra < ITEM_EXTRAS; extra++)
                r = append_extra(message, extra, field, from);
    }
    return r;
}

static int append_dictionary(sd_bus_message *message, const ProtobufCMessage *from,
                             const char *const *allowed, enum style style) {
    int r = sd_bus_message_open_container(message, SD_BUS_TYPE_ARRAY, "{sv}");

    if (r >= 0)
        r = append_entries(message, from, allowed, style);
    return r < 0 ? r : sd_bus_message_close_container(message);
}

/* ---- requests and responses ---- */

int mapping_append_field(sd_bus_message *message, const ProtobufCMessage *from, const char *name) {
    return append_fields(message, from, NAMES(name), STYLE_CLEANED);
}

int append_statuses(sd_bus_message *reply, const struct mapped_method *,
                    const Raftkv__V1__Response *response, struct failure *) {
    const Raftkv__V1__StatusResponse *status = response->status;
    int r = sd_bus_message_open_container(reply, SD_BUS_TYPE_ARRAY, member_status_tuple.type);

    if (r >= 0 && status->n_members == 0 && status->self)
        r = append_tuple(reply, &member_status_tuple, &status->self->base, STYLE_CLEANED);
    for (size_t i = 0; r >= 0 && i < status->n_members; i++)
        r = append_tuple(reply, &member_status_tuple, &status->members[i]->base, STYLE_CLEANED);
    return r < 0 ? r : sd_bus_message_close_container(reply);
}

int mapping_append_response(sd_bus_message *message, const struct mapped_method *method,
                            const Raftkv__V1__Response *response, struct failure *failure) {
    const ProtobufCMessage *body = message_body(&response->base, response->body_case);
    int r;

    if (method->append)
        return method->append(message, method, response, failure);
    if (!method->options)
        return append_fields(message, body, method->results, STYLE_CLEANED);
    /* Clean the strings of a status. They contain text from other machines and file names, which
     * need not be UTF-8. */
    r = append_dictionary(message, body, NULL,
                          method->body == RAFTKV__V1__REQUEST__BODY_STATUS ? STYLE_CLEANED
                                                                           : STYLE_RESPONSE);
    return r < 0 ? r : 0;
}

int mapping_append_request(sd_bus_message *message, const struct mapped_method *method,
                           const Raftkv__V1__Request *request) {
    const ProtobufCMessage *body = message_body(&request->base, method->body);
    int r;

    if (!method->options)
        return append_fields(message, body, method->arguments, STYLE_REQUEST);
    FOREACH_NAME (name, method->arguments) {
        const ProtobufCFieldDescriptor *field = field_find(body->descriptor, *name, NULL);

        r = field->type == PROTOBUF_C_TYPE_BYTES
                ? append_variant(message, field, body, STYLE_REQUEST)
                : append_field(message, field, body, STYLE_REQUEST);
        if (r < 0)
            return r;
    }
    r = sd_bus_message_open_container(message, SD_BUS_TYPE_ARRAY, "{sv}");
    if (r >= 0)
        r = append_entries(message, body, method->options, STYLE_REQUEST);
    if (r >= 0 && (request_kind(method->body)->flags & REQUEST_SESSION))
        r = append_entries(message, &request->base, session_options, STYLE_REQUEST);
    return r < 0 ? r : sd_bus_message_close_container(message);
}

int mapping_append_awaited(sd_bus_message *message, const Raftkv__V1__Response *result) {
    for (const struct awaited_result *kind = awaited_results; kind->fields; kind++)
        if (kind->body == result->body_case)
            return append_dictionary(message, message_body(&result->base, kind->body), kind->fields,
                                     STYLE_CLEANED);
    return -EBADMSG;
}

int mapping_append_changes(sd_bus_message *signal, const Raftkv__V1__WatchResponse *changes,
                           bool as_text) {
    return append_fields(signal, &changes->base, changes_arguments,
                         as_text ? STYLE_TEXT : STYLE_RESPONSE);
}
