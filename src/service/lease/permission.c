#include "service/lease/permission.h"

#include "service/auth/rights.h"
#include "service/core/core.h"
#include "service/core/lease_sharing.h"
#include "service/core/read.h"
#include "service/lease/table.h"

struct owner_check {
    const struct kv_access *access;
    uint64_t owner;
    size_t keys;
    bool unrenewable;
};

static bool check_key(void *data, struct bytes key) {
    struct owner_check *walk = data;

    walk->keys++;
    walk->unrenewable = !kv_may_write(walk->access, walk->owner, key);
    return !walk->unrenewable;
}

int lease_check_keys(struct state *state, const struct kv_access *access, uint64_t lease,
                     uint64_t owner, size_t *keys, bool *ret_unrenewable) {
    struct owner_check walk = {.access = access, .owner = owner};
    int r = owner > 0 ? kv_walk_lease_keys(state, lease, check_key, &walk) : 0;

    if (r != 0)
        return r;
    *keys += walk.keys;
    *ret_unrenewable = walk.unrenewable;
    return 0;
}

/* ---- renewals ---- */

static bool may_be_unrenewable(const struct leases *leases, const struct lease *lease) {
    bool marks_are_old = leases->page || leases->outdated;

    return lease->unrenewable || (marks_are_old && lease->user > 0);
}

static const struct lease *find_lease_to_check(const struct call *call, uint64_t id) {
    const struct lease *lease = leases_find(call->service, id);
    bool in_doubt = lease && may_be_unrenewable(call->service->leases, lease);
    bool is_shared = lease_is_shared(call->service, id);
    uint64_t user;

    if (!lease || !(in_doubt || is_shared))
        return NULL;
    user = rights_lease_owner(call->service->access, &call->caller.asker);
    if (lease->user == user)
        return in_doubt ? lease : NULL;
    return user > 0 && is_shared ? lease : NULL;
}

bool renewal_may_share(const struct call *call, uint64_t id) {
    struct renewal *renewal = call->state;

    return renewal->shared &&
           bsearch(&id, renewal->shared, renewal->shared_count, sizeof id, lease_compare_ids);
}

bool renewal_needs_check(const struct call *call) {
    const Raftkv__V1__RenewLeasesRequest *renew = call->request->renew_leases;

    for (size_t i = 0; i < renew->n_leases; i++)
        if (find_lease_to_check(call, renew->leases[i]))
            return true;
    return false;
}

struct checked_lease {
    uint64_t id, granted, user;
    bool unrenewable;
};

struct permission_read {
    struct checked_lease *leases;
    size_t count, checked;
};

static void prepare(struct read *read) {
    const Raftkv__V1__RenewLeasesRequest *renew = read->call->request->renew_leases;
    uint64_t user = rights_lease_owner(read->call->service->access, &read->call->caller.asker);
    struct permission_read *found = read->data;

    found->leases = xmalloc(renew->n_leases * sizeof *found->leases);
    for (size_t i = 0; i < renew->n_leases; i++) {
        const struct lease *lease = find_lease_to_check(read->call, renew->leases[i]);

        if (lease)
            found->leases[found->count++] =
                (struct checked_lease){.id = lease->id, .granted = lease->granted, .user = user};
    }
}

/* Checks the keys of the leases, but stops after about as many keys as one lease can have. The
 * unchecked leases keep their `unrenewable` flag, and the caller may not renew those that belong to
 * other users. */
static int step(struct read *read, size_t *) {
    struct permission_read *found = read->data;
    size_t keys = 0;
    int r = 0;

    while (r == 0 && found->checked < found->count && keys < LEASE_KEYS_V5_MAX) {
        struct checked_lease *lease = &found->leases[found->checked++];

        r = lease_check_keys(read->state, read->access, lease->id, lease->user, &keys,
                             &lease->unrenewable);
    }
    read->unsliced_work += keys;
    return r;
}

/* Stores the results of the check in the leases and the renewal. This cannot overwrite the
 * `unrenewable` flag of a later put, because the lane's jobs complete in order. */
static void answer(struct read *read) {
    struct call *call = read->call;
    struct renewal *renewal = call->state;
    const struct permission_read *found = read->data;

    free(renewal->shared);
    renewal->shared = xmalloc(found->count * sizeof *renewal->shared);
    renewal->shared_count = 0;
    for (size_t i = 0; i < found->checked; i++) {
        struct lease *lease = leases_find(call->service, found->leases[i].id);

        if (!lease || lease->granted != found->leases[i].granted)
            continue;
        if (lease->user == found->leases[i].user)
            lease->unrenewable = found->leases[i].unrenewable;
        else if (!found->leases[i].unrenewable)
            renewal->shared[renewal->shared_count++] = lease->id;
    }
    qsort(renewal->shared, renewal->shared_count, sizeof *renewal->shared, lease_compare_ids);
    call->handler->confirmed(call);
}

static void release(struct read *read) {
    free(((struct permission_read *)read->data)->leases);
}

const struct reader permission_reader = {
    .size = sizeof(struct permission_read),
    .is_ordered = true,
    .prepare = prepare,
    .step = step,
    .answer = answer,
    .release = release,
};
