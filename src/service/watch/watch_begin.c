/* Handles a watcher's requests to start and to cancel a watch. */
#include <string.h>

#include "base/memory.h"
#include "service/auth/audit.h"
#include "service/auth/rights.h"
#include "service/core/clients.h"
#include "service/core/core.h"
#include "service/core/validate.h"
#include "service/watch/watch.h"
#include "service/watch/watches.h"

static uint8_t *copy_bytes(uint8_t *to, const void *data, size_t size, struct bytes *ret) {
    if (size > 0)
        memcpy(to, data, size);
    *ret = (struct bytes){to, size};
    return to + size;
}

/* Fills in the ranges, and stores their keys at `to`. A single key becomes the range that ends at
 * the same key with a zero byte appended. */
static void copy_ranges(struct watch *watch, const Raftkv__V1__WatchRequest *request, uint8_t *to) {
    struct watch_range *range = watch->ranges;

    for (size_t i = 0; i < request->n_keys; i++, range++) {
        const ProtobufCBinaryData *key = &request->keys[i];

        to = copy_bytes(to, key->data, key->len, &range->range.first);
        *to++ = 0;
        range->range.end = (struct bytes){range->range.first.data, key->len + 1};
    }
    for (size_t i = 0; i < request->n_ranges; i++, range++) {
        struct kv_range from = kv_range_of(request->ranges[i]);
        struct bytes first = range_first(&from), end;
        _cleanup_free_ uint8_t *memory = NULL;

        end = range_end(&from, &memory);
        to = copy_bytes(to, first.data, first.size, &range->range.first);
        to = copy_bytes(to, end.data, end.size, &range->range.end);
    }
}

/* An upper bound on the bytes needed for the starts and ends of a request's ranges. */
static size_t count_bytes(const Raftkv__V1__WatchRequest *request) {
    size_t bytes = 0;

    for (size_t i = 0; i < request->n_keys; i++)
        bytes += request->keys[i].len + 1;
    for (size_t i = 0; i < request->n_ranges; i++) {
        const Raftkv__V1__KeyRange *range = request->ranges[i];

        bytes += 2 * range->prefix.len + range->from.len + range->to.len;
    }
    return bytes;
}

static struct watch *new_watch(struct watcher *watcher, const Raftkv__V1__Request *request) {
    const Raftkv__V1__WatchRequest *wanted = request->watch;
    size_t count = wanted->n_keys + wanted->n_ranges, bytes = count_bytes(wanted);
    struct watch *watch = xcalloc(1, sizeof *watch + count * sizeof *watch->ranges + bytes);

    watch->watcher = watcher;
    watch->id = request->id;
    if (!wanted->keys_only && !wanted->without_puts)
        watch->parts |= KV_VALUE;
    if (wanted->previous)
        watch->parts |= KV_PREVIOUS_LEASE | (wanted->keys_only ? 0 : KV_PREVIOUS_VALUE);
    watch->without_puts = wanted->without_puts;
    watch->without_deletes = wanted->without_deletes;
    watch->of_lock = watch_is_of_lock(wanted);
    watch->bytes = bytes;
    watch->range_count = count;
    copy_ranges(watch, wanted, (uint8_t *)&watch->ranges[count]);
    for (size_t i = 0; i < count; i++)
        watch->ranges[i].watch = watch;
    watch_add(watch);
    return watch;
}

static int check_limits(const struct watcher *watcher, const Raftkv__V1__WatchRequest *request,
                        struct failure *failure) {
    const struct watches *watches = watcher->service->watches;

    if (watcher->count >= WATCHES_OF_WATCHER_MAX)
        return failure_set(failure, ERROR_BUSY,
                           "This connection has reached its limit of %d watches; cancel some, or "
                           "open another connection.",
                           WATCHES_OF_WATCHER_MAX);
    if (watches->count >= WATCHES_MAX)
        return failure_set(failure, ERROR_BUSY,
                           "Member %s has reached its limit of %d watches; use another member.",
                           watcher->service->identity->name, WATCHES_MAX);
    if (watches->bytes + count_bytes(request) > WATCH_KEYS_BYTES_MAX)
        return failure_set(failure, ERROR_BUSY,
                           "The keys watched on member %s take %zu bytes, and this watch would "
                           "exceed the limit of %d; use another member.",
                           watcher->service->identity->name, watches->bytes, WATCH_KEYS_BYTES_MAX);
    return 0;
}

