/* Watches over D-Bus: objects whose signals go to their creator. The test fakes the service. */
#include "tests/support/net/bus_fixture.h"

#include <string.h>

#include "base/limits.h"
#include "base/memory.h"
#include "proto/dbus/mapping.h"

#define WATCH "org.raftkv1.Watch"
#define INVALID "org.raftkv1.Error.InvalidArgument"

/* The signals that a client got. */
struct heard {
    size_t count, wanted;
    sd_bus_message *last;
};

static int on_signal(sd_bus_message *message, void *userdata, sd_bus_error *error) {
    struct heard *heard = userdata;

    (void)error;
    if (sd_bus_message_is_signal(message, WATCH, NULL) <= 0)
        return 0;
    heard->count++;
    sd_bus_message_unref(heard->last);
    heard->last = sd_bus_message_ref(message);
    return 0;
}

static bool have_heard(void *data) {
    const struct heard *heard = data;

    return heard->count >= heard->wanted;
}

/* Runs until the client has received one more signal, and returns that signal. */
static sd_bus_message *next_signal(struct fixture *f, struct heard *heard, const char *member) {
    run_until(f, NULL, have_heard, heard);
    assert_int_equal(heard->count, heard->wanted++);
    assert_string_equal(sd_bus_message_get_member(heard->last), member);
    return heard->last;
}

static void listen(sd_bus *client, struct heard *heard) {
    *heard = (struct heard){.wanted = 1};
    assert_true(sd_bus_add_filter(client, NULL, on_signal, heard) >= 0);
}

static sd_bus_message *call_watch(struct fixture *f, sd_bus *client, const char *path,
                                  const char *member) {
    _cleanup_message_ sd_bus_message *message = NULL;

    assert_true(
        sd_bus_message_new_method_call(client, &message, DESTINATION, path, WATCH, member) >= 0);
    return call_message(f, client, message);
}

/* Creates a watch of the key "k". Returns its object path, which points into the reply *ret. */
static const char *make_watch(struct fixture *f, sd_bus_message **ret) {
    const char *path;

    *ret = call(f, KV, "Watch", "a{sv}", 2, "keys", "as", 1, "k", "previous", "b", true);
    assert_success(*ret);
    assert_true(sd_bus_message_read(*ret, "o", &path) > 0);
    return path;
}

/* Sends changes, or the error if `changes` is NULL, to the watcher of request `id`. */
static void tell(uint64_t id, const Raftkv__V1__WatchResponse *changes,
                 const Raftkv__V1__Error *error) {
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;

    response.id = id;
    response.error = (Raftkv__V1__Error *)error;
    if (changes) {
        response.body_case = RAFTKV__V1__RESPONSE__BODY_WATCH;
        response.watch = (Raftkv__V1__WatchResponse *)changes;
    }
    fake.watcher.send(fake.watcher.data, &response);
}

static void tell_revision(uint64_t id, uint64_t revision) {
    Raftkv__V1__WatchResponse changes = RAFTKV__V1__WATCH_RESPONSE__INIT;

    changes.revision = revision;
    tell(id, &changes, NULL);
}

static bool was_asked(void *data) {
    return fake.handled == *(size_t *)data;
}

static int keep_reply(sd_bus_message *reply, void *userdata, sd_bus_error *error) {
    (void)error;
    *(sd_bus_message **)userdata = sd_bus_message_ref(reply);
    return 0;
}

static bool have_reply(void *data) {
    return *(sd_bus_message **)data != NULL;
}

/* Starts the watch, which the service answers with this revision, or with the error. */
static sd_bus_message *start_watch(struct fixture *f, const char *path, uint64_t revision,
                                   const Raftkv__V1__Error *error) {
    size_t asked = fake.handled + 1;
    sd_bus_message *reply = NULL;

    assert_true(sd_bus_call_method_async(f->client, NULL, DESTINATION, path, WATCH, "Start",
                                         keep_reply, &reply, "") >= 0);
    run_until(f, NULL, was_asked, &asked);
    assert_null(reply);
    if (error)
        tell(fake.last->id, NULL, error);
    else
        tell_revision(fake.last->id, revision);
    run_until(f, NULL, have_reply, &reply);
    return reply;
}

