/*
 * The selected keys of the cluster at one revision, or of a backup, an archive or a sorter, in
 * ascending order. Functions that return an int return an exit status.
 */
#pragma once

#include "backup/backup_source.h"
#include "base/sorter.h"
#include "client/core/invocation.h"

/* What tells a lease from another one with the same ID. The fields are those of raftkv.v1.Lease. */
struct lease_identity {
    uint64_t id, granted, ttl_ms, owner;
    bool of_other_user;
};

/* Must not be moved once it is open. Zeroed, it is closed. */
struct key_stream {
    struct invocation *invocation;
    uint64_t revision;
    const Raftkv__V1__KeyValue *item; /* the current key; NULL after the last */

    const char *path; /* of the source; NULL for the cluster */
    struct backup_source source;
    Raftkv__V1__KeyValue record;
    struct buffer leases; /* struct lease_identity, by ID */

    struct sorter *sorted; /* borrowed */

    bool is_latest, names_only;
    uint64_t page_revision;
    Response *page;
    size_t next; /* in the page */
};

/*
 * All move to the first key. An empty point is the latest state. If the cluster compacts that
 * while it is being read, the stream continues at a later revision, and `revision` stays the first.
 */
int key_stream_open_cluster(struct key_stream *stream, struct invocation *invocation,
                            struct point point);
int key_stream_open_source(struct key_stream *stream, struct invocation *invocation,
                           const char *path, struct point point);
int key_stream_open_sorted(struct key_stream *stream, struct invocation *invocation,
                           struct sorter *sorted);
/* The cluster's latest keys without their values, including those that a pattern leaves out. */
int key_stream_open_names(struct key_stream *stream, struct invocation *invocation);
int key_stream_advance(struct key_stream *stream);
/* The lease of a backup or an archive, or NULL. */
const struct lease_identity *key_stream_find_lease(const struct key_stream *stream, uint64_t id);
void key_stream_close(struct key_stream *stream);
