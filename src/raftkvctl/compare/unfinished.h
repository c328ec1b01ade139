/* A push or revert that needs several transactions leaves its folder half written in between. To
 * keep machines from pulling that state, it writes a marker key: "FOLDER//unfinished-push" or
 * "FOLDER//unfinished-revert-REVISION". A key with two slashes in a row cannot be a file, so
 * "raftkvctl pull" of any release rejects the folder while a marker exists. */
#pragma once

#include "base/memory.h"

/* The names of the marker keys, as they follow the folder's final slash. */
#define UNFINISHED "/unfinished-"
#define UNFINISHED_PUSH UNFINISHED "push"
#define UNFINISHED_REVERT UNFINISHED "revert-"

/* If the key marks an unfinished push or revert, returns the length of its folder's name, including
 * the final slash: 4 for "app//unfinished-push". Returns 0 for any other key. */
static inline size_t unfinished_folder_size(struct bytes key) {
    const uint8_t *at = key.size > 0 ? memrchr(key.data, '/', key.size) : NULL;
    size_t size = at ? (size_t)(at - key.data) : 0;
    struct bytes name = {at, key.size - size};

    if (size == 0 || key.data[size - 1] != '/')
        return 0;
    if (bytes_compare(name, text_bytes(UNFINISHED_PUSH)) == 0)
        return size;
    return memmem(name.data, name.size, UNFINISHED_REVERT, strlen(UNFINISHED_REVERT)) ? size : 0;
}
