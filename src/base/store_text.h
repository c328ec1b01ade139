/* Parses the `key=value` lines of the small files in a data directory. raftkvctl reads these files
 * too. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define DIRECTORY_IDENTITY "identity"

/* Copies the value of a key. Returns -EBADMSG if it is missing or has more than size - 1 bytes. */
[[nodiscard]] int store_text_get(const char *text, const char *key, char *ret, size_t size);
/* The value of a key as a decimal number. */
[[nodiscard]] int store_text_get_number(const char *text, const char *key, uint64_t *ret);
/* Reads the cluster ID from the text of DIRECTORY_IDENTITY. It is 0 until the node belongs to a
 * cluster. */
[[nodiscard]] int store_text_get_cluster_id(const char *identity, uint64_t *ret);
