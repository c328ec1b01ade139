#include "service/lease/table.h"

#include <search.h>
#include <sys/param.h>

#include "base/check.h"
#include "service/core/core.h"
#include "service/core/feature.h"

/* The most that the lease clock advances between two readings of the host time. A longer interval
 * means that the process was paused. */
enum { COUNTED_MAX_MS = 150 };

struct owner {
    uint64_t user;
    size_t leases;
};

void leases_count_time(struct service *service) {
    struct leases *leases = service->leases;
    uint64_t now = service->host->now(service->host), passed = now - leases->seen_at;

    leases->seen_at = now;
    if (passed > 0 && leases->known && !service->draining && member_hears_majority(service->member))
        leases->time += MIN(passed, COUNTED_MAX_MS);
}

uint64_t lease_remaining(const struct service *service, const struct lease *lease) {
    return lease->expires_at - MIN(lease->expires_at, service->leases->time);
}

uint64_t lease_renewed_at(const struct lease *lease) {
    return lease->expires_at - lease->ttl_ms;
}

int lease_compare_ids(const void *a, const void *b) {
    const uint64_t *left = a, *right = b;

    return (*left > *right) - (*left < *right);
}

static void *find(void *const *tree, uint64_t id) {
    void *const *found = tfind(&id, tree, lease_compare_ids);

    return found ? *found : NULL;
}

static void insert(void **tree, void *element) {
    void **found = tsearch(element, tree, lease_compare_ids);

    check(found && *found == element);
}

struct lease *leases_find(const struct service *service, uint64_t id) {
    return find(&service->leases->by_id, id);
}

struct lease *leases_find_granted(const struct service *service, uint64_t id) {
    struct lease *lease = leases_find(service, id);

    return lease && lease->granted > 0 ? lease : NULL;
}

size_t leases_owned_by(const struct leases *leases, uint64_t user) {
    const struct owner *owner = find(&leases->owners, user);

    return owner ? owner->leases : 0;
}

struct lease *leases_add(struct leases *leases, uint64_t id, uint64_t ttl_ms, uint64_t user) {
    struct owner *owner = find(&leases->owners, user);
    struct lease *lease = xmalloc(sizeof *lease);

    if (!owner) {
        owner = xmalloc(sizeof *owner);
        *owner = (struct owner){.user = user};
        insert(&leases->owners, owner);
    }
    *lease = (struct lease){
        .id = id, .ttl_ms = ttl_ms, .user = user, .expires_at = leases->time + ttl_ms};
    lease->serial = ++leases->serial;
    insert(&leases->by_id, lease);
    owner->leases++;
    leases->count++;
    return lease;
}

void leases_remove(struct leases *leases, struct lease *lease) {
    struct owner *owner = find(&leases->owners, lease->user);

    check(owner);
    if (--owner->leases == 0) {
        tdelete(owner, &leases->owners, lease_compare_ids);
        free(owner);
    }
    tdelete(lease, &leases->by_id, lease_compare_ids);
    free(lease);
    leases->count--;
}

void leases_remove_all(struct leases *leases) {
    tdestroy(TAKE(leases->by_id), free);
    tdestroy(TAKE(leases->owners), free);
    leases->count = 0;
}

void leases_resume_renewals(struct leases *leases) {
    LIST_DRAIN (struct call, call, &leases->renewing, link)
        call->handler->confirmed(call);
}
