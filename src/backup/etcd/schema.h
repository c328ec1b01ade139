/* What etcd keeps in its buckets, for the files of this folder and for offline/export. */
#pragma once

#include "backup/etcd/etcd_snapshot.h"
#include "backup/format/backup_builder.h"
#include "proto/etcd/messages.h"
#include "storage.pb-c.h"

enum { SCHEMA_REVISION_SIZE = 8 + 1 + 8 };

bool schema_is_named(struct bytes key, const char *name);
/* Parses a stored revision. It consists of the revision's number (8 bytes, big-endian), "_", and
 * the position of the change within that revision (8 bytes). The key of a delete has an additional
 * "t" at the end. */
[[nodiscard]] int schema_read_revision(struct bytes stored, uint64_t offset, uint64_t *ret,
                                       bool *ret_deletes, struct failure *failure);
/* Encodes a revision as schema_read_revision() describes it. The result points into `memory`. */
struct bytes schema_write_revision(uint64_t revision, uint64_t place,
                                   uint8_t memory[static SCHEMA_REVISION_SIZE]);
/* Decodes a message. `ret` points to a pointer to a message of `type`. Free it with
 * schema_free(). */
[[nodiscard]] int schema_decode(const ProtobufCMessageDescriptor *type, struct bytes data,
                                uint64_t offset, void *ret, struct failure *failure);
/* For _cleanup_(). */
void schema_free(void *pointer);

/* file.c: appends the SHA-256 to a database of `size` bytes, which makes it a snapshot. */
[[nodiscard]] int etcd_file_append_digest(int fd, uint64_t size,
                                          const struct backup_context *context,
                                          struct failure *failure);

/* keys.c: the bucket "key" has every change since the last compaction, by revision. */
struct etcd_keys {
    const struct etcd_file *file;
    const struct backup_context *context;
    uint64_t revision; /* the latest */
    uint64_t unbumped; /* the latest before etcdutl's --bump-revision */
    struct sorter *changes;
    uint64_t bytes; /* of all changes */
};

typedef int etcd_key_visitor(void *data, const Etcd__KeyValue *item, struct failure *failure);

/* Sorts the changes by key, and skips keys that the context does not want. Call etcd_keys_deinit()
 * afterwards, even after an error. */
[[nodiscard]] int etcd_keys_sort(struct etcd_keys *keys, const struct etcd_file *file,
                                 const struct backup_context *context, struct failure *failure);
/* Visits the keys that exist at the latest revision, in order. Can be called only once. */
[[nodiscard]] int etcd_keys_walk(struct etcd_keys *keys, etcd_key_visitor *visit, void *data,
                                 struct failure *failure);
void etcd_keys_deinit(struct etcd_keys *keys);

/* accounts.c: adds etcd's roles and users to the backup, and records whether the roles are
 * enforced. Counts the roles and users in `contents`. */
[[nodiscard]] int etcd_accounts_convert(const struct etcd_file *file, uint64_t revision,
                                        struct backup_builder *builder,
                                        const struct backup_context *context,
                                        struct etcd_contents *contents, struct failure *failure);