static void nothing_is_watched_before_the_caller_says_so(void **state) {
    _cleanup_message_ sd_bus_message *made = NULL, *started = NULL;
    const char *path = make_watch(*state, &made);
    uint64_t revision;

    assert_int_equal(fake.handled, 0);
    started = start_watch(*state, path, 41, NULL);
    assert_success(started);
    assert_true(sd_bus_message_read(started, "t", &revision) > 0);
    assert_int_equal(revision, 41);
    assert_int_equal(fake.last->body_case, RAFTKV__V1__REQUEST__BODY_WATCH);
    assert_int_equal(fake.last->watch->n_keys, 1);
    assert_true(fake.last->watch->previous);
}

static void changes_are_signals_to_the_caller_alone(void **state) {
    struct fixture *f = *state;
    sd_bus *other = connect_client(f);
    _cleanup_message_ sd_bus_message *made = NULL, *started = NULL, *ping = NULL;
    Raftkv__V1__KeyValue item = RAFTKV__V1__KEY_VALUE__INIT;
    Raftkv__V1__Event event = RAFTKV__V1__EVENT__INIT, *events[] = {&event};
    Raftkv__V1__WatchResponse changes = RAFTKV__V1__WATCH_RESPONSE__INIT, read = changes;
    struct heard heard, overheard;
    const char *path = make_watch(f, &made);

    assert_true(sd_bus_call_method(other, "org.freedesktop.DBus", "/org/freedesktop/DBus",
                                   "org.freedesktop.DBus", "AddMatch", NULL, NULL, "s",
                                   "type='signal'") >= 0);
    listen(f->client, &heard);
    listen(other, &overheard);
    started = start_watch(f, path, 41, NULL);
    item.modify_revision = 42;
    event.item = &item;
    event.kind = RAFTKV__V1__EVENT_KIND__EVENT_KIND_DELETE;
    changes.events = events;
    changes.n_events = 1;
    changes.revision = 43;
    changes.more = true;
    tell(fake.last->id, &changes, NULL);
    assert_int_equal(mapping_read_changes(next_signal(f, &heard, "Changed"), &read), 0);
    assert_string_equal(sd_bus_message_get_path(heard.last), path);
    assert_int_equal(read.revision, 43);
    assert_true(read.more);
    assert_int_equal(read.n_events, 1);
    assert_int_equal(read.events[0]->kind, event.kind);
    assert_int_equal(read.events[0]->item->modify_revision, 42);
    raftkv__v1__event__free_unpacked(read.events[0], NULL);
    free(read.events);
    /* A signal to the other client would arrive before this reply. */
    ping = call_from(f, other, "org.freedesktop.DBus.Peer", "Ping", "");
    assert_int_equal(overheard.count, 0);
    sd_bus_message_unref(heard.last);
    sd_bus_close(other);
    sd_bus_unref(other);
}

static void the_end_says_why_and_where_to_go_on(void **state) {
    struct fixture *f = *state;
    _cleanup_message_ sd_bus_message *made = NULL, *started = NULL, *gone = NULL;
    Raftkv__V1__Error error = RAFTKV__V1__ERROR__INIT;
    static char reason[] = "This node got a new state.";
    const char *name, *message, *path = make_watch(f, &made);
    struct heard heard;
    uint64_t resume;

    listen(f->client, &heard);
    started = start_watch(f, path, 41, NULL);
    error.code = RAFTKV__V1__ERROR_CODE__ERROR_CODE_UNAVAILABLE;
    error.message = reason;
    error.resume_revision = 50;
    tell(fake.last->id, NULL, &error);
    assert_true(
        sd_bus_message_read(next_signal(f, &heard, "Ended"), "sst", &name, &message, &resume) > 0);
    assert_string_equal(name, "org.raftkv1.Error.Unavailable");
    assert_string_equal(message, reason);
    assert_int_equal(resume, 50);
    gone = call_watch(f, f->client, path, "Stop");
    assert_error(gone, SD_BUS_ERROR_UNKNOWN_OBJECT, "");
    sd_bus_message_unref(heard.last);
}

static void a_watch_that_can_not_begin_is_an_error_of_start(void **state) {
    _cleanup_message_ sd_bus_message *made = NULL, *started = NULL;
    Raftkv__V1__Error error = RAFTKV__V1__ERROR__INIT;
    const char *path = make_watch(*state, &made);

    error.code = RAFTKV__V1__ERROR_CODE__ERROR_CODE_COMPACTED;
    started = start_watch(*state, path, 0, &error);
    assert_error(started, "org.raftkv1.Error.Compacted", "");
}

