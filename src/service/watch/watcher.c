/* Watchers, and the rights of their users. */
#include "base/memory.h"
#include "service/auth/rights.h"
#include "service/core/core.h"
#include "service/watch/watches.h"

struct watcher *watcher_new(struct service *service, const struct watcher_options *options) {
    struct watcher *watcher = xcalloc(1, sizeof *watcher);

    watcher->service = service;
    watcher->options = *options;
    list_init(&watcher->watches);
    list_init(&watcher->held);
    list_append(&service->watches->watchers, &watcher->link);
    return watcher;
}

void watcher_resume(struct watcher *watcher) {
    if (list_empty(&watcher->held) || !watcher->options.takes(watcher->options.data))
        return;
    LIST_DRAIN (struct watch, watch, &watcher->held, link)
        watch_settle(watch);
    watch_progress_answer(watcher->service);
}

struct watcher *watcher_free(struct watcher *watcher) {
    if (!watcher)
        return NULL;
    LIST_EACH (struct watch, watch, &watcher->watches, of_watcher)
        watch_remove(watch);
    watch_progress_cancel(watcher);
    list_remove(&watcher->link);
    free(watcher);
    return NULL;
}

/* Ends the watches for which the watcher's user has lost the permission. */
static void check_watches(struct watcher *watcher) {
    struct service *service = watcher->service;

    if (!roles_known_for(service, &watcher->options.asker))
        return; /* the watches are suspended, and are checked before they resume */
    LIST_EACH (struct watch, watch, &watcher->watches, of_watcher) {
        struct failure failure;
        int r = 0;

        for (size_t i = 0; i < watch->range_count && r == 0; i++) {
            const struct watched_range *range = &watch->ranges[i].range;

            r = rights_check_reading(service->access, &watcher->options.asker,
                                     &(struct kv_range){.from = range->first, .to = range->end},
                                     &failure);
        }
        if (r != 0)
            watch_end(watch, &failure, watch_resume_revision(watch));
    }
}

void watches_check_rights(struct service *service) {
    LIST_EACH (struct watcher, watcher, &service->watches->watchers, link)
        check_watches(watcher);
}

void watcher_set_asker(struct watcher *watcher, const struct asker *asker) {
    watcher->options.asker = *asker;
    check_watches(watcher);
}
