#include "service/keys/write_origin.h"

#include <stdio.h>

#include "service/core/core.h"

struct write_origin write_origin_of(const struct call *call) {
    struct write_origin origin = {0};
    const struct asker *asker;

    if (!call)
        return origin;
    asker = &call->caller.asker;
    strcpy(origin.user.text, audit_name_of(call->service, asker).text);
    strcpy(origin.address, asker->address);
    strcpy(origin.member, service_receiver_name(call->service, call->from));
    if (asker->machine || asker->account > 0)
        snprintf(origin.account, sizeof origin.account, "%u", asker->account);
    origin.is_anonymous = !asker->user[0] && !origin.account[0];
    return origin;
}

char *write_origin_client(const struct write_origin *origin) {
    return xasprintf("%s%s%s", origin->is_anonymous ? "an anonymous client" : origin->user.text,
                     origin->address[0] ? " from " : "", origin->address);
}

char *write_origin_describe(const struct write_origin *origin) {
    _cleanup_free_ char *client = write_origin_client(origin);

    if (!origin->user.text[0])
        return xstrdup("because its lease expired");
    if (origin->account[0])
        return xasprintf("by %s (D-Bus, uid %s) via %s", client, origin->account, origin->member);
    return xasprintf("by %s via %s", client, origin->member);
}
