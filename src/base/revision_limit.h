/* The largest --min-revision= of a restore or recovery, in all programs that have the option. */
#pragma once

#include <stdint.h>

/* Leaves half of the integers that a JSON number can hold exactly. */
#define REVISION_MINIMUM_MAX (UINT64_C(1) << 52)
