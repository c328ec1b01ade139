/* Converts D-Bus values to protobuf messages. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/limits.h"
#include "base/memory.h"
#include "proto/dbus/mapping.h"
#include "proto/dbus/fields.h"
#include "proto/dbus/irregular.h"
#include "proto/requests.h"

/* The deepest nesting of transactions. Each level of a reply takes five D-Bus containers, and the
 * bus disconnects a sender that nests more than 64. */
enum { TRANSACTION_LEVELS_MAX = 10 };

/* The message that receives the entries of a dictionary. */
struct target {
    ProtobufCMessage *message;
    const char *const *allowed; /* names of fields, or NULL for all */
    uint64_t seen;              /* one bit for each field */
    /* Gets the entries that are not fields of this message; may be NULL. */
    struct target *next;
};

struct reader {
    sd_bus_message *message;
    /* Set only when reading a request. If it is NULL, unknown entries are skipped, because a newer
     * node may have sent them. */
    struct failure *failure;
    size_t *parts;    /* counts the messages in all arrays of a request, including nested ones */
    unsigned nesting; /* of transactions */
    bool limited;     /* arrays have at most LIST_ITEMS_MAX elements */
    bool status_is_tuple;
};

static int read_field(const struct reader *reader, const ProtobufCFieldDescriptor *field,
                      ProtobufCMessage *message);
static int read_dictionary(const struct reader *reader, const char *where, ProtobufCMessage *ret);

/* ---- single values ---- */

/* sd_bus_message_read_array() refuses a message in the other byte order, even for bytes. */
static int read_bytes_singly(sd_bus_message *message, ProtobufCBinaryData *ret) {
    _cleanup_(buffer_deinit) struct buffer bytes = BUFFER_NULL;
    int r = sd_bus_message_enter_container(message, SD_BUS_TYPE_ARRAY, "y");
    uint8_t byte;

    while (r > 0 && (r = sd_bus_message_read_basic(message, SD_BUS_TYPE_BYTE, &byte)) > 0)
        buffer_append(&bytes, &byte, 1);
    if (r == 0)
        r = sd_bus_message_exit_container(message);
    if (r < 0)
        return r;
    if (bytes.size > 0)
        *ret = (ProtobufCBinaryData){.data = xmemdup(bytes.data, bytes.size), .len = bytes.size};
    return 0;
}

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
        if (r == -EOPNOTSUPP)
            return read_bytes_singly(message, ret);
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
    if (enum_has_fallback(type))
        return 0;
    known = words_describe(type);
    return failure_set(reader->failure, ERROR_INVALID_ARGUMENT,
                       "Unknown %s \"%.50s\". Valid values: %s.", field->name, text, known);
}

/* Reads the fields one after the other. See field_at_path(). */
static int read_fields(const struct reader *reader, const char *const *paths,
                       ProtobufCMessage *ret) {
    FOREACH_NAME (path, paths) {
        const ProtobufCFieldDescriptor *parent;
        const ProtobufCFieldDescriptor *field = field_at_path(ret->descriptor, *path, &parent);
        ProtobufCMessage **owner = parent ? field_value(parent, ret) : &ret;
        int r;

        if (parent && !*owner)
            *owner = message_new(parent->descriptor);
        r = read_field(reader, field, *owner);
        if (r != 0)
            return r;
    }
    return 0;
}

/* Leaves the current container. Returns 0 on success, since positive results are error codes. */
static int leave(const struct reader *reader) {
    return sd_bus_message_exit_container(reader->message) < 0 ? -EBADMSG : 0;
}

static int read_tuple(const struct reader *reader, const struct tuple *tuple,
                      ProtobufCMessage *ret) {
    int r = sd_bus_message_enter_container(reader->message, SD_BUS_TYPE_STRUCT, tuple->members);

    if (r >= 0)
        r = read_fields(reader, tuple->fields, ret);
    return r != 0 ? r : leave(reader);
}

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
    return r != 0 ? r : leave(reader);
}

static int read_message(const struct reader *reader, const ProtobufCFieldDescriptor *field,
                        ProtobufCMessage **ret) {
    const struct tuple *tuple = tuple_of(field->descriptor);

    if (reader->status_is_tuple && field->descriptor == member_status_tuple.message)
        tuple = &member_status_tuple;
    *ret = message_new(field->descriptor);
    if (tuple)
        return read_tuple(reader, tuple, *ret);
    if (message_is_choice(field->descriptor))
        return read_choice(reader, field->name, *ret);
    return read_dictionary(reader, field->name, *ret);
}

