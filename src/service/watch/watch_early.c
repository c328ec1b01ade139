/* Watches that start at a revision that this node has not applied yet. */
#include <sys/param.h>

#include "service/core/core.h"
#include "service/watch/watches.h"

enum { EXPIRY_SCAN_MS = 50 }; /* the minimum interval between scans for expired watches */

void watches_settle_early(struct service *service) {
    struct watches *watches = service->watches;

    if (watches->early_revision > watches->newest + 1)
        return;
    watches->early_revision = UINT64_MAX;
    LIST_EACH (struct watch, watch, &watches->early, link) {
        if (watch->next.revision <= watches->newest + 1)
            watch_settle(watch);
        else
            watches->early_revision = MIN(watches->early_revision, watch->next.revision);
    }
}

/* Whether the watch starts beyond the end of the leader's log. A follower goes only by what the
 * leader has reported since the watch was requested. */
static bool is_in_the_future(const struct service *service, const struct watch *watch,
                             const struct member_view *view) {
    struct member_statistics statistics;

    if (!view->readable || watch->next.revision <= view->last_index + 1)
        return false;
    if (view->state == MEMBER_LEADER)
        return view->serving && member_hears_majority(service->member);
    member_get_statistics(service->member, &statistics);
    return view->leader_last_index > 0 && watch->next.revision > view->leader_last_index + 1 &&
           statistics.log_reported > watch->requested_at;
}

static void end_early(struct service *service, struct watch *watch) {
    enum error_code code = ERROR_INVALID_ARGUMENT;
    const char *reason = "";
    struct member_view view;
    struct failure failure;

    member_get_view(service->member, &view);
    if (view.leader == 0) {
        code = ERROR_NO_LEADER;
        reason = " and has no leader";
    } else if (!is_in_the_future(service, watch, &view)) {
        code = ERROR_UNAVAILABLE;
        reason = " and may still be catching up";
    }
    failure_set(&failure, code,
                "Cannot watch from revision %llu: member %s is only at revision %llu%s.",
                (unsigned long long)watch->next.revision, service->identity->name,
                (unsigned long long)service->watches->newest, reason);
    watch_end(watch, &failure, code == ERROR_INVALID_ARGUMENT ? 0 : watch->next.revision);
}

void watches_expire_early(struct service *service, uint64_t now) {
    struct watches *watches = service->watches;

    watches->early_expiry = UINT64_MAX;
    LIST_EACH (struct watch, watch, &watches->early, link) {
        if (watch->expires_at <= now)
            end_early(service, watch);
        else
            watches->early_expiry = MIN(watches->early_expiry, watch->expires_at);
    }
    if (watches->early_expiry < now + EXPIRY_SCAN_MS)
        watches->early_expiry = now + EXPIRY_SCAN_MS;
}
