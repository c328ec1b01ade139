/* Distinguishes the temporary errors of transport_call_checked() from the permanent ones. */
#pragma once

#include "base/error.h"

/* Returns whether an error is one that a node's restart or an election can cause, so that a later
 * attempt may succeed. */
static inline bool is_outage(int r) {
    return r < 0 || r == ERROR_UNAVAILABLE || r == ERROR_NO_LEADER || r == ERROR_NOT_LEADER ||
           r == ERROR_TIMEOUT;
}
