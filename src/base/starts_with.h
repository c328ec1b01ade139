#pragma once

#include <string.h>

/* Returns whether `text` begins with `prefix`. Every text begins with the empty prefix. */
static inline bool starts_with(const char *text, const char *prefix) {
    return strncmp(text, prefix, strlen(prefix)) == 0;
}
