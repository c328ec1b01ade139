/*
 * If an applied batch is large, a live watch has to read it from the history, slice by slice. A
 * compaction right after the batch must not end that watch, because the client is not to blame for
 * falling behind. So while there are watches, each batch is applied with its events pinned. A watch
 * that the batch leaves behind gets its own pin, until it is live again or the pin expires.
 */
#include "service/core/core.h"
#include "service/watch/watches.h"

void watch_grace_follow(struct service *service) {
    struct watches *watches = service->watches;

    kv_pin_set(&service->pinning.pins, &watches->next_batch,
               watches->count > 0 ? watches->newest : 0, KV_PIN_UNLIMITED);
}

void watch_grace_begin(struct watch *watch) {
    struct service *service = watch->watcher->service;

    pinning_set_expiring(service, &watch->grace, service->watches->before_batch, WATCH_GRACE_MS);
}

bool watch_is_in_grace(const struct watch *watch) {
    return watch->grace.revision != 0;
}

bool watch_is_compacted(const struct watch *watch) {
    return watch->next.revision < watch->watcher->service->compacted_revision &&
           !watch_is_in_grace(watch);
}
