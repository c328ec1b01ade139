/* Converts push's --exclude= patterns, which may name files, into patterns that match whole
 * keys. */
#pragma once

#include "raftkvctl/core/invocation.h"

struct exclusion {
    const char *given;
    size_t first, count; /* the range in exclusions.patterns that was derived from `given` */
    bool has_matched;
};

/* A zeroed struct excludes nothing. */
struct exclusions {
    /* The patterns for whole keys. This struct owns the strings. */
    struct word_list patterns;
    struct exclusion *list;
    size_t count;
    const char *prefix;
};

/* Converts the --exclude= options into patterns for whole keys. `top` is a descriptor of the pushed
 * directory, and `prefix` is borrowed. */
void exclusions_init(struct exclusions *exclusions, const struct arguments *arguments,
                     const char *prefix, int top);
/* Whether an --exclude= pattern matches the key. Sets `has_matched` for each pattern that does. */
bool exclusions_match(struct exclusions *exclusions, const char *key);
/* Warns of each pattern that has matched no file, and matches no key of the selected prefix.
 * Returns an exit status. */
int exclusions_warn_unused(struct exclusions *exclusions, struct invocation *invocation);
void exclusions_deinit(struct exclusions *exclusions);
