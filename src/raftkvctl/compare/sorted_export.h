/* sorted_export: reads the selected keys of a JSON export (input/export.h) in ascending order, in
 * bounded memory. If a key occurs several times, the last item counts, as after an import. */
#pragma once

#include "raftkvctl/core/options.h"
#include "raftkvctl/input/export.h"

struct sorted_export;

/* Reads the whole input. Refuses an export that was cut at a limit, because its missing keys would
 * look deleted. Returns 0, an error code or a negative errno. *ret is set also after an error. */
[[nodiscard]] int sorted_export_new(struct sorted_export **ret, struct source *input,
                                    const struct arguments *selection, struct failure *failure);
struct sorted_export *sorted_export_free(struct sorted_export *export);

/* Returns the next item, which is valid until the next call, or ERROR_NOT_FOUND after the last. */
[[nodiscard]] int sorted_export_next(struct sorted_export *export, struct export_item *ret,
                                     struct failure *failure);
