/* The differences between two texts, in the unified format of diff(1), and the merge of two
 * changes. */
#pragma once

#include "base/memory.h"
#include "raftkvctl/output/output.h"

/* Prints the hunks of a unified diff, without a header. Each text must be smaller than 4 GiB. A
 * line with control characters is escaped. Most values do not end with a newline, so a missing
 * final newline is marked only if the other text has one. */
void unified_print(const struct output *output, struct bytes before, struct bytes after);

/* Appends a text that has both the changes from `base` to `yours` and those from `base` to
 * `theirs`. Where they touch the same or adjacent lines, it has both versions between conflict
 * markers. */
void unified_merge(struct bytes base, struct bytes yours, struct bytes theirs, struct buffer *ret);
/* Whether a line of the text is one of those markers. */
bool unified_has_markers(struct bytes text);
