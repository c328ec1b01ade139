/* events: reads past changes with their values, in bounded slices. Also works on views. */
#pragma once

#include "kv/mvcc/list.h"
#include "kv/mvcc/interests.h"

struct kv_event_key;

struct kv_event_slice {
    bool with_pinned; /* in: include compacted events that a pin retains */
    /* In: the approximate limit, in bytes, on the events plus the work of finding them. The slice
     * ends after the revision in which it reaches this limit. 0 selects 1 MiB, which takes a few
     * milliseconds. */
    size_t size;
    bool splits_early; /* in: the slice may end within a revision, soon after `size` */
    size_t work;       /* the work that was done, in the unit of `size` */
    struct kv_changes events;
    const struct kv_event_key *by_key; /* for kv_select_events(); freed with the events */
    struct kv_interests interests;     /* the interests that were read; freed with the events */
    /* Where the next slice starts. That is within a revision only if the revision is large. */
    struct kv_position next;
    uint64_t applied; /* the state's revision; set even after an error */
};

/*
 * Reads the events of the keys in `interests`, starting at the position `from`. A range delete is
 * expanded to one event for each key. The interests may overlap; the slice points to their keys.
 * The caller zeroes the slice beforehand, and frees its events. Returns ERROR_COMPACTED if the
 * history starts after `from`; result->next is then the start of the history.
 */
[[nodiscard]] int kv_read_events(struct state *state, struct kv_position from,
                                 const struct kv_interest *interests, size_t count,
                                 struct kv_event_slice *result);
/* Selects the events with first <= key < end, and returns their number. An empty `end` means no
 * upper bound. `selected` is a bitmap: for event i, this sets bit i % 64 of selected[i / 64]. */
size_t kv_select_events(const struct kv_event_slice *slice, struct bytes first, struct bytes end,
                        uint64_t *selected);

struct kv_versions {
    struct kv_changes changes;
    uint64_t next, revision, compacted_revision; /* as in HistoryResponse */
};
/* Reads one page of a key's versions, newest first, for a validated request. The caller frees
 * versions->changes, even after an error. */
[[nodiscard]] int kv_read_versions(struct state *state, const Raftkv__V1__HistoryRequest *request,
                                   struct kv_versions *versions);
