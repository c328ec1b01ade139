/* The largest --min-revision= of a restore or recovery, in all programs that have the option. */
#pragma once

#include <stdint.h>

/* JSON numbers are exact up to 2^53. This is half of that, to leave room for later revisions. */
constexpr uint64_t REVISION_MINIMUM_MAX = UINT64_C(1) << 52;
