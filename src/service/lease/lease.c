/*
 * Keeps the serving leader's table of leases up to date (docs/internals/history.md#lease-time).
 *
 * 1. When it starts to serve, the leader reads the lease clock and all leases from the state. An
 *    entry of its own term is applied by then, so no end or checkpoint that an earlier leader
 *    proposed can take effect later.
 * 2. From then on, applied entries add and remove leases.
 * 3. A renewal counts from its arrival. It is answered once a majority has confirmed the leader's
 *    term, so a deposed leader accepts none.
 * 4. A lease is ended no earlier than one step of the clock after it expires, so that renewals that
 *    arrived in time have been read. Later renewals wait until it is known whether the lease has
 *    ended.
 */
#include "metrics/statistics.h"
#include "proto/transactions.h"
#include "service/core/data_limit.h"
#include "service/lease/holders.h"
#include "service/lease/key_leases.h"
#include "service/lease/lease.h"

#include <errno.h>
#include <sys/param.h>

#include "base/memory.h"
#include "service/auth/rights.h"
#include "service/core/core.h"
#include "service/core/route.h"
#include "service/lease/permission.h"
#include "service/lease/checkpoints.h"
#include "service/lease/expiry.h"

enum {
    STEP_MS = 100,
    GRACE_MAX_MS = 2000, /* the time for clients to find the leader after an outage */
    PAGE_LEASES = 4096,  /* leases read in one job */
    PAGE_KEYS = 10000,   /* roughly how many of their keys one job checks */
    /* All renewals wait for a new leader's first reading. It leaves the keys of further leases to a
     * second one. */
    CHECKED_AT_START = 50000,
};

/* ---- the leases ---- */

static void add_granted(struct service *service, const struct kv_result *result) {
    struct leases *leases = service->leases;
    uint64_t id = result->lease ?: result->revision;
    struct lease *lease = leases_find(service, id);

    /* Skip a lease that a page has loaded from the state, or that a later page will load. */
    if ((!leases->known && id >= leases->read_from) || (lease && lease->granted > 0))
        return;
    leases_count_time(service);
    if (!lease)
        lease = leases_add(leases, id, result->granted_ttl_ms, result->granted_to);
    lease->expires_at = leases->time + lease->ttl_ms;
    lease->is_vacant = is_key_lease_id(id);
    lease->granted = result->revision;
    checkpoints_add(leases, lease);
    expiry_add(leases, lease);
}

static struct lease *find_or_inherit(struct service *service, const struct kv_lease *stored) {
    struct leases *leases = service->leases;
    struct lease *lease = leases_find(service, stored->id);

    if (lease)
        return lease;
    lease = leases_add(leases, stored->id, stored->ttl_ms, stored->user);
    lease->granted = stored->granted;
    lease->is_vacant = stored->is_key_lease && stored->keys == 0;
    lease->key_hash = stored->is_key_lease ? KEY_HASH_UNKNOWN : 0;
    checkpoints_inherit(service, lease, stored);
    expiry_add(leases, lease);
    return lease;
}

static void drop(struct service *service, uint64_t id) {
    struct lease *lease = leases_find_granted(service, id);

    if (!lease)
        return;
    expiry_remove(service->leases, lease);
    checkpoints_remove(service->leases, lease);
    leases_remove(service->leases, lease);
}

/* The state records no owner for the leases of administrators, and for open leases. */
static bool is_of_other_user(const struct call *call, const struct lease *lease) {
    const struct kv_user *user = rights_find_user(call->service->access, &call->caller.asker);

    return lease->user > 0 && !(user && user->stored->id == lease->user);
}

struct lease *leases_find_for(const struct call *call, uint64_t id) {
    struct lease *lease = leases_find_granted(call->service, id);
    uint64_t user = rights_lease_owner(call->service->access, &call->caller.asker);

    if (lease && call->caller.asker.ticket_has_expired && is_of_other_user(call, lease))
        return NULL;
    if (!lease || user == 0)
        return lease;
    if (lease->user != user)
        return renewal_may_share(call, id) ? lease : NULL;
    return lease->unrenewable ? NULL : lease;
}

