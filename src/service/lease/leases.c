#include "service/lease/leases.h"

#include <errno.h>
#include <search.h>

#include "base/check.h"
#include "base/defect.h"
#include "base/memory.h"
#include "service/auth/rights.h"
#include "service/core/core.h"
#include "service/core/route.h"
#include "service/lease/lease.h"

enum {
    STEP_MS = 100,
    COUNTED_MAX_MS = 150, /* of the time between two looks at the clock */
    PAGE_LEASES = 4096,   /* read in one job, */
    PAGE_KEYS = 10000,    /* and about so many keys of them looked at */
    LOOKS_MAX = 20000,    /* at leases in one step, most of which were renewed */
    ENDS_MAX = 256,       /* proposed at once */
};

/* ---- the clock ---- */

static void count_time(struct service *service) {
    struct leases *leases = service->leases;
    uint64_t now = service->host->now(service->host), passed = now - leases->seen_at;

    leases->seen_at = now;
    if (passed == 0 || service->draining || !member_hears_majority(service->member))
        return;
    leases->time += passed < COUNTED_MAX_MS ? passed : COUNTED_MAX_MS;
}

uint64_t lease_remaining(const struct service *service, const struct lease *lease) {
    return lease->ends > service->leases->time ? lease->ends - service->leases->time : 0;
}

/* ---- the leases ---- */

static int compare_ids(const void *a, const void *b) {
    const struct lease *left = a, *right = b;

    return (left->id > right->id) - (left->id < right->id);
}

struct lease *leases_find(const struct service *service, uint64_t id) {
    const struct lease like = {.id = id};
    struct lease *const *found = tfind(&like, &service->leases->by_id, compare_ids);

    return found ? *found : NULL;
}

static void give_time(struct leases *leases, struct lease *lease) {
    lease->ends = leases->time + lease->ttl_ms;
    if (DEFECT(LEASE_KEPT_BY_ITS_OLD_END) && !leases->known)
        lease->ends = leases->time;
    if (lease->look_at.place > 0)
        return;
    lease->ending = false;
    lease->look_at.time = lease->ends;
    deadlines_add(&leases->by_time, &lease->look_at);
}

/* Returns it; or the one that there is, as it is. */
static struct lease *add(struct leases *leases, uint64_t id, uint64_t ttl_ms, uint64_t user) {
    struct lease *lease = xcalloc(1, sizeof *lease), **found;

    lease->id = id;
    lease->ttl_ms = ttl_ms;
    lease->user = user;
    found = tsearch(lease, &leases->by_id, compare_ids);
    check(found);
    if (*found != lease) {
        free(lease);
        return *found;
    }
    leases->count++;
    give_time(leases, lease);
    return lease;
}

static void drop(struct service *service, uint64_t id) {
    struct leases *leases = service->leases;
    struct lease *lease = leases_find(service, id);

    if (!lease)
        return;
    tdelete(lease, &leases->by_id, compare_ids);
    deadlines_remove(&leases->by_time, &lease->look_at);
    free(lease);
    leases->count--;
}

struct lease *leases_find_for(const struct call *call, uint64_t id) {
    struct lease *lease = leases_find(call->service, id);
    uint64_t user = rights_lease_owner(call->service->access, &call->asker);

    if (!lease || user == 0)
        return lease;
    return lease->user == user && !lease->barred ? lease : NULL;
}

void leases_renew(const struct call *call) {
    const Raftkv__V1__RenewLeasesRequest *renew = call->request->renew_leases;

    count_time(call->service);
    for (size_t i = 0; i < renew->n_leases; i++) {
        struct lease *lease = leases_find_for(call, renew->leases[i]);

        if (lease && !lease->ending)
            give_time(call->service->leases, lease);
    }
}

void leases_applied(struct service *service, const struct service_batch *batch) {
    struct leases *leases = service->leases;

    if (leases->term == 0)
        return;
    for (size_t i = 0; i < batch->count; i++) {
        const struct kv_result *result = &batch->results[i];

        if (result->granted_ttl_ms > 0) {
            count_time(service);
            add(leases, result->revision, result->granted_ttl_ms, result->granted_to);
        }
        if (result->ended_lease > 0)
            drop(service, result->ended_lease);
    }
}

/* ---- reading those that there are ---- */

/*
 * Jobs of the lane end in their order: what a page does not show yet is in batches that are
 * reported after it, and what is reported before it may be in it as well. Adding and dropping a
 * lease twice does no harm, as no id is used again.
 */
