/*
 * Collects etcd's leases and their keys. A backup lists these keys by lease, while etcd sends them
 * by name. They are kept in a temporary file, so memory grows only with the number of leases.
 */
#pragma once

#include <stdio.h>

#include "client/etcd/remote.h"
#include "format/snapshot.h"

/* Set the first field, and zero the rest. */
struct lease_index {
    FILE *spool; /* an empty file; closed by lease_index_deinit() */
    uint64_t spool_size;
    void *tree; /* tsearch(3), by ID */
    uint64_t count;
    uint64_t expired; /* had keys at the copied revision, but have ended since */
};

void lease_index_deinit(struct lease_index *index);
/* Adds a key that has a lease. Keys must come in ascending order. */
int lease_index_add(struct lease_index *index, const struct snapshot_record *record);
/* Adds the leases without keys, and reads all TTLs. */
int lease_index_complete(struct lease_index *index, struct remote *remote);
/* Prints what exceeds raftkv's limits, and returns the number of such lines. */
uint64_t lease_index_report_excess(const struct lease_index *index, FILE *errors);

typedef int shared_writer(void *data, const struct snapshot_shared *record);
/* Produces the shared records of the leases, in order. */
int lease_index_write(struct lease_index *index, shared_writer *write, void *data);
