/* merge: the kinds of step. Each sets step->changed if it had something to do. */
#pragma once

#include "store/lsm/merge/step.h"
#include "store/lsm/table.h"

/* Writes a frozen table as a new run, a history file and a value file. */
[[nodiscard]] int flush_table(struct merge_step *step, struct table *table);

/* Each of these writes about one file, if a merge of its kind is due. merge_history() and
 * merge_values() leave out files that are known to be damaged. */
[[nodiscard]] int merge_keys(struct merge_step *step);
[[nodiscard]] int merge_history(struct merge_step *step);
[[nodiscard]] int merge_values(struct merge_step *step);
/* Returns how large a new value file should be, so that merge_values() need not combine it with
 * others later. */
size_t lasting_value_file_size(const struct layout *layout, const struct lsm_sizes *sizes);

/* These remove the files that hold only garbage. They need no free disk space. */
[[nodiscard]] int drop_expired_history(struct merge_step *step);
void drop_dead_values(struct merge_step *step);
