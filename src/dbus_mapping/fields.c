#include "dbus_mapping/fields.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "proto/unpack.h"

const char *const changes_arguments[] = {"events", "revision", "more", NULL};

const char *const session_options[] = {"session", "number", "answered", NULL};

bool message_is_item(const ProtobufCMessageDescriptor *type) {
    return type == &raftkv__v1__key_value__descriptor;
}

bool message_is_choice(const ProtobufCMessageDescriptor *type) {
    for (unsigned i = 0; i < type->n_fields; i++)
        if (!field_is_one_of(&type->fields[i]) || type->fields[i].type != PROTOBUF_C_TYPE_MESSAGE)
            return false;
    return type->n_fields > 0;
}

static bool is_among(const char *name, const char *const *names) {
    for (; *names; names++)
        if (strcmp(*names, name) == 0)
            return true;
    return false;
}

const ProtobufCFieldDescriptor *field_find(const ProtobufCMessageDescriptor *type, const char *name,
                                           const char *const *allowed) {
    return !allowed || is_among(name, allowed)
               ? protobuf_c_message_descriptor_get_field_by_name(type, name)
               : NULL;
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

        if (field->type != PROTOBUF_C_TYPE_MESSAGE || !message_is_item(field->descriptor))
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
        return message_is_item(field->descriptor)     ? "(" ITEM_TYPES ")"
               : message_is_choice(field->descriptor) ? "(sa{sv})"
                                                      : "a{sv}";
    default: /* no request or answer with options has any other */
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

bool field_is_repeated(const ProtobufCFieldDescriptor *field) {
    return field->label == PROTOBUF_C_LABEL_REPEATED;
}

bool field_is_one_of(const ProtobufCFieldDescriptor *field) {
    return field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF;
}

bool field_takes(const ProtobufCFieldDescriptor *field, const char *type) {
    if (field_is_repeated(field) && *type++ != 'a')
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

    /* Before it stands the name of the enum, with a '_' between its words and at its end. */
    for (const char *c = type->short_name; *c; c++)
        name += 1 + (c > type->short_name && isupper((unsigned char)*c));
    snprintf(ret, ENUM_WORD_MAX, "%s", name + 1);
    for (char *c = ret; *c; c++)
        *c = *c == '_' ? '-' : (char)tolower((unsigned char)*c);
}

/* Appends ", " where something stands before, and the text. */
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

        if (allowed && !is_among(field->name, allowed))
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
