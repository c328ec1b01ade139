/*
 * lineage: the terms of a member's entries, each with the random id that its leader gave it. Two
 * lineages show where two logs differ, even if a term was used twice (docs/internals/rollbacks.md).
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/cluster/entry.h"
#include "base/memory.h"

enum {
    TERM_ID_UNKNOWN = 0, /* the first entry of the term was not seen */
    TERM_ID_NONE = 1,    /* that entry has no id */
    LINEAGE_TERMS_MAX = 256,
};

/* The entries from `first` to `last` have this term. If the id is known, `first` is the first entry
 * of the term. */
struct term_span {
    uint64_t term, id, first, last;
};

/* Empty when zeroed. Terms and indexes ascend, and may have gaps. */
struct lineage {
    struct term_span *spans;
    size_t count, capacity;
    uint64_t committed; /* the entries up to this index are known to be committed */
};

void lineage_deinit(struct lineage *lineage);
/* Appends a span after the last one, or extends that if it has the same term. */
void lineage_add(struct lineage *lineage, struct term_span span);
/* Appends one entry to the lineage. Only a barrier needs its data. */
void lineage_add_entry(struct lineage *lineage, uint64_t index, const struct log_entry *entry);
/* Drops the entries from this index on. */
void lineage_truncate(struct lineage *lineage, uint64_t index);
/* Keeps only the newest LINEAGE_TERMS_MAX of the spans that end before this index. */
void lineage_trim(struct lineage *lineage, uint64_t index);
/* Completes the lineage of a log with one that was saved earlier and has only committed entries. */
void lineage_merge(struct lineage *lineage, const struct lineage *saved);

struct lineage_fork {
    uint64_t index;   /* the lowest at which the logs are known to differ; UINT64_MAX: none */
    bool contradicts; /* the logs differ in a way that only a rolled-back disk explains */
};
struct lineage_fork lineage_compare(const struct lineage *a, const struct lineage *b);

/* The newest `terms` spans with entries from `first` to `last`, and the span of entry `also`. */
struct lineage_part {
    uint64_t first, last, also;
    size_t terms; /* at most LINEAGE_TERMS_MAX */
};
/* Replaces the contents of the buffer. */
void lineage_encode(const struct lineage *lineage, struct lineage_part part, struct buffer *to);
/* Replaces the contents of the lineage. The lineage is left empty if the input is empty, or after
 * -EBADMSG. */
int lineage_decode(struct bytes bytes, struct lineage *to);
