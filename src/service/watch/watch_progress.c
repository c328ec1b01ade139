/* Handles requests for a progress mark. Each request waits until its watches are live. */
#include <inttypes.h>

#include "base/memory.h"
#include "service/core/core.h"
#include "service/watch/watches.h"

/* The limit on a node's waiting progress requests. All of them are checked after each batch. */
enum { WAITING_MAX = 16384 };

struct progress_request {
    struct list link;
    struct watcher *watcher;
    uint64_t id, watch, min_revision;
    uint64_t expires_at; /* host time */
};

static void send_mark(const struct progress_request *request, struct watch *watch,
                      uint64_t revision) {
    Raftkv__V1__WatchProgressResponse body = RAFTKV__V1__WATCH_PROGRESS_RESPONSE__INIT;
    const struct watcher_options *options = &request->watcher->options;

    if (watch)
        watch_send_progress(watch, revision);
    body.revision = revision;
    options->send(options->data,
                  RESPONSE_OF(WATCH_PROGRESS, watch_progress, &body, .id = request->id));
}

/* Returns false if the request has to wait. */
static bool try_answer(const struct progress_request *request) {
    struct watcher *watcher = request->watcher;
    struct service *service = watcher->service;
    struct watch *watch = request->watch ? watcher_find(watcher, request->watch) : NULL;
    uint64_t revision = service->watches->newest;
    bool live = watch ? watch->phase == WATCH_LIVE : watcher_is_current(watcher, &revision);
    struct failure failure;

    if (request->watch && !watch) {
        failure_set(&failure, ERROR_NOT_FOUND,
                    "This connection has no watch with the id %" PRIu64 ".", request->watch);
    } else if (watcher->count == 0) {
        failure_set(&failure, ERROR_NOT_FOUND, "This connection has no watches.");
    } else if (live && revision >= request->min_revision) {
        send_mark(request, watch, revision);
        return true;
    } else if (service->host->now(service->host) < request->expires_at) {
        return false;
    } else if (live) {
        failure_set(&failure, ERROR_TIMEOUT,
                    "Member %s did not reach revision %" PRIu64 " in time; it is at %" PRIu64 ".",
                    service->identity->name, request->min_revision, revision);
    } else {
        failure_set(&failure, ERROR_TIMEOUT, "A watch did not catch up with member %s in time.",
                    service->identity->name);
    }
    watcher_send_error(watcher, request->id, &failure, 0);
    return true;
}

void watch_progress_request(struct watcher *watcher, const Raftkv__V1__Request *message,
                            uint64_t expires_at) {
    struct watches *watches = watcher->service->watches;
    struct progress_request request = {
        .watcher = watcher,
        .id = message->id,
        .watch = message->watch_progress->watch,
        .min_revision = message->watch_progress->min_revision,
        .expires_at = expires_at,
    };
    struct progress_request *waiting;
    struct failure failure;

    if (try_answer(&request))
        return;
    if (watcher->progress_requests == WATCH_PROGRESS_REQUESTS_MAX ||
        watches->progress_requests == WAITING_MAX) {
        failure_set(&failure, ERROR_BUSY,
                    "Too many progress requests are waiting; the limit is %d for a connection and "
                    "%d for a node.",
                    WATCH_PROGRESS_REQUESTS_MAX, WAITING_MAX);
        watcher_send_error(watcher, request.id, &failure, 0);
        return;
    }
    waiting = xmemdup(&request, sizeof request);
    list_append(&watches->progress, &waiting->link);
    watcher->progress_requests++;
    watches->progress_requests++;
}

static void end_request(struct progress_request *request) {
    request->watcher->progress_requests--;
    request->watcher->service->watches->progress_requests--;
    list_remove(&request->link);
    free(request);
}

void watch_progress_answer(struct service *service) {
    LIST_EACH (struct progress_request, request, &service->watches->progress, link)
        if (try_answer(request))
            end_request(request);
}

void watch_progress_cancel(struct watcher *watcher) {
    if (watcher->progress_requests == 0)
        return;
    LIST_EACH (struct progress_request, request, &watcher->service->watches->progress, link)
        if (request->watcher == watcher)
            end_request(request);
}

bool watcher_is_current(const struct watcher *watcher, uint64_t *ret_revision) {
    if (!watcher->service || watcher->live < watcher->count)
        return false;
    *ret_revision = watcher->service->watches->newest;
    return true;
}
