/*
 * appendix: what makes a snapshot in etcd's format a complete raftkv backup. It is a backup without
 * keys, so it has the header, the leases with their exact TTLs, and the sessions. It follows the
 * last page of the database, is padded to whole pages of 4 KiB, and is covered by the SHA-256.
 *
 * etcd's tools ignore these pages, and etcd overwrites them. A bucket would be wrong: etcd would
 * keep it for ever, and it would later describe other data.
 */
#pragma once

#include "backup/etcd/etcd_snapshot.h"
#include "backup/format/backup_builder.h"

/* Adds a shared record of a backup to `builder`. Skips the records that the builder derives, and
 * those of unfinished range deletes, because a snapshot lacks the keys that these hide. */
[[nodiscard]] int etcd_appendix_add(struct backup_builder *builder,
                                    const struct snapshot_shared *record, struct failure *failure);
/* Writes the appendix behind the database in `fd`, which is the builder's file. Raises *size from
 * the size of the database to that of both. */
[[nodiscard]] int etcd_appendix_write(struct backup_builder *builder, int fd, uint64_t *size,
                                      struct failure *failure);

/* These two need a file with an appendix, and change the position of its descriptor. */
[[nodiscard]] int etcd_appendix_read_header(const struct etcd_file *file, struct backup_header *ret,
                                            struct failure *failure);
/* Adds the appendix to `builder`, and appends the IDs of its leases to `leases`, as uint64_t. */
[[nodiscard]] int etcd_appendix_read(const struct etcd_file *file, struct backup_builder *builder,
                                     struct buffer *leases, struct failure *failure);
