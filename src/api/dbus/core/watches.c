/*
 * Although the node holds signals back (unread.h), dbus-broker can still drop a signal if other
 * programs have used up a user's 512 MiB, or an administrator has lowered that limit below about
 * 128 MiB. The bus tells neither the sender nor the receiver: it sends errors only for method
 * calls, and its statistics do not count dropped messages. So only the client can detect the loss.
 *
 * A watch from StartNumbered therefore numbers its signals. A lost last signal leaves no gap in the
 * numbers, so the client also asks for their count with GetSignalCount. dbus-broker never drops
 * that reply silently; it disconnects the caller instead. raftkvctl resumes after a loss, and fails
 * if it makes no progress within its timeout.
 */
#include "api/dbus/core/watches.h"

#include <inttypes.h>

#include "base/limits.h"
#include "base/memory.h"
#include "api/dbus/core/errors.h"
#include "proto/dbus/mapping.h"

#define _cleanup_message_ _cleanup_(sd_bus_message_unrefp)

enum {
    MESSAGE_SIZE = 1024, /* upper bound for a reply, or a signal without changes */
    EVENT_SIZE = 256,    /* upper bound for what D-Bus adds to the size of an event */
};

/* A watch's number plus this constant is the ID of its progress request. */
constexpr uint64_t PROGRESS_ID = UINT64_C(1) << 63;

struct bus_watch {
    uint64_t number;              /* also the id of its request */
    Raftkv__V1__Request *request; /* until it is started */
    sd_bus_message *start;        /* the pending call of Start */
    sd_bus_message *progress;     /* the pending call of RequestProgress */
    uint64_t revision;            /* all changes up to this revision have been sent */
    uint64_t signal_count;        /* the number of signals sent */
    size_t bytes;                 /* of the request */
    bool no_leader;               /* as last signalled */
    bool as_text;                 /* see mapping_append_changes() */
    bool is_numbered;             /* it sends NumberedChanged instead of Changed */
    LIST_ENTRY(bus_watch) entry;
};

static struct amounts places_of(const struct bus_watch *watch) {
    return (struct amounts){.of = {[TAKEN_WATCHES] = 1, [TAKEN_WATCH_BYTES] = watch->bytes}};
}

static void watch_free(struct bus_watches *watches, struct bus_watch *watch) {
    struct amounts places = places_of(watch);

    share_give_back(watches->unread->shares, watches->unread->share, &places);
    LIST_REMOVE(watch, entry);
    sd_bus_message_unref(watch->start);
    sd_bus_message_unref(watch->progress);
    raftkv__v1__request__free_unpacked(watch->request, NULL);
    free(watch);
}

/* ---- sending; bus_process() reports a lost connection ---- */

static void send(struct bus_watches *watches, sd_bus_message *message, size_t size) {
    (void)sd_bus_send(watches->unread->connection, message, NULL);
    unread_add(watches->unread, size);
    backlog_add(watches->backlog, size);
    watches->unchecked = watches->unread->survey->is_refused ? watches->unchecked + size : 0;
}

/* Creates a signal that is addressed only to the watch's owner, and increments `signal_count`.
 * Returns NULL if the bus is gone. */
static sd_bus_message *signal_new(const struct bus_watches *watches, struct bus_watch *watch,
                                  const char *member) {
    _cleanup_free_ char *path = xasprintf(WATCHES_PATH "/%" PRIu64, watch->number);
    _cleanup_message_ sd_bus_message *signal = NULL;

    watch->signal_count++;
    if (sd_bus_message_new_signal(watches->unread->connection, &signal, path, WATCH_INTERFACE,
                                  member) < 0 ||
        sd_bus_message_set_destination(signal, watches->unread->name) < 0)
        return NULL;
    return TAKE(signal);
}

/* Creates a signal to which the changes remain to be appended. Returns NULL on failure. */
static sd_bus_message *changes_signal_new(const struct bus_watches *watches,
                                          struct bus_watch *watch) {
    _cleanup_message_ sd_bus_message *signal = NULL;

    if (!watch->is_numbered)
        return signal_new(watches, watch, "Changed");
    signal = signal_new(watches, watch, "NumberedChanged");
    if (!signal || sd_bus_message_append(signal, "t", watch->signal_count) < 0)
        return NULL;
    return TAKE(signal);
}

static void send_changes(struct bus_watches *watches, struct bus_watch *watch,
                         const Raftkv__V1__WatchResponse *changes) {
    _cleanup_message_ sd_bus_message *signal = changes_signal_new(watches, watch);
    size_t packed = raftkv__v1__watch_response__get_packed_size(changes);
    size_t size = MESSAGE_SIZE + packed + changes->n_events * EVENT_SIZE;

    if (signal && mapping_append_changes(signal, changes, watch->as_text) >= 0)
        send(watches, signal, size);
    watches->sent += packed;
    watch->revision = changes->revision;
}

