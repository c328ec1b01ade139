/*
 * The skew is the difference between the cluster's clock and the archiver's. The archiver records
 * each change of the skew in the name of an empty file. Before the first such file of a timeline,
 * the clocks agreed.
 *
 * The archiver notices when the cluster's clock jumps, but a clock that has always been wrong never
 * jumps. With the skew, a restore can check the requested time against both clocks.
 */
#pragma once

#include "backup/archive/archive.h"

struct archive_skew {
    uint64_t timeline;
    uint64_t after;  /* the skew applies after this time on the cluster's clock */
    int64_t seconds; /* how far the cluster's clock is ahead; 0: the clocks agree */
};

bool archive_skew_parse(const char *name, struct archive_skew *ret);
[[nodiscard]] int archive_write_skew(const struct archive *archive, struct archive_skew skew,
                                     struct failure *failure);
/* Finds the skew that applies to a time. If there is none, `after` and `seconds` are 0. */
[[nodiscard]] int archive_find_skew(const struct archive *archive, uint64_t timeline, uint64_t time,
                                    struct archive_skew *ret, struct failure *failure);
