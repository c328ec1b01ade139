/* CreateCluster: makes a node with an empty data directory the only member of a new cluster. */
#include <inttypes.h>

#include "service/auth/audit.h"
#include "service/cluster/cluster.h"
#include "service/core/core.h"

static const struct phase phase_creating = {.name = "creating the cluster",
                                            .may_take_effect = true};

/* Checks that this node may create a cluster. Remote callers are refused: an empty node may be
 * waiting for a cluster that has roles, and must not be taken over by the first caller that reaches
 * its client port. auth/without_roles.c restricts the local callers. */
static int check_creation(const struct call *call, struct failure *failure) {
    const struct service *service = call->service;
    const char *name = service->identity->name;

    if (service->identity->cluster_id != 0)
        return failure_set(failure, ERROR_ALREADY_EXISTS,
                           "%s already belongs to cluster %016" PRIx64 "; nothing was changed.",
                           name, service->identity->cluster_id);
    if (call->from || call->caller.asker.outsider)
        return failure_set(failure, ERROR_PERMISSION_DENIED,
                           "A cluster can be created only from the machine of %s: over D-Bus, or "
                           "over TCP, where TLS requires a client certificate.",
                           name);
    if (service->asks_to_join)
        return failure_set(failure, ERROR_CONFIGURATION_CONFLICT,
                           "%s has Join= or InitialCluster= in its configuration. To create a "
                           "cluster instead, remove "
                           "that setting and restart the node.",
                           name);
    return 0;
}

static void execute_create(struct call *call) {
    struct service *service = call->service;
    struct failure failure;
    int result = check_creation(call, &failure);

    if (result == 0)
        result = service->node->create_cluster(service->node->data, &failure);
    if (result == ERROR_PERMISSION_DENIED)
        audit_refusal(service, &call->caller.asker, call->kind->name, ERROR_PERMISSION_DENIED);
    if (result != 0) {
        call_fail(call, &failure);
        return;
    }
    audit_request(call, service->identity->name);
    call_wait(call, &phase_creating, &service->cluster->creating);
}

void service_cluster_created(struct service *service, const struct failure *failure) {
    Raftkv__V1__CreateClusterResponse body = RAFTKV__V1__CREATE_CLUSTER_RESPONSE__INIT;

    body.cluster_id = service->identity->cluster_id;
    LIST_DRAIN (struct call, call, &service->cluster->creating, link) {
        call->phase = &phase_routing;
        if (failure)
            call_fail(call, failure);
        else
            call_answer(call, RESPONSE_OF(CREATE_CLUSTER, create_cluster, &body));
    }
}

const struct request_handler create_handlers[] = {
    {
        .body = RAFTKV__V1__REQUEST__BODY_CREATE_CLUSTER,
        .needs = NEEDS_ADMINISTRATOR,
        .execute = execute_create,
    },
    {0},
};
