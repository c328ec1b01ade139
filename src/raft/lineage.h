/*
 * lineage: the terms of a member's entries, each with the random id that its leader gave it. Two
 * lineages show where two logs differ, even if a term was used twice
 * (docs/internals/repair.md#rolled-back-disks).
 */
#pragma once

#include <stdint.h>

#include "cluster/entry.h"
#include "base/memory.h"

enum {
    TERM_ID_UNKNOWN = 0, /* the first entry of the term was not seen */
    TERM_ID_NONE = 1,    /* the first entry of the term has no id */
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
/* Appends a span to the lineage. If the last span has the same term, extends that span instead. */
void lineage_add(struct lineage *lineage, struct term_span span);
/* Appends one entry to the lineage. entry->data is read only if the entry is a barrier. */
void lineage_add_entry(struct lineage *lineage, uint64_t index, const struct log_entry *entry);
/* Drops the entries from this index on. */
void lineage_truncate(struct lineage *lineage, uint64_t index);
/* Drops the oldest spans, until at most LINEAGE_TERMS_MAX spans end before `index`. */
void lineage_trim(struct lineage *lineage, uint64_t index);
/* Adds the terms before the start of a log to that log's lineage. They are taken from `saved`, a
 * lineage that was saved earlier and has only committed entries. */
void lineage_merge(struct lineage *lineage, const struct lineage *saved);

struct lineage_fork {
    /* The lowest index at which the logs are known to differ; UINT64_MAX if there is none. */
    uint64_t index;
    bool contradicts; /* the logs differ in a way that only a rolled-back disk explains */
};
struct lineage_fork lineage_compare(const struct lineage *a, const struct lineage *b);

/* Selects the spans to encode. Of the spans with entries between `first` and `last`, the newest
 * `terms` are selected. The span that contains the index `also` is selected too. */
struct lineage_part {
    uint64_t first, last, also;
    size_t terms; /* at most LINEAGE_TERMS_MAX */
};
/* Encodes a part of the lineage into `to`, replacing the buffer's contents. */
void lineage_encode(const struct lineage *lineage, struct lineage_part part, struct buffer *to);
/* Decodes `bytes` into `to`, replacing its contents. `to` is left empty if `bytes` is empty, or if
 * the result is -EBADMSG. */
[[nodiscard]] int lineage_decode(struct bytes bytes, struct lineage *to);