static void only_who_made_a_watch_starts_and_stops_it(void **state) {
    struct fixture *f = *state;
    sd_bus *other = connect_client(f);
    _cleanup_message_ sd_bus_message *made = NULL, *start = NULL, *stop = NULL, *started = NULL,
                                     *again = NULL, *stopped = NULL;
    const char *path = make_watch(f, &made);
    uint64_t revision, id;

    start = call_watch(f, other, path, "Start");
    assert_error(start, "org.raftkv1.Error.PermissionDenied", "another connection");
    stop = call_watch(f, other, path, "Stop");
    assert_error(stop, "org.raftkv1.Error.PermissionDenied", "another connection");
    started = start_watch(f, path, 41, NULL);
    id = fake.last->id;
    again = call_watch(f, f->client, path, "Start");
    assert_error(again, INVALID, "already been started");
    stopped = call_watch(f, f->client, path, "Stop");
    assert_true(sd_bus_message_read(stopped, "t", &revision) > 0);
    assert_int_equal(revision, 41);
    assert_int_equal(fake.last->body_case, RAFTKV__V1__REQUEST__BODY_UNWATCH);
    assert_int_equal(fake.last->unwatch->watch, id);
    sd_bus_close(other);
    sd_bus_unref(other);
}

static void a_progress_request_is_answered_with_the_mark(void **state) {
    Raftkv__V1__WatchProgressResponse mark = RAFTKV__V1__WATCH_PROGRESS_RESPONSE__INIT;
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    struct fixture *f = *state;
    _cleanup_message_ sd_bus_message *made = NULL, *reply = NULL;
    const char *path = make_watch(f, &made);
    uint64_t id, revision;
    size_t asked = 2;

    sd_bus_message_unref(start_watch(f, path, 41, NULL));
    id = fake.last->id;
    assert_true(sd_bus_call_method_async(f->client, NULL, DESTINATION, path, WATCH,
                                         "RequestProgress", keep_reply, &reply, "t",
                                         UINT64_C(50)) >= 0);
    run_until(f, NULL, was_asked, &asked);
    assert_int_equal(fake.last->watch_progress->watch, id);
    assert_int_equal(fake.last->watch_progress->min_revision, 50);
    mark.revision = 52;
    response.id = fake.last->id;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_WATCH_PROGRESS;
    response.watch_progress = &mark;
    fake.watcher.send(fake.watcher.data, &response);
    run_until(f, NULL, have_reply, &reply);
    assert_true(sd_bus_message_read(reply, "t", &revision) > 0);
    assert_int_equal(revision, 52);
}

static void watches_end_when_the_node_leaves_the_bus(void **state) {
    struct fixture *f = *state;
    _cleanup_message_ sd_bus_message *made = NULL, *started = NULL;
    struct heard heard;
    const char *name;

    listen(f->client, &heard);
    started = start_watch(f, make_watch(f, &made), 41, NULL);
    f->bus = bus_close(f->bus);
    while (!have_heard(&heard))
        if (sd_bus_process(f->client, NULL) == 0)
            assert_true(sd_bus_wait(f->client, 90 * 1000000) > 0);
    assert_true(sd_bus_message_is_signal(heard.last, WATCH, "Ended") > 0);
    assert_true(sd_bus_message_read(heard.last, "s", &name) > 0);
    assert_string_equal(name, "org.raftkv1.Error.Unavailable");
    sd_bus_message_unref(heard.last);
}

static bool watcher_is_gone(void *data) {
    (void)data;
    return !fake.watcher.send;
}

static void watches_end_with_the_connection(void **state) {
    struct fixture *f = *state;
    _cleanup_message_ sd_bus_message *made = NULL, *started = NULL;

    started = start_watch(f, make_watch(f, &made), 41, NULL);
    sd_bus_close(f->client);
    sd_bus_unref(f->client);
    f->client = connect_client(f);
    run_until(f, NULL, watcher_is_gone, NULL);
}

static bool was_resumed(void *data) {
    (void)data;
    return fake.resumed > 0;
}

/* Sends changes of 1 MiB for as long as they are accepted, up to `count`. Returns their number. */
static size_t tell_large_changes(uint64_t id, size_t count, uint64_t *revision) {
    static uint8_t value[1024 * 1024];
    Raftkv__V1__KeyValue item = RAFTKV__V1__KEY_VALUE__INIT;
    Raftkv__V1__Event event = RAFTKV__V1__EVENT__INIT, *events[] = {&event};
    Raftkv__V1__WatchResponse changes = RAFTKV__V1__WATCH_RESPONSE__INIT;
    size_t sent = 0;

    item.value = (ProtobufCBinaryData){.data = value, .len = sizeof value};
    event.item = &item;
    changes.events = events;
    changes.n_events = 1;
    for (; sent < count && fake.watcher.takes(fake.watcher.data); sent++) {
        changes.revision = ++*revision;
        tell(id, &changes, NULL);
    }
    return sent;
}

