/* Helpers for writing the buckets of an etcd snapshot, used by all parts of the export. */
#pragma once

#include "backup/etcd/bolt_write.h"
#include "backup/etcd/schema.h"
#include "backup/format/backup_builder.h"
#include "offline/export/export.h"

enum { EXPORT_SORTER_MEMORY = 16 * 1024 * 1024 };

/* Adds a number in etcd's format: 8 bytes, big-endian. */
[[nodiscard]] int bucket_add_number(struct bolt_writer *writer, const char *key, uint64_t number,
                                    struct failure *failure);
/* Writes all items of `sorter` as one bucket. Their keys must differ. */
[[nodiscard]] int bucket_write_collected(struct bolt_writer *writer, const char *name,
                                         struct sorter *sorter, struct failure *failure);
/* Reports an invalid record of the backup in `failure`, and returns ERROR_INVALID_ARGUMENT. `kind`
 * names the type of the record, such as "lease". */
[[nodiscard]] int export_refuse_record(const char *kind, struct failure *failure);
