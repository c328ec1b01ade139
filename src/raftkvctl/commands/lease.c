/* lease: grants, renews, revokes and shows leases. */
#include "raftkvctl/commands/commands.h"

enum { LEASES_OF_PAGE = 10000 };

static int refuse_id(struct invocation *invocation) {
    return fail_usage(invocation, "a lease id must be a positive integer.");
}

int run_lease_grant(struct invocation *invocation, const struct arguments *arguments) {
    Raftkv__V1__GrantLeaseRequest body = RAFTKV__V1__GRANT_LEASE_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    int status;

    body.ttl_ms = time_parse(arguments->positional[0]);
    if (body.ttl_ms == 0)
        return fail_usage(invocation,
                          "the TTL must be a number of seconds or a duration such as 2min.");
    status = invocation_call(invocation, REQUEST_OF(GRANT_LEASE, grant_lease, &body), &response);
    if (status == 0)
        output_lease_granted(&invocation->output, response->grant_lease->lease);
    return status;
}

int run_lease_renew(struct invocation *invocation, const struct arguments *arguments) {
    uint64_t lease = number_parse(arguments->positional[0]);
    Raftkv__V1__RenewLeasesRequest body = RAFTKV__V1__RENEW_LEASES_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    struct failure failure;
    int status;

    if (lease == 0)
        return refuse_id(invocation);
    body.leases = &lease;
    body.n_leases = 1;
    status = invocation_call(invocation, REQUEST_OF(RENEW_LEASES, renew_leases, &body), &response);
    if (status != 0)
        return status;
    if (renewal_has_failed(response->renew_leases, &failure))
        return fail_with(invocation, &failure);
    output_lease_renewed(&invocation->output, lease);
    return 0;
}

int run_lease_revoke(struct invocation *invocation, const struct arguments *arguments) {
    uint64_t lease = number_parse(arguments->positional[0]);
    Raftkv__V1__RevokeLeaseRequest body = RAFTKV__V1__REVOKE_LEASE_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    int status;

    if (lease == 0)
        return refuse_id(invocation);
    body.lease = lease;
    status = invocation_call(invocation, REQUEST_OF(REVOKE_LEASE, revoke_lease, &body), &response);
    if (status == 0)
        output_lease_revoked(&invocation->output, response->revoke_lease);
    return status;
}

static int ask_for_leases(struct invocation *invocation, uint64_t lease, uint64_t from,
                          Response **ret) {
    Raftkv__V1__LeasesRequest body = RAFTKV__V1__LEASES_REQUEST__INIT;

    body.lease = lease;
    body.from = from;
    body.limit = lease > 0 ? 0 : LEASES_OF_PAGE;
    return invocation_call(invocation, REQUEST_OF(LEASES, leases, &body), ret);
}

int run_lease_show(struct invocation *invocation, const struct arguments *arguments) {
    uint64_t lease = number_parse(arguments->positional[0]);
    _cleanup_(response_free) Response *response = NULL;
    int status;

    if (lease == 0)
        return refuse_id(invocation);
    status = ask_for_leases(invocation, lease, 0, &response);
    if (status == 0 && response->leases->n_leases > 0)
        output_lease(&invocation->output, response->leases->leases[0]);
    return status;
}

int run_lease_list(struct invocation *invocation, const struct arguments *) {
    struct output_leases leases;
    uint64_t next = 0;

    do {
        _cleanup_(response_free) Response *response = NULL;
        int status = ask_for_leases(invocation, 0, next, &response);

        if (status != 0)
            return status;
        if (next == 0)
            output_leases_begin(&leases, &invocation->output);
        output_leases_page(&leases, response->leases);
        next = response->leases->next;
    } while (next > 0);
    output_leases_end(&leases);
    return 0;
}
