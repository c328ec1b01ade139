/* Converts push's --exclude= patterns, which may name files, into patterns that match whole
 * keys. */
#pragma once

#include "raftkvctl/core/invocation.h"

struct exclusion {
    const char *given;
    size_t first, count; /* the range in exclusions.patterns that was derived from `given` */
    bool has_matched;
    uint64_t kept;    /* how many of the cluster's keys without a lease it matches */
    char *kept_names; /* the first of them, for a message */
    char *similar;    /* the path of a pushed file for which `given` may be misspelt, or NULL */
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
/* Call it for each file and directory that no pattern matches. */
void exclusions_note_included(struct exclusions *exclusions, const char *name, const char *path);
/* Names the keys of the selected prefix that each pattern keeps in the cluster, because a file that
 * was pushed earlier stays published. Warns of each pattern that matches no file and no key,
 * and fails if it looks misspelt. Returns an exit status. */
[[nodiscard]] int exclusions_report(struct exclusions *exclusions, struct invocation *invocation);
void exclusions_deinit(struct exclusions *exclusions);
