/* Watches over D-Bus: the node creates an object, and sends its signals to this connection
 * (dbus/org.raftkv1.Watch.xml). */
#include <string.h>
#include <sys/param.h>

#include "base/address.h"
#include "base/memory.h"
#include "library/internal.h"
#include "proto/dbus/origin.h"
#include "proto/requests.h"
#include "raftkvctl/dbus/bus.h"
#include "raftkvctl/dbus/bus_messages.h"
#include "raftkvctl/transport/follow.h"

#define _cleanup_message_ _cleanup_(sd_bus_message_unrefp)
#define WATCH_INTERFACE "org.raftkv1.Watch"

enum {
    FIRST_TURN_MS = 2000, /* doubled after each attempt */
    DELAY_MS = 200,       /* between attempts */
    /* If no signal arrives for a quarter of the timeout, clamped to this range, the watch calls the
     * node to check that it still answers. */
    SILENCE_MIN_MS = 250,
    SILENCE_MAX_MS = 5000,
    ANSWER_MS = 5000, /* how long the node has to answer that check */
};

struct bus_follow {
    struct follow *follow;
    struct failure *failure;
    char *destination;
    struct position position;
    uint64_t give_up; /* when the watch fails, unless the node answers */
    uint64_t turn_ms; /* the timeout for each call that starts the watch */
    bool slow;        /* the node did not answer in time */
    /* `lost_revision` is the watch's position when a signal was last lost. The watch fails if it
     * has not advanced beyond that position by the time `lost_give_up`. */
    uint64_t lost_revision, lost_give_up;
    bool is_stuck; /* `lost_give_up` has passed */

    /* The state of one attempt. */
    sd_bus *bus;
    char *path;
    char *owner;       /* the node's unique name; other clients could forge its signals */
    int result;        /* nonzero once the attempt has ended */
    uint64_t sent;     /* the node's count, from the last reply to GetSignalCount */
    uint64_t received; /* the signals that have arrived */
};

static void end_try(struct bus_follow *f) {
    f->bus = sd_bus_close_unref(f->bus);
    free(TAKE(f->path));
    free(TAKE(f->owner));
    f->result = 0;
    f->sent = f->received = 0;
    f->follow->no_leader = false; /* a new watch reports a missing leader again */
}

static void restart_timeout(struct bus_follow *f) {
    f->give_up = transport_now() + f->follow->timeout_ms;
}

/* Returns the timeout for a call in microseconds. It is never 0, which would select the default of
 * sd-bus. */
static uint64_t call_timeout(const struct bus_follow *f, uint64_t limit_ms) {
    return MIN(limit_ms, transport_left(f->give_up)) * 1000 + 1;
}

static int fail(struct bus_follow *f, const char *name, const char *message) {
    enum error_code code = bus_error_code(name);

    if (code != ERROR_OK)
        return failure_set(f->failure, code, "%s", message);
    failure_set(f->failure, ERROR_UNAVAILABLE, "%s on the D-Bus bus %s: %s", f->destination,
                f->follow->route->bus, message);
    return -EHOSTUNREACH;
}

/* Ends this attempt to watch, because the bus has dropped a signal. The next attempt requests the
 * lost changes again. */
static int fail_after_loss(struct bus_follow *f) {
    if (f->lost_revision != f->position.next) {
        f->lost_revision = f->position.next;
        f->lost_give_up = transport_now() + f->follow->timeout_ms;
    }
    f->is_stuck = transport_left(f->lost_give_up) == 0;
    return failure_set(f->failure, ERROR_UNAVAILABLE,
                       "The bus drops the signals of %s. Other programs of this user may have "
                       "too many unread messages.",
                       f->destination);
}

/* ---- signals ---- */

/* Returns 0 or ENDED. */
static int take_changes(struct bus_follow *f, const Raftkv__V1__WatchResponse *changes) {
    size_t known = position_take(&f->position, changes);

    f->turn_ms = FIRST_TURN_MS;
    return follow_deliver(f->follow, changes, known);
}

static int on_changes(struct bus_follow *f, sd_bus_message *signal) {
    Raftkv__V1__WatchResponse *changes = xmalloc(sizeof *changes);
    int r;

    raftkv__v1__watch_response__init(changes);
    r = mapping_read_changes(signal, changes);
    if (r < 0 || !changes_fit(changes))
        r = failure_set(f->failure, ERROR_UNAVAILABLE, "%s sent an invalid signal.",
                        f->destination);
    else
        r = take_changes(f, changes);
    raftkv__v1__watch_response__free_unpacked(changes, NULL);
    return r;
}

