/*
 * history: records the clients' reads and writes for the linearizability check at the end of a seed
 * (linearizability.h). Each group of adjacent keys is checked separately. An operation that touches
 * several groups, such as a list of all keys, must be linearizable in each of them.
 */
#pragma once

#include "linearizability.h"

enum { HISTORY_GROUP = LINEARIZABILITY_KEYS }; /* keys in a group; transactions stay within one */

/* What a response reveals. A set of keys has one bit for each key. */
struct answer {
    uint64_t revision;
    bool wrote;
    /* The keys whose state the response reveals: at `revision`, or just before it for a write. */
    uint64_t read;
};

/* Records an operation that has just been answered. `begun` is world_event_count() at its start. */
void history_add(uint64_t begun, const struct answer *answer);
/* Records an operation that puts a key, and whose outcome is unknown. */
void history_add_unknown(uint64_t begun, uint64_t number);
/* Records a delete whose outcome is unknown. The log does not identify deletes, so pass its
 * keys. */
void history_add_unknown_delete(uint64_t begun, uint64_t keys);

/* Checks that the history is linearizable. Call it after all operations have ended. */
void history_check(void);
