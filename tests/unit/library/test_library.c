/* libraftkv against a fake node. */
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/limits.h"
#include "base/memory.h"
#include "library/lookup.h"
#include "library/ordered.h"
#include "proto/bytes.h"
#include "tests/support/net/library_node.h"

enum { LARGE_VALUE_SIZE = VALUE_SIZE_MAX - 4096 };

static void say(struct stand *stand, const char *format, ...) __attribute__((format(printf, 2, 3)));

static void say(struct stand *stand, const char *format, ...) {
    size_t used = strlen(stand->log);
    va_list list;

    va_start(list, format);
    vsnprintf(stand->log + used, sizeof stand->log - used, format, list);
    va_end(list);
}

static void on_answer(void *data, const struct raftkv_answer *given) {
    const struct raftkv_failure *failure = raftkv_answer_failure(given);
    const struct raftkv_event *event;

    for (size_t i = 0; !failure && (event = raftkv_answer_event(given, i)); i++)
        say(data, "%.*s@%d ", (int)event->item->key.size, (const char *)event->item->key.data,
            (int)event->item->modify_revision);
    if (failure)
        say(data, "%s%s ", raftkv_error_name(failure->code), failure->outcome_unknown ? "?" : "");
    else if (!raftkv_answer_event(given, 0))
        say(data, "%d ", (int)raftkv_answer_revision(given));
}

static void assert_told(struct stand *stand, const char *expected) {
    while (strlen(stand->log) < strlen(expected))
        assert_int_equal(raftkv_client_wait(stand->client, -1), 0);
    assert_string_equal(stand->log, expected);
    stand->log[0] = 0;
}

static struct raftkv_request *some_put(void) {
    return raftkv_put(raftkv_text("key"), raftkv_text("value"));
}

/* ---- calls ---- */

static void answers_come_in_any_order(void **state) {
    struct stand *stand = *state;
    Request *first, *second;

    raftkv_call_async(stand->client, some_put(), on_answer, stand);
    raftkv_call_async(stand->client, some_put(), on_answer, stand);
    first = RECEIVE(stand, PUT);
    second = RECEIVE(stand, PUT);
    answer_put(stand, second->id, 2);
    assert_told(stand, "2 ");
    answer_put(stand, first->id, 1);
    assert_told(stand, "1 ");
    drop(first);
    drop(second);
}

static void what_only_newer_nodes_know_does_no_harm(void **state) {
    struct stand *stand = *state;
    ProtobufCMessageUnknownField field = {
        .tag = 1000, .wire_type = PROTOBUF_C_WIRE_TYPE_VARINT, .len = 1, .data = (uint8_t[]){1}};
    Raftkv__V1__PutResponse put = RAFTKV__V1__PUT_RESPONSE__INIT;
    Response response = RAFTKV__V1__RESPONSE__INIT;
    Request *request;

    raftkv_call_async(stand->client, some_put(), on_answer, stand);
    request = RECEIVE(stand, PUT);
    put.revision = 9;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_PUT;
    response.put = &put;
    response.base.unknown_fields = &field;
    response.base.n_unknown_fields = 1;
    answer(stand, request->id, &response);
    assert_told(stand, "9 ");
    drop(request);
}

static void a_write_whose_connection_breaks_has_an_unknown_outcome(void **state) {
    struct stand *stand = *state;

    raftkv_call_async(stand->client, some_put(), on_answer, stand);
    drop(RECEIVE(stand, PUT));
    disconnect(stand);
    assert_told(stand, "Unavailable? ");
}

static void what_a_node_that_stops_has_not_answered_is_sent_again(void **state) {
    struct stand *stand = *state;
    Request *request;

    raftkv_call_async(stand->client, some_put(), on_answer, stand);
    drop(RECEIVE(stand, PUT));
    answer_error(stand, 0, RAFTKV__V1__ERROR_CODE__ERROR_CODE_UNAVAILABLE, false);
    disconnect(stand);
    request = RECEIVE(stand, PUT);
    answer_put(stand, request->id, 7);
    assert_told(stand, "7 ");
    drop(request);
}