void leases_renew(struct call *call) {
    struct renewal *renewal = call->state;
    const Raftkv__V1__RenewLeasesRequest *renew = call->request->renew_leases;
    struct leases *leases = call->service->leases;

    leases_count_time(call->service);
    renewal->term = leases->term;
    renewal->time = leases->time;
    renewal->item = 0;
    for (size_t i = 0; i < renew->n_leases; i++) {
        struct lease *lease = leases_find_for(call, renew->leases[i]);

        if (!lease)
            continue;
        checkpoints_renew(leases, lease);
        lease->expires_at = leases->time + lease->ttl_ms;
        renewal->item = MAX(renewal->item, lease->cleared_by);
    }
}

static void leases_check_owners(struct service *service);

static void forbid_renewal(struct service *service, const struct kv_result *result) {
    struct lease *lease = leases_find(service, result->unrenewable_lease);

    if (lease)
        lease->unrenewable = true;
    if (result->unrenewable_others)
        leases_check_owners(service);
}

static void leases_applied(struct service *service, const struct service_batch *batch) {
    bool any_ended = false;

    if (service->leases->term == 0)
        return;
    for (size_t i = 0; i < batch->count; i++) {
        const struct kv_result *result = &batch->results[i];

        if (result->granted_ttl_ms > 0)
            add_granted(service, result);
        if (result->unrenewable_lease > 0)
            forbid_renewal(service, result);
        if (result->lease_uses.size > 0)
            key_leases_applied(service, result);
        if (result->ended_lease > 0) {
            drop(service, result->ended_lease);
            any_ended = true;
        }
    }
    if (any_ended)
        leases_resume_renewals(service->leases);
}

/* ---- loading leases from the state ---- */

/* A job that reads one page of leases from the state. The lane's jobs complete in order. So if the
 * page lacks a change, the batch with that change is reported after the page. A page may also
 * include changes that were already reported. Adding or dropping a lease twice is harmless: grants
 * and ends are reported in order, so the last one decides. */
struct leases_page {
    struct job job;
    struct service *service; /* NULL if the page is no longer needed */
    struct state *state;
    uint64_t from;
    int result;
    uint64_t clock;
    size_t count;
    bool more;
    bool checks_keys;
    struct kv_lease leases[PAGE_LEASES];
    bool unrenewable[PAGE_LEASES];
};

static int examine_keys(struct leases_page *page, const struct kv_access *access) {
    size_t keys = 0, i;
    int r = 0;

    for (i = 0; r == 0 && i < page->count && keys < PAGE_KEYS; i++) {
        const struct kv_lease *lease = &page->leases[i];

        r = lease_check_keys(page->state, access, lease->id, lease->user, &keys,
                             &page->unrenewable[i]);
    }
    page->more |= i < page->count;
    page->count = i;
    return r;
}

static void page_work(struct job *job) {
    struct leases_page *page = container_of(job, struct leases_page, job);
    struct kv_access *access = NULL;

    page->result = kv_read_leases(page->state, page->from, PAGE_LEASES, page->leases, &page->count);
    page->more = page->count == PAGE_LEASES && page->leases[PAGE_LEASES - 1].id < UINT64_MAX;
    if (page->result == 0)
        page->result = kv_read_lease_clock(page->state, &page->clock);
    if (page->result == 0)
        page->result = kv_get_access(page->state, &access);
    if (page->result == 0 && page->checks_keys && !kv_access_is_open(access))
        page->result = examine_keys(page, access);
    kv_access_unref(access);
}

static void read_page(struct service *service);

