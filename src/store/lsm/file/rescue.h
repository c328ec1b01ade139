/*
 * rescue: makes the intact parts of a damaged file readable, through a new index in memory. The
 * file on the disk stays as it is.
 */
#pragma once

#include "store/lsm/file/raw_pages.h"

/* Reports that the rows after `from`, up to and including `to`, are unreadable. If `at_start` is
 * set, `from` is the file's first row, and is unreadable too. */
typedef void (*rescue_visit_gap)(void *data, const struct row_key *from, bool at_start,
                                 const struct row_key *to);

/*
 * Reads all of a file, and reports its gaps in order. From then on, readers that use `raw` fail
 * only on rows in a gap. Returns a reference to a variant of the file that skips the gaps. That is
 * the file itself if it has no gaps, and NULL if nothing is readable.
 */
struct file *file_rescue(struct raw_pages *raw, const char *directory, struct file *file,
                         rescue_visit_gap visit, void *data);
