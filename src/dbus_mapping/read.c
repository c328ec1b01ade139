/* From D-Bus into messages. */
#include <errno.h>
#include <string.h>

#include "base/limits.h"
#include "base/memory.h"
#include "dbus_mapping/mapping.h"
#include "dbus_mapping/fields.h"
#include "proto/requests.h"

/* Each level of a reply takes five containers, and the bus disconnects a sender above 64. */
enum { TRANSACTION_LEVELS_MAX = 10 };

/* What the entries of a dictionary are read into. */
struct target {
    ProtobufCMessage *message;
    const char *const *allowed; /* fields; NULL: all */
    uint64_t seen;              /* fields */
    struct target *next;        /* another one, for names that this one does not have; NULL: none */
};

struct reader {
    sd_bus_message *message;
    /* Where what is wrong is told. NULL: what is not known comes from a newer node, and is passed
     * over. */
    struct failure *failure;
    size_t *parts;    /* of a request: the messages in all its arrays, which may be nested */
    unsigned nesting; /* of transactions */
};

static int read_dictionary(const struct reader *reader, const char *where, ProtobufCMessage *ret);

/* ---- single values ---- */

static int read_bytes(sd_bus_message *message, ProtobufCBinaryData *ret) {
    const void *data = NULL;
    const char *text;
    size_t size = 0;
    char type;
    int r = sd_bus_message_peek_type(message, &type, NULL);

    if (r < 0)
        return r;
    if (type == SD_BUS_TYPE_STRING) {
        r = sd_bus_message_read_basic(message, SD_BUS_TYPE_STRING, &text);
        if (r < 0)
            return r;
        data = text;
        size = strlen(text);
    } else {
        r = sd_bus_message_read_array(message, SD_BUS_TYPE_BYTE, &data, &size);
        if (r < 0)
            return r;
    }
    if (size > 0)
        *ret = (ProtobufCBinaryData){.data = xmemdup(data, size), .len = size};
    return 0;
}

static int read_word(const struct reader *reader, const ProtobufCFieldDescriptor *field, int *ret) {
    const ProtobufCEnumDescriptor *type = field->descriptor;
    _cleanup_free_ char *known = NULL;
    const char *text;
    int r = sd_bus_message_read_basic(reader->message, SD_BUS_TYPE_STRING, &text);

    if (r < 0)
        return r;
    for (unsigned i = 0; i < type->n_values; i++) {
        char word[ENUM_WORD_MAX];

        enum_word(type, i, word);
        if (strcmp(word, text) != 0)
            continue;
        *ret = type->values[i].value;
        return 0;
    }
    known = words_describe(type);
    return failure_set(reader->failure, ERROR_INVALID_ARGUMENT,
                       "Unknown %s \"%.50s\". Valid values: %s.", field->name, text, known);
}

static int read_item(sd_bus_message *message, Raftkv__V1__KeyValue *item) {
    int r = sd_bus_message_enter_container(message, SD_BUS_TYPE_STRUCT, ITEM_TYPES);

    if (r >= 0)
        r = read_bytes(message, &item->key);
    if (r >= 0)
        r = read_bytes(message, &item->value);
    if (r >= 0)
        r = sd_bus_message_read(message, "ttt", &item->create_revision, &item->modify_revision,
                                &item->version);
    if (r >= 0)
        r = sd_bus_message_exit_container(message);
    return r < 0 ? r : 0;
}

static ProtobufCMessage *message_new(const ProtobufCMessageDescriptor *type) {
    ProtobufCMessage *message = xmalloc(type->sizeof_message);

    protobuf_c_message_init(type, message);
    return message;
}