static void take_page(struct service *service, const struct leases_page *page) {
    struct leases *leases = service->leases;

    leases_count_time(service);
    if (!leases->known)
        leases->time = leases->resumed_at = page->clock;
    if (page->from == 0)
        leases->read_bytes = 0;
    for (size_t i = 0; i < page->count; i++) {
        find_or_inherit(service, &page->leases[i])->unrenewable = page->unrenewable[i];
        leases->outdated |= !page->checks_keys && page->leases[i].user > 0;
        leases->read_bytes += page->leases[i].bytes;
    }
    if (page->more || leases->outdated) {
        leases->read_from = page->more ? page->leases[page->count - 1].id + 1 : 0;
        leases->outdated &= page->more;
        read_page(service);
    }
    if (page->more)
        return;
    if (!leases->known)
        data_limit_take_leased_bytes(service, leases->read_bytes);
    leases->known = true;
    checkpoints_advance(service);
    LIST_DRAIN (struct call, call, &leases->unready, link)
        route_call(call); /* the leader may have changed */
}

static void page_done(struct job *job) {
    struct leases_page *page = container_of(job, struct leases_page, job);
    struct service *service = page->service;

    if (service) {
        service->leases->page = NULL;
        if (page->result == 0)
            take_page(service, page);
        else if (page->result == -ENOSPC) /* the next step reads the page again */
            service->leases->outdated = true;
        else
            service->node->state_failed(service->node->data, page->result);
    }
    free(page);
}

static void read_page(struct service *service) {
    struct leases_page *page = xcalloc(1, sizeof *page);

    page->job = (struct job){.run = page_work, .done = page_done};
    page->service = service;
    page->state = service->state;
    page->from = service->leases->read_from;
    page->checks_keys = service->leases->known || service->leases->count < CHECKED_AT_START;
    service->leases->page = page;
    service->host->submit(service->host, LANE_STATE, &page->job);
}

/* Reads all leases again after users or roles have changed. A lease with a key that its owner may
 * no longer write becomes unrenewable, and so expires within its TTL. */
static void leases_check_owners(struct service *service) {
    struct leases *leases = service->leases;

    if (leases->term == 0)
        return;
    if (leases->page || !leases->known) {
        leases->outdated = true;
        return;
    }
    leases->read_from = 0;
    read_page(service);
}

static const struct phase phase_unready = {.name = "waiting for the leases to be read"};

bool leases_ready(struct call *call) {
    struct leases *leases = call->service->leases;
    struct member_view view;

    member_get_view(call->service->member, &view);
    if (leases->known && leases->term == view.term)
        return true;
    call_wait(call, &phase_unready, &leases->unready);
    return false;
}

/* ---- time ---- */

static void step(struct service *service, uint64_t now) {
    struct leases *leases = service->leases;

    leases->step_at = now + STEP_MS;
    if ((!leases->known || leases->outdated) && !leases->page)
        read_page(service);
    key_leases_search(service);
    leases->due = leases->stepped;
    leases->stepped = leases->known ? leases->time : 0;
}

static void leases_tick(struct service *service) {
    uint64_t now = service->host->now(service->host);

    if (service->leases->term == 0)
        return;
    leases_count_time(service);
    if (now >= service->leases->step_at)
        step(service, now);
    expiry_advance(service);
    checkpoints_advance(service);
}

static uint64_t leases_deadline(const struct service *service) {
    const struct leases *leases = service->leases;

    if (leases->term == 0)
        return UINT64_MAX;
    if (expiry_is_due(leases) || checkpoints_are_due(service))
        return service->host->now(service->host);
    return leases->known && leases->count == 0 && list_empty(&leases->renewing) ? UINT64_MAX
                                                                                : leases->step_at;
}

/* ---- changes of leadership ---- */

static void start_serving(struct service *service) {
    struct leases *leases = service->leases;
    struct member_statistics statistics;

    member_get_statistics(service->member, &statistics);
    leases->seen_at = service->host->now(service->host);
    leases->grace_ms = GRACE_MAX_MS;
    if (statistics.leader_heard > 0)
        leases->grace_ms = MIN(leases->seen_at - statistics.leader_heard, GRACE_MAX_MS);
    read_page(service);
}