static void what_a_node_with_too_many_clients_was_sent_is_sent_again(void **state) {
    Response response = RAFTKV__V1__RESPONSE__INIT;
    struct stand *stand = *state;
    Raftkv__V1__Error error;

    raftkv__v1__error__init(&error);
    error.code = RAFTKV__V1__ERROR_CODE__ERROR_CODE_BUSY;
    error.nothing_happened = true;
    response.error = &error;
    for (int i = 0; i < 3; i++)
        raftkv_call_async(stand->client, some_put(), on_answer, stand);
    for (int i = 0; i < 3; i++)
        drop(RECEIVE(stand, PUT));
    answer(stand, 0, &response);
    disconnect(stand);
    for (int i = 0; i < 3; i++) {
        Request *request = RECEIVE(stand, PUT);

        answer_put(stand, request->id, 7);
        drop(request);
    }
    assert_told(stand, "7 7 7 ");
}

static void a_cancelled_call_has_no_answer(void **state) {
    struct stand *stand = *state;
    struct raftkv_pending *cancelled =
        raftkv_call_async(stand->client, some_put(), on_answer, stand);
    Request *first, *second;

    raftkv_call_async(stand->client, some_put(), on_answer, stand);
    first = RECEIVE(stand, PUT);
    second = RECEIVE(stand, PUT);
    assert_null(raftkv_pending_cancel(cancelled));
    answer_put(stand, first->id, 1);
    answer_put(stand, second->id, 2);
    assert_told(stand, "2 ");
    drop(first);
    drop(second);
}

/* A request of nearly 8 MiB, which the kernel does not take at once: its buffers have 4 MiB. */
static struct raftkv_request *large_request(void) {
    struct raftkv_request *request = raftkv_transaction();
    _cleanup_free_ char *value = xcalloc(1, LARGE_VALUE_SIZE);

    for (int i = 0; i < 2; i++)
        raftkv_request_then(
            request, raftkv_put(raftkv_text(i ? "b" : "a"), raftkv_bytes(value, LARGE_VALUE_SIZE)));
    return request;
}

static void take_large_request(struct stand *stand) {
    Raftkv__V1__TransactionResponse transaction = RAFTKV__V1__TRANSACTION_RESPONSE__INIT;
    Response response = RAFTKV__V1__RESPONSE__INIT;
    Request *request = RECEIVE(stand, TRANSACTION);

    assert_int_equal(request->transaction->n_operations, 2);
    assert_int_equal(request->transaction->operations[1]->put->value.len, LARGE_VALUE_SIZE);
    transaction.revision = 1;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_TRANSACTION;
    response.transaction = &transaction;
    answer(stand, request->id, &response);
    drop(request);
}

static void what_is_cancelled_while_it_is_written_is_written_whole(void **state) {
    struct stand *stand = *state;
    struct raftkv_pending *large =
        raftkv_call_async(stand->client, large_request(), on_answer, stand);
    Request *request;

    accept_client(stand);
    wait_for(stand, stand->node); /* the large request's first bytes have arrived */
    raftkv_pending_cancel(large);
    raftkv_call_async(stand->client, some_put(), on_answer, stand);
    take_large_request(stand);
    request = RECEIVE(stand, PUT);
    answer_put(stand, request->id, 2);
    assert_told(stand, "2 ");
    drop(request);
}

static void what_was_not_sent_whole_is_sent_again(void **state) {
    struct stand *stand = *state;

    raftkv_call_async(stand->client, large_request(), on_answer, stand);
    accept_client(stand);
    wait_for(stand, stand->node);
    disconnect(stand);
    take_large_request(stand);
    assert_told(stand, "1 ");
}

static void free_client(void *data, const struct raftkv_answer *given) {
    struct stand *stand = data;

    on_answer(data, given);
    stand->client = raftkv_client_free(stand->client);
}

