/*
 * wal: recognises the write-ahead log that etcd's "snapshot restore" writes, and reads the members
 * of the new cluster from it. The database is no source for them: after a restore with the tool of
 * etcd 3.4, it still lists the old members.
 */
#pragma once

#include "base/error.h"
#include "base/limits.h"
#include "base/memory.h"

#define ETCD_FIRST_WAL "0000000000000000-0000000000000000.wal"

struct etcd_wal {
    uint64_t cluster_id;        /* etcd derives it from the members and the cluster token */
    char *members[MEMBERS_MAX]; /* each a JSON object with "name" and "peerURLs" */
    size_t count;               /* also the index of the last entry */
    size_t own;                 /* the member that the log belongs to */
};

/* Reads the log in `directory`. Returns ERROR_NOT_FOUND if it is not exactly as a restore has left
 * it, for example because etcd has run on it. Returns a negative errno if it cannot be read. */
[[nodiscard]] int etcd_wal_read(struct etcd_wal *ret, const char *directory);
void etcd_wal_deinit(struct etcd_wal *wal);
