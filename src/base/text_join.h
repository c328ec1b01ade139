/* text_join: builds a list in a string, such as the names in a message. */
#pragma once

#include "base/memory.h"

/* Appends a word to a malloc'd list, which starts as NULL. */
static inline void text_join(char **list, const char *separator, const char *word) {
    _cleanup_free_ char *start = *list;

    *list = start ? xasprintf("%s%s%s", start, separator, word) : xstrdup(word);
}
