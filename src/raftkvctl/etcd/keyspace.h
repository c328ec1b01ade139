/* Reads all keys of etcd at one revision, in pages of bounded size. */
#pragma once

#include "backup/format/snapshot.h"
#include "raftkvctl/etcd/remote.h"

struct keyspace {
    uint64_t cluster_id, term, revision, count;
};

/* Reads etcd's cluster id, term, latest revision and number of keys. */
[[nodiscard]] int keyspace_read(struct remote *remote, struct keyspace *ret);

/* Receives each key from keyspace_walk(). A result other than 0 ends the walk. */
typedef int keyspace_visitor(void *data, const struct snapshot_record *record);
/* Calls `visit` for each key in ascending order. `phase` is the label of the progress display. */
[[nodiscard]] int keyspace_walk(struct remote *remote, const struct keyspace *keyspace,
                                const char *phase, keyspace_visitor *visit, void *data);

/* Stores etcd's range_end for a prefix in *end. */
void keyspace_prefix_end(struct bytes prefix, struct buffer *end);