static int on_numbered_changes(struct bus_follow *f, sd_bus_message *signal) {
    uint64_t number = 0;

    (void)sd_bus_message_read(signal, "t", &number);
    return number == f->received ? on_changes(f, signal) : fail_after_loss(f);
}

/* Handles the signal with which the node ends the watch. Its resume_revision is ignored, because
 * resuming there would skip the changes in any earlier signal that the bus has dropped. */
static int on_end(struct bus_follow *f, sd_bus_message *signal) {
    const char *name = "", *message = "The node ended the watch.";

    (void)sd_bus_message_read(signal, "ss", &name, &message);
    return fail(f, name, message);
}

static void on_leader(struct bus_follow *f, sd_bus_message *signal) {
    int available;

    if (sd_bus_message_read(signal, "b", &available) > 0)
        follow_report_leader(&f->follow->no_leader, !available);
}

/* Handles the watch's signals. They are unicast, so this filter must run before the one from
 * bus_connect(), which drops unicast signals. */
static int on_message(sd_bus_message *message, void *userdata, sd_bus_error *) {
    const char *path = sd_bus_message_get_path(message);
    struct bus_follow *f = userdata;

    if (f->result != 0 || !message_is_from(message, f->owner))
        return 0;
    if (!path || strcmp(path, f->path) != 0)
        return 0;
    if (sd_bus_message_is_signal(message, WATCH_INTERFACE, NULL) > 0)
        f->received++;
    if (sd_bus_message_is_signal(message, WATCH_INTERFACE, "NumberedChanged") > 0)
        f->result = on_numbered_changes(f, message);
    else if (sd_bus_message_is_signal(message, WATCH_INTERFACE, "Ended") > 0)
        f->result = on_end(f, message);
    else if (sd_bus_message_is_signal(message, WATCH_INTERFACE, "LeaderAvailable") > 0)
        on_leader(f, message);
    return 0;
}

static int on_owner_gone(sd_bus_message *, void *userdata, sd_bus_error *) {
    struct bus_follow *f = userdata;

    if (f->result == 0)
        f->result = failure_set(f->failure, ERROR_UNAVAILABLE, "%s left the bus.", f->destination);
    return 0;
}

/* ---- calls ---- */

/* Sends the call and waits for its reply. On an error, it sets the failure. */
static int ask(struct bus_follow *f, sd_bus_message *call, uint64_t timeout_ms,
               sd_bus_message **ret) {
    _cleanup_(sd_bus_error_free) sd_bus_error error = SD_BUS_ERROR_NULL;
    uint64_t sent_at = transport_now();
    int r = sd_bus_call(f->bus, call, call_timeout(f, timeout_ms), &error, ret);

    if (r == -ETIMEDOUT || sd_bus_error_has_name(&error, SD_BUS_ERROR_NO_REPLY)) {
        f->slow = true;
        return failure_set(f->failure, ERROR_TIMEOUT, "%s did not answer in time.", f->destination);
    }
    if (r >= 0)
        return 0;
    r = fail(f, error.name ? error.name : "", error.message ? error.message : strerror(-r));
    f->slow = r > 0 && bus_node_gave_up((enum error_code)r, sent_at);
    return r;
}

static int call_watch(struct bus_follow *f, const char *interface, const char *member,
                      uint64_t timeout_ms, sd_bus_message **ret) {
    _cleanup_message_ sd_bus_message *call = NULL;
    int r = sd_bus_message_new_method_call(f->bus, &call, f->owner, f->path, interface, member);

    return r < 0 ? r : ask(f, call, timeout_ms, ret);
}

static int make_watch(struct bus_follow *f) {
    _cleanup_message_ sd_bus_message *call = NULL, *reply = NULL;
    Raftkv__V1__Request *request = REQUEST_OF(WATCH, watch, f->follow->request);
    const char *path;
    int r;

    position_resume(&f->position);
    if (f->position.next > 0)
        request->watch->from_revision = f->position.next;
    r = bus_call_new(f->bus, f->destination, request, &f->follow->route->login, &call, f->failure);
    if (r == 0)
        r = ask(f, call, f->turn_ms, &reply);
    if (r != 0)
        return r;
    r = sd_bus_message_read(reply, "o", &path);
    if (r < 0)
        return r;
    f->path = xstrdup(path);
    f->owner = xstrdup(sd_bus_message_get_sender(reply));
    return 0;
}

