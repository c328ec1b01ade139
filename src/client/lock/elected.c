/* elect --show and --follow: who is elected, which is who has the key with the lowest create
 * revision below elections/NAME/. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "base/limits.h"
#include "base/memory.h"
#include "base/without_const.h"
#include "client/commands.h"
#include "client/follow.h"
#include "client/output/text.h"

typedef Raftkv__V1__KeyValue Item;

/* A copy of the candidates, as of a revision. */
struct candidates {
    struct session *session;
    char *prefix;
    Item **items;
    size_t count;
    uint64_t revision;
    uint64_t shown; /* the create revision of who was shown last */
};

static void clear(struct candidates *candidates) {
    for (size_t i = 0; i < candidates->count; i++)
        raftkv__v1__key_value__free_unpacked(candidates->items[i], NULL);
    candidates->count = 0;
}

static void candidates_deinit(struct candidates *candidates) {
    clear(candidates);
    free(candidates->items);
    free(candidates->prefix);
}

static void add(struct candidates *candidates, const Item *item) {
    size_t size = raftkv__v1__key_value__get_packed_size(item);
    _cleanup_free_ uint8_t *packed = xmalloc(size + 1);

    raftkv__v1__key_value__pack(item, packed);
    candidates->items =
        xrealloc(candidates->items, (candidates->count + 1) * sizeof *candidates->items);
    candidates->items[candidates->count++] = raftkv__v1__key_value__unpack(NULL, size, packed);
}

static void drop(struct candidates *candidates, const ProtobufCBinaryData *key) {
    for (size_t i = 0; i < candidates->count; i++) {
        const ProtobufCBinaryData *other = &candidates->items[i]->key;

        if (other->len != key->len || memcmp(other->data, key->data, key->len) != 0)
            continue;
        raftkv__v1__key_value__free_unpacked(candidates->items[i], NULL);
        candidates->items[i] = candidates->items[--candidates->count];
        return;
    }
}

/* NULL: there is none. */
static const Item *elected(const struct candidates *candidates) {
    const Item *first = NULL;

    for (size_t i = 0; i < candidates->count; i++)
        if (!first || candidates->items[i]->create_revision < first->create_revision)
            first = candidates->items[i];
    return first;
}

/* Returns an exit status. */
static int read_candidates(struct candidates *candidates) {
    _cleanup_(response_free) Raftkv__V1__Response *page = NULL;

    clear(candidates);
    do {
        _cleanup_(response_free) Raftkv__V1__Response *last = TAKE(page);
        Raftkv__V1__ListRequest body = RAFTKV__V1__LIST_REQUEST__INIT;
        Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
        int status;

        body.prefix = bytes_of(candidates->prefix);
        if (last)
            body.continuation = last->list->continuation;
        request.body_case = RAFTKV__V1__REQUEST__BODY_LIST;
        request.list = &body;
        status = session_call(candidates->session, &request, &page);
        if (status != 0)
            return status;
        if (!last)
            candidates->revision = page->list->revision;
        for (size_t i = 0; i < page->list->n_items; i++)
            add(candidates, page->list->items[i]);
    } while (page->list->continuation.len > 0);
    return 0;
}

static void show(const struct candidates *candidates, const Item *item, bool as_line) {
    const struct output *output = &candidates->session->output;
    Raftkv__V1__GetResponse response = RAFTKV__V1__GET_RESPONSE__INIT;
    _cleanup_free_ char *line = NULL;

    if (as_line && !output->json) {
        line = text_escape(item->value.data, item->value.len);
        fprintf(output->file, "%s\n", line);
        return;
    }
    response.item = without_const(item); /* it is only read */
    response.revision = candidates->revision;
    output_get(output, &response, false);
}

static void show_if_new(struct candidates *candidates) {
    const Item *item = elected(candidates);

    if (!item || item->create_revision == candidates->shown)
        return;
    candidates->shown = item->create_revision;
    show(candidates, item, true);
}

static bool take_events(void *data, Raftkv__V1__Event *const *events, size_t count) {
    struct candidates *candidates = data;

    for (size_t i = 0; i < count; i++) {
        const Item *item = events[i]->item;

        drop(candidates, &item->key);
        if (events[i]->kind == RAFTKV__V1__EVENT_KIND__EVENT_KIND_PUT)
            add(candidates, item);
        candidates->revision = item->modify_revision;
        /* What one write has changed belongs together. */
        if (i + 1 == count || events[i + 1]->item->modify_revision != item->modify_revision)
            show_if_new(candidates);
    }
    return fflush(candidates->session->output.file) == 0;
}

/* From behind the copy on. Returns what follow_run() does. */
static int follow_from_here(struct candidates *candidates, int signals, struct failure *failure) {
    const struct arguments *arguments = candidates->session->arguments;
    Raftkv__V1__WatchRequest request = RAFTKV__V1__WATCH_REQUEST__INIT;
    Raftkv__V1__KeyRange range = RAFTKV__V1__KEY_RANGE__INIT, *ranges[] = {&range};
    struct follow follow = {
        .endpoints = arguments->endpoints,
        .count = arguments->endpoints_count,
        .login = &arguments->login,
        .request = &request,
        .timeout_ms = arguments->timeout_ms,
        .signals = signals,
        .output = STDOUT_FILENO,
        .take = take_events,
        .data = candidates,
    };

    range.prefix = bytes_of(candidates->prefix);
    request.ranges = ranges;
    request.n_ranges = 1;
    request.from_revision = candidates->revision + 1;
    return follow_run(&follow, failure);
}

/* Until a signal comes, or nobody reads any more. */
static int follow_elected(struct candidates *candidates) {
    struct session *session = candidates->session;
    struct failure failure = {0};
    sigset_t ending;
    int signals, r;

    sigemptyset(&ending);
    sigaddset(&ending, SIGINT);
    sigaddset(&ending, SIGTERM);
    sigprocmask(SIG_BLOCK, &ending, NULL);
    signal(SIGPIPE, SIG_IGN);
    signals = signalfd(-1, &ending, SFD_CLOEXEC);
    do {
        int status;

        transport_set_deadline(session->transport,
                               transport_now() + session->arguments->timeout_ms);
        status = read_candidates(candidates);
        if (status != 0)
            return status;
        show_if_new(candidates);
        fflush(session->output.file);
        r = follow_from_here(candidates, signals, &failure);
    } while (r == ERROR_COMPACTED);
    return r != 0 ? report_call(session, r, NULL, &failure) : 0;
}

int show_elected(struct session *session, const struct arguments *arguments) {
    _cleanup_(candidates_deinit) struct candidates candidates = {
        .session = session, .prefix = xasprintf("elections/%s/", arguments->positional[0])};
    struct failure failure;
    int status;

    if (arguments->follow)
        return follow_elected(&candidates);
    status = read_candidates(&candidates);
    if (status != 0)
        return status;
    if (!elected(&candidates)) {
        failure_set(&failure, ERROR_NOT_FOUND, "Nobody is elected at revision %" PRIu64 ".",
                    candidates.revision);
        return report_failure(session->errors, &failure);
    }
    show(&candidates, elected(&candidates), false);
    return 0;
}
