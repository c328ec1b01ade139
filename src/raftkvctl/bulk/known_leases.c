#include "raftkvctl/bulk/known_leases.h"

#include <stdlib.h>

/* A page costs about as much as this many look-ups, so a few keys never list a million leases. */
enum { PAGE_LEASES = 10000, MISSES_PER_PAGE = 32 };

static int list_next_page(struct known_leases *known, struct invocation *invocation) {
    Raftkv__V1__LeasesRequest body = RAFTKV__V1__LEASES_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    struct failure failure = {0};
    int r, status;

    body.from = known->next;
    body.limit = PAGE_LEASES;
    r = invocation_try(invocation, REQUEST_OF(LEASES, leases, &body), &response, &failure);
    known->may_not_list = r == 0 && response_code(response) == ERROR_PERMISSION_DENIED;
    if (known->may_not_list)
        return 0;
    status = fail_call(invocation, r, response, &failure);
    if (status != 0)
        return status;
    for (size_t i = 0; i < response->leases->n_leases; i++) {
        const struct lease_identity lease = lease_identity_of(response->leases->leases[i]);

        buffer_append(&known->listed, &lease, sizeof lease);
    }
    known->next = response->leases->next;
    known->has_all = known->next == 0;
    return 0;
}

static int compare_with_lease(const void *id, const void *lease) {
    const uint64_t a = *(const uint64_t *)id, b = ((const struct lease_identity *)lease)->id;

    return (a > b) - (a < b);
}

int known_leases_find(struct known_leases *known, struct invocation *invocation, uint64_t lease,
                      struct lease_identity *ret) {
    __auto_type cached = &known->cache[lease % KNOWN_LEASES_CACHED];
    const size_t count = known->listed.size / sizeof *ret;
    int status = 0;

    if (known->has_all || lease < known->next) {
        const struct lease_identity *found =
            count > 0 ? bsearch(&lease, known->listed.data, count, sizeof *ret, compare_with_lease)
                      : NULL;

        *ret = found ? *found : (struct lease_identity){0};
        return 0;
    }
    if (cached->id != lease) {
        status = lease_look_up(invocation, lease, &cached->found);
        cached->id = lease;
        if (status == 0 && !known->may_not_list && ++known->misses % MISSES_PER_PAGE == 0)
            status = list_next_page(known, invocation);
    }
    *ret = cached->found;
    return status;
}

void known_leases_deinit(struct known_leases *known) {
    buffer_deinit(&known->listed);
}
