#include "net/accounts.h"

#include <search.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/memory.h"

enum {
    UPLOAD_BYTES = 64 * 1024, /* a holder with more bytes counts as an upload */
    /* An eviction sorts all holders, so evictions are done in batches. A batch evicts down to
     * 1/BATCH_DIVISOR below the limit. The next batch waits until input amounting to
     * 1/GROWTH_DIVISOR of the limit has been added. */
    BATCH_DIVISOR = 16,
    GROWTH_DIVISOR = 64,
};

static void account_init(struct account *account, struct accounts *accounts, const char *name) {
    *account = (struct account){.accounts = accounts, .references = 1};
    snprintf(account->name, sizeof account->name, "%s", name);
    list_init(&account->holders);
    list_init(&account->waiting);
    list_append(&accounts->all, &account->link);
    accounts->count++;
}

void accounts_init(struct accounts *accounts, uv_loop_t *loop) {
    *accounts = (struct accounts){.loop = loop, .share = SIZE_MAX};
    list_init(&accounts->all);
    account_init(&accounts->anonymous, accounts, "callers without a user");
    account_init(&accounts->unidentified, accounts, "unidentified callers");
}

static int compare_names(const void *a, const void *b) {
    return strcmp(a, b);
}

struct account *account_get(struct accounts *accounts, const char *name) {
    struct account **found = name ? tfind(name, &accounts->by_name, compare_names) : NULL;
    struct account *account = found ? *found : &accounts->anonymous;

    if (found || !name) {
        account->references++;
        return account;
    }
    account = xmalloc(sizeof *account);
    account_init(account, accounts, name);
    if (!tsearch(account, &accounts->by_name, compare_names))
        abort(); /* out of memory */
    return account;
}

struct account *account_unref(struct account *account) {
    if (!account || --account->references > 0)
        return NULL;
    tdelete(account, &account->accounts->by_name, compare_names);
    list_remove(&account->link);
    account->accounts->count--;
    free(account);
    return NULL;
}

bool account_has_name(const struct account *account, const char *name) {
    return name ? strcmp(account->name, name) == 0 : account == &account->accounts->anonymous;
}

/* ---- holders ---- */

void holder_assign(struct holder *holder, struct account *account) {
    if (holder->account == account)
        return;
    if (holder->account) {
        list_remove(&holder->link);
        holder->account->held -= holder->bytes;
        account_unref(holder->account);
    }
    holder->account = account;
    if (!account)
        return;
    account->references++;
    account->held += holder->bytes;
    holder->number = account->accounts->assigned++;
    list_append(&account->holders, &holder->link);
}

void holder_set(struct holder *holder, size_t bytes) {
    struct account *account = holder->account;

    if (account) {
        account->held += bytes - holder->bytes;
        if (bytes > holder->bytes)
            account->accounts->growth += bytes - holder->bytes;
        holder->active = uv_now(account->accounts->loop);
    }
    holder->bytes = bytes;
}

bool holder_is_stalled(const struct holder *holder) {
    return uv_now(holder->account->accounts->loop) - holder->active >= HOLDER_STALLED_MS;
}

/* ---- evicting ---- */

static int descending(uint64_t a, uint64_t b) {
    return (a < b) - (a > b);
}

static bool is_stalled_upload(const struct holder *holder) {
    return holder->bytes > UPLOAD_BYTES && holder_is_stalled(holder);
}

static int compare_holders(const void *first, const void *second) {
    const struct holder *a = container_of(*(struct list *const *)first, struct holder, link);
    const struct holder *b = container_of(*(struct list *const *)second, struct holder, link);

    return descending(is_stalled_upload(a), is_stalled_upload(b))
               ?: descending(a->bytes, b->bytes) ?: descending(a->number, b->number);
}

static int compare_accounts(const void *first, const void *second) {
    return descending(container_of(*(struct list *const *)first, struct account, link)->held,
                      container_of(*(struct list *const *)second, struct account, link)->held);
}