/* Which one, and its fields. */
static int read_choice(const struct reader *reader, const char *where, ProtobufCMessage *ret) {
    struct reader inner = *reader;
    const ProtobufCFieldDescriptor *field;
    const char *name;
    ProtobufCMessage *chosen;
    int r = sd_bus_message_enter_container(reader->message, SD_BUS_TYPE_STRUCT, "sa{sv}");

    if (r >= 0)
        r = sd_bus_message_read_basic(reader->message, SD_BUS_TYPE_STRING, &name);
    if (r < 0)
        return r;
    field = field_find(ret->descriptor, name, NULL);
    if (!field) {
        _cleanup_free_ char *known = fields_describe(ret->descriptor, NULL);

        return failure_set(reader->failure, ERROR_INVALID_ARGUMENT,
                           "Unknown entry in %s: \"%.50s\". Valid entries: %s.", where, name,
                           known);
    }
    if (field->descriptor == &raftkv__v1__transaction_request__descriptor &&
        ++inner.nesting == TRANSACTION_LEVELS_MAX)
        return failure_set(
            reader->failure, ERROR_INVALID_ARGUMENT,
            "The transaction is nested too deeply; the limit over D-Bus is %d levels.",
            TRANSACTION_LEVELS_MAX);
    chosen = message_new(field->descriptor);
    *field_case(field, ret) = (int)field->id;
    *(ProtobufCMessage **)field_value(field, ret) = chosen;
    r = read_dictionary(&inner, field->name, chosen);
    return r != 0 ? r : sd_bus_message_exit_container(reader->message) < 0 ? -EBADMSG : 0;
}

static int read_message(const struct reader *reader, const ProtobufCFieldDescriptor *field,
                        ProtobufCMessage **ret) {
    *ret = message_new(field->descriptor);
    if (message_is_item(field->descriptor))
        return read_item(reader->message, (Raftkv__V1__KeyValue *)*ret);
    if (message_is_choice(field->descriptor))
        return read_choice(reader, field->name, *ret);
    return read_dictionary(reader, field->name, *ret);
}

int dictionary_read_text(sd_bus_message *message, char **ret) {
    const char *text;
    int r = sd_bus_message_read_basic(message, SD_BUS_TYPE_STRING, &text);

    if (r < 0)
        return r;
    *ret = xstrdup(text);
    return 0;
}

static int read_value(const struct reader *reader, const ProtobufCFieldDescriptor *field,
                      void *ret) {
    int r;

    switch (field->type) {
    case PROTOBUF_C_TYPE_BYTES:
        return read_bytes(reader->message, ret);
    case PROTOBUF_C_TYPE_MESSAGE:
        return read_message(reader, field, ret);
    case PROTOBUF_C_TYPE_ENUM:
        return read_word(reader, field, ret);
    case PROTOBUF_C_TYPE_STRING:
        return dictionary_read_text(reader->message, ret);
    default:
        r = sd_bus_message_read_basic(reader->message, *field_type(field), ret);
        return r < 0 ? r : 0;
    }
}

/* ---- fields ---- */

static int read_array(const struct reader *reader, const ProtobufCFieldDescriptor *field,
                      ProtobufCMessage *message) {
    size_t *count = field_count(field, message), size = field_size(field), capacity = 0;
    uint8_t **values = field_value(field, message);
    /* No request has more, and empty ones take more room here than on the bus. */
    size_t most =
        field->type == PROTOBUF_C_TYPE_UINT64 ? LEASES_RENEWED_MAX : OPERATIONS_OF_TRANSACTION_MAX;
    const char *contents;
    int r = sd_bus_message_peek_type(reader->message, NULL, &contents);

    if (r >= 0)
        r = sd_bus_message_enter_container(reader->message, SD_BUS_TYPE_ARRAY, contents);
    if (r < 0)
        return r;
    while ((r = sd_bus_message_at_end(reader->message, false)) == 0) {
        if (reader->failure && *count == most)
            return failure_set(reader->failure, ERROR_INVALID_ARGUMENT,
                               "Too many %s; the limit is %zu.", field->name, most);
        if (reader->parts && field->type == PROTOBUF_C_TYPE_MESSAGE &&
            ++*reader->parts > TRANSACTION_PARTS_MAX)
            return failure_set(
                reader->failure, ERROR_INVALID_ARGUMENT,
                "Too many comparisons and operations on all levels; the limit is %d.",
                TRANSACTION_PARTS_MAX);
        if (*count == capacity) {
            capacity = capacity > 0 ? 2 * capacity : 8;
            *values = xrealloc(*values, capacity * size);
        }
        memset(*values + *count * size, 0, size);
        r = read_value(reader, field, *values + (*count)++ * size);
        if (r != 0)
            return r;
    }
    return r < 0 ? r : sd_bus_message_exit_container(reader->message) < 0 ? -EBADMSG : 0;
}

