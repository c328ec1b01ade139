/* Private to src/kv. */
#pragma once

#include "kv/core/result.h"
#include "store/state/state.h"

struct recorder;

/* The context of the command being applied. */
struct writer {
    struct state *state;
    struct recorder *recorder;
    size_t *answered;         /* transactions add the bytes of their results; may be NULL */
    struct kv_result *result; /* of the entry */
    struct buffer *records;   /* names of shared records that it has changed, for the history */
    uint64_t revision;
    uint64_t user;      /* as in Command; decides which leases may be used */
    bool shares_leases; /* as in Command */
    bool clock_step;    /* as in Command */
    /* The IDs of the leases that this command has checked: the user may write their keys. */
    struct buffer *checked_leases;
    /* Whether the features and limits of protocol 5 apply. If not, all members must ignore the
     * newer fields, which an older leader copies into the log without knowing them. */
    bool extended;
    uint32_t protocol;       /* as in Command */
    uint32_t response_limit; /* as in Command */
    bool unawaited;          /* no caller on this member waits for the result */
};
