/*
 * A live watch gets a large batch from the history, slice by slice. A history compaction that
 * follows at once must not end it, because its client has done nothing to fall behind. So while
 * there are watches, each batch is applied with its events pinned, and the pin stays until those
 * watches are live again or their grace period has ended.
 */
#include "base/memory.h"
#include "kv/events.h"
#include "service/core/core.h"
#include "service/watch/watches.h"

enum { PIN_CHECK_MS = 500 };

struct pin_job {
    struct job job;
    struct state *state;
    uint64_t revision;
};

void watch_grace_begin(struct watch *watch) {
    struct service *service = watch->watcher->service;

    if (service->watches->pinned == 0)
        return; /* the watch has started while the batch was being applied */
    watch->grace.revision = service->watches->before_batch;
    watch->grace.until = service->host->now(service->host) + WATCH_GRACE_MS;
    list_append(&service->watches->in_grace, &watch->grace.link);
}

bool watch_is_in_grace(const struct watch *watch) {
    return !list_empty(&watch->grace.link);
}

static uint64_t oldest_needed(struct service *service) {
    struct watches *watches = service->watches;

    while (!list_empty(&watches->in_grace)) {
        struct watch *watch = container_of(watches->in_grace.next, struct watch, grace.link);

        if (service->host->now(service->host) < watch->grace.until)
            return watch->grace.revision;
        list_remove(&watch->grace.link);
    }
    return watches->count > 0 ? watches->newest : 0;
}

uint64_t service_pin_events(struct service *service) {
    service->watches->pinned = oldest_needed(service);
    return service->watches->pinned;
}

/* ---- moving the pin while nothing is applied ---- */

static void pin_work(struct job *job) {
    const struct pin_job *pin = container_of(job, struct pin_job, job);

    kv_pin_events(pin->state, pin->revision);
}

static void pin_done(struct job *job) {
    free(container_of(job, struct pin_job, job));
}

uint64_t watch_grace_deadline(const struct service *service) {
    const struct watches *watches = service->watches;
    bool retains_compacted =
        watches->pinned != 0 && watches->pinned + 1 < service->compacted_revision;

    return retains_compacted ? watches->pin_check_at : UINT64_MAX;
}

void watch_grace_tick(struct service *service) {
    struct watches *watches = service->watches;
    uint64_t now = service->host->now(service->host);
    struct pin_job *pin;

    if (now < watch_grace_deadline(service))
        return;
    watches->pin_check_at = now + PIN_CHECK_MS;
    if (oldest_needed(service) == watches->pinned)
        return;
    pin = xmalloc(sizeof *pin);
    *pin = (struct pin_job){
        .job = {.run = pin_work, .done = pin_done},
        .state = service->state,
        .revision = service_pin_events(service),
    };
    service->host->submit(service->host, LANE_STATE, &pin->job);
}
