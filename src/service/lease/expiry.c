#include "service/lease/expiry.h"

#include <sys/param.h>

#include "service/core/core.h"

enum {
    CHECKS_MAX = 20000, /* leases checked in one turn of the loop; most have been renewed */
    /* The limit on proposals in flight. It allows one batch to be applied while the next is
     * flushed. More would only delay the writes of clients. */
    ENDS_MAX = 2 * APPEND_ENTRIES_MAX,
    AT_ONCE = 1, /* not 0, so that an end that was refused waits for the next step */
};

struct lease_end {
    struct proposal proposal;
    struct author author;
    struct service *service; /* NULL once the proposal is abandoned */
    struct list link;
    uint64_t lease, granted;
    bool is_unused; /* the lease has not expired */
};

/* Whether this is a key lease that has no key, and that no write in flight can give one. */
static bool is_unused(const struct lease *lease) {
    return lease->is_vacant && lease->renewing == 0 && lease->attaching == 0;
}

void expiry_add(struct leases *leases, struct lease *lease) {
    lease->expiry.time = lease->expires_at;
    if (is_unused(lease))
        lease->expiry.time = AT_ONCE;
    else if (lease->saved)
        lease->expiry.time = MAX(lease->expires_at, leases->resumed_at + leases->grace_ms);
    deadlines_add(&leases->expiries, &lease->expiry);
}

void expiry_remove(struct leases *leases, struct lease *lease) {
    deadlines_remove(&leases->expiries, &lease->expiry);
}

void expiry_update(struct leases *leases, struct lease *lease) {
    if (lease->ending || lease->granted == 0 || (lease->expiry.place > 0 && !is_unused(lease)))
        return;
    expiry_remove(leases, lease);
    expiry_add(leases, lease);
}

static void end_decided(struct service *service, const struct lease_end *end,
                        const struct failure *failure, const struct kv_result *result) {
    struct leases *leases = service->leases;
    struct lease *lease = leases_find(service, end->lease);

    /* This member no longer leads: leases_follow() will empty the table. */
    if (failure && (failure->code == ERROR_NOT_LEADER || failure->outcome_unknown))
        return;
    if (result && result->ended_lease == end->lease && !end->is_unused)
        leases->lapsed++;
    if (!lease || lease->granted != end->granted)
        return;
    /* The proposal was refused. Try again at the next step, unless the lease is renewed by then. */
    lease->ending = false;
    leases->due = 0;
    expiry_add(leases, lease);
    leases_resume_renewals(leases);
}

static void end_done(struct proposal *proposal, const struct failure *failure, const void *result) {
    struct lease_end *end = container_of(proposal, struct lease_end, proposal);

    author_forget(&end->author);
    if (end->service) {
        list_remove(&end->link);
        end->service->leases->end_count--;
        end_decided(end->service, end, failure, result);
    }
    free(end);
}

static void propose_end(struct service *service, struct lease *lease) {
    struct lease_end *end = xmalloc(sizeof *end);

    lease->ending = true;
    *end = (struct lease_end){
        .proposal = {.type = ENTRY_COMMAND, .done = end_done},
        .service = service,
        .lease = lease->id,
        .granted = lease->granted,
        .is_unused = is_unused(lease),
    };
    /* Nothing waits for the end of an unused lease, so it can share the sync of the next write. */
    if (end->is_unused)
        end->proposal.deferral = DEFERRAL_BRIEF;
    kv_encode_end_lease(lease->id, lease->granted, &end->proposal.data, &end->proposal.size);
    list_init(&end->link);
    list_append(&service->leases->ends, &end->link);
    service->leases->end_count++;
    authors_add(&service->authors, &end->author, &end->proposal, NULL);
    member_propose(service->member, &end->proposal);
}

bool expiry_is_due(const struct leases *leases) {
    const struct deadline_entry *first = deadlines_first(&leases->expiries);

    return first && first->time <= leases->due && leases->end_count < ENDS_MAX;
}

void expiry_advance(struct service *service) {
    struct leases *leases = service->leases;

    for (size_t i = 0; i < CHECKS_MAX && expiry_is_due(leases); i++) {
        struct lease *lease =
            container_of(deadlines_first(&leases->expiries), struct lease, expiry);

        expiry_remove(leases, lease);
        if (lease->expires_at > leases->due && !is_unused(lease))
            expiry_add(leases, lease);
        /* expiry_update() follows the puts that are in flight, or wait for the lease's hash. */
        else if (lease->renewing == 0 && lease->key_hash != KEY_HASH_SOUGHT)
            propose_end(service, lease);
    }
}

void expiry_reset(struct leases *leases) {
    LIST_DRAIN (struct lease_end, end, &leases->ends, link)
        end->service = NULL;
    leases->end_count = 0;
    leases->stepped = leases->due = 0;
    deadlines_deinit(&leases->expiries);
}
