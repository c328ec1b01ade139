/* Compares names, to suggest a correction for one that is unknown. */
#pragma once

#include <stddef.h>

struct spelling_match {
    size_t distance; /* the Levenshtein distance */
    size_t shorter;  /* the length of the shorter name */
    bool is_prefix;  /* one name starts with the other */
};

/* Ignores case, blanks, "-" and "_". Returns false if a name is too long to be a known one. */
bool spelling_compare(const char *written, const char *known, struct spelling_match *ret);
/* Whether the names are equal, except that two neighbouring characters are swapped. */
bool spelling_is_transposition(const char *a, const char *b);
