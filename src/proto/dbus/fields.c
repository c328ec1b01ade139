#include "proto/dbus/fields.h"

#include <ctype.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "proto/dbus/mapping.h"

const char *const changes_arguments[] = {"events", "revision", "more", NULL};

const char *const session_options[] = {"session", "number", "answered", NULL};

const struct awaited_result awaited_results[] = {
    {RAFTKV__V1__RESPONSE__BODY_CONFIGURATION, NAMES("configuration_index")},
    {RAFTKV__V1__RESPONSE__BODY_TRANSFER_LEADERSHIP, NAMES("leader")},
    {RAFTKV__V1__RESPONSE__BODY_SNAPSHOT, NAMES("index", "milliseconds")},
    {RAFTKV__V1__RESPONSE__BODY_BACKUP, NAMES("last")},
    {.fields = NULL},
};

#define TUPLE(message, members, ...) \
    {&raftkv__v1__##message##__descriptor, members, "(" members ")", NAMES(__VA_ARGS__)}

static const struct tuple tuples[] = {
    TUPLE(key_value, "ayayttt", "key", "value", "create_revision", "modify_revision", "version"),
    TUPLE(member, "stsssbb", "name", "id", "role", "peer_address", "client_address", "leader",
          "promoting"),
    TUPLE(pending_node, "stsst", "name", "id", "peer_address", "client_address", "milliseconds"),
    TUPLE(alarm, "ss", "name", "message"),
    TUPLE(snapshot_progress, BUS_PROGRESS_TYPES, "member", "bytes", "total_bytes", "milliseconds",
          "percent", "bytes_per_second"),
};

const struct tuple member_status_tuple =
    TUPLE(member_status, MEMBER_STATUS_TYPES, "name", "id", "role", "state", "term", "leader",
          "commit_index", "applied_index", "last_index", "lag", "answers", "error", "version",
          "peer_address", "client_address", "first_index", "cluster_id", "alarm", "snapshot_count",
          "snapshot_index", "snapshot_milliseconds", "snapshot_bytes", "receiving", "sending");

const struct tuple *tuple_of(const ProtobufCMessageDescriptor *type) {
    for (size_t i = 0; i < countof(tuples); i++)
        if (tuples[i].message == type)
            return &tuples[i];
    return NULL;
}

bool message_is_choice(const ProtobufCMessageDescriptor *type) {
    for (unsigned i = 0; i < type->n_fields; i++)
        if (!field_is_one_of(&type->fields[i]) || type->fields[i].type != PROTOBUF_C_TYPE_MESSAGE)
            return false;
    return type->n_fields > 0;
}

ProtobufCMessage *message_new(const ProtobufCMessageDescriptor *type) {
    ProtobufCMessage *message = xmalloc(type->sizeof_message);

    protobuf_c_message_init(type, message);
    return message;
}

ProtobufCMessage *message_body(const ProtobufCMessage *message, unsigned body) {
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field(message->descriptor, body);

    check(field && *field_case(field, message) == (int)body);
    return *(ProtobufCMessage **)field_value(field, message);
}

bool names_contain(const char *const *names, const char *name) {
    for (; names && *names; names++)
        if (strcmp(*names, name) == 0)
            return true;
    return false;
}

const ProtobufCFieldDescriptor *field_find(const ProtobufCMessageDescriptor *type, const char *name,
                                           const char *const *allowed) {
    return !allowed || names_contain(allowed, name)
               ? protobuf_c_message_descriptor_get_field_by_name(type, name)
               : NULL;
}

const ProtobufCFieldDescriptor *field_at_path(const ProtobufCMessageDescriptor *type,
                                              const char *path,
                                              const ProtobufCFieldDescriptor **ret_parent) {
    const char *dot = strchr(path, '.');
    _cleanup_free_ char *parent = dot ? xasprintf("%.*s", (int)(dot - path), path) : NULL;
    const ProtobufCFieldDescriptor *field = field_find(type, dot ? parent : path, NULL);

    *ret_parent = dot ? field : NULL;
    if (field && dot)
        field = field_find(field->descriptor, dot + 1, NULL);
    check(field);
    return field;
}

static const struct {
    const char *name;
    size_t offset;
} extras[ITEM_EXTRAS] = {
    {"lease", offsetof(Raftkv__V1__KeyValue, lease)},
    {"value_size", offsetof(Raftkv__V1__KeyValue, value_size)},
};

void extra_entry_name(const ProtobufCFieldDescriptor *field, unsigned extra,
                      char ret[static EXTRA_ENTRY_MAX]) {
    snprintf(ret, EXTRA_ENTRY_MAX, "%s_%s%s", field->name, extras[extra].name,
             field_is_repeated(field) ? "s" : "");
}

const ProtobufCFieldDescriptor *field_find_by_extra_entry(const ProtobufCMessageDescriptor *type,
                                                          const char *name, unsigned *ret_extra) {
    for (unsigned i = 0; i < type->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &type->fields[i];
        char entry[EXTRA_ENTRY_MAX];

        if (!field_is_item(field))
            continue;
        for (unsigned extra = 0; extra < ITEM_EXTRAS; extra++) {
            extra_entry_name(field, extra, entry);
            if (strcmp(entry, name) != 0)
                continue;
            *ret_extra = extra;
            return field;
        }
    }
    return NULL;
}

const char *field_type(const ProtobufCFieldDescriptor *field) {
    switch (field->type) {
    case PROTOBUF_C_TYPE_BOOL:
        return "b";
    case PROTOBUF_C_TYPE_UINT32:
        return "u";
    case PROTOBUF_C_TYPE_ENUM:
    case PROTOBUF_C_TYPE_STRING:
        return "s";
    case PROTOBUF_C_TYPE_BYTES:
        return "ay";
    case PROTOBUF_C_TYPE_MESSAGE:
        return tuple_of(field->descriptor)            ? tuple_of(field->descriptor)->type
               : message_is_choice(field->descriptor) ? "(sa{sv})"
                                                      : "a{sv}";
    default: /* the schema's other fields are all uint64 or fixed64 */
        return "t";
    }
}

size_t field_size(const ProtobufCFieldDescriptor *field) {
    switch (field->type) {
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    case PROTOBUF_C_TYPE_MESSAGE:
        return sizeof(ProtobufCMessage *);
    case PROTOBUF_C_TYPE_STRING:
        return sizeof(char *);
    case PROTOBUF_C_TYPE_BOOL:
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_ENUM:
        return sizeof(int);
    default:
        return sizeof(uint64_t);
    }
}

bool field_is_item(const ProtobufCFieldDescriptor *field) {
    return field->descriptor == &raftkv__v1__key_value__descriptor;
}

bool field_is_repeated(const ProtobufCFieldDescriptor *field) {
    return field->label == PROTOBUF_C_LABEL_REPEATED;
}

bool field_is_one_of(const ProtobufCFieldDescriptor *field) {
    return field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF;
}

bool field_is_optional_tuple(const ProtobufCFieldDescriptor *field) {
    return field->descriptor == &raftkv__v1__snapshot_progress__descriptor &&
           !field_is_repeated(field);
}

bool field_is_array(const ProtobufCFieldDescriptor *field) {
    return field_is_repeated(field) || field_is_optional_tuple(field);
}

bool field_takes(const ProtobufCFieldDescriptor *field, const char *type) {
    if (field_is_array(field) && *type++ != 'a')
        return false;
    return strcmp(type, field_type(field)) == 0 ||
           (field->type == PROTOBUF_C_TYPE_BYTES && strcmp(type, "s") == 0);
}

static void *at(const ProtobufCMessage *message, unsigned offset) {
    return (char *)(uintptr_t)message + offset;
}

uint64_t *item_extra(const ProtobufCMessage *item, unsigned extra) {
    return at(item, extras[extra].offset);
}

void *field_value(const ProtobufCFieldDescriptor *field, const ProtobufCMessage *message) {
    return at(message, field->offset);
}

size_t *field_count(const ProtobufCFieldDescriptor *field, const ProtobufCMessage *message) {
    return at(message, field->quantifier_offset);
}

int *field_case(const ProtobufCFieldDescriptor *field, const ProtobufCMessage *message) {
    return at(message, field->quantifier_offset);
}

void enum_word(const ProtobufCEnumDescriptor *type, unsigned index,
               char ret[static ENUM_WORD_MAX]) {
    const char *name = type->values[index].name;

    if (strcmp(name, "ROLE_NONVOTER") == 0)
        name = "ROLE_NON_VOTER";
    /* Skip the prefix: the name of the enum, with a '_' after each word. */
    for (const char *c = type->short_name; *c; c++)
        name += 1 + (c > type->short_name && isupper((unsigned char)*c));
    snprintf(ret, ENUM_WORD_MAX, "%s", name + 1);
    for (char *c = ret; *c; c++)
        *c = *c == '_' ? '-' : (char)tolower((unsigned char)*c);
}

bool enum_has_fallback(const ProtobufCEnumDescriptor *type) {
    return type == &raftkv__v1__role__descriptor || type == &raftkv__v1__state__descriptor ||
           type == &raftkv__v1__health_state__descriptor ||
           type == &raftkv__v1__repair_reason__descriptor;
}

static void list_append(struct buffer *list, const char *text) {
    if (list->size > 0)
        buffer_append(list, ", ", 2);
    buffer_append(list, text, strlen(text));
}

static char *list_end(struct buffer *list) {
    buffer_append(list, "", 1);
    return (char *)list->data;
}

char *fields_describe(const ProtobufCMessageDescriptor *type, const char *const *allowed) {
    struct buffer list = BUFFER_NULL;

    for (unsigned i = 0; i < type->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &type->fields[i];
        const char *array = field_is_repeated(field) ? "a" : "";
        _cleanup_free_ char *text = NULL;

        if (allowed && !names_contain(allowed, field->name))
            continue;
        if (message_is_choice(type))
            text = xstrdup(field->name);
        else if (field->type == PROTOBUF_C_TYPE_BYTES)
            text = xasprintf("%s (%ss or %say)", field->name, array, array);
        else
            text = xasprintf("%s (%s%s)", field->name, array, field_type(field));
        list_append(&list, text);
    }
    return list_end(&list);
}

char *words_describe(const ProtobufCEnumDescriptor *type) {
    struct buffer list = BUFFER_NULL;

    for (unsigned i = 0; i < type->n_values; i++) {
        char word[ENUM_WORD_MAX];

        enum_word(type, i, word);
        list_append(&list, word);
    }
    return list_end(&list);
}
