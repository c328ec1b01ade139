#include "base/spelling.h"

#include <ctype.h>
#include <string.h>

enum { NAME_SIZE = 48 };

/* Converts to lower case, and drops blanks, - and _. Returns false if the name is too long. */
static bool simplify(const char *name, char simple[static NAME_SIZE]) {
    size_t n = 0;

    for (; *name && n + 1 < NAME_SIZE; name++)
        if (!strchr("-_ \t", *name))
            simple[n++] = (char)tolower((unsigned char)*name);
    simple[n] = 0;
    return !*name;
}

static size_t distance(const char *a, const char *b) {
    size_t row[NAME_SIZE], width = strlen(b);

    for (size_t j = 0; j <= width; j++)
        row[j] = j;
    for (size_t i = 1; a[i - 1]; i++) {
        size_t corner = row[0];

        row[0] = i;
        for (size_t j = 1; j <= width; j++) {
            size_t best = corner + (a[i - 1] != b[j - 1]);

            corner = row[j];
            best = best < row[j] + 1 ? best : row[j] + 1;
            row[j] = best < row[j - 1] + 1 ? best : row[j - 1] + 1;
        }
    }
    return row[width];
}

bool spelling_compare(const char *written, const char *known, struct spelling_match *ret) {
    char a[NAME_SIZE], b[NAME_SIZE];

    if (!simplify(written, a) || !simplify(known, b))
        return false;
    ret->distance = distance(a, b);
    ret->shorter = strlen(a) < strlen(b) ? strlen(a) : strlen(b);
    ret->is_prefix = strncmp(a, b, ret->shorter) == 0;
    return true;
}

bool spelling_is_transposition(const char *a, const char *b) {
    for (; *a && *a == *b; b++)
        a++;
    return a[0] && b[0] && a[0] == b[1] && a[1] == b[0] && strcmp(a + 2, b + 2) == 0;
}
