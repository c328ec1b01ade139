#include "client/etcd/leases.h"

#include "client/output/progress.h"

static int copy_lease(struct remote *remote, struct backup_builder *builder, int64_t id) {
    _cleanup_(remote_response_free) Etcd__LeaseTimeToLiveResponse *response = NULL;
    Etcd__LeaseTimeToLiveRequest request = ETCD__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    int r;

    request.id = id;
    r = remote_call(remote, "/etcdserverpb.Lease/LeaseTimeToLive", &request.base,
                    &etcd__lease_time_to_live_response__descriptor, &response);
    if (r != 0 || response->grantedttl <= 0)
        return r;
    return backup_builder_add_etcd_lease(builder, id, response->grantedttl, &remote->failure);
}

int leases_copy(struct remote *remote, struct backup_builder *builder) {
    _cleanup_(remote_response_free) Etcd__LeaseLeasesResponse *response = NULL;
    const Etcd__Empty request = ETCD__EMPTY__INIT;
    int r = remote_call(remote, "/etcdserverpb.Lease/LeaseLeases", &request.base,
                        &etcd__lease_leases_response__descriptor, &response);

    for (size_t i = 0; r == 0 && i < response->n_leases; i++) {
        progress_count("copying", i, response->n_leases, "leases");
        r = copy_lease(remote, builder, response->leases[i]->id);
    }
    return r;
}
