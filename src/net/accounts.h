/* Counts, for each user, the input that one port holds in memory, and chooses what to evict when
 * there is too much. Each user is entitled to an equal share of the limit, and may use what the
 * others leave. Anonymous callers share one account, with at most an eighth of the limit. */
#pragma once

#include <stdint.h>
#include <uv.h>

#include "base/limits.h"
#include "base/list.h"

struct account {
    /* Must be the first field, so that `by_name` can be searched with a plain string. */
    char name[USER_NAME_MAX + 1];
    struct accounts *accounts;
    struct list link;    /* in accounts->all */
    struct list holders; /* each holder has a reference to the account */
    size_t held, references;
    size_t reserved_slots; /* see port_claim() */

    size_t executing; /* for the port's owner: the bytes of the requests being executed */
    /* For the port's owner: the requests that wait for the executing ones to finish. */
    struct list waiting;
};

/* A connection or a stream that holds input in memory. Embed this struct, zero it, and set
 * `evict`. */
struct holder {
    /* Refuses the input, so that its memory is freed soon. Returns false if that is not possible.
     * May free any holder. */
    bool (*evict)(struct holder *holder);
    struct account *account; /* NULL if the holder's bytes are not counted */
    struct list link;
    size_t bytes;
    uint64_t number; /* the order of assignment; a newer holder has a higher number */
    uint64_t active; /* time of the last holder_set() */
};

struct accounts {
    uv_loop_t *loop;
    struct account anonymous;    /* callers without a user */
    struct account unidentified; /* input whose caller is not known yet */
    struct list all;
    void *by_name; /* the accounts with a name */
    size_t count;
    uint64_t assigned;
    size_t growth; /* bytes added since accounts_evict() last ran */
    size_t share;  /* the bytes that accounts_evict() last allowed each account */
};

enum { HOLDER_STALLED_MS = 1000 };

void accounts_init(struct accounts *accounts, uv_loop_t *loop);
/* Returns a new reference to the account called `name`, or to the anonymous account if `name` is
 * NULL. */
struct account *account_get(struct accounts *accounts, const char *name);
/* Takes NULL; returns NULL. */
struct account *account_unref(struct account *account);
bool account_has_name(const struct account *account, const char *name);

/* Moves the holder and its bytes to another account. Assign NULL before freeing the holder. */
void holder_assign(struct holder *holder, struct account *account);
void holder_set(struct holder *holder, size_t bytes);
bool holder_is_stalled(const struct holder *holder);

/* In the functions below, `held` is the size of all input that the port holds in memory, and
 * `limit` is the limit on that size. */

static inline size_t accounts_anonymous_limit(size_t limit) {
    return limit / 8;
}

static inline bool accounts_are_overfull(const struct accounts *accounts, size_t held,
                                         size_t limit) {
    return held > limit || accounts->anonymous.held > accounts_anonymous_limit(limit);
}

/*
 * Evicts holders of the accounts that exceed their share: first stalled uploads, then the largest,
 * then the newest. Does nothing if little input was added since the last eviction. Returns true if
 * it has evicted a holder, and then stores the name of the first affected account in `ret_name`.
 */
bool accounts_evict(struct accounts *accounts, size_t held, size_t limit,
                    char ret_name[static USER_NAME_MAX + 1]);
/* Whether eviction has failed to free enough memory. The account must then start nothing that
 * cannot be evicted. */
bool account_is_exhausted(const struct account *account, size_t held, size_t limit);