/* Checks the watch's start revision. Only the leader can reject a future one; a follower may merely
 * be behind the caller. */
static int check_revision(const struct watcher *watcher, uint64_t from_revision,
                          struct failure *failure) {
    struct service *service = watcher->service;
    struct member_view view;

    member_get_view(service->member, &view);
    if (from_revision == 0 && service_check_use(service, USE_CURRENT_REVISION, failure) != 0)
        return ERROR_UNAVAILABLE;
    if (view.serving && from_revision > view.last_index + 1 && !watcher->options.allows_future &&
        member_hears_majority(service->member))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "Cannot watch from revision %llu: the cluster is only at revision %llu.",
                           (unsigned long long)from_revision, (unsigned long long)view.last_index);
    return 0;
}

static struct kv_range watched(const Raftkv__V1__WatchRequest *watch, size_t i) {
    return i < watch->n_keys ? (struct kv_range){.from = bytes_in(watch->keys[i])}
                             : kv_range_of(watch->ranges[i - watch->n_keys]);
}

/* Whether the request's items `i` and `j` have a key in common. The items are its keys, followed by
 * its ranges. Requires i < j. */
static bool overlap(const Raftkv__V1__WatchRequest *watch, size_t i, size_t j) {
    struct kv_range a = watched(watch, i), b = watched(watch, j);

    if (j < watch->n_keys)
        return bytes_compare(a.from, b.from) == 0;
    return i < watch->n_keys ? range_holds(&b, a.from) : !ranges_are_apart(&a, &b);
}

static int validate_watch(const Raftkv__V1__WatchRequest *watch, struct failure *failure) {
    size_t count = watch->n_keys + watch->n_ranges;
    int r = 0;

    if (count == 0)
        return failure_set(
            failure, ERROR_INVALID_ARGUMENT,
            "The watch has neither keys nor ranges; use an empty range to watch all keys.");
    if (count > WATCH_KEYS_MAX)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The watch has %zu keys and ranges; the limit is %d.", count,
                           WATCH_KEYS_MAX);
    if (watch->without_puts && watch->without_deletes)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A watch cannot exclude both puts and deletes.");
    for (size_t j = 0; j < count; j++) {
        struct kv_range range = watched(watch, j);

        r = j < watch->n_keys ? validate_key(&watch->keys[j], failure)
                              : validate_range(&range, failure);
        if (r != 0)
            return r;
        for (size_t i = 0; i < j; i++)
            if (overlap(watch, i, j))
                return failure_set(
                    failure, ERROR_INVALID_ARGUMENT,
                    "The keys and ranges of a watch must not overlap, but items %zu and %zu do.",
                    i + 1, j + 1);
    }
    return 0;
}

static int check_rights(struct watcher *watcher, const Raftkv__V1__Request *request,
                        struct failure *failure) {
    struct service *service = watcher->service;
    const struct asker *asker = &watcher->options.asker;
    int r = rights_check(service->access, asker, service->handlers[request->body_case], request,
                         failure);

    if (r != 0)
        audit_failure(service, asker, "watch", failure);
    return r;
}

static int check_watch(struct watcher *watcher, const Raftkv__V1__Request *request,
                       struct failure *failure) {
    struct service *service = watcher->service;
    struct watch *same = watcher_find(watcher, request->id);
    int r;

    /* A lock's watch is not refused here, but deferred (watch_defer.c). */
    if ((service->draining || !watch_is_of_lock(request->watch)) &&
        service_check_use(service, USE_WATCH, failure) != 0)
        return ERROR_UNAVAILABLE;
    r = validate_watch(request->watch, failure);
    if (r == 0 && roles_known_for(service, &watcher->options.asker))
        r = check_rights(watcher, request, failure);
    if (r == 0)
        r = check_limits(watcher, request->watch, failure);
    if (r == 0)
        r = check_revision(watcher, request->watch->from_revision, failure);
    if (r != 0 || !same)
        return r;
    /* End the existing watch too, because the client takes any error with this ID to mean that the
     * watch has ended. */
    watch_remove(same);
    return failure_set(
        failure, ERROR_ALREADY_EXISTS,
        "This connection already has a watch with the id %llu; both watches were cancelled.",
        (unsigned long long)request->id);
}

