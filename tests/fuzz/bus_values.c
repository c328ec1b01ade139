#include "bus_values.h"

#include <sys/socket.h>

#include "proto/dbus/fields.h"
#include "proto/dbus/text.h"

enum { DEPTH_MAX = 56, UNUSUAL_FROM = 240 };

/* Where a value goes, and what the schema expects there. */
struct slot {
    sd_bus_message *message;
    struct input *input;
    const ProtobufCMessageDescriptor *type;
    const ProtobufCFieldDescriptor *field; /* may be NULL */
    unsigned depth;
};

static const char *append_value(struct slot slot, const char *signature);

sd_bus_message *bus_values_new_message(void) {
    static sd_bus *bus;
    sd_bus_message *message;
    int ends[2];

    if (!bus)
        check(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0 && sd_bus_new(&bus) >= 0 &&
              sd_bus_set_fd(bus, ends[0], ends[0]) >= 0 && sd_bus_start(bus) >= 0);
    check(sd_bus_message_new_signal(bus, &message, "/", "a.b", "C") >= 0);
    return message;
}

static bool is_unusual(struct slot slot) {
    return take_byte(slot.input) >= UNUSUAL_FROM;
}

static struct slot slot_of(struct slot slot, const ProtobufCFieldDescriptor *field) {
    slot.field = field;
    if (field->type == PROTOBUF_C_TYPE_MESSAGE)
        slot.type = field->descriptor;
    return slot;
}

static const char *skip_type(const char *signature) {
    signature += strspn(signature, "a");
    if (*signature != '(' && *signature != '{')
        return signature + 1;
    for (signature++; *signature != ')' && *signature != '}';)
        signature = skip_type(signature);
    return signature + 1;
}

/* Appends a string: normally `usual`, but sometimes text from the input. If `usual` is NULL, the
 * text always comes from the input. */
static void append_text(struct slot slot, const char *usual) {
    _cleanup_free_ char *text = NULL;

    if (!usual || is_unusual(slot))
        text = take_text(slot.input, take_byte(slot.input) % (usual ? 256 : 16));
    check(text_append_clean(slot.message, text ?: usual) >= 0);
}

static void append_basic(struct slot slot, char type) {
    const ProtobufCEnumDescriptor *words;
    char word[ENUM_WORD_MAX];

    if (type == SD_BUS_TYPE_OBJECT_PATH) {
        check(sd_bus_message_append_basic(slot.message, type, "/") >= 0);
    } else if (type != SD_BUS_TYPE_STRING) {
        uint64_t number = take_number(slot.input, type != 'y' && is_unusual(slot) ? 8 : 1);

        check(sd_bus_message_append_basic(slot.message, type, &number) >= 0);
    } else if (slot.field && slot.field->type == PROTOBUF_C_TYPE_ENUM) {
        words = slot.field->descriptor;
        enum_word(words, take_byte(slot.input) % words->n_values, word);
        append_text(slot, word);
    } else {
        append_text(slot, NULL);
    }
}

/* Appends the name of a field, and returns the slot of its value. */
static struct slot append_name(struct slot slot) {
    char extra[EXTRA_ENTRY_MAX];

    if (slot.type->n_fields == 0 || is_unusual(slot))
        slot.type = &raftkv__v1__request__descriptor; /* it has the options of a session */
    slot = slot_of(slot, &slot.type->fields[take_byte(slot.input) % slot.type->n_fields]);
    if (field_is_item(slot.field) && take_byte(slot.input) % 2) {
        extra_entry_name(slot.field, take_byte(slot.input) % ITEM_EXTRAS, extra);
        append_text(slot, extra);
        slot.field = NULL;
    } else {
        append_text(slot, slot.field->name);
    }
    return slot;
}

static char *choose_variant(struct slot slot) {
    static const char *const types[] = {"t", "at", "s",  "ay",    "b",      "y",
                                        "n", "q",  "i",  "u",     "x",      "d",
                                        "v", "as", "ai", "a{sv}", "aa{sv}", "(ttttttt)"};

    if (slot.depth >= DEPTH_MAX)
        return xstrdup("t");
    if (!slot.field || is_unusual(slot))
        return xstrdup(types[take_byte(slot.input) % (sizeof types / sizeof *types)]);
    return xasprintf("%s%s", field_is_array(slot.field) ? "a" : "", field_type(slot.field));
}

static void append_members(struct slot slot, const char *signature, const char *const *fields) {
    const ProtobufCFieldDescriptor *parent;

    while (*signature && fields && *fields)
        signature =
            append_value(slot_of(slot, field_at_path(slot.type, *fields++, &parent)), signature);
    while (*signature)
        signature = append_value(slot, signature);
}

static void append_container(struct slot slot, char kind, const char *contents) {
    bool is_status = slot.type == member_status_tuple.message;
    const struct tuple *tuple = is_status ? &member_status_tuple : tuple_of(slot.type);

    check(sd_bus_message_open_container(slot.message, kind, contents) >= 0);
    slot.depth++;
    if (kind == SD_BUS_TYPE_ARRAY) {
        while (take_byte(slot.input) % 3 != 0)
            append_value(slot, contents);
    } else if (kind == SD_BUS_TYPE_DICT_ENTRY || strcmp(contents, "sa{sv}") == 0) {
        append_value(append_name(slot), contents + 1);
    } else {
        append_members(slot, contents, tuple && kind == SD_BUS_TYPE_STRUCT ? tuple->fields : NULL);
    }
    check(sd_bus_message_close_container(slot.message) >= 0);
}

/* Appends a value of the first type in `signature`, and returns the rest of the signature. */
static const char *append_value(struct slot slot, const char *signature) {
    const char *rest = skip_type(signature);
    _cleanup_free_ char *contents = NULL;
    char kind = *signature;

    if (kind == SD_BUS_TYPE_VARIANT) {
        contents = choose_variant(slot);
    } else if (kind == SD_BUS_TYPE_ARRAY) {
        contents = xasprintf("%.*s", (int)(rest - signature - 1), signature + 1);
    } else if (kind == '(' || kind == '{') {
        contents = xasprintf("%.*s", (int)(rest - signature - 2), signature + 1);
        kind = kind == '(' ? SD_BUS_TYPE_STRUCT : SD_BUS_TYPE_DICT_ENTRY;
    }
    if (contents)
        append_container(slot, kind, contents);
    else
        append_basic(slot, kind);
    return rest;
}

void bus_values_append(sd_bus_message *message, struct input *input, const char *signature,
                       const ProtobufCMessageDescriptor *type, const char *const *fields) {
    append_members((struct slot){.message = message, .input = input, .type = type}, signature,
                   fields);
}
