/* The largest --min-revision= of a restore or recovery, in all programs that have the option. */
#pragma once

#include <stdint.h>

/* Half of 2^53, up to which JSON numbers are exact. The other half is left for later revisions. */
#define REVISION_MINIMUM_MAX (UINT64_C(1) << 52)
