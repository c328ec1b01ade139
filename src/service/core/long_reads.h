/*
 * Keeps the reads that need further slices, and decides which of them runs next. Used only on the
 * loop thread.
 *
 * Unfinished reads keep their partial results in memory, and share a budget of 16 MiB for them.
 * When they exceed it, or one tenant's reads exceed half of it, only the read that holds the most
 * memory runs, so that it finishes and frees that memory.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/list.h"

struct admitted_read;
struct call;
struct read;

struct long_reads {
    struct list waiting;
    unsigned running;
    size_t bytes;   /* of the partial results of waiting and running reads */
    uint64_t turns; /* the last long_read_turn that a tenant was given */
    uint64_t slice_work;
};

void long_reads_init(struct long_reads *reads, uint32_t slice_work);
void long_reads_deinit(struct long_reads *reads);

/* Takes over a read, its data and its hold on the call, and pins its revision. `first` is true if
 * the read was not a long read before. */
void long_reads_add(struct long_reads *reads, struct read *read, bool first);
/* Adds a read that starts from the beginning. */
void long_reads_start(struct long_reads *reads, struct call *call, struct admitted_read *admission);
/* Drops the reads whose calls have ended, and removes and returns the read to run next, which the
 * caller frees. Returns NULL if none may run now. */
struct read *long_reads_next(struct long_reads *reads);
/* Ends the slice of a read from long_reads_next(). `bytes` is read->bytes before the slice. */
void long_reads_end_slice(struct long_reads *reads, const struct read *read, size_t bytes);

/* Calls the reader's prepare() hook. On the loop thread, before the first slice. */
void read_prepare(struct read *read);
/* Frees the reader's data, and releases the pin and the call. */
void read_release(struct read *read);
/* Discards a read's progress, so that the read can be prepared again. The read must have no pin. */
void read_reset(struct read *read);