static void a_callback_may_free_the_client(void **state) {
    struct stand *stand = *state;
    struct raftkv_client *client = stand->client;
    Request *first, *second;
    int r = 0;

    raftkv_call_async(client, some_put(), free_client, stand);
    raftkv_call_async(client, some_put(), free_client, stand);
    first = RECEIVE(stand, PUT);
    second = RECEIVE(stand, PUT);
    answer_put(stand, first->id, 1);
    answer_put(stand, second->id, 2);
    while (r == 0)
        r = raftkv_client_wait(client, -1);
    assert_int_equal(r, -ECANCELED);
    assert_string_equal(stand->log, "1 ");
    drop(first);
    drop(second);
}

static void who_asks_for_it_waits_for_a_node(void **state) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct stand impatient = {.node = -1}, patient = {.node = -1};
    socklen_t size = sizeof address;
    char endpoint[32];
    Request *request;

    (void)state;
    patient.listener = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(patient.listener, (struct sockaddr *)&address, size), 0);
    assert_int_equal(getsockname(patient.listener, (struct sockaddr *)&address, &size), 0);
    snprintf(endpoint, sizeof endpoint, "127.0.0.1:%u", ntohs(address.sin_port));
    assert_int_equal(raftkv_client_new(&impatient.client, endpoint), 0);
    assert_int_equal(raftkv_client_new(&patient.client, endpoint), 0);
    raftkv_client_set_follow_members(patient.client, 0);
    raftkv_client_set_wait_for_nodes(patient.client, 1);
    raftkv_call_async(patient.client, some_put(), on_answer, &patient);
    raftkv_call_async(impatient.client, some_put(), on_answer, &impatient);
    while (!impatient.log[0]) { /* nobody listens yet */
        assert_int_equal(raftkv_client_process(patient.client), 0);
        assert_int_equal(raftkv_client_wait(impatient.client, -1), 0);
    }
    assert_string_equal(impatient.log, "Unavailable ");
    assert_int_equal(listen(patient.listener, 8), 0);
    request = RECEIVE(&patient, PUT);
    answer_put(&patient, request->id, 5);
    assert_told(&patient, "5 ");
    drop(request);
    disconnect(&patient);
    close(patient.listener);
    raftkv_client_free(patient.client);
    raftkv_client_free(impatient.client);
}

static void a_name_is_looked_up_while_the_loop_goes_on(void **state) {
    struct pollfd entry = {.events = POLLIN};
    struct lookup *lookup, *abandoned;
    int other;

    (void)state;
    assert_int_equal(lookup_new("localhost", &abandoned, &other), 0);
    assert_null(lookup_free(abandoned));
    assert_int_equal(lookup_new("localhost", &lookup, &entry.fd), 0);
    assert_int_equal(poll(&entry, 1, 60000), 1);
    assert_int_equal(lookup_result(lookup)->error, 0);
    assert_true(lookup_result(lookup)->count > 0);
    assert_null(lookup_free(lookup));
}

/* ---- watches ---- */

/* Sends a watch response with one revision that changes these keys, one for each letter of
 * `keys`. */
static void answer_watch(struct stand *stand, uint64_t id, const char *keys, uint64_t revision,
                         bool more) {
    Raftkv__V1__WatchResponse watch = RAFTKV__V1__WATCH_RESPONSE__INIT;
    Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__KeyValue items[4];
    Raftkv__V1__Event events[4], *pointers[4];

    for (; *keys; keys++, watch.n_events++) {
        raftkv__v1__key_value__init(&items[watch.n_events]);
        raftkv__v1__event__init(&events[watch.n_events]);
        items[watch.n_events].key = bytes_field(keys, 1);
        items[watch.n_events].modify_revision = revision;
        events[watch.n_events].item = &items[watch.n_events];
        pointers[watch.n_events] = &events[watch.n_events];
    }
    watch.events = pointers;
    watch.revision = more ? revision - 1 : revision;
    watch.more = more;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_WATCH;
    response.watch = &watch;
    answer(stand, id, &response);
}

