/*
 * The journal messages for LogWrites=, and their rate limit.
 *
 * By default, journald drops a service's messages beyond 10,000 in 30 seconds, whatever they are
 * about. A token bucket keeps the messages about writes below that. The more often a key was
 * written recently, above all by the same client, the fuller the bucket must be for its next write
 * to be logged. Busy keys are thus left out first, and leave tokens for the others.
 */
#pragma once

#include "kv/mvcc/changes.h"
#include "service/keys/write_origin.h"

enum { SKETCH_ROWS = 4, SKETCH_COLUMNS = 16384, OMITTED_KEYS_MAX = 20 };

struct omitted_key {
    struct buffer key;
    uint64_t count;
    uint64_t revision;          /* of the last omitted write */
    struct write_origin origin; /* of the last omitted write */
};

/* Valid when zeroed. Times are host times. */
struct write_messages {
    uint64_t full_at; /* when the bucket will be full again */
    /* The recent writes by key, and by key and origin, in a count-min sketch (Cormode and
     * Muthukrishnan). */
    uint8_t recent[SKETCH_ROWS][SKETCH_COLUMNS];
    uint64_t period; /* the period in which `recent` was last halved */

    uint64_t report_at; /* when write_messages_report() is due; 0: nothing was omitted */
    struct omitted_key omitted[OMITTED_KEYS_MAX];
    size_t omitted_count;
    uint64_t omitted_others; /* writes of keys that `omitted` does not name */
    bool is_incomplete;      /* omitted_others is only a lower bound */
};

/* Logs the change of one key, or counts it as omitted. */
void write_messages_add(struct write_messages *messages, const struct kv_change *change,
                        const struct write_origin *origin, uint64_t now);
/* Counts a revision as omitted because its keys could not be determined. */
void write_messages_add_unknown(struct write_messages *messages, uint64_t now);
/* Logs how many writes were omitted, and frees the copies of their keys. */
void write_messages_report(struct write_messages *messages);
