/* The keys that mark a folder as half written: "FOLDER//unfinished-push", and
 * "FOLDER//unfinished-revert-REVISION". Their empty part makes every release's pull reject them. */
#pragma once

#include "base/memory.h"

/* These follow the folder's final slash. */
#define UNFINISHED "/unfinished-"
#define UNFINISHED_PUSH UNFINISHED "push"
#define UNFINISHED_REVERT UNFINISHED "revert-"

/* The size of the folder that the key marks, with its final slash, or 0 for any other key. */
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
