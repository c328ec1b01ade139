/* A node that must not use its own state cannot serve watches, but it still renews leases. Suppose
 * that a client waits for a lock and has no other endpoint. If the node refused its watch, the
 * client would retry forever, and block the lock's queue.
 *
 * The watch of a lock therefore ends with Compacted instead. Clients of every release then try
 * their other endpoints. Failing that, they read the queue again, and the leader answers that read.
 * The error is delayed, so that the clients do not poll too fast. */
#include "base/memory.h"
#include "service/core/core.h"
#include "service/watch/watches.h"

enum { DEFER_MS = 250 };

bool watch_is_of_lock(const Raftkv__V1__WatchRequest *request) {
    return request->keys_only && request->without_puts && !request->previous &&
           request->n_ranges == 0 && request->n_keys <= 2 && request->from_revision > 0;
}

void watch_defer(struct watch *watch) {
    struct host *host = watch->watcher->service->host;

    if (watch->phase == WATCH_LIVE)
        watch_set_next(watch, (struct kv_position){.revision = watch_resume_revision(watch)});
    watch->suspended_until = host->now(host) + DEFER_MS;
    watch_move_to(watch, WATCH_DEFERRED);
}

void watches_expire_deferred(struct service *service) {
    const struct list *deferred = &service->watches->deferred;
    struct failure failure;

    while (!list_empty(deferred)) {
        struct watch *watch = container_of(deferred->next, struct watch, link);

        if (watch->suspended_until > service->host->now(service->host))
            return;
        failure_set(&failure, ERROR_COMPACTED,
                    "Member %s cannot report changes at present; read the keys again, or use "
                    "another member.",
                    service->identity->name);
        watch_end(watch, &failure, 0);
    }
}