static void sort_list(struct list *list, int (*compare)(const void *, const void *)) {
    _cleanup_(buffer_deinit) struct buffer array = BUFFER_NULL;
    struct list *link;

    while ((link = list_pop(list)))
        buffer_append(&array, &link, sizeof(struct list *));
    if (array.size > 0)
        qsort(array.data, array.size / sizeof(struct list *), sizeof(struct list *), compare);
    for (size_t i = 0; i < array.size / sizeof(struct list *); i++)
        list_append(list, ((struct list **)array.data)[i]);
}

/* Evicts holders of the account until they add up to `wanted` bytes, or none is left. Returns the
 * bytes of the evicted holders. The caller must hold a reference to the account. */
static size_t evict_from(struct account *account, size_t wanted) {
    struct list candidates, *link;
    size_t evicted = 0;

    list_init(&candidates);
    list_move(&candidates, &account->holders);
    sort_list(&candidates, compare_holders);
    while (evicted < wanted && (link = list_pop(&candidates))) {
        struct holder *holder = container_of(link, struct holder, link);
        size_t bytes = holder->bytes;

        list_append(&account->holders, link);
        if (bytes > 0 && holder->evict(holder))
            evicted += bytes;
    }
    list_move(&account->holders, &candidates);
    return evicted;
}

/* Returns the max-min fair share of `total`. The accounts must be sorted by descending size. */
static size_t fair_share(const struct accounts *accounts, size_t total) {
    struct list *link = accounts->all.previous;

    for (size_t left = accounts->count; left > 1; left--, link = link->previous) {
        size_t held = container_of(link, struct account, link)->held;

        if (held > total / left)
            return total / left;
        total -= held;
    }
    return total;
}

static size_t after_batch(size_t limit) {
    return limit - limit / BATCH_DIVISOR;
}

static bool evict_above_share(struct accounts *accounts, size_t held, size_t target,
                              char ret_name[static USER_NAME_MAX + 1]) {
    struct list candidates, *link;
    size_t evicted = 0;

    sort_list(&accounts->all, compare_accounts);
    accounts->share = fair_share(accounts, target);
    list_init(&candidates);
    list_move(&candidates, &accounts->all);
    while (held > target + evicted && (link = list_pop(&candidates))) {
        struct account *account = container_of(link, struct account, link);
        size_t before = evicted, missing = held - target - evicted;

        list_append(&accounts->all, link);
        if (account->held <= accounts->share)
            break;
        account->references++;
        evicted += evict_from(account, MIN(missing, account->held - accounts->share));
        if (before == 0 && evicted > 0)
            memcpy(ret_name, account->name, sizeof account->name);
        account_unref(account);
    }
    list_move(&accounts->all, &candidates);
    return evicted > 0;
}

bool accounts_evict(struct accounts *accounts, size_t held, size_t limit,
                    char ret_name[static USER_NAME_MAX + 1]) {
    struct account *anonymous = &accounts->anonymous;
    size_t anonymous_limit = accounts_anonymous_limit(limit);

    if (accounts->growth < limit / GROWTH_DIVISOR)
        return false;
    accounts->growth = 0;
    if (anonymous->held > anonymous_limit &&
        evict_from(anonymous, anonymous->held - after_batch(anonymous_limit)) > 0) {
        memcpy(ret_name, anonymous->name, sizeof anonymous->name);
        return true;
    }
    return held > limit && evict_above_share(accounts, held, after_batch(limit), ret_name);
}

bool account_is_exhausted(const struct account *account, size_t held, size_t limit) {
    const struct accounts *accounts = account->accounts;
    size_t margin = limit / BATCH_DIVISOR;

    if (account == &accounts->anonymous && account->held > accounts_anonymous_limit(limit) + margin)
        return true;
    return held > limit + margin && account->held > accounts->share;
}