/* Installs the handlers for the watch's signals, and for the node leaving the bus. Signals that
 * arrive before run() is called stay queued in the connection. */
static int listen_to_watch(struct bus_follow *f) {
    _cleanup_free_ char *gone =
        xasprintf("type='signal',sender='org.freedesktop.DBus',member='NameOwnerChanged',"
                  "arg0='%s',arg2=''",
                  f->owner);
    int r = sd_bus_add_filter(f->bus, NULL, on_message, f);

    if (r >= 0)
        r = sd_bus_set_method_call_timeout(f->bus, call_timeout(f, f->turn_ms));
    if (r >= 0)
        r = sd_bus_add_match(f->bus, NULL, gone, on_owner_gone, f);
    return r < 0 ? r : 0;
}

/* Asks the node to start sending signals. The reply has the watch's starting revision, and is
 * handled like the first response over TCP. */
static int start_watch(struct bus_follow *f) {
    _cleanup_message_ sd_bus_message *reply = NULL;
    Raftkv__V1__WatchResponse first;
    int r = call_watch(f, WATCH_INTERFACE, "StartNumbered", f->turn_ms, &reply);

    raftkv__v1__watch_response__init(&first);
    if (r == 0)
        r = sd_bus_message_read(reply, "t", &first.revision) < 0 ? -EBADMSG : 0;
    return r == 0 ? take_changes(f, &first) : r;
}

/* Checks that the node answers, and asks how many signals it has sent. */
static int check_node(struct bus_follow *f) {
    _cleanup_message_ sd_bus_message *reply = NULL;
    int r = call_watch(f, WATCH_INTERFACE, "GetSignalCount", ANSWER_MS, &reply);

    if (r != 0)
        return r;
    return sd_bus_message_read(reply, "t", &f->sent) < 0 ? -EBADMSG : 0;
}

/* Handles signals until the attempt ends. */
static int run(struct bus_follow *f) {
    uint64_t silence_ms = MIN(MAX(f->follow->timeout_ms / 4, SILENCE_MIN_MS), SILENCE_MAX_MS);

    while (f->result == 0) {
        int r = sd_bus_process(f->bus, NULL);

        restart_timeout(f); /* the command for an event may have taken long */
        if (r < 0)
            return r;
        if (r > 0 || f->result != 0)
            continue;
        if (f->received < f->sent)
            return fail_after_loss(f);
        r = follow_wait(f->follow, sd_bus_get_fd(f->bus), transport_now() + silence_ms);
        restart_timeout(f);
        if (r == SILENT)
            r = check_node(f);
        if (r != 0)
            return r;
    }
    return f->result;
}

static int try(struct bus_follow *f) {
    int r = bus_connect(f->follow->route->bus, f->give_up, &f->bus, f->failure);

    if (r < 0)
        return r;
    r = make_watch(f);
    if (r == 0)
        r = listen_to_watch(f);
    if (r == 0)
        r = start_watch(f);
    if (r == 0)
        r = run(f);
    if (r < 0 && r != ENDED && r != -EHOSTUNREACH)
        return failure_set(f->failure, ERROR_UNAVAILABLE, "Cannot connect to the D-Bus bus %s: %s.",
                           f->follow->route->bus, strerror(-r));
    return r;
}

/* Whether another attempt may succeed after this failure. */
static bool may_go_on(const struct bus_follow *f, int r) {
    return r != ENDED && r != ERROR_COMPACTED && (f->position.next > 0 || f->slow) &&
           transport_left(f->give_up) > DELAY_MS;
}

int follow_over_bus(struct follow *follow, struct failure *failure) {
    struct bus_follow f = {.follow = follow,
                           .failure = failure,
                           .destination = member_bus_name(follow->route->node),
                           .turn_ms = follow->timeout_ms};
    int r;

    restart_timeout(&f);
    do {
        f.slow = false;
        r = try(&f);
        end_try(&f);
        f.turn_ms = MIN(2 * f.turn_ms, follow->timeout_ms);
        if (f.is_stuck || !may_go_on(&f, r))
            break;
        r = follow_wait(follow, -1, transport_now() + DELAY_MS);
        f.give_up += follow->paused_ms;
    } while (r == SILENT);
    follow->next = f.position.next;
    free(f.destination);
    return r;
}
