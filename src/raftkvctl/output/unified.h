/* The differences between two texts, in the unified format of diff(1). */
#pragma once

#include "base/memory.h"
#include "raftkvctl/output/output.h"

/* Prints the hunks of a unified diff, without a header. Each text must be smaller than 4 GiB. A
 * line with control characters is escaped. Most values do not end with a newline, so a missing
 * final newline is marked only if the other text has one. */
void unified_print(const struct output *output, struct bytes before, struct bytes after);