static int read_text(sd_bus_message *message, char **ret) {
    const char *text;
    int r = sd_bus_message_read_basic(message, SD_BUS_TYPE_STRING, &text);

    if (r < 0)
        return r;
    *ret = xstrdup(text);
    return 0;
}

static bool type_is_integer(char type) {
    return type && strchr("ynqiuxt", type);
}

static bool is_integer_for(const ProtobufCFieldDescriptor *field, const char *type) {
    if (field_is_repeated(field) && *type++ != 'a')
        return false;
    return type_is_integer(*type) && type_is_integer(*field_type(field));
}

/* Reads an integer of any D-Bus type, and checks its range. Bindings for languages with a single
 * integer type may send any of the types. */
static int read_integer(const struct reader *reader, const ProtobufCFieldDescriptor *field,
                        void *ret) {
    uint64_t most = field->type == PROTOBUF_C_TYPE_UINT32 ? UINT32_MAX : UINT64_MAX, value;
    union {
        uint64_t t;
        uint32_t u;
        uint16_t q;
        uint8_t y;
    } raw = {0};
    unsigned bits;
    char type = 0;
    int r = sd_bus_message_peek_type(reader->message, &type, NULL);

    if (r < 0)
        return r;
    if (!type_is_integer(type))
        return -ENXIO;
    r = sd_bus_message_read_basic(reader->message, type, &raw);
    if (r < 0)
        return r;
    bits = type == 'y' ? 8 : strchr("nq", type) ? 16 : strchr("iu", type) ? 32 : 64;
    value = bits == 8 ? raw.y : bits == 16 ? raw.q : bits == 32 ? raw.u : raw.t;
    if (value > most || (strchr("nix", type) && value >> (bits - 1)))
        return failure_set(reader->failure, ERROR_INVALID_ARGUMENT,
                           "The value of %s must be between 0 and %" PRIu64 ".", field->name, most);
    /* A message cannot tell 0 from no value, so the key would become permanent. */
    if (value == 0 && field == protobuf_c_message_descriptor_get_field_by_name(
                                   &raftkv__v1__put_request__descriptor, "ttl_ms"))
        return failure_set(reader->failure, ERROR_INVALID_ARGUMENT,
                           "A TTL of 0 ms is out of range; it must be at least 1000 ms.");
    if (most == UINT32_MAX)
        *(uint32_t *)ret = (uint32_t)value;
    else
        *(uint64_t *)ret = value;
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
        return read_text(reader->message, ret);
    default:
        if (reader->failure && type_is_integer(*field_type(field)))
            return read_integer(reader, field, ret);
        r = sd_bus_message_read_basic(reader->message, *field_type(field), ret);
        return r < 0 ? r : 0;
    }
}

/* ---- fields ---- */

static int read_array(const struct reader *reader, const ProtobufCFieldDescriptor *field,
                      ProtobufCMessage *message) {
    size_t *count = field_count(field, message), size = field_size(field), capacity = 0;
    uint8_t **values = field_value(field, message);
    /* Limit the number of elements. No valid request has more, and an empty element takes more
     * memory here than on the bus. */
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
        if (reader->limited && *count == LIST_ITEMS_MAX)
            return -EMSGSIZE;
        if (*count == capacity) {
            capacity = capacity > 0 ? 2 * capacity : 8;
            *values = xrealloc(*values, capacity * size);
        }
        memset(*values + *count * size, 0, size);
        r = read_value(reader, field, *values + (*count)++ * size);
        if (r != 0)
            return r;
    }
    return r < 0 ? r : leave(reader);
}

static int read_optional_tuple(const struct reader *reader, const ProtobufCFieldDescriptor *field,
                               ProtobufCMessage *message) {
    int r = sd_bus_message_enter_container(reader->message, SD_BUS_TYPE_ARRAY, field_type(field));

    if (r >= 0)
        r = sd_bus_message_at_end(reader->message, false)
                ? 0
                : read_message(reader, field, field_value(field, message));
    return r != 0 ? r : leave(reader);
}

