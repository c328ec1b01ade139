#include "service/watch/watch.h"

#include "base/memory.h"
#include "service/core/core.h"
#include "service/watch/watches.h"

static void init(struct service *service, const struct service_options *options) {
    (void)options;
    service->watches = xcalloc(1, sizeof *service->watches);
    watches_init(service);
}

static void deinit(struct service *service) {
    watches_deinit(service);
    free(TAKE(service->watches));
}

static const struct request_handler *const handlers[] = {watch_handlers, NULL};

const struct feature watch_feature = {
    .handlers = handlers,
    .init = init,
    .drain = watches_drain,
    .deinit = deinit,
    .deadline = watches_deadline,
    .tick = watches_tick,
    .view_changed = watches_view_changed,
    .access_changed = watches_check_rights,
    .roles_known_changed = watches_follow_roles,
    .applied = watches_applied,
    .state_replaced = watches_state_replaced,
    .add_statistics = watches_add_statistics,
};
