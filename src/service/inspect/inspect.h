/*
 * service/inspect: requests that read all data: hash, verify and usage. They run in slices,
 * interleaved with other requests, and never change a key. May use the core and auth.
 */
#pragma once

#include "service/core/feature.h"

extern const struct feature inspect_feature;

/* ---- private to this folder ---- */

extern const struct request_handler hash_handlers[];
extern const struct request_handler usage_handlers[];
extern const struct request_handler verify_handlers[];

struct inspect {
    size_t verifications; /* in flight */
    uint64_t verification_count, last_revision;

    /* The periodic verification. Times are host times. */
    uint64_t interval_ms; /* 0: never */
    uint64_t term;        /* the term in which this node leads; 0 if it does not lead */
    uint64_t leading_since, last_attempt, last_verification;
    bool running;
};
