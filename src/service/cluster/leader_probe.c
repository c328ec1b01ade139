#include "service/cluster/leader_probe.h"

#include "service/core/core.h"

enum { CONFIRM_TIMEOUT_MS = 3000 };

bool service_leader_may_hang(const struct service *service) {
    struct member_view view;

    member_get_view(service->member, &view);
    return view.leader != 0 && view.state != MEMBER_LEADER &&
           service->node->member_protocol(service->node->data, view.leader) < PROTOCOL_V6;
}

struct call *service_confirm_leader(struct service *service, const struct service_caller *caller) {
    Raftkv__V1__VerifyLeaderRequest body = RAFTKV__V1__VERIFY_LEADER_REQUEST__INIT;

    return service_submit(
        service, REQUEST_OF(VERIFY_LEADER, verify_leader, &body, .timeout_ms = CONFIRM_TIMEOUT_MS),
        caller);
}

const char *service_why_not_confirmed(const Raftkv__V1__Response *response) {
    /* The error Unauthenticated counts as an answer from the leader. The first releases require a
     * user for verify-leader, and only a leader returns that error. */
    if (!response->error ||
        response->error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_UNAUTHENTICATED)
        return NULL;
    return "the leader does not answer";
}