enum { UNREAD_CHANGES_MAX = BUS_SENDER_UNREAD_MAX / (1024 * 1024) };

static void who_does_not_read_gets_no_more_changes_until_it_has(void **state) {
    struct fixture *f = *state;
    sd_bus *paused = f->client;
    _cleanup_message_ sd_bus_message *made = NULL, *started = NULL;
    uint64_t revision = 41;
    size_t sent = 0;

    started = start_watch(f, make_watch(f, &made), revision, NULL);
    f->client = connect_client(f);
    /* Use Pings to wait for the node's query to the bus. The first Ping passes through the bus
     * after the query, so the second arrives after the query's reply. */
    for (int round = 0; round < 3; round++) {
        sent += tell_large_changes(fake.last->id, 2 * UNREAD_CHANGES_MAX, &revision);
        assert_in_range(sent, 1, UNREAD_CHANGES_MAX);
        for (int i = 0; i < 4; i++)
            sd_bus_message_unref(call(f, "org.freedesktop.DBus.Peer", "Ping", ""));
    }
    sd_bus_close_unref(f->client);
    f->client = paused;
    fake.resumed = 0;
    run_until(f, NULL, was_resumed, NULL);
    assert_true(fake.watcher.takes(fake.watcher.data));
}

static bool takes_or_is_gone(void *data) {
    return watcher_is_gone(data) || fake.watcher.takes(fake.watcher.data);
}

static void a_watch_ends_before_it_can_lose_changes_if_the_bus_answers_no_query(void **state) {
    struct fixture *f = *state =
        fixture_start_daemon("<deny send_destination=\"org.freedesktop.DBus\" "
                             "send_interface=\"org.freedesktop.DBus.Debug.Stats\"/>");
    _cleanup_message_ sd_bus_message *made = NULL, *started = NULL;
    uint64_t revision = 41, resume;
    const char *name, *message;
    struct heard heard;

    fixture_open(f);
    listen(f->client, &heard);
    started = start_watch(f, make_watch(f, &made), revision, NULL);
    while (!watcher_is_gone(NULL)) {
        heard.wanted += tell_large_changes(fake.last->id, UNREAD_CHANGES_MAX, &revision);
        assert_in_range(heard.wanted, 1, 4 * UNREAD_CHANGES_MAX);
        run_until(f, NULL, takes_or_is_gone, NULL);
    }
    assert_true(
        sd_bus_message_read(next_signal(f, &heard, "Ended"), "sst", &name, &message, &resume) > 0);
    assert_string_equal(name, "org.raftkv1.Error.Unavailable");
    assert_non_null(strstr(message, "org.raftkv1.conf"));
    assert_int_equal(resume, revision + 1);
    sd_bus_message_unref(heard.last);
}

static void a_user_has_a_share_of_the_watches(void **state) {
    struct fixture *f = *state;
    _cleanup_message_ sd_bus_message *refused = NULL, *stopped = NULL, *made = NULL;

    for (int i = 0; i < BUS_USER_WATCHES_MAX; i++) {
        _cleanup_message_ sd_bus_message *reply = NULL;

        (void)make_watch(f, &reply);
    }
    refused = call(f, KV, "Watch", "a{sv}", 0);
    assert_error(refused, "org.raftkv1.Error.Busy", "Too many watches; the limit for one user");
    stopped = call_watch(f, f->client, OBJECT "/watch/1", "Stop");
    assert_success(stopped);
    (void)make_watch(f, &made);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(nothing_is_watched_before_the_caller_says_so),
        TEST(changes_are_signals_to_the_caller_alone),
        TEST(the_end_says_why_and_where_to_go_on),
        TEST(a_watch_that_can_not_begin_is_an_error_of_start),
        TEST(only_who_made_a_watch_starts_and_stops_it),
        TEST(a_progress_request_is_answered_with_the_mark),
        TEST(watches_end_when_the_node_leaves_the_bus),
        TEST(watches_end_with_the_connection),
        TEST(who_does_not_read_gets_no_more_changes_until_it_has),
        cmocka_unit_test_teardown(
            a_watch_ends_before_it_can_lose_changes_if_the_bus_answers_no_query, fixture_teardown),
        TEST(a_user_has_a_share_of_the_watches),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
