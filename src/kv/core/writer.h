/* Private to src/kv. */
#pragma once

#include "kv/core/result.h"
#include "store/state/state.h"

struct recorder;

/* The context of the command being applied. */
struct writer {
    struct state *state;
    struct recorder *recorder;
    size_t *answered;         /* transactions add the size of their responses here; may be NULL */
    struct kv_result *result; /* the result of the log entry being applied */
    struct buffer *records;   /* the names of the changed shared records, for the history */
    uint64_t revision;
    uint64_t user;      /* as in Command; decides which leases may be used */
    bool shares_leases; /* as in Command */
    bool clock_step;    /* as in Command */
    /* The IDs of the leases for which this command has already checked that the user may write all
     * of their keys. */
    struct buffer *checked_leases;
    /* Whether the features and limits of protocol 5 apply. If not, all members must ignore the
     * fields that protocol 5 added. Such fields can still be present, because an older leader
     * copies them into the log without understanding them. */
    bool extended;
    uint32_t protocol;       /* as in Command */
    uint32_t response_limit; /* as in Command */
    bool unawaited;          /* no caller on this member waits for the result */
};
