/* The differences between two texts, in the unified format of diff(1). */
#pragma once

#include "base/memory.h"
#include "client/output/output.h"

/*
 * Prints the hunks, without a header. Each text has less than 4 GiB. A line with control characters
 * is escaped. Most values have no newline at their end, so that is marked only if the texts differ
 * in it.
 */
void unified_print(const struct output *output, struct bytes before, struct bytes after);