struct leases_page {
    struct job job;
    struct service *service; /* NULL once nobody wants it */
    struct state *state;
    uint64_t from;
    int result;
    size_t count;
    bool more;
    struct kv_lease leases[PAGE_LEASES];
    bool barred[PAGE_LEASES];
};

struct owner_check {
    const struct kv_access *access;
    uint64_t user;
    size_t keys; /* that were looked at */
    bool barred;
};

static bool check_key(void *data, struct bytes key) {
    struct owner_check *owner = data;

    owner->keys++;
    owner->barred = !kv_may_write(owner->access, owner->user, key);
    return !owner->barred;
}

static int check_owners(struct leases_page *page, const struct kv_access *access) {
    struct owner_check owner = {.access = access};
    size_t i;
    int r = 0;

    for (i = 0; r == 0 && i < page->count && owner.keys < PAGE_KEYS; i++) {
        owner.user = page->leases[i].user;
        owner.barred = false;
        if (owner.user > 0)
            r = kv_walk_lease_keys(page->state, page->leases[i].id, check_key, &owner);
        page->barred[i] = owner.barred;
    }
    page->more |= i < page->count;
    page->count = i;
    return r;
}

static void run_page(struct job *job) {
    struct leases_page *page = container_of(job, struct leases_page, job);
    struct kv_access *access = NULL;

    page->result = kv_read_leases(page->state, page->from, PAGE_LEASES, page->leases, &page->count);
    page->more = page->count == PAGE_LEASES;
    if (page->result == 0)
        page->result = kv_get_access(page->state, &access);
    if (page->result == 0 && !kv_access_is_open(access))
        page->result = check_owners(page, access);
    kv_access_unref(access);
}

static void read_page(struct service *service);

/* The calls look for the leader anew: it may be another one. */
static void route_all(struct list *calls) {
    struct list *element;

    while ((element = list_pop(calls))) {
        struct call *call = container_of(element, struct call, link);

        call->stage = &stage_routing;
        route_call(call);
    }
}

static void take_page(struct service *service, const struct leases_page *page) {
    struct leases *leases = service->leases;
    struct list calls;

    count_time(service);
    for (size_t i = 0; i < page->count; i++) {
        const struct kv_lease *lease = &page->leases[i];

        add(leases, lease->id, lease->ttl_ms, lease->user)->barred = page->barred[i];
    }
    if (page->more || leases->outdated) {
        leases->read_from = page->more ? page->leases[page->count - 1].id + 1 : 0;
        leases->outdated &= page->more;
        read_page(service);
    }
    if (page->more)
        return;
    leases->known = true;
    list_init(&calls);
    list_move(&calls, &leases->unready);
    route_all(&calls);
}

static void page_done(struct job *job) {
    struct leases_page *page = container_of(job, struct leases_page, job);
    struct service *service = page->service;

    if (service) {
        service->leases->page = NULL;
        if (page->result == 0)
            take_page(service, page);
        else if (page->result == -ENOSPC) /* it is read again with the next step */
            service->leases->outdated = true;
        else
            service->node->state_failed(service->node->data, page->result);
    }
    free(page);
}

static void read_page(struct service *service) {
    struct leases_page *page = xcalloc(1, sizeof *page);

    page->job = (struct job){.run = run_page, .done = page_done};
    page->service = service;
    page->state = service->state;
    page->from = service->leases->read_from;
    service->leases->page = page;
    service->host->submit(service->host, LANE_STATE, &page->job);
}

