/* The deadlines of the calls under way: a binary heap in which each call knows its place. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* A time in a `struct deadlines`. Unlike the network's `struct deadline`, it has no callback. */
struct deadline_entry {
    uint64_t time; /* of the host */
    size_t place;  /* in the heap, from 1; 0: not in it */
};

struct deadlines {
    struct deadline_entry **heap; /* heap[1] is the earliest; heap[0] is not used */
    size_t count;
    size_t capacity;
};

/* Zero-initialised is empty. The memory of a deadline stays the caller's. */
void deadlines_add(struct deadlines *deadlines, struct deadline_entry *deadline);
/* Does nothing for one that is not there. */
void deadlines_remove(struct deadlines *deadlines, struct deadline_entry *deadline);
/* NULL when there is none. */
struct deadline_entry *deadlines_first(const struct deadlines *deadlines);
void deadlines_deinit(struct deadlines *deadlines);
