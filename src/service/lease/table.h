/* The serving leader's table of leases, and the clock by which they expire. */
#pragma once

#include "base/list.h"
#include "kv/kv.h"
#include "service/core/deadlines.h"

struct service;

/* All times are on the lease clock. A renewal changes `expires_at`, but does not move the deadlines
 * `expiry` and `review`. They may thus be too early, and are corrected when they are reached. */
struct lease {
    uint64_t id;
    /* The revision of the grant; distinguishes leases with the same ID. It is 0 for a key lease
     * whose grant is in flight, which has no deadlines yet. */
    uint64_t granted;
    uint64_t serial; /* leases->serial after the lease was added */
    uint64_t ttl_ms;
    uint64_t user; /* the owner, as in Command */
    uint64_t expires_at;
    uint64_t idle_ms;    /* the lease counts as idle this long after its last renewal */
    uint64_t cleared_by; /* the number of the checkpoint item that last cleared its saved expiry */
    struct deadline_entry expiry, review;
    bool saved;       /* its expiry is in the state, or queued for a checkpoint */
    bool ending;      /* the entry that ends this lease has been proposed */
    bool unrenewable; /* see permission.h */

    /* Only for key leases (key_leases.h): */
    bool is_vacant;     /* it has no keys */
    uint32_t renewing;  /* the puts with a TTL in flight that use it */
    uint32_t attaching; /* the other puts in flight that name it */
    uint64_t key_hash;  /* of the key, TTL and user for which it may be reused; 0: none */
};

/* The values of `key_hash` for a lease of an earlier term whose keys have not been read yet. */
enum { KEY_HASH_UNKNOWN = 1, KEY_HASH_SOUGHT };

/* The state of a call that renews leases. */
struct renewal {
    uint64_t term;    /* the term in which the renewal arrived */
    uint64_t time;    /* when the renewal arrived, on the lease clock */
    uint64_t item;    /* the checkpoint item that must be applied before the answer */
    bool checked;     /* the permission check of its leases has been started; see permission.h */
    uint64_t *shared; /* the sorted IDs of other users' leases that the caller may renew */
    size_t shared_count;
};

enum handover { HANDOVER_NONE, HANDOVER_SAVING, HANDOVER_DONE };

enum { CLOCK_PERIODS_MAX = 30 };

/* Private to checkpoints.c. */
struct checkpoints {
    /* When to check next whether each lease's expiry should be saved. A lease whose expiry stays
     * saved until its next renewal has no entry. */
    struct deadlines reviews;
    struct buffer queue;   /* of struct kv_lease_expiry: the items that are not applied yet */
    uint64_t applied;      /* the number of items that were applied before those in `queue` */
    struct list in_flight; /* of struct checkpoint */
    size_t proposed;       /* the number of items in `queue` that those checkpoints have */
    size_t saved;          /* the number of leases whose expiry is saved */
    /* A histogram of the leases whose expiry is saved. The index is the number of review periods
     * that a lease's TTL allows between two saves of the lease clock. */
    size_t saved_by_period[CLOCK_PERIODS_MAX + 1];
    uint64_t review_at, proposed_at; /* on the lease clock */
    uint64_t retry_at;               /* host time at which to retry after a proposal was refused */
    enum handover handover;
    uint64_t handover_until; /* host time */
};

struct leases {
    void *holdings;   /* a tsearch() tree, on every node; see holders.h */
    uint64_t last_id; /* the counter behind the lease IDs that this node generates; 0: unused */
    /* The term in which this member is the serving leader. While it is not, this is 0 and the table
     * is empty. */
    uint64_t term;
    void *by_id;  /* a tsearch(3) tree */
    void *owners; /* a tsearch(3) tree with the number of leases of each owner */
    size_t count;
    uint64_t serial; /* counts the additions to the table, in all terms */

    bool known;         /* all leases have been read from the state */
    uint64_t read_from; /* the first id of the next page */
    /* The total size of the keys and values attached to the leases in the pages read so far. */
    uint64_t read_bytes;
    struct leases_page *page; /* the page of leases that is being read, or NULL */
    bool outdated;            /* the keys of all leases must be checked, from the first page on */

    uint64_t time;       /* the lease clock, in ms */
    uint64_t resumed_at; /* the lease clock at the start of this term */
    uint64_t grace_ms;   /* no lease with a saved expiry expires for this long after resumed_at */
    uint64_t seen_at;    /* the host time up to which the lease clock has counted */
    uint64_t step_at;    /* the host time of the lease clock's next step */
    uint64_t stepped;    /* the lease clock at its last step */
    /* The lease clock at the step before `stepped`. Leases that had expired by then are ended. */
    uint64_t due;

    struct deadlines expiries; /* of the leases that are not ending */
    struct list ends;          /* proposals in flight */
    size_t end_count;
    struct list key_grants;            /* proposals in flight */
    struct buffer searches;            /* of struct key_search: the leases with KEY_HASH_SOUGHT */
    struct key_search_job *search_job; /* for the first of those, or NULL */
    struct checkpoints checkpoints;

    struct list unready;      /* calls that wait until all leases, or a key_hash, are known */
    struct list renewing;     /* renewals that wait for an end or a checkpoint */
    uint64_t renewed, lapsed; /* counted since the node started */
};

/* Advances the lease clock by the time in which this leader could have accepted renewals. */
void leases_count_time(struct service *service);
uint64_t lease_remaining(const struct service *service, const struct lease *lease);
/* Returns the time of the last renewal on the lease clock. This is an upper bound: the renewal may
 * have been earlier. */
uint64_t lease_renewed_at(const struct lease *lease);

/* Compares two IDs, or two structures that start with an ID. */
[[nodiscard]] int lease_compare_ids(const void *a, const void *b);
/* NULL if the lease does not exist. */
struct lease *leases_find(const struct service *service, uint64_t id);
/* Also NULL if the lease's grant is still in flight. */
struct lease *leases_find_granted(const struct service *service, uint64_t id);
size_t leases_owned_by(const struct leases *leases, uint64_t user);
/* Adds a lease that is not in the table, with its full TTL. */
struct lease *leases_add(struct leases *leases, uint64_t id, uint64_t ttl_ms, uint64_t user);
/* Free one lease, or all. Their deadlines must have been removed. */
void leases_remove(struct leases *leases, struct lease *lease);
void leases_remove_all(struct leases *leases);

/* Lets each waiting renewal check again whether it can be answered. */
void leases_resume_renewals(struct leases *leases);
