#include "service/core/failed_writes.h"

#include "service/core/core.h"

/* A write whose client gave up sooner than this does not count as a failure of the node. */
enum { WAIT_MIN_MS = 1000 };

/* Whether the last failure is recent enough to count. Old ones must stop counting, because a node
 * that is not ready may get no further write that could clear them. */
static bool is_recent(const struct failed_writes *failed, uint64_t now) {
    return failed->last != 0 && now - failed->last < DUE_MS;
}

void failed_writes_note(struct call *call) {
    struct failed_writes *failed = &call->service->failed_writes;
    uint64_t now = call->service->host->now(call->service->host);

    if (call->from || !call->writes || !call->phase->may_take_effect ||
        (call->kind->flags & REQUEST_OPERATION) || now - call->begun < WAIT_MIN_MS ||
        call->begun < failed->succeeded)
        return;
    if (!is_recent(failed, now))
        failed->first = call->begun;
    failed->last = now;
}

bool failed_writes_persist(const struct failed_writes *failed, uint64_t now) {
    return is_recent(failed, now) && failed->last - failed->first >= DUE_MS;
}
