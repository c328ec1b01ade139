/* events: reads past changes with their values, in bounded slices. On the state lane. */
#pragma once

#include "kv/mvcc/list.h"
#include "kv/mvcc/changes.h"

/* The keys from `first` on and before `end` (empty: no end), and what to load for them. */
struct kv_interest {
    struct bytes first, end;
    unsigned parts; /* enum kv_event_part */
};

struct kv_event_slice {
    bool with_pinned; /* in: include compacted events that a pin retains */
    struct kv_changes events;
    /* Where the next slice starts: within a revision only if that one is large. */
    struct kv_position next;
    uint64_t applied; /* the state's revision; set in any case */
};

/*
 * Reads the events of these keys from a position on, with range changes expanded. The interests may
 * overlap; they are sorted and merged in place. The caller zeroes the slice and frees its events.
 * ERROR_COMPACTED: the history starts later, at `next`.
 */
int kv_read_events(struct state *state, struct kv_position from, struct kv_interest *interests,
                   size_t count, struct kv_event_slice *result);

struct kv_versions {
    struct kv_changes changes;
    uint64_t next, revision, compacted_revision; /* as in HistoryResponse */
};
/* Reads one page for a validated request. The caller frees versions->changes, also on failure. */
int kv_read_versions(struct state *state, const Raftkv__V1__HistoryRequest *request,
                     struct kv_versions *versions);
