/* push stores the mode of the file KEY in the key FILE_MODES_ROOT KEY, unless that mode is the
 * ordinary one. A role's rights to KEY also apply to that key. */
#pragma once

#include <string.h>

#include "base/limits.h"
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

/* A mode is a set of these flags. An ordinary file has none. */
enum { FILE_PRIVATE = 1, FILE_EXECUTABLE = 2 };

/* The size of the longest key whose mode can be stored. */
constexpr size_t FILE_KEY_SIZE_MAX = KEY_SIZE_MAX - (sizeof FILE_MODES_ROOT - 1);

/* Returns the mode as chmod(1) takes it, which is also the stored value. */
static inline const char *file_mode_text(unsigned mode) {
    static const char *const texts[] = {
        [0] = "644",
        [FILE_PRIVATE] = "600",
        [FILE_EXECUTABLE] = "755",
        [FILE_PRIVATE | FILE_EXECUTABLE] = "700",
    };

    return texts[mode];
}

/* Returns false unless the text is a result of file_mode_text(). */
static inline bool file_mode_parse(struct bytes text, unsigned *ret) {
    for (unsigned mode = 0; mode <= (FILE_PRIVATE | FILE_EXECUTABLE); mode++)
        if (bytes_compare(text, text_bytes(file_mode_text(mode))) == 0) {
            *ret = mode;
            return true;
        }
    return false;
}

static inline bool file_may_have_mode(struct bytes key) {
    return key.size > 0 && key.size <= FILE_KEY_SIZE_MAX && !is_below_file_modes_root(key);
}

/* Sets `ret` to the key that holds the mode of `key`. */
static inline void file_mode_key(struct bytes key, struct buffer *ret) {
    buffer_set(ret, text_bytes(FILE_MODES_ROOT));
    buffer_append(ret, key.data, key.size);
}

/* The reverse of file_mode_key(). A key outside FILE_MODES_ROOT is returned unchanged. */
static inline struct bytes file_key_of(struct bytes key) {
    const size_t skipped = is_below_file_modes_root(key) ? strlen(FILE_MODES_ROOT) : 0;

    return (struct bytes){key.data + skipped, key.size - skipped};
}
