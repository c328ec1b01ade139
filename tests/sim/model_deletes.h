/*
 * model_deletes: models a long range delete, which removes its keys over several entries. Readers
 * see all keys disappear at once. With whole_ranges, watches also see them disappear at once;
 * without it, watches see each key's deletion when that key is removed. A set of keys has one bit
 * for each key, as in model.h.
 */
#pragma once

#include <stdint.h>

/* How much one log entry may remove. A key that was put after the delete is kept, but counts
 * towards these limits. */
struct removal_limits {
    uint64_t keys, bytes;
};

/* Starts a delete of `range` at `revision`. `deleted` are the keys that existed in the range.
 * Returns the keys that watches see deleted at this revision. */
uint64_t model_deletes_begin(uint64_t revision, uint64_t range, uint64_t deleted, bool whole,
                             struct removal_limits limits);
/* Continues the delete that started at `revision`, if it has keys left. Returns the keys that
 * watches now see deleted. */
uint64_t model_deletes_continue(uint64_t revision, struct removal_limits limits);
/* Removes a key that a range delete has not reached yet. Returns true if watches have not seen that
 * key's deletion. */
bool model_deletes_remove(unsigned key);
/* The keys of this lease that a range delete has yet to remove. */
uint64_t model_deletes_of_lease(uint64_t lease);