static int read_field(const struct reader *reader, const ProtobufCFieldDescriptor *field,
                      ProtobufCMessage *message) {
    if (field_is_repeated(field))
        return read_array(reader, field, message);
    if (field_is_one_of(field))
        *field_case(field, message) = (int)field->id;
    return read_value(reader, field, field_value(field, message));
}

/* ---- dictionaries ---- */

static int refuse_name(const struct reader *reader, const char *where, const char *name,
                       const struct target *first) {
    const struct target *second = first->next;
    _cleanup_free_ char *known = fields_describe(first->message->descriptor, first->allowed);
    _cleanup_free_ char *others =
        second ? fields_describe(second->message->descriptor, second->allowed) : xstrdup("");

    return failure_set(reader->failure, ERROR_INVALID_ARGUMENT,
                       "%s does not accept \"%.50s\". Valid names: %s%s%s.", where, name,
                       *known || *others ? known : "none", *known && *others ? ", " : "", others);
}

/* Whether a variant with this type can be read into the field now. */
static int check_entry(const struct reader *reader, const char *where,
                       const ProtobufCFieldDescriptor *field, const char *type,
                       struct target *target) {
    const ProtobufCMessageDescriptor *descriptor = target->message->descriptor;
    uint64_t bit = UINT64_C(1) << (field - descriptor->fields);

    if (!field_takes(field, type)) {
        const char *const only[] = {field->name, NULL};
        _cleanup_free_ char *right = fields_describe(descriptor, only);

        return failure_set(reader->failure, ERROR_INVALID_ARGUMENT,
                           "%s takes %s, but it was given the type %.50s.", where, right, type);
    }
    if (target->seen & bit)
        return failure_set(reader->failure, ERROR_INVALID_ARGUMENT, "%s was given %s twice.", where,
                           field->name);
    if (field_is_one_of(field) && *field_case(field, target->message) != 0)
        return failure_set(
            reader->failure, ERROR_INVALID_ARGUMENT,
            "%s was given %s together with one of its alternatives; only one is allowed.", where,
            field->name);
    target->seen |= bit;
    return 0;
}

/* Leases or value sizes of the items that the field has already; what does not fit them is passed
 * over. */
static int read_extra(sd_bus_message *message, unsigned extra,
                      const ProtobufCFieldDescriptor *field, const char *type,
                      const ProtobufCMessage *from) {
    bool repeated = field_is_repeated(field);
    Raftkv__V1__KeyValue *const *items = field_value(field, from);
    size_t count = repeated ? *field_count(field, from) : *items != NULL, size;
    const void *numbers;
    int r;

    if (strcmp(type, repeated ? "at" : "t") != 0 || count == 0)
        return sd_bus_message_skip(message, "v");
    if (!repeated)
        return sd_bus_message_read(message, "v", "t", item_extra(&items[0]->base, extra));
    r = sd_bus_message_enter_container(message, SD_BUS_TYPE_VARIANT, type);
    if (r >= 0)
        r = sd_bus_message_read_array(message, SD_BUS_TYPE_UINT64, &numbers, &size);
    if (r < 0)
        return r;
    items = *(Raftkv__V1__KeyValue *const *const *)items;
    for (size_t i = 0; i < count && i < size / sizeof(uint64_t); i++)
        *item_extra(&items[i]->base, extra) = ((const uint64_t *)numbers)[i];
    return sd_bus_message_exit_container(message);
}

static int pass_over(sd_bus_message *message, const char *name, const char *type,
                     const struct target *target) {
    unsigned extra = 0;
    const ProtobufCFieldDescriptor *items =
        field_find_by_extra_entry(target->message->descriptor, name, &extra);
    int r = items ? read_extra(message, extra, items, type, target->message)
                  : sd_bus_message_skip(message, "v");

    return r < 0 ? r : 0;
}

static int read_entry(const struct reader *reader, const char *where, struct target *first) {
    sd_bus_message *message = reader->message;
    const ProtobufCFieldDescriptor *field = NULL;
    struct target *target = first;
    const char *name, *type;
    int r = sd_bus_message_read_basic(message, SD_BUS_TYPE_STRING, &name);

    if (r >= 0)
        r = sd_bus_message_peek_type(message, NULL, &type);
    if (r < 0)
        return r;
    while (!(field = field_find(target->message->descriptor, name, target->allowed)) &&
           target->next)
        target = target->next;
    if (!field && reader->failure)
        return refuse_name(reader, where, name, first);
    if (!field)
        return pass_over(message, name, type, first);
    r = check_entry(reader, where, field, type, target);
    if (r != 0)
        return reader->failure ? r : pass_over(message, name, type, first);
    r = sd_bus_message_enter_container(message, SD_BUS_TYPE_VARIANT, type);
    if (r < 0)
        return r;
    r = read_field(reader, field, target->message);
    return r != 0 ? r : sd_bus_message_exit_container(message) < 0 ? -EBADMSG : 0;
}

