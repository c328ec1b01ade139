/* Reads JSON objects that may not fit in memory, passing on the elements of arrays one at a
 * time. */
#pragma once

#include <json-c/json.h>

#include "proto/unpack.h"
#include "raftkvctl/input/source.h"

/* Receives each member of the outermost JSON object. If a member is an array, it receives each
 * element separately. `value` is borrowed, and is NULL for JSON's null. A non-zero result stops the
 * reading, and is returned to the reader's caller. */
typedef int json_taker(void *data, struct place place, const char *member, bool is_element,
                       struct json_object *value, struct failure *failure);

/* Reads the next JSON object of the source, and passes its members to `take`. `wanted` is NULL or a
 * member's name; `*found` is set if the object has that member. Returns 0, what `take` returned,
 * ERROR_INVALID_ARGUMENT, or a negative errno. */
[[nodiscard]] int json_read(struct source *source, const char *wanted, bool *found,
                            json_taker *take, void *data, struct failure *failure);
/* Reads the next JSON array of the source, and passes each element to `take` under the name
 * `member`. The results are those of json_read(). */
[[nodiscard]] int json_read_array(struct source *source, const char *member, json_taker *take,
                                  void *data, struct failure *failure);

/* Returns the bytes of a JSON string, decoded from base64 if `is_base64`. The result is malloc'd
 * and followed by a NUL. Returns NULL if the value is invalid. */
uint8_t *json_bytes(struct json_object *value, bool is_base64, size_t *ret_size);
/* Returns the length of a member's name without the suffix "_base64", if it has one. */
size_t json_name_length(const char *member);