static void forget_all(struct service *service) {
    struct leases *leases = service->leases;

    key_leases_reset(service);
    expiry_reset(leases);
    checkpoints_reset(leases);
    leases_remove_all(leases);
    leases->known = false;
    leases->outdated = false;
    leases->read_from = 0;
    if (leases->page)
        leases->page->service = NULL;
    leases->page = NULL;
}

static void leases_follow(struct service *service) {
    struct leases *leases = service->leases;
    struct member_view view;
    uint64_t term;

    member_get_view(service->member, &view);
    term = view.state == MEMBER_LEADER && view.serving ? view.term : 0;
    if (term == leases->term)
        return;
    forget_all(service);
    leases->term = term;
    member_delay_transfers(service->member, false);
    if (term > 0)
        start_serving(service);
    list_move(&leases->unready, &leases->renewing);
    LIST_DRAIN (struct call, call, &leases->unready, link)
        route_call(call);
}

/* ---- the feature ---- */

static void init(struct service *service, const struct service_options *) {
    service->leases = xcalloc(1, sizeof *service->leases);
    list_init(&service->leases->unready);
    list_init(&service->leases->renewing);
    list_init(&service->leases->ends);
    list_init(&service->leases->key_grants);
    list_init(&service->leases->checkpoints.in_flight);
}

static void deinit(struct service *service) {
    forget_all(service);
    free(TAKE(service->leases));
}

static void applied(struct service *service, const struct service_batch *batch) {
    leases_applied(service, batch);
    for (size_t i = 0; service->leases->holdings && i < batch->count; i++)
        if (batch->results[i].ended_lease != 0)
            holders_lease_ended(service, batch->results[i].ended_lease);
}

struct lease_user {
    const struct service *service;
    uint64_t id;
};

/* Whether the lease may belong to another user. That includes an unknown lease while a new leader
 * has not read all leases yet. */
static bool may_be_foreign(const struct lease_user *user, uint64_t id) {
    const struct lease *lease;

    if (id == 0)
        return false;
    lease = leases_find(user->service, id);
    return lease ? lease->user != user->id : !user->service->leases->known;
}

static bool puts_on_foreign_lease(const Raftkv__V1__TransactionOperation *operation, void *user) {
    return operation->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT &&
           may_be_foreign(user, operation->put->lease);
}

/* Whether the write may put a key on another user's lease. Such a put is large, because it is
 * checked against all keys of that lease. */
static bool write_is_large(const struct call *call) {
    const Raftkv__V1__Request *request = call->request;
    struct lease_user user = {call->service,
                              rights_lease_owner(call->service->access, &call->caller.asker)};

    if (user.id == 0)
        return false;
    if (request->body_case == RAFTKV__V1__REQUEST__BODY_PUT)
        return may_be_foreign(&user, request->put->lease);
    return request->body_case == RAFTKV__V1__REQUEST__BODY_TRANSACTION &&
           transaction_any(request->transaction, puts_on_foreign_lease, &user);
}

static void add_statistics(struct service *service, struct statistics *statistics) {
    const struct leases *leases = service->leases;

    if (leases->term > 0)
        statistics_add(statistics, STATISTIC_LEASES_COUNT, NULL, leases->count);
    statistics_add(statistics, STATISTIC_LEASES_RENEWED, NULL, leases->renewed);
    statistics_add(statistics, STATISTIC_LEASES_LAPSED, NULL, leases->lapsed);
}

static const struct request_handler *const handlers[] = {grant_handlers, lease_handlers, NULL};

const struct feature lease_feature = {
    .handlers = handlers,
    .init = init,
    .delays_stop = checkpoints_delay_stop,
    .deinit = deinit,
    .deadline = leases_deadline,
    .tick = leases_tick,
    .view_changed = leases_follow,
    .access_changed = leases_check_owners,
    .applied = applied,
    .state_replaced = holders_state_replaced,
    .write_is_large = write_is_large,
    .client_closed = holders_client_closed,
    .add_statistics = add_statistics,
};