static int read_field(const struct reader *reader, const ProtobufCFieldDescriptor *field,
                      ProtobufCMessage *message) {
    if (field_is_optional_tuple(field))
        return read_optional_tuple(reader, field, message);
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

/* Checks that a dictionary entry has the right type, and that neither its field nor another field
 * of the same oneof has already been given. */
static int check_entry(const struct reader *reader, const char *where,
                       const ProtobufCFieldDescriptor *field, const char *type,
                       struct target *target) {
    const ProtobufCMessageDescriptor *descriptor = target->message->descriptor;
    uint64_t bit = UINT64_C(1) << (field - descriptor->fields);

    if (!field_takes(field, type) && !(reader->failure && is_integer_for(field, type))) {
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

/* Reads an extra entry (leases or value sizes) into the items of `field`, which have already been
 * read. Skips the entry if it has the wrong type, or if there are no items. */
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

static int skip_entry(sd_bus_message *message, const char *name, const char *type,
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
        return skip_entry(message, name, type, first);
    r = check_entry(reader, where, field, type, target);
    if (r != 0)
        return reader->failure ? r : skip_entry(message, name, type, first);
    r = sd_bus_message_enter_container(message, SD_BUS_TYPE_VARIANT, type);
    if (r < 0)
        return r;
    r = read_field(reader, field, target->message);
    return r != 0 ? r : leave(reader);
}

/* `where` names the dictionary in error messages. */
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
    return r < 0 ? r : leave(reader);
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
    return r != 0 ? r : leave(reader);
}

/* Gives a request or response an empty body of this kind. */
static ProtobufCMessage *set_body(ProtobufCMessage *message, unsigned kind) {
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field(message->descriptor, kind);
    ProtobufCMessage *body = message_new(field->descriptor);

    *field_case(field, message) = (int)kind;
    *(ProtobufCMessage **)field_value(field, message) = body;
    return body;
}

int mapping_read_request(sd_bus_message *message, const struct mapped_method *method,
                         Raftkv__V1__Request *request, struct failure *failure) {
    const struct reader reader = {.message = message, .failure = failure, .parts = &(size_t){0}};
    ProtobufCMessage *body = set_body(&request->base, method->body);
    struct target session = {.message = &request->base, .allowed = session_options};
    struct target options = {.message = body, .allowed = method->options};

    if (method->flag)
        *(protobuf_c_boolean *)field_value(field_find(body->descriptor, method->flag, NULL), body) =
            true;
    if (!method->options)
        return read_fields(&reader, method->arguments, body);
    if (request_kind(method->body)->flags & REQUEST_SESSION)
        options.next = &session;
    FOREACH_NAME (name, method->arguments) {
        int r =
            read_argument(&reader, field_find(body->descriptor, *name, NULL), method->name, body);

        if (r != 0)
            return r;
    }
    return read_entries(&reader, method->name, &options);
}

int read_statuses(sd_bus_message *reply, Raftkv__V1__Response *response) {
    const struct reader reader = {.message = reply, .limited = true, .status_is_tuple = true};
    int r = read_fields(&reader, NAMES("members"), &response->status->base);

    return r > 0 ? -EBADMSG : r;
}

int mapping_read_response(sd_bus_message *message, const struct mapped_method *method,
                          Raftkv__V1__Response *response) {
    const struct reader reader = {.message = message, .limited = !method->options};
    ProtobufCMessage *body = set_body(&response->base, request_kind(method->body)->answer);
    int r;

    if (method->read)
        return method->read(message, response);
    r = method->options ? read_dictionary(&reader, method->name, body)
                        : read_fields(&reader, method->results, body);
    return r > 0 ? -EBADMSG : r;
}

/* Tries each kind of result in turn, because only the entries' names identify the kind. */
int mapping_read_awaited(sd_bus_message *message, Raftkv__V1__Response *result) {
    const struct reader reader = {.message = message};

    for (const struct awaited_result *kind = awaited_results; kind->fields; kind++) {
        struct target target = {.message = set_body(&result->base, kind->body),
                                .allowed = kind->fields};
        int r = sd_bus_message_rewind(message, true);

        if (r >= 0)
            r = read_entries(&reader, "Await", &target);
        if (r != 0 || target.seen)
            return r > 0 ? -EBADMSG : r;
        protobuf_c_message_free_unpacked(target.message, NULL);
        result->body_case = RAFTKV__V1__RESPONSE__BODY__NOT_SET;
    }
    return -EBADMSG;
}

int mapping_read_changes(sd_bus_message *signal, Raftkv__V1__WatchResponse *ret) {
    int r = read_fields(&(struct reader){.message = signal}, changes_arguments, &ret->base);

    return r > 0 ? -EBADMSG : r;
}
