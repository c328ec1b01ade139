/*
 * value_batch: reads many large values together. It visits each value file once and in order, and
 * reads neighbouring values with one call. Functions return as those of file/reader.h.
 */
#pragma once

#include "base/arena.h"
#include "store/lsm/file/reader.h"
#include "store/lsm/layout.h"

/* Empty when zeroed. */
struct value_batch {
    struct buffer requests;
    struct arena keys;
    uint64_t bytes;
};

/* Requests the value of a row, to be copied to `to`, which must be large enough. The keys of a
 * batch must be added in ascending order, or all in descending order. */
void value_batch_add(struct value_batch *batch, const struct row *row, uint8_t *to);
/* Fills in all requested values. */
[[nodiscard]] int value_batch_read(struct value_batch *batch, struct file_reader *reader,
                                   const struct layout *layout, bool descending);
void value_batch_deinit(struct value_batch *batch);
