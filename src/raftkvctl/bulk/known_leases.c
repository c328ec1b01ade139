#include "raftkvctl/bulk/known_leases.h"

#include "base/check.h"
#include "proto/bytes.h"

static size_t position_of(const struct known_leases *known, uint64_t lease) {
    size_t i = 0;

    while (i < known->count && known->ids[i] != lease)
        i++;
    return i;
}

void known_leases_add(struct known_leases *known, uint64_t lease) {
    if (lease == 0 || position_of(known, lease) < known->count)
        return;
    check(known->count < KNOWN_LEASES_MAX);
    known->ids[known->count++] = lease;
}

static struct lease_identity identity_in(const Response *response) {
    const Raftkv__V1__Lease *lease;

    if (response->error || response->leases->n_leases == 0)
        return (struct lease_identity){0};
    lease = response->leases->leases[0];
    return (struct lease_identity){lease->id, lease->granted, lease->ttl_ms, lease->owner,
                                   lease->of_other_user};
}

int known_leases_look_up(struct known_leases *known, struct invocation *invocation) {
    _cleanup_free_ Raftkv__V1__LeasesRequest *bodies = xmalloc(known->count * sizeof *bodies);
    _cleanup_free_ Request *requests = xmalloc(known->count * sizeof *requests);
    Response *responses[KNOWN_LEASES_MAX] = {0};
    struct failure failure = {0};
    int r, status;

    if (known->count == 0)
        return 0;
    for (size_t i = 0; i < known->count; i++) {
        raftkv__v1__leases_request__init(&bodies[i]);
        bodies[i].lease = known->ids[i];
        /* The response also lists the lease's keys, which are not needed. Start that list at a very
         * high key to keep it short. */
        bodies[i].keys_from = bytes_field_of("\xff\xff");
        requests[i] = *REQUEST_OF(LEASES, leases, &bodies[i]);
    }
    invocation_restart_timeout(invocation);
    progress_set_waiting(true);
    r = transport_call_many(invocation->transport, requests, known->count, responses, &failure);
    status = fail_call(invocation, r, NULL, &failure);
    for (size_t i = 0; i < known->count; i++) {
        if (status == 0 && response_code(responses[i]) != ERROR_NOT_FOUND)
            status = fail_call(invocation, 0, responses[i], &failure);
        if (status == 0)
            known->found[i] = identity_in(responses[i]);
        response_free(&responses[i]);
    }
    return status;
}

const struct lease_identity *known_leases_find(const struct known_leases *known, uint64_t lease) {
    const size_t i = position_of(known, lease);

    check(i < known->count);
    return known->found[i].id > 0 ? &known->found[i] : NULL;
}
