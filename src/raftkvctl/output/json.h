/* Helpers for raftkvctl's JSON output, which output.h describes. */
#pragma once

#include <json-c/json.h>
#include <stdint.h>

#include "proto/dbus/fields.h"
#include "raftkvctl/output/output.h"

void json_add_number(struct json_object *object, const char *name, uint64_t number);
void json_add_boolean(struct json_object *object, const char *name, bool value);
void json_add_string(struct json_object *object, const char *name, const char *text);
/* Adds an id as a string of 16 hexadecimal digits. */
void json_add_id(struct json_object *object, const char *name, uint64_t id);
/* Adds the bytes as a string if they are text, otherwise as base64 under NAME_base64. */
void json_add_bytes(struct json_object *object, const char *name, const ProtobufCBinaryData *bytes);
/* Adds an empty array, and returns it. */
struct json_object *json_add_array(struct json_object *object, const char *name);

/*
 * Copies the named fields of a protobuf message into a JSON object, in the given order, and returns
 * the object. Each field must be an unsigned number, a boolean, bytes, or one or more strings.
 */
#define json_add_fields(object, message, ...) \
    json_copy_fields(object, &(message)->base, NAMES(__VA_ARGS__))
#define json_from_fields(message, ...) \
    json_add_fields(json_object_new_object(), message, __VA_ARGS__)
struct json_object *json_copy_fields(struct json_object *object, const ProtobufCMessage *message,
                                     const char *const *names);

struct json_object *json_item(const Raftkv__V1__KeyValue *item, bool with_value);
struct json_object *json_event(const Raftkv__V1__Event *event, bool keys_only);

/* Prints the object as a whole JSON document on its own line, and frees it. */
void json_print(const struct output *output, struct json_object *object);
/* Prints the object as a part of a larger JSON document, and frees it. */
void json_print_part(const struct output *output, struct json_object *object);
/* Prints the object for --output=json, and otherwise the formatted text. Frees the object. */
void json_print_or_text(const struct output *output, struct json_object *object, const char *format,
                        ...) __attribute__((format(printf, 3, 4)));

/* Prints and frees the next element of a long array, so that the whole array need not be in memory.
 * The array is the first member of its JSON document, and the first call also prints the start of
 * that document. To print only the start, pass NULL as `element`. After the last element, the
 * caller prints the rest of the document, starting with " ]". */
void json_array_print(const struct output *output, struct json_array *array, const char *name,
                      struct json_object *element);
