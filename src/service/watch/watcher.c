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
    struct list held, *element;

    if (list_empty(&watcher->held) || !watcher->options.takes(watcher->options.data))
        return;
    list_init(&held);
    list_move(&held, &watcher->held);
    while ((element = list_pop(&held)))
        watch_settle(container_of(element, struct watch, link));
    watch_progress_answer(watcher->service);
}

struct watcher *watcher_free(struct watcher *watcher) {
    struct list *next;

    if (!watcher)
        return NULL;
    for (struct list *of = watcher->watches.next; of != &watcher->watches; of = next) {
        next = of->next;
        watch_remove(container_of(of, struct watch, of_watcher));
    }
    watch_progress_cancel(watcher);
    list_remove(&watcher->link);
    free(watcher);
    return NULL;
}

/* Ends the watches that the watcher's user is no longer allowed. */
static void check_watches(struct watcher *watcher) {
    struct service *service = watcher->service;
    struct list *next;

    if (!roles_known_for(service, &watcher->options.asker))
        return; /* they are suspended, and are checked before they resume */
    for (struct list *of = watcher->watches.next; of != &watcher->watches; of = next) {
        struct watch *watch = container_of(of, struct watch, of_watcher);
        struct failure failure;
        int r = 0;

        next = of->next;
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
    struct list *watchers = &service->watches->watchers;

    for (struct list *element = watchers->next; element != watchers; element = element->next)
        check_watches(container_of(element, struct watcher, link));
}

void watcher_set_asker(struct watcher *watcher, const struct asker *asker) {
    watcher->options.asker = *asker;
    check_watches(watcher);
}