/* `where`: what the entries belong to, for messages about them. */
static int read_entries(const struct reader *reader, const char *where, struct target *target) {
    sd_bus_message *message = reader->message;
    int r = sd_bus_message_enter_container(message, SD_BUS_TYPE_ARRAY, "{sv}");

    if (r < 0)
        return r;
    while ((r = sd_bus_message_enter_container(message, SD_BUS_TYPE_DICT_ENTRY, "sv")) > 0) {
        r = read_entry(reader, where, target);
        if (r != 0)
            return r;
        r = sd_bus_message_exit_container(message);
        if (r < 0)
            return r;
    }
    return r < 0 ? r : sd_bus_message_exit_container(message) < 0 ? -EBADMSG : 0;
}

static int read_dictionary(const struct reader *reader, const char *where, ProtobufCMessage *ret) {
    return read_entries(reader, where, &(struct target){.message = ret});
}

/* ---- requests and responses ---- */

static int read_argument(const struct reader *reader, const ProtobufCFieldDescriptor *field,
                         const char *where, ProtobufCMessage *body) {
    const char *type;
    int r;

    if (field->type != PROTOBUF_C_TYPE_BYTES)
        return read_field(reader, field, body);
    r = sd_bus_message_peek_type(reader->message, NULL, &type);
    if (r < 0)
        return r;
    if (!field_takes(field, type))
        return failure_set(
            reader->failure, ERROR_INVALID_ARGUMENT,
            "The %s of %s must be a string or an array of bytes (s or ay), not the type %.50s.",
            field->name, where, type);
    r = sd_bus_message_enter_container(reader->message, SD_BUS_TYPE_VARIANT, type);
    if (r >= 0)
        r = read_field(reader, field, body);
    return r != 0 ? r : sd_bus_message_exit_container(reader->message) < 0 ? -EBADMSG : 0;
}

/* Gives a request or response an empty body of the method's kind. The bodies of all kinds are
 * pointers at one place. */
static ProtobufCMessage *set_body(ProtobufCMessage *message,
                                  const struct dictionary_method *method) {
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field(message->descriptor, method->body);
    ProtobufCMessage *body = message_new(field->descriptor);

    *field_case(field, message) = method->body;
    *(ProtobufCMessage **)field_value(field, message) = body;
    return body;
}

int dictionary_read_request(sd_bus_message *message, const struct dictionary_method *method,
                            Raftkv__V1__Request *request, struct failure *failure) {
    const struct reader reader = {.message = message, .failure = failure, .parts = &(size_t){0}};
    ProtobufCMessage *body = set_body(&request->base, method);
    struct target session = {.message = &request->base, .allowed = session_options};
    struct target options = {.message = body, .allowed = method->options};

    if (request_kind(method->body)->flags & REQUEST_SESSION)
        options.next = &session;
    for (const char *const *name = method->arguments; *name; name++) {
        int r =
            read_argument(&reader, field_find(body->descriptor, *name, NULL), method->name, body);

        if (r != 0)
            return r;
    }
    return read_entries(&reader, method->name, &options);
}

int dictionary_read_response(sd_bus_message *message, const struct dictionary_method *method,
                             Raftkv__V1__Response *response) {
    const struct reader reader = {.message = message};
    int r = read_dictionary(&reader, method->name, set_body(&response->base, method));

    return r > 0 ? -EBADMSG : r;
}

int dictionary_read_changes(sd_bus_message *signal, Raftkv__V1__WatchResponse *ret) {
    const struct reader reader = {.message = signal};
    int r = 0;

    for (const char *const *name = changes_arguments; r == 0 && *name; name++)
        r = read_field(&reader, field_find(ret->base.descriptor, *name, NULL), &ret->base);
    return r > 0 ? -EBADMSG : r;
}