static uint64_t deadline_of(const struct service *service, const Raftkv__V1__Request *request) {
    return service->host->now(service->host) +
           (request->timeout_ms ? request->timeout_ms : REQUEST_TIMEOUT_DEFAULT_MS);
}

static void begin_watch(struct watcher *watcher, const Raftkv__V1__Request *request) {
    struct service *service = watcher->service;
    struct watches *watches = service->watches;
    uint64_t from = request->watch->from_revision;
    struct failure failure;
    struct quota_charge charge;
    struct watch *watch;

    if (check_watch(watcher, request, &failure) != 0 ||
        quota_charge(service, &watcher->options.asker, QUOTA_WATCHES, count_bytes(request->watch),
                     &charge, &failure) != 0) {
        watcher_send_error(watcher, request->id, &failure, 0);
        return;
    }
    watch = new_watch(watcher, request);
    watch->charge = charge;
    watch->next.revision = from ? from : watches->newest + 1;
    watch->requested_at = service->host->now(service->host);
    watch->expires_at = deadline_of(service, request);
    if (service_refuses(service, USE_WATCH)) {
        watch_defer(watch);
        return;
    }
    if (!roles_known_for(service, &watcher->options.asker)) {
        watch_suspend(watch);
        return;
    }
    watch_start(watch);
    watch_history_gather(watch);
}

static void handle_unwatch(struct watcher *watcher, const Raftkv__V1__Request *request) {
    Raftkv__V1__UnwatchResponse unwatch = RAFTKV__V1__UNWATCH_RESPONSE__INIT;
    struct watch *watch = watcher_find(watcher, request->unwatch->watch);
    struct failure failure;

    if (!watch) {
        failure_set(&failure, ERROR_NOT_FOUND, "This connection has no watch with the id %llu.",
                    (unsigned long long)request->unwatch->watch);
        watcher_send_error(watcher, request->id, &failure, 0);
        return;
    }
    unwatch.revision = watch_resume_revision(watch) - 1;
    watch_remove(watch);
    watcher->options.send(watcher->options.data,
                          RESPONSE_OF(UNWATCH, unwatch, &unwatch, .id = request->id));
    if (watcher->progress_requests > 0)
        watch_progress_answer(watcher->service);
}

void watcher_handle(struct watcher *watcher, Raftkv__V1__Request *request) {
    struct host *host = watcher->service->host;

    if (watcher->options.client) {
        uint64_t now = host->now(host);

        client_count_request(watcher->options.client, &watcher->options.asker, now);
        load_count_watch_request(watcher->service, watcher->options.client, &watcher->options.asker,
                                 now);
    }
    if (request->body_case == RAFTKV__V1__REQUEST__BODY_WATCH)
        begin_watch(watcher, request);
    else if (request->body_case == RAFTKV__V1__REQUEST__BODY_WATCH_PROGRESS)
        watch_progress_request(watcher, request, deadline_of(watcher->service, request));
    else
        handle_unwatch(watcher, request);
    raftkv__v1__request__free_unpacked(request, NULL);
}

static void look_at_watch(struct look *look, const Raftkv__V1__Request *request) {
    const Raftkv__V1__WatchRequest *watch = request->watch;

    for (size_t i = 0; i < watch->n_keys; i++)
        look_at_key(look, KV_READ, watch->keys[i]);
    for (size_t i = 0; i < watch->n_ranges; i++) {
        struct kv_range range = kv_range_of(watch->ranges[i]);

        look_at_range(look, KV_READ, &range);
    }
}

/* Watches enter through watcher_handle(), so these requests are never executed as calls. */
static int refuse_forwarded(const Raftkv__V1__Request *, struct failure *failure) {
    return failure_set(failure, ERROR_UNSUPPORTED, "A watch cannot be forwarded to another node.");
}

const struct request_handler watch_handlers[] = {
    {
        .body = RAFTKV__V1__REQUEST__BODY_WATCH,
        .needs = NEEDS_KEYS,
        .keys = look_at_watch,
        .validate = refuse_forwarded,
    },
    {
        .body = RAFTKV__V1__REQUEST__BODY_UNWATCH,
        .needs = NEEDS_NOTHING,
        .validate = refuse_forwarded,
    },
    {
        .body = RAFTKV__V1__REQUEST__BODY_WATCH_PROGRESS,
        .needs = NEEDS_NOTHING,
        .validate = refuse_forwarded,
    },
    {0},
};
