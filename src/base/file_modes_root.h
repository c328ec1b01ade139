/* push stores the mode of the file KEY in the key FILE_MODES_ROOT KEY, unless that mode is the
 * ordinary one. A role's rights to KEY also apply to that key. */
#pragma once

#include <string.h>

#include "base/memory.h"

#define FILE_MODES_ROOT ".file-modes/"

static inline bool is_below_file_modes_root(struct bytes key) {
    return key.size >= strlen(FILE_MODES_ROOT) &&
           memcmp(key.data, FILE_MODES_ROOT, strlen(FILE_MODES_ROOT)) == 0;
}

/* A mode is compared and written together with its file's key. It counts as a key of its own only
 * if the prefix that selects it names FILE_MODES_ROOT. */
static inline bool is_mode_of_other_key(struct bytes key, struct bytes prefix) {
    return is_below_file_modes_root(key) && !is_below_file_modes_root(prefix);
}