static void a_watch_that_breaks_within_a_revision_repeats_nothing(void **state) {
    struct stand *stand = *state;
    struct raftkv_pending *watch =
        raftkv_call_async(stand->client, raftkv_watch(raftkv_prefix("")), on_answer, stand);
    Request *request = RECEIVE(stand, WATCH);

    assert_int_equal(request->watch->from_revision, 0);
    answer_watch(stand, request->id, "", 4, false);
    answer_watch(stand, request->id, "ab", 5, true);
    assert_told(stand, "4 a@5 b@5 ");
    drop(request);
    disconnect(stand);

    request = RECEIVE(stand, WATCH);
    assert_int_equal(request->watch->from_revision, 5);
    answer_watch(stand, request->id, "", 4, false);
    answer_watch(stand, request->id, "a", 5, true);
    answer_watch(stand, request->id, "bc", 5, false);
    answer_watch(stand, request->id, "a", 9, false);
    assert_told(stand, "c@5 a@9 ");

    raftkv_pending_cancel(watch);
    drop(request);
    request = RECEIVE(stand, UNWATCH);
    drop(request);
}

static void a_watch_of_changes_that_are_gone_ends(void **state) {
    struct stand *stand = *state;
    Request *request;

    raftkv_call_async(stand->client, raftkv_watch(raftkv_prefix("")), on_answer, stand);
    request = RECEIVE(stand, WATCH);
    answer_error(stand, request->id, RAFTKV__V1__ERROR_CODE__ERROR_CODE_COMPACTED, false);
    assert_told(stand, "Compacted ");
    drop(request);
}

/* ---- sessions ---- */

static void on_session(void *data, struct raftkv_session *session, int state) {
    static const char *const names[] = {"begins", "alive", "unsure", "ended"};

    (void)session;
    say(data, "%s ", names[state]);
}

static struct raftkv_session *begin_session(struct stand *stand, uint64_t ttl_ms) {
    struct raftkv_session *session = raftkv_session_new(stand->client, ttl_ms, on_session, stand);
    Raftkv__V1__GrantLeaseResponse lease = RAFTKV__V1__GRANT_LEASE_RESPONSE__INIT;
    Response response = RAFTKV__V1__RESPONSE__INIT;
    Request *request = RECEIVE(stand, GRANT_LEASE);

    assert_int_equal(request->grant_lease->ttl_ms, ttl_ms);
    lease.lease = 70;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_GRANT_LEASE;
    response.grant_lease = &lease;
    answer(stand, request->id, &response);
    assert_int_equal(raftkv_session_wait(session), 0);
    assert_int_equal(raftkv_session_lease(session), 70);
    drop(request);
    return session;
}

static void a_write_of_a_session_keeps_its_number(void **state) {
    struct stand *stand = *state;
    struct raftkv_session *session = begin_session(stand, 3600000);
    struct raftkv_request *put;
    Request *request;

    assert_told(stand, "alive ");
    for (int i = 0; i < 2; i++) {
        put = some_put();
        raftkv_request_set_session(put, session);
        raftkv_call_async(stand->client, put, on_answer, stand);
    }
    request = RECEIVE(stand, PUT);
    assert_int_equal(request->session, 70);
    assert_int_equal(request->number, 1);
    answer_put(stand, request->id, 80);
    assert_told(stand, "80 ");
    drop(request);
    drop(RECEIVE(stand, PUT));
    disconnect(stand);
    request = RECEIVE(stand, PUT);
    assert_int_equal(request->number, 2);
    assert_int_equal(request->answered, 1);
    /* A write with an unknown outcome is retried, too. */
    answer_error(stand, request->id, RAFTKV__V1__ERROR_CODE__ERROR_CODE_TIMEOUT, true);
    drop(request);
    request = RECEIVE(stand, PUT);
    assert_int_equal(request->number, 2);
    answer_put(stand, request->id, 81);
    assert_told(stand, "81 ");
    drop(request);
}