void leases_check_owners(struct service *service) {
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

static const struct stage stage_unready = {.name = "waiting for the leases to be read"};

bool leases_ready(struct call *call) {
    struct leases *leases = call->service->leases;
    struct member_view view;

    member_get_view(call->service->member, &view);
    if (leases->known && leases->term == view.term)
        return true;
    call->stage = &stage_unready;
    list_append(&leases->unready, &call->link);
    return false;
}

/* ---- ends ---- */

struct lease_end {
    struct proposal proposal;
    struct service *service; /* NULL once it is gone */
    struct list link;
    uint64_t lease, term;
};

static void answer_renewing(struct service *service, uint64_t lease) {
    struct list calls, *element;

    list_init(&calls);
    list_move(&calls, &service->leases->renewing);
    while ((element = list_pop(&calls))) {
        struct call *call = container_of(element, struct call, link);

        if (call->awaited_lease == lease)
            answer_renewed(call);
        else
            list_append(&service->leases->renewing, &call->link);
    }
}

/* Of a leader that is none any more, the outcome is not known: leases_follow() will forget the
 * lease. */
static void end_decided(struct service *service, const struct lease_end *end,
                        const struct failure *failure, const struct kv_result *result) {
    struct leases *leases = service->leases;
    struct lease *lease = leases_find(service, end->lease);

    if (end->term != leases->term ||
        (failure && (failure->code == ERROR_NOT_LEADER || failure->outcome_unknown)))
        return;
    if (result && result->ended_lease == end->lease)
        leases->lapsed++;
    if (lease) {
        count_time(service);
        give_time(leases, lease);
    }
    answer_renewing(service, end->lease);
}

static void end_done(struct proposal *proposal, const struct failure *failure, const void *result) {
    struct lease_end *end = container_of(proposal, struct lease_end, proposal);

    if (end->service) {
        list_remove(&end->link);
        end->service->leases->end_count--;
        end_decided(end->service, end, failure, result);
    }
    free(end);
}

static void propose_end(struct service *service, struct lease *lease) {
    struct lease_end *end = xcalloc(1, sizeof *end);

    lease->ending = true;
    *end = (struct lease_end){
        .proposal = {.type = ENTRY_COMMAND, .done = end_done},
        .service = service,
        .lease = lease->id,
        .term = service->leases->term,
    };
    kv_encode_end_lease(lease->id, &end->proposal.data, &end->proposal.size);
    list_init(&end->link);
    list_append(&service->leases->ends, &end->link);
    service->leases->end_count++;
    member_propose(service->member, &end->proposal);
}

static void end_due(struct service *service) {
    struct leases *leases = service->leases;
    struct deadline *first;

    for (size_t looks = 0; looks < LOOKS_MAX && leases->end_count < ENDS_MAX; looks++) {
        struct lease *lease;

        first = deadlines_first(&leases->by_time);
        if (!first || first->time > leases->due)
            return;
        lease = container_of(first, struct lease, look_at);
        deadlines_remove(&leases->by_time, first);
        if (lease->ends > leases->due) {
            first->time = lease->ends;
            deadlines_add(&leases->by_time, first);
        } else {
            propose_end(service, lease);
        }
    }
}

void leases_tick(struct service *service) {
    struct leases *leases = service->leases;
    uint64_t now = service->host->now(service->host);

    if (leases->term == 0 || now < leases->step_at)
        return;
    leases->step_at = now + STEP_MS;
    if ((!leases->known || leases->outdated) && !leases->page)
        read_page(service);
    count_time(service);
    leases->due = leases->stepped;
    leases->stepped = leases->time;
    end_due(service);
}

uint64_t leases_deadline(const struct service *service) {
    const struct leases *leases = service->leases;

    if (leases->term == 0 || (leases->known && leases->count == 0))
        return UINT64_MAX;
    return leases->step_at;
}

/* ---- beginning and ceasing to serve ---- */

static void free_lease(void *lease) {
    free(lease);
}

static void forget_all(struct leases *leases) {
    deadlines_deinit(&leases->by_time);
    tdestroy(TAKE(leases->by_id), free_lease);
    leases->count = 0;
    leases->known = false;
    leases->outdated = false;
    leases->read_from = 0;
    if (leases->page)
        leases->page->service = NULL;
    leases->page = NULL;
}

void leases_follow(struct service *service) {
    struct leases *leases = service->leases;
    struct member_view view;
    struct list calls;
    uint64_t term;

    member_get_view(service->member, &view);
    term = view.state == MEMBER_LEADER && view.serving ? view.term : 0;
    if (term == leases->term)
        return;
    forget_all(leases);
    leases->term = term;
    if (term > 0) {
        leases->seen_at = service->host->now(service->host);
        read_page(service);
    }
    list_init(&calls);
    list_move(&calls, &leases->unready);
    list_move(&calls, &leases->renewing);
    route_all(&calls);
}

void leases_init(struct service *service) {
    list_init(&service->leases->unready);
    list_init(&service->leases->renewing);
    list_init(&service->leases->ends);
}

void leases_deinit(struct service *service) {
    struct list *element;

    while ((element = list_pop(&service->leases->ends)))
        container_of(element, struct lease_end, link)->service = NULL;
    forget_all(service->leases);
}
