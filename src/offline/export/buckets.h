/* What the parts of an export share. */
#pragma once

#include "backup/etcd/bolt_write.h"
#include "backup/etcd/schema.h"
#include "base/sorter.h"
#include "offline/export/export.h"

enum { EXPORT_SORTER_MEMORY = 16 * 1024 * 1024 };

/* Adds a number in etcd's format: 8 bytes, big-endian. */
int bucket_add_number(struct bolt_writer *writer, const char *key, uint64_t number,
                      struct failure *failure);
/* Adds an item whose value is an encoded message to a bucket that has yet to be sorted. */
int bucket_collect(struct sorter *sorter, struct bytes key, const ProtobufCMessage *message,
                   struct failure *failure);
/* Writes all collected items as one bucket. Their keys must differ. */
int bucket_write_collected(struct bolt_writer *writer, const char *name, struct sorter *sorter,
                           struct failure *failure);
/* Returns ERROR_INVALID_ARGUMENT. `kind` is what the record is, such as "lease". */
int export_refuse_record(const char *kind, struct failure *failure);
