/*
 * Merges a base with changes into a new backup, in bounded memory. Private to src/backup/archive.
 * Errors are those of base/sorter.h and backup/format/backup_builder.h.
 */
#pragma once

#include "backup/format/backup_keys.h"
#include "base/sorter.h"

struct merge {
    const struct backup_context *context;
    /* These sort changes by key, range deletes by their first key, and shared records by name. */
    struct sorter *keys, *ranges, *records;
    struct buffer item;
};

void merge_init(struct merge *merge, const struct backup_context *context);
void merge_deinit(struct merge *merge);

/* Add the shared records of the base first, and then the changes in their order. `merge` points to
 * a struct merge. It is declared as void * so that both functions can be used as callbacks. */
[[nodiscard]] int merge_add_shared(void *merge, const struct snapshot_shared *record,
                                   struct failure *failure);
[[nodiscard]] int merge_add_change(void *merge, const Raftkv__V1__Change *change,
                                   struct failure *failure);

/* Writes the merged backup to `fd`. `base` must have been verified with the same context. */
[[nodiscard]] int merge_write(struct merge *merge, struct backup_keys *base,
                              const struct backup_header *header, int fd, struct failure *failure);
