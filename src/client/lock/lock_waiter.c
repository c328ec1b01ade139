#include <inttypes.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/limits.h"
#include "base/memory.h"
#include "client/follow.h"
#include "client/lock/lock.h"

enum { PAUSE_MS = 100 }; /* after a failure */

typedef Raftkv__V1__Request Request;
typedef Raftkv__V1__Response Response;

struct waiter {
    const struct lock *lock;
    char *key;
    uint64_t own; /* its create revision */

    /* The key before it, as of the revision; `before` is the create revision, 0: there is none. */
    uint64_t before, revision;
    ProtobufCBinaryData before_key;
};

/* The lease has ended, or somebody has deleted the key: that is for raftkvctl itself to see to. */
static int report(struct session *session, int r, const Response *response,
                  const struct failure *failure) {
    if (r == 0 && response->error &&
        response->error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_NOT_FOUND)
        return EXIT_STATUS_LOST;
    return report_call(session, r, response, failure);
}

/* Sends a request of which a second one does no harm: a key that is put again keeps its place. */
static int call(const struct waiter *waiter, Request *request, Response **ret) {
    struct session *session = waiter->lock->session;
    uint64_t deadline = transport_now() + session->arguments->timeout_ms;
    struct failure failure = {0};
    int r = transport_call_again(session->transport, deadline, request, ret, &failure);

    return report(session, r, *ret, &failure);
}

static int put_key(const struct waiter *waiter) {
    Raftkv__V1__PutRequest body = RAFTKV__V1__PUT_REQUEST__INIT;
    Request request = RAFTKV__V1__REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;

    body.key = bytes_of(waiter->key);
    body.value = bytes_of(waiter->lock->value);
    body.lease = waiter->lock->state->lease;
    request.body_case = RAFTKV__V1__REQUEST__BODY_PUT;
    request.put = &body;
    return call(waiter, &request, &response);
}

static int find_own(struct waiter *waiter) {
    Raftkv__V1__GetRequest body = RAFTKV__V1__GET_REQUEST__INIT;
    Request request = RAFTKV__V1__REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    int status;

    body.key = bytes_of(waiter->key);
    request.body_case = RAFTKV__V1__REQUEST__BODY_GET;
    request.get = &body;
    status = call(waiter, &request, &response);
    if (status != 0)
        return status;
    waiter->own = response->get->item->create_revision;
    waiter->revision = response->get->revision;
    return 0;
}

static void take_page(struct waiter *waiter, const Raftkv__V1__ListResponse *page) {
    for (size_t i = 0; i < page->n_items; i++) {
        const Raftkv__V1__KeyValue *item = page->items[i];

        if (item->create_revision >= waiter->own || item->create_revision <= waiter->before)
            continue;
        free(waiter->before_key.data);
        waiter->before = item->create_revision;
        waiter->before_key.data = xmemdup(item->key.data, item->key.len);
        waiter->before_key.len = item->key.len;
    }
}

/* What comes while page after page is read is behind the own key, or gone. */
static int find_before(struct waiter *waiter) {
    _cleanup_free_ char *prefix = xasprintf("%s/%s/", waiter->lock->folder, waiter->lock->name);
    _cleanup_(response_free) Response *page = NULL;

    waiter->before = waiter->revision = 0;
    do {
        _cleanup_(response_free) Response *last = TAKE(page);
        Raftkv__V1__ListRequest body = RAFTKV__V1__LIST_REQUEST__INIT;
        Request request = RAFTKV__V1__REQUEST__INIT;
        int status;

        body.prefix = bytes_of(prefix);
        body.keys_only = true;
        body.limit = LIST_ITEMS_MAX;
        if (last)
            body.continuation = last->list->continuation;
        request.body_case = RAFTKV__V1__REQUEST__BODY_LIST;
        request.list = &body;
        status = call(waiter, &request, &page);
        if (status != 0)
            return status;
        if (!last)
            waiter->revision = page->list->revision;
        take_page(waiter, page->list);
    } while (page->list->continuation.len > 0);
    return 0;
}

static bool take_event(void *data, Raftkv__V1__Event *const *events, size_t count) {
    (void)data;
    (void)events;
    return count == 0; /* it is gone */
}

static void wait_a_moment(void) {
    poll(NULL, 0, PAUSE_MS);
}

/* Waits until the key is deleted after that revision. Whatever the watch ends with, the keys are
 * looked through again. */
static void wait_for_delete(const struct waiter *waiter, ProtobufCBinaryData key,
                            uint64_t revision) {
    const struct arguments *arguments = waiter->lock->session->arguments;
    Raftkv__V1__WatchRequest request = RAFTKV__V1__WATCH_REQUEST__INIT;
    struct failure failure;
    struct follow follow = {
        .endpoints = arguments->endpoints,
        .count = arguments->endpoints_count,
        .login = &arguments->login,
        .request = &request,
        .timeout_ms = arguments->timeout_ms,
        .signals = -1,
        .output = -1,
        .take = take_event,
    };

    request.keys = &key;
    request.n_keys = 1;
    request.keys_only = request.without_puts = true;
    request.from_revision = revision + 1;
    if (follow_run(&follow, &failure) != 0)
        wait_a_moment();
}

int lock_wait(const struct lock *lock, int pipe) {
    struct waiter waiter = {.lock = lock};
    uint64_t lease;
    int status;

    while (read(pipe, &lease, sizeof lease) != sizeof lease)
        pause(); /* the keeper ends, and knows why */
    waiter.key = lock_key(lock);
    status = put_key(&waiter);
    while (status == 0) {
        status = find_own(&waiter);
        if (status == 0)
            status = find_before(&waiter);
        if (status == 0 && waiter.before == 0)
            break;
        if (status == 0)
            wait_for_delete(&waiter, waiter.before_key, waiter.revision);
    }
    lock->state->token = waiter.own;
    free(waiter.before_key.data);
    free(waiter.key);
    return status;
}

int lock_watch(const struct lock *lock) {
    struct waiter waiter = {.lock = lock, .key = lock_key(lock)};
    FILE *nowhere = fopen("/dev/null", "we");
    int status;

    if (nowhere)
        lock->session->errors = nowhere; /* the keeper knows what failures mean */
    while ((status = find_own(&waiter)) != EXIT_STATUS_LOST) {
        if (status == 0)
            wait_for_delete(&waiter, bytes_of(waiter.key), waiter.revision);
        else
            wait_a_moment();
    }
    return status;
}
