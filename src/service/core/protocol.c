#include "service/core/protocol.h"

#include "proto/versions.h"
#include "service/core/core.h"

bool members_all_speak(const struct service *service, uint32_t protocol) {
    return kv_protocol(service->state) >= protocol ||
           service->node->common_protocol(service->node->data) >= protocol;
}

bool service_has_transactions(const struct service *service) {
    return members_all_speak(service, PROTOCOL_OF_TRANSACTIONS);
}

bool members_understand(struct call *call, const char *what) {
    return members_speak(call, PROTOCOL_OF_TRANSACTIONS, what);
}

bool members_speak(struct call *call, uint32_t protocol, const char *what) {
    if (members_all_speak(call->service, protocol))
        return true;
    call_fail_with(call, ERROR_UNAVAILABLE,
                   "Cannot use %s until every member has connected to %s with a version of raftkv "
                   "that supports them. Nothing happened.",
                   what, call->service->identity->name);
    return false;
}

bool members_understand_options(struct call *call) {
    return members_all_speak(call->service, PROTOCOL_MAX) ||
           members_speak(call, request_newest_option(call->request).protocol,
                         "the options of this request");
}
