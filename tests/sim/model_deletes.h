/*
 * model_deletes: a long delete of a range removes its keys bit by bit. For all who read they are
 * gone at once; watches see them go at once too, or without whole_ranges as they are removed. Sets
 * of keys are bits, as in model.h.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* What one entry may remove; a key that was put after the delete stays, and counts, too. */
struct removal_limits {
    uint64_t keys, bytes;
};

/* A revision deletes a range, in which there were these keys until then. Returns those that it
 * reports. */
uint64_t model_deletes_begin(uint64_t revision, uint64_t range, uint64_t deleted, bool whole,
                             struct removal_limits limits);
/* An entry goes on with the delete of that revision, if that has keys left. */
uint64_t model_deletes_continue(uint64_t revision, struct removal_limits limits);
/* Removes a key at once. True: its delete had not been reported. */
bool model_deletes_remove(unsigned key);
/* The keys that are left and belong to a lease. */
uint64_t model_deletes_of_lease(uint64_t lease);
