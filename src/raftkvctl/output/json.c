#include "raftkvctl/output/json.h"

#include <inttypes.h>
#include <json-c/printbuf.h>
#include <stdarg.h>

#include "base/ascii.h"
#include "base/check.h"
#include "base/escape.h"
#include "base/memory.h"
#include "base/moment.h"
#include "base/utf8.h"
#include "raftkvctl/output/text.h"

void json_add_number(struct json_object *object, const char *name, uint64_t number) {
    json_object_object_add(object, name, json_object_new_uint64(number));
}

void json_add_boolean(struct json_object *object, const char *name, bool value) {
    json_object_object_add(object, name, json_object_new_boolean(value));
}

void json_add_string(struct json_object *object, const char *name, const char *text) {
    json_object_object_add(object, name, json_object_new_string(text));
}

void json_add_id(struct json_object *object, const char *name, uint64_t id) {
    char text[17];

    snprintf(text, sizeof text, "%016" PRIx64, id);
    json_add_string(object, name, text);
}

/* Writes a string without NUL as json-c would, but several times as fast. */
static int serialize_text(struct json_object *string, struct printbuf *to, int, int) {
    static const char with_letter[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt";
    static const char escaped[] =
        "\"\\\1\2\3\4\5\6\7\10\11\12\13\14\15\16\17\20\21\22\23\24\25\26\27"
        "\30\31\32\33\34\35\36\37";
    const char *at = json_object_get_string(string);

    check(printbuf_strappend(to, "\"") >= 0);
    for (;; at++) {
        size_t size = strcspn(at, escaped);
        const char *found;

        check(printbuf_memappend(to, at, (int)size) >= 0);
        at += size;
        if (*at == 0)
            return printbuf_strappend(to, "\"");
        found = strchr(with_letter, *at);
        check((found ? printbuf_memappend(to, (char[]){'\\', letters[found - with_letter]}, 2)
                     : sprintbuf(to, "\\u%04x", *at)) >= 0);
    }
}

static void add_text(struct json_object *object, const char *name, const char *text, size_t size) {
    struct json_object *string = json_object_new_string_len(size > 0 ? text : "", (int)size);

    json_object_set_serializer(string, serialize_text, NULL, NULL);
    json_object_object_add(object, name, string);
}

void json_add_bytes(struct json_object *object, const char *name,
                    const ProtobufCBinaryData *bytes) {
    _cleanup_free_ char *encoded = NULL, *base64_name = NULL;

    if (utf8_is_text(bytes->data, bytes->len)) {
        add_text(object, name, (const char *)bytes->data, bytes->len);
        return;
    }
    base64_name = xasprintf("%s_base64", name);
    encoded = text_base64(bytes->data, bytes->len);
    add_text(object, base64_name, encoded, strlen(encoded));
}

struct json_object *json_add_array(struct json_object *object, const char *name) {
    struct json_object *array = json_object_new_array();

    json_object_object_add(object, name, array);
    return array;
}

static void copy_field(struct json_object *object, const ProtobufCMessage *message,
                       const ProtobufCFieldDescriptor *field) {
    void *value = field_value(field, message);

    if (field_is_repeated(field)) {
        struct json_object *array = json_add_array(object, field->name);
        char **strings = *(char ***)value;

        check(field->type == PROTOBUF_C_TYPE_STRING);
        for (size_t i = 0; i < *field_count(field, message); i++)
            json_object_array_add(array, json_object_new_string(strings[i]));
    } else if (field->type == PROTOBUF_C_TYPE_STRING) {
        json_add_string(object, field->name, *(char **)value);
    } else if (field->type == PROTOBUF_C_TYPE_BYTES) {
        json_add_bytes(object, field->name, value);
    } else if (field->type == PROTOBUF_C_TYPE_BOOL) {
        json_add_boolean(object, field->name, *(protobuf_c_boolean *)value);
    } else if (field->type == PROTOBUF_C_TYPE_UINT32) {
        json_add_number(object, field->name, *(uint32_t *)value);
    } else {
        check(field->type == PROTOBUF_C_TYPE_UINT64);
        json_add_number(object, field->name, *(uint64_t *)value);
    }
}

struct json_object *json_copy_fields(struct json_object *object, const ProtobufCMessage *message,
                                     const char *const *names) {
    for (; *names; names++) {
        const ProtobufCFieldDescriptor *field = field_find(message->descriptor, *names, NULL);

        check(field);
        copy_field(object, message, field);
    }
    return object;
}

struct json_object *json_item(const Raftkv__V1__KeyValue *item, bool with_value) {
    struct json_object *object = json_from_fields(item, "key");

    if (with_value)
        json_add_fields(object, item, "value");
    json_add_fields(object, item, "create_revision", "modify_revision", "version");
    if (item->lease > 0)
        json_add_fields(object, item, "lease");
    return object;
}

/* Prints JSON text, and escapes what json-c leaves alone: control characters from 0x7f on, and
 * invalid UTF-8. Both can occur only in strings, so the text need not be parsed. */
static void print_escaped(FILE *file, const char *json) {
    const uint8_t *start = (const uint8_t *)json, *at = start, *end = start + strlen(json);

    while (ascii_run_within(at, (size_t)(end - at), 0, '~', 0))
        at += ASCII_RUN;
    while (at < end) {
        uint32_t character = *at;
        size_t length = *at < 0x80 ? 1 : utf8_decode(at, (size_t)(end - at), &character);

        if (length > 0 && (character < 0x7f || !escape_is_control(character))) {
            at += length;
            continue;
        }
        fwrite(start, 1, (size_t)(at - start), file);
        fprintf(file, "\\u%04" PRIx32, length > 0 ? character : 0xfffd);
        at += length > 0 ? length : 1;
        start = at;
    }
    fwrite(start, 1, (size_t)(end - start), file);
}

void json_print_part(const struct output *output, struct json_object *object) {
    int flags = JSON_C_TO_STRING_SPACED | JSON_C_TO_STRING_NOSLASHESCAPE;

    print_escaped(output->file, json_object_to_json_string_ext(object, flags));
    json_object_put(object);
}

void json_print(const struct output *output, struct json_object *object) {
    json_print_part(output, object);
    fputc('\n', output->file);
}

void json_print_or_text(const struct output *output, struct json_object *object, const char *format,
                        ...) {
    va_list arguments;

    if (output->json) {
        json_print(output, object);
        return;
    }
    json_object_put(object);
    va_start(arguments, format);
    vfprintf(output->file, format, arguments);
    va_end(arguments);
}

void json_array_print(const struct output *output, struct json_array *array, const char *name,
                      struct json_object *element) {
    if (!array->begun)
        fprintf(output->file, "{ \"%s\": [", name);
    array->begun = true;
    if (!element)
        return;
    fputs(array->has_elements ? ", " : " ", output->file);
    array->has_elements = true;
    json_print_part(output, element);
}

struct json_object *json_event(const Raftkv__V1__Event *event, bool keys_only) {
    const Raftkv__V1__KeyValue *item = event->item;
    bool is_put = event->kind == RAFTKV__V1__EVENT_KIND__EVENT_KIND_PUT;
    struct json_object *object = json_object_new_object();

    json_add_string(object, "event", is_put ? "put" : "delete");
    json_add_number(object, "revision", item->modify_revision);
    json_add_fields(object, item, "key");
    if (is_put && !keys_only)
        json_add_fields(object, item, "value");
    if (is_put)
        json_add_fields(object, item, "create_revision", "version");
    if (is_put && item->lease > 0)
        json_add_fields(object, item, "lease");
    if (event->ended_lease > 0)
        json_add_fields(object, event, "ended_lease");
    if (event->time > 0)
        json_add_string(object, "time", moment_format_utc((int64_t)event->time).text);
    return object;
}