/* Replies that the lease has ended. */
static void refuse_renewal(struct stand *stand, const Request *request) {
    Raftkv__V1__RenewLeasesResponse renewed = RAFTKV__V1__RENEW_LEASES_RESPONSE__INIT;
    Response response = RAFTKV__V1__RESPONSE__INIT;

    assert_int_equal(request->body_case, RAFTKV__V1__REQUEST__BODY_RENEW_LEASES);
    assert_int_equal(request->renew_leases->leases[0], 70);
    renewed.ended = request->renew_leases->leases;
    renewed.n_ended = 1;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_RENEW_LEASES;
    response.renew_leases = &renewed;
    answer(stand, request->id, &response);
}

static void a_session_says_when_it_may_have_ended(void **state) {
    struct stand *stand = *state;
    struct raftkv_session *session = begin_session(stand, 1000);
    struct pollfd entries[] = {{.fd = stand->node, .events = POLLIN},
                               {.fd = raftkv_client_descriptor(stand->client), .events = POLLIN}};

    /* The node ignores renewals until the session is unsure, and then refuses them. */
    while (raftkv_session_get_state(session) != RAFTKV_SESSION_ENDED) {
        assert_true(poll(entries, 2, 60000) > 0);
        if (entries[0].revents) {
            Request *request = receive_any(stand);

            if (!answer_question(stand, request) &&
                raftkv_session_get_state(session) == RAFTKV_SESSION_UNSURE)
                refuse_renewal(stand, request);
            drop(request);
        }
        assert_int_equal(raftkv_client_process(stand->client), 0);
    }
    assert_told(stand, "alive unsure ended ");
}

/* ---- keys in order ---- */

static void keys_are_kept_in_the_order_of_their_bytes(void **state) {
    struct ordered list = {0};
    struct ordered_entry *entry;
    bool there[1000] = {0};
    char key[8];

    (void)state;
    for (unsigned i = 0; i < 5000; i++) {
        unsigned number = i * 7919 % 1000;

        snprintf(key, sizeof key, "%03u", number);
        entry = ordered_put(&list, raftkv_text(key));
        assert_true(entry->deleted && keys_compare(entry->item.key, raftkv_text(key)) == 0);
        there[number] = i % 3 != 0;
        if (!there[number])
            ordered_remove(&list, entry);
    }
    entry = ordered_seek(&list, raftkv_text(""), false);
    for (unsigned number = 0; number < 1000; number++) {
        if (!there[number])
            continue;
        snprintf(key, sizeof key, "%03u", number);
        assert_int_equal(keys_compare(entry->item.key, raftkv_text(key)), 0);
        entry = ordered_seek(&list, raftkv_text(key), true);
    }
    assert_null(entry);
    ordered_deinit(&list);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        WITH_NODE(answers_come_in_any_order),
        WITH_NODE(what_only_newer_nodes_know_does_no_harm),
        WITH_NODE(a_write_whose_connection_breaks_has_an_unknown_outcome),
        WITH_NODE(what_a_node_that_stops_has_not_answered_is_sent_again),
        WITH_NODE(what_a_node_with_too_many_clients_was_sent_is_sent_again),
        WITH_NODE(a_cancelled_call_has_no_answer),
        WITH_NODE(what_is_cancelled_while_it_is_written_is_written_whole),
        WITH_NODE(what_was_not_sent_whole_is_sent_again),
        WITH_NODE(a_callback_may_free_the_client),
        cmocka_unit_test(who_asks_for_it_waits_for_a_node),
        cmocka_unit_test(a_name_is_looked_up_while_the_loop_goes_on),
        WITH_NODE(a_watch_that_breaks_within_a_revision_repeats_nothing),
        WITH_NODE(a_watch_of_changes_that_are_gone_ends),
        WITH_NODE(a_write_of_a_session_keeps_its_number),
        WITH_NODE(a_session_says_when_it_may_have_ended),
        cmocka_unit_test(keys_are_kept_in_the_order_of_their_bytes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
