#include "service/core/protocol.h"

#include "service/core/core.h"

bool service_members_speak(const struct service *service, uint32_t protocol) {
    return kv_protocol(service->state) >= protocol ||
           service->node->common_protocol(service->node->data) >= protocol;
}

bool call_require_protocol(struct call *call, uint32_t protocol, const char *what) {
    if (service_members_speak(call->service, protocol))
        return true;
    call_fail_with(call, ERROR_UNAVAILABLE,
                   "Cannot use %s until every member has connected to %s with a version of raftkv "
                   "that supports them. Nothing happened.",
                   what, call->service->identity->name);
    return false;
}
