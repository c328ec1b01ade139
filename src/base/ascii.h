/* ascii: tests a run of bytes at once, so that loops over characters can skip ordinary text. */
#pragma once

#include <stddef.h>
#include <stdint.h>
#include <string.h>

enum { ASCII_RUN = 16 };

/* Whether there are ASCII_RUN bytes at `data`, all from `low` to `high`, and none is `excluded`. */
static inline bool ascii_run_within(const uint8_t *data, size_t size, uint8_t low, uint8_t high,
                                    uint8_t excluded) {
    uint8_t run __attribute__((vector_size(ASCII_RUN)));
    uint64_t others[2];

    if (size < ASCII_RUN)
        return false;
    memcpy(&run, data, sizeof run);
    run = (typeof(run))((run < low) | (run > high) | (run == excluded));
    memcpy(others, &run, sizeof others);
    return (others[0] | others[1]) == 0;
}
