/* Helpers for raftkvctl's JSON output, which output.h describes. */
#pragma once

#include <json-c/json.h>
#include <stdbool.h>
#include <stdint.h>

#include "client/output/output.h"

void json_add_number(struct json_object *object, const char *name, uint64_t number);
void json_add_boolean(struct json_object *object, const char *name, bool value);
void json_add_string(struct json_object *object, const char *name, const char *text);
/* 16 hexadecimal digits. */
void json_add_id(struct json_object *object, const char *name, uint64_t id);
/* Adds the bytes as a string if they are text, otherwise as base64 under `base64_name`. */
void json_add_bytes(struct json_object *object, const char *name, const char *base64_name,
                    const ProtobufCBinaryData *bytes);
struct json_object *json_names(char *const *names, size_t count);
struct json_object *json_item(const Raftkv__V1__KeyValue *item, bool with_value);
struct json_object *json_event(const Raftkv__V1__Event *event, bool keys_only);

/* These print and free the object: as a document on its own line, or as a part of one. */
void json_print(const struct output *output, struct json_object *object);
void json_print_part(const struct output *output, struct json_object *object);

/*
 * Prints and frees the next element of an array that is the first member of a document, so that a
 * long result needs no more memory than one page. The first call also prints the start of the
 * document; `element` may be NULL for that. The caller prints the rest, starting with " ]".
 */
void json_array_print(const struct output *output, struct json_array *array, const char *name,
                      struct json_object *element);
