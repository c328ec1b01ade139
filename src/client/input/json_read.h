/* Reads JSON objects that may be longer than memory: the elements of their arrays are given one at
 * a time. */
#pragma once

#include <json-c/json.h>

#include "client/input/source.h"
#include "proto/unpack.h"

/* A member of the outermost object; of an array each element. Its value is borrowed; NULL: null.
 * Anything but 0 ends the reading, and is returned. */
typedef int json_taker(void *data, struct place place, const char *member, bool is_element,
                       struct json_object *value, struct failure *failure);

/* Reads the next object of the source, which has to have the member `wanted` (NULL: none). Returns
 * 0, what `take` returned, ERROR_INVALID_ARGUMENT with the place, or a negative errno. */
int json_read(struct source *source, const char *wanted, json_taker *take, void *data,
              struct failure *failure);

/*
 * Bytes as raftkvctl prints them: a string, or base64 where the member's name says so
 * ("key_base64"). Returns them malloc'd, with a NUL behind them, or NULL when the value is neither.
 */
uint8_t *json_bytes(const char *member, struct json_object *value, size_t *ret_size);
/* The length of the name without "_base64". */
size_t json_name_length(const char *member);
