#include "service/lease/holders.h"

#include <search.h>

#include "base/check.h"
#include "base/memory.h"
#include "service/core/clients.h"
#include "service/core/core.h"
#include "service/lease/table.h"

struct holding {
    uint64_t lease; /* must be first, so that an ID can be the search key */
    struct service_client *client;
    struct list link; /* in client->leases */
};

static struct holding *find(const struct service *service, uint64_t lease) {
    struct holding **found = tfind(&lease, &service->leases->holdings, lease_compare_ids);

    return found ? *found : NULL;
}

static void release(struct service *service, struct holding *holding) {
    holding->client->lease_count--;
    list_remove(&holding->link);
    tdelete(holding, &service->leases->holdings, lease_compare_ids);
    free(holding);
}

static void hold(struct call *call, uint64_t lease) {
    struct holding *holding = find(call->service, lease);

    if (holding) {
        holding->client->lease_count--;
        list_remove(&holding->link);
    } else {
        holding = xmalloc(sizeof *holding);
        holding->lease = lease;
        check(tsearch(holding, &call->service->leases->holdings, lease_compare_ids));
    }
    holding->client = call->caller.client;
    call->caller.client->lease_count++;
    list_append(&call->caller.client->leases, &holding->link);
}

void holders_granted(struct call *call, const Raftkv__V1__Response *response) {
    hold(call, response->grant_lease->lease);
}

void holders_renewed(struct call *call, const Raftkv__V1__Response *response) {
    const Raftkv__V1__RenewLeasesRequest *request = call->request->renew_leases;
    const Raftkv__V1__RenewLeasesResponse *result = response->renew_leases;

    /* The ended leases are listed in the order of the request. */
    for (size_t i = 0, ended = 0; i < request->n_leases; i++) {
        if (ended < result->n_ended && result->ended[ended] == request->leases[i])
            ended++;
        else
            hold(call, request->leases[i]);
    }
}

void holders_lease_ended(struct service *service, uint64_t lease) {
    struct holding *holding = find(service, lease);

    if (holding)
        release(service, holding);
}

void holders_client_closed(struct service *service, struct service_client *client) {
    LIST_EACH (struct holding, holding, &client->leases, link)
        release(service, holding);
}

void holders_state_replaced(struct service *service, uint64_t) {
    LIST_EACH (struct service_client, client, &service->clients, link)
        holders_client_closed(service, client);
}