static void send_leader(struct bus_watches *watches, struct bus_watch *watch, bool no_leader) {
    _cleanup_message_ sd_bus_message *signal = NULL;

    if (watch->no_leader == no_leader)
        return;
    watch->no_leader = no_leader;
    signal = signal_new(watches, watch, "LeaderAvailable");
    if (signal && sd_bus_message_append(signal, "b", !no_leader) >= 0)
        send(watches, signal, MESSAGE_SIZE);
}

/* Replies to the call with a revision. Takes ownership of `call`. */
static void reply_revision(struct bus_watches *watches, sd_bus_message *call, uint64_t revision) {
    _cleanup_message_ sd_bus_message *answer = NULL;

    if (sd_bus_message_new_method_return(call, &answer) >= 0 &&
        sd_bus_message_append(answer, "t", revision) >= 0)
        send(watches, answer, MESSAGE_SIZE);
    sd_bus_message_unref(call);
}

static void send_first(struct bus_watches *watches, struct bus_watch *watch, uint64_t revision) {
    watch->revision = revision;
    reply_revision(watches, TAKE(watch->start), revision);
}

static void fail_progress(struct bus_watches *watches, struct bus_watch *watch,
                          const Raftkv__V1__Error *error) {
    _cleanup_message_ sd_bus_message *call = TAKE(watch->progress), *answer = NULL;

    if (call && error_answer(call, error, &answer) >= 0)
        send(watches, answer, MESSAGE_SIZE);
}

/*
 * Reports progress up to `resume_revision` - 1, in a numbered signal without events. The signal
 * "Ended" carries `resume_revision` too, but has no number, so a client that counts signals cannot
 * trust the revision in "Ended".
 */
static void send_last_progress(struct bus_watches *watches, struct bus_watch *watch,
                               uint64_t resume_revision) {
    Raftkv__V1__WatchResponse progress = RAFTKV__V1__WATCH_RESPONSE__INIT;

    if (!watch->is_numbered || resume_revision <= watch->revision + 1)
        return;
    progress.revision = resume_revision - 1;
    send_changes(watches, watch, &progress);
}

static void send_end(struct bus_watches *watches, struct bus_watch *watch,
                     const Raftkv__V1__Error *error) {
    _cleanup_message_ sd_bus_message *message = NULL;

    fail_progress(watches, watch, error);
    if (watch->start) {
        if (error_answer(watch->start, error, &message) >= 0)
            send(watches, message, MESSAGE_SIZE);
        return;
    }
    send_last_progress(watches, watch, error->resume_revision);
    message = signal_new(watches, watch, "Ended");
    if (message && error_append(message, error) >= 0 &&
        sd_bus_message_append(message, "t", error->resume_revision) >= 0)
        send(watches, message, MESSAGE_SIZE);
}

/* ---- responses from the service ---- */

/* Responses to unwatch() match no watch, and are ignored. */
static void on_response(void *data, const Raftkv__V1__Response *response) {
    struct bus_watches *watches = data;
    struct bus_watch *watch = bus_watches_find(watches, response->id & ~PROGRESS_ID);
    bool is_first;

    if (!watch)
        return;
    if (response->id & PROGRESS_ID) {
        if (response->error)
            fail_progress(watches, watch, response->error);
        else if (watch->progress)
            reply_revision(watches, TAKE(watch->progress), response->watch_progress->revision);
        return;
    }
    if (response->error) {
        send_end(watches, watch, response->error);
        watch_free(watches, watch);
        return;
    }
    if (response->body_case != RAFTKV__V1__RESPONSE__BODY_WATCH)
        return;
    is_first = watch->start != NULL;
    if (is_first)
        send_first(watches, watch, response->watch->revision);
    send_leader(watches, watch, response->watch->no_leader);
    if (!is_first || response->watch->n_events > 0)
        send_changes(watches, watch, response->watch);
}

static bool takes(void *data) {
    struct bus_watches *watches = data;

    watches->waits = !unread_has_capacity(watches->unread, WATCH_ANSWER_BYTES);
    return !watches->waits;
}

/* ---- watches ---- */

void bus_watches_init(struct bus_watches *watches, struct service *service, struct unread *unread,
                      struct backlog *backlog) {
    *watches = (struct bus_watches){.service = service, .unread = unread, .backlog = backlog};
    LIST_INIT(&watches->list);
}

int bus_watches_add(struct bus_watches *watches, uint64_t number, Raftkv__V1__Request *request,
                    bool as_text, struct failure *failure) {
    struct bus_watch *watch = xcalloc(1, sizeof *watch);
    struct amounts places;
    int r;

    request->id = watch->number = number;
    watch->request = request;
    watch->as_text = as_text;
    watch->bytes = raftkv__v1__request__get_packed_size(request);
    places = places_of(watch);
    r = share_take(watches->unread->shares, watches->unread->share, &places, failure);
    if (r != 0) {
        raftkv__v1__request__free_unpacked(request, NULL);
        free(watch);
        return r;
    }
    LIST_INSERT_HEAD(&watches->list, watch, entry);
    return 0;
}

