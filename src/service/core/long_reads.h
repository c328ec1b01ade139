/* The reads that need further slices, and which of them runs next. On the loop thread. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/list.h"

struct read;

struct long_reads {
    struct list waiting;
    struct list holds;  /* struct revision_hold */
    bool holds_changed; /* since the pin was last computed */
    size_t bytes;       /* of their partial results */
    uint64_t turns;     /* the last long_read_turn that a tenant was given */
    uint64_t slice_work;
    uint64_t pinned; /* the revision that the last job has pinned; 0: none */
};

void long_reads_init(struct long_reads *reads, uint32_t slice_work);
void long_reads_deinit(struct long_reads *reads);

/* Takes over a read, its data and its hold on the call. `first`: it was not a long read before. */
void long_reads_add(struct long_reads *reads, const struct read *read, bool first);
/* Drops the reads whose calls have ended, and removes the one to run next; NULL if there is none.
 * The caller frees it. *ret_pin is the oldest revision that a read or hold needs, or UINT64_MAX. */
struct read *long_reads_next(struct long_reads *reads, uint64_t *ret_pin);

/* Frees the reader's data and releases the call. */
void read_release(struct read *read);
