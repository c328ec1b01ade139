/* change_page: reads all changes after a position, encoded for an archive. Also works on views. */
#pragma once

#include "kv/mvcc/list.h"

enum kv_page_outcome {
    KV_PAGE_READ,
    KV_PAGE_NOT_RECORDED, /* no command has had a time, so leases, users and roles are missing */
    KV_PAGE_TOO_EARLY,    /* the history is complete only after `oldest` */
    KV_PAGE_ROLLED_BACK,  /* the position is in the future, or belongs to another history */
    KV_PAGE_CLOCK_SET,    /* the position is before `clock_step`, so its time is void */
};

struct kv_change_page {
    enum kv_page_outcome outcome;
    uint64_t oldest, clock_step;
    /* As in ChangesResponse, but without the cluster ID. The time is that of the last change. */
    struct buffer changes;
    Raftkv__V1__ChangePosition through;
    bool more;
};

/* The limit on `work`. It is low enough that a page with the largest value fits in a frame. */
enum { KV_PAGE_WORK_MAX = 2 * 1024 * 1024 };

/*
 * Reads the changes after the position `after`, which is as in a validated ChangesRequest. `work`
 * limits the page's size in bytes plus the effort of finding its changes. Once that limit is
 * reached, the page ends after the current revision. At 1.5 times the limit, it ends even within a
 * revision. The caller zeroes the page beforehand, and frees page->changes even after a negative
 * errno.
 */
[[nodiscard]] int kv_read_change_page(struct state *state, const Raftkv__V1__ChangePosition *after,
                                      size_t work, struct kv_change_page *page);
