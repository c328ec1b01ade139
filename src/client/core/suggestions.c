#include "client/core/suggestions.h"

#include <string.h>
#include <sys/param.h>

#include "base/memory.h"
#include "base/spelling.h"
#include "client/core/options.h"

static bool is_transposition(const char *a, const char *b) {
    for (; *a && *a == *b; b++)
        a++;
    return a[0] && b[0] && a[0] == b[1] && a[1] == b[0] && strcmp(a + 2, b + 2) == 0;
}

/* The number of typos; an abbreviation counts as one. SIZE_MAX: the two are not similar. */
static size_t dissimilarity(const char *typed, const char *name) {
    enum { TYPOS_MAX = 2, PREFIX_MIN = 3 };
    struct spelling_match match;

    if (!spelling_compare(typed, name, &match))
        return SIZE_MAX;
    if (is_transposition(typed, name))
        return 1;
    if (match.is_prefix && match.shorter >= PREFIX_MIN)
        return match.distance == 0 ? 0 : 1;
    return match.distance <= TYPOS_MAX && match.distance < match.shorter ? match.distance
                                                                         : SIZE_MAX;
}

char *suggest_commands(const struct command *commands, const char *typed) {
    _cleanup_free_ char *names = NULL;
    size_t least = SIZE_MAX;

    for (const struct command *c = commands; c->name; c++)
        least = MIN(least, dissimilarity(typed, c->name));
    if (least == SIZE_MAX)
        return xstrdup("");
    for (const struct command *c = commands; c->name; c++) {
        _cleanup_free_ char *start = NULL;

        if (dissimilarity(typed, c->name) != least)
            continue;
        start = names;
        names = xasprintf("%s%s\"%s\"", start ? start : "", start ? " or " : "", c->name);
    }
    return xasprintf(" Did you mean %s?", names);
}
