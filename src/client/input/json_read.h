/* Reads JSON objects that may not fit in memory, passing on the elements of arrays one at a
 * time. */
#pragma once

#include <json-c/json.h>

#include "client/input/source.h"
#include "proto/unpack.h"

/* Receives a member of the outermost object, or each element if that is an array. `value` is
 * borrowed, and NULL for null. A non-zero result stops the reading and is returned. */
typedef int json_taker(void *data, struct place place, const char *member, bool is_element,
                       struct json_object *value, struct failure *failure);

/* Reads the next object of the source. If `wanted` is not NULL, sets `*found` when the object has
 * that member. Returns 0, what `take` returned, ERROR_INVALID_ARGUMENT, or a negative errno. */
int json_read(struct source *source, const char *wanted, bool *found, json_taker *take, void *data,
              struct failure *failure);
/* The same for an array. `member` is passed on to `take`. */
int json_read_array(struct source *source, const char *member, json_taker *take, void *data,
                    struct failure *failure);

/* Returns the bytes of a string, malloc'd and followed by NUL, or NULL if it is invalid. */
uint8_t *json_bytes(struct json_object *value, bool is_base64, size_t *ret_size);
/* The length of the name without "_base64". */
size_t json_name_length(const char *member);
