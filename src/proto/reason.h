/* Reasons let programs distinguish failures that have the same error code. */
#pragma once

#include "base/error.h"
#include "raftkv.pb-c.h"

#define REASON(name) RAFTKV__V1__ERROR_REASON__ERROR_REASON_##name
#define REPAIR_REASON(name) RAFTKV__V1__REPAIR_REASON__REPAIR_REASON_##name

static inline int failure_add_reason(struct failure *failure, unsigned reason, int code) {
    if (failure)
        failure->reason = reason;
    return code;
}

/* Like failure_set(), with a reason. */
#define failure_set_reason(failure, code, reason, ...) \
    failure_add_reason(failure, reason, failure_set(failure, code, __VA_ARGS__))