struct bus_watch *bus_watches_find(const struct bus_watches *watches, uint64_t number) {
    struct bus_watch *watch;

    LIST_FOREACH (watch, &watches->list, entry)
        if (watch->number == number)
            return watch;
    return NULL;
}

int bus_watch_start(struct bus_watches *watches, struct bus_watch *watch, sd_bus_message *call,
                    struct failure *failure) {
    if (!watch->request)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "The watch has already been started.");
    if (!watches->watcher)
        watches->watcher =
            watcher_new(watches->service, &(struct watcher_options){.asker = watches->asker,
                                                                    .client = watches->client,
                                                                    .send = on_response,
                                                                    .takes = takes,
                                                                    .data = watches});
    watch->is_numbered = sd_bus_message_is_method_call(call, NULL, "StartNumbered") > 0;
    watch->start = sd_bus_message_ref(call);
    watcher_handle(watches->watcher, TAKE(watch->request));
    return 0;
}

uint64_t bus_watch_signal_count(const struct bus_watch *watch) {
    return watch->signal_count;
}

int bus_watch_request_progress(struct bus_watches *watches, struct bus_watch *watch,
                               Raftkv__V1__Request **request, sd_bus_message *call,
                               struct failure *failure) {
    if (watch->request)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "The watch has not been started.");
    if (watch->progress)
        return failure_set(failure, ERROR_BUSY,
                           "The watch is already waiting for a progress mark.");
    (*request)->id = watch->number | PROGRESS_ID;
    (*request)->watch_progress->watch = watch->number;
    watch->progress = sd_bus_message_ref(call);
    watcher_handle(watches->watcher, TAKE(*request));
    return 0;
}

static void unwatch(struct bus_watches *watches, const struct bus_watch *watch) {
    Raftkv__V1__UnwatchRequest body = RAFTKV__V1__UNWATCH_REQUEST__INIT;

    body.watch = watch->number;
    watcher_handle(watches->watcher, request_duplicate(REQUEST_OF(UNWATCH, unwatch, &body)));
}

uint64_t bus_watch_stop(struct bus_watches *watches, struct bus_watch *watch) {
    uint64_t revision = watch->revision, number = watch->number;

    if (!watch->request)
        unwatch(watches, watch);
    /* on_response() may have freed the watch meanwhile. */
    watch = bus_watches_find(watches, number);
    if (watch)
        watch_free(watches, watch);
    return revision;
}

/* Ends and frees the started watches, so that their client can resume them. */
static void end_started(struct bus_watches *watches, char *reason) {
    Raftkv__V1__Error error;
    struct bus_watch *watch, *next;

    raftkv__v1__error__init(&error);
    error.code = RAFTKV__V1__ERROR_CODE__ERROR_CODE_UNAVAILABLE;
    error.message = reason;
    watches->watcher = watcher_free(watches->watcher);
    for (watch = LIST_FIRST(&watches->list); watch; watch = next) {
        next = LIST_NEXT(watch, entry);
        if (watch->request)
            continue;
        error.resume_revision = watch->revision > 0 ? watch->revision + 1 : 0;
        send_end(watches, watch, &error);
        watch_free(watches, watch);
    }
    watches->waits = false;
    watches->unchecked = 0;
}

void bus_watches_go_on(struct bus_watches *watches) {
    static char unchecked[] =
        "The bus does not tell the node whether this connection reads its signals, and might drop "
        "further ones. Allow the node's user the methods of org.freedesktop.DBus.Debug.Stats, as "
        "org.raftkv1.conf in dbus-1/system.d does.";

    /* End the watches if too much was sent while the bus refused to report unread bytes. To start
     * new watches, the client has to read a reply, and therefore all earlier signals too. */
    if (watches->unchecked > BUS_SENDER_UNREAD_MAX)
        end_started(watches, unchecked);
    if (!watches->waits || !unread_has_capacity(watches->unread, WATCH_ANSWER_BYTES))
        return;
    watches->waits = false;
    watcher_resume(watches->watcher);
}

void bus_watches_end(struct bus_watches *watches) {
    static char reason[] = "The node is disconnecting from the bus.";

    end_started(watches, reason);
}

void bus_watches_deinit(struct bus_watches *watches) {
    struct bus_watch *watch, *next;

    watches->watcher = watcher_free(watches->watcher);
    for (watch = LIST_FIRST(&watches->list); watch; watch = next) {
        next = LIST_NEXT(watch, entry);
        watch_free(watches, watch);
    }
}
