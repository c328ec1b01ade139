/* Checks text against the grammar of JSON (RFC 8259). json-c accepts more than that, such as single
 * quotes and NaN, which the programs that read a value would refuse. */
#pragma once

#include "base/memory.h"

/* Returns 0 if the text is JSON, and otherwise the number of the line with the first error. */
size_t json_syntax_find_error(struct bytes text);
