#include "client/output/json.h"

#include <inttypes.h>

#include "base/escape.h"
#include "base/memory.h"
#include "base/moment.h"
#include "base/utf8.h"
#include "client/output/text.h"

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

void json_add_bytes(struct json_object *object, const char *name, const char *base64_name,
                    const ProtobufCBinaryData *bytes) {
    _cleanup_free_ char *encoded = NULL;

    if (utf8_is_text(bytes->data, bytes->len)) {
        const char *text = bytes->len > 0 ? (const char *)bytes->data : "";

        json_object_object_add(object, name, json_object_new_string_len(text, (int)bytes->len));
        return;
    }
    encoded = text_base64(bytes->data, bytes->len);
    json_add_string(object, base64_name, encoded);
}

struct json_object *json_names(char *const *names, size_t count) {
    struct json_object *list = json_object_new_array();

    for (size_t i = 0; i < count; i++)
        json_object_array_add(list, json_object_new_string(names[i]));
    return list;
}

struct json_object *json_item(const Raftkv__V1__KeyValue *item, bool with_value) {
    struct json_object *object = json_object_new_object();

    json_add_bytes(object, "key", "key_base64", &item->key);
    if (with_value)
        json_add_bytes(object, "value", "value_base64", &item->value);
    json_add_number(object, "create_revision", item->create_revision);
    json_add_number(object, "modify_revision", item->modify_revision);
    json_add_number(object, "version", item->version);
    if (item->lease > 0)
        json_add_number(object, "lease", item->lease);
    return object;
}

/* json-c escapes only C0. Other control characters and invalid UTF-8 can occur only in strings. */
static void print_escaped(FILE *file, const char *json) {
    const uint8_t *start = (const uint8_t *)json, *at = start, *end = start + strlen(json);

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
    json_add_bytes(object, "key", "key_base64", &item->key);
    if (is_put && !keys_only)
        json_add_bytes(object, "value", "value_base64", &item->value);
    if (is_put) {
        json_add_number(object, "create_revision", item->create_revision);
        json_add_number(object, "version", item->version);
    }
    if (is_put && item->lease > 0)
        json_add_number(object, "lease", item->lease);
    if (event->ended_lease > 0)
        json_add_number(object, "ended_lease", event->ended_lease);
    if (event->time > 0)
        json_add_string(object, "time", moment_format_utc((int64_t)event->time).text);
    return object;
}
