/* Mirrors of libraftkv against a fake node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "library/internal.h"
#include "proto/bytes.h"
#include "tests/support/net/library_node.h"

enum { KEYS_MAX = 4 };

/* Keys of one letter, all changed by the same revision. */
struct keys {
    Raftkv__V1__KeyValue items[KEYS_MAX], *pointers[KEYS_MAX];
    size_t count;
};

static void fill_keys(struct keys *keys, const char *letters, uint64_t revision) {
    for (keys->count = 0; *letters; letters++, keys->count++) {
        Raftkv__V1__KeyValue *item = &keys->items[keys->count];

        raftkv__v1__key_value__init(item);
        item->key = bytes_field(letters, 1);
        item->modify_revision = revision;
        keys->pointers[keys->count] = item;
    }
}

/* Answers a list with a page that is read at `revision`. Its keys were changed at the revision
 * `changed`. */
static void answer_list(struct stand *stand, const char *letters, uint64_t changed,
                        uint64_t revision, const char *continuation) {
    Raftkv__V1__ListResponse list = RAFTKV__V1__LIST_RESPONSE__INIT;
    Response response = RAFTKV__V1__RESPONSE__INIT;
    Request *request = RECEIVE(stand, LIST);
    struct keys keys;

    fill_keys(&keys, letters, changed);
    list.items = keys.pointers;
    list.n_items = keys.count;
    list.revision = revision;
    list.continuation = bytes_field_of(continuation);
    response.body_case = RAFTKV__V1__RESPONSE__BODY_LIST;
    response.list = &list;
    answer(stand, request->id, &response);
    drop(request);
}

/* Sends a watch response. With `more`, the revision has further changes. */
static void answer_part(struct stand *stand, uint64_t id, Raftkv__V1__EventKind kind,
                        const char *letters, uint64_t revision, bool more) {
    Raftkv__V1__WatchResponse watch = RAFTKV__V1__WATCH_RESPONSE__INIT;
    Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__Event events[KEYS_MAX], *pointers[KEYS_MAX];
    struct keys keys;

    fill_keys(&keys, letters, revision);
    for (size_t i = 0; i < keys.count; i++) {
        raftkv__v1__event__init(&events[i]);
        events[i].kind = kind;
        events[i].item = keys.pointers[i];
        pointers[i] = &events[i];
    }
    watch.events = pointers;
    watch.n_events = keys.count;
    watch.revision = more ? revision - 1 : revision;
    watch.more = more;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_WATCH;
    response.watch = &watch;
    answer(stand, id, &response);
}

static void answer_changes(struct stand *stand, uint64_t id, Raftkv__V1__EventKind kind,
                           const char *letters, uint64_t revision) {
    answer_part(stand, id, kind, letters, revision, false);
}

#define PUT RAFTKV__V1__EVENT_KIND__EVENT_KIND_PUT
#define DELETE RAFTKV__V1__EVENT_KIND__EVENT_KIND_DELETE

/* Logs each change: "+a" for a new key, "=a" for a changed one, "-a" for a deleted one, and "!"
 * when the mirror is exact. */
static void on_change(void *data, const struct raftkv_item *before,
                      const struct raftkv_item *after) {
    struct stand *stand = data;
    char word[] = {before && after ? '=' : before ? '-' : after ? '+' : '!', 0, 0};

    if (before || after)
        word[1] = *(const char *)(after ? after : before)->key.data;
    strncat(stand->log, word, sizeof stand->log - strlen(stand->log) - 1);
}

static void wait_until_exact(struct stand *stand, struct raftkv_mirror *mirror, uint64_t revision,
                             const char *expected) {
    while (raftkv_mirror_revision(mirror) < revision)
        assert_int_equal(raftkv_client_wait(stand->client, -1), 0);
    assert_string_equal(stand->log, expected);
    stand->log[0] = 0;
}

static void a_later_page_does_not_bring_back_what_was_deleted(void **state) {
    struct stand *stand = *state;
    struct raftkv_mirror *mirror =
        raftkv_mirror_new(stand->client, raftkv_prefix(""), on_change, stand);
    Request *watch;

    answer_list(stand, "ab", 3, 10, "more");
    /* The watch and the second page are asked for at the same time, in this order. */
    watch = RECEIVE(stand, WATCH);
    assert_int_equal(watch->watch->from_revision, 11);
    answer_changes(stand, watch->id, DELETE, "ac", 12);
    answer_list(stand, "cd", 4, 11, "");
    wait_until_exact(stand, mirror, 12, "+a+b-a+d!");
    assert_null(raftkv_mirror_get(mirror, raftkv_text("c")));
    assert_non_null(raftkv_mirror_get(mirror, raftkv_text("d")));
    answer_changes(stand, watch->id, PUT, "bc", 13);
    wait_until_exact(stand, mirror, 13, "=b+c");
    drop(watch);
}

static void a_mirror_begins_anew_when_changes_are_lost(void **state) {
    struct stand *stand = *state;
    struct raftkv_mirror *mirror =
        raftkv_mirror_new(stand->client, raftkv_prefix(""), on_change, stand);
    Request *watch;

    answer_list(stand, "abc", 3, 10, "");
    watch = RECEIVE(stand, WATCH);
    answer_changes(stand, watch->id, PUT, "", 10);
    wait_until_exact(stand, mirror, 10, "+a+b+c!");
    answer_error(stand, watch->id, RAFTKV__V1__ERROR_CODE__ERROR_CODE_COMPACTED, false);
    drop(watch);
    answer_list(stand, "bd", 20, 30, "");
    watch = RECEIVE(stand, WATCH);
    assert_int_equal(watch->watch->from_revision, 31);
    wait_until_exact(stand, mirror, 30, "=b+d-a-c!");
    assert_null(raftkv_mirror_free(mirror));
    drop(watch);
}

static void note_answer(void *is_answered, const struct raftkv_answer *) {
    *(bool *)is_answered = true;
}

/* Makes a request, so that the client processes all that the node has sent before. */
static void make_round_trip(struct stand *stand) {
    bool is_answered = false;
    Request *get;

    raftkv_call_async(stand->client, raftkv_get(raftkv_text("x")), note_answer, &is_answered);
    get = RECEIVE(stand, GET);
    answer_error(stand, get->id, RAFTKV__V1__ERROR_CODE__ERROR_CODE_NOT_FOUND, false);
    drop(get);
    while (!is_answered)
        assert_int_equal(raftkv_client_wait(stand->client, -1), 0);
}

static void a_paused_mirror_does_not_change_until_it_is_resumed(void **state) {
    struct stand *stand = *state;
    struct raftkv_mirror *mirror =
        raftkv_mirror_new(stand->client, raftkv_prefix(""), on_change, stand);
    Request *watch;

    answer_list(stand, "a", 3, 10, "");
    watch = RECEIVE(stand, WATCH);
    wait_until_exact(stand, mirror, 10, "+a!");
    mirror_set_paused(mirror, true);
    answer_changes(stand, watch->id, PUT, "b", 11);
    make_round_trip(stand);
    assert_int_equal(raftkv_mirror_revision(mirror), 10);
    assert_null(raftkv_mirror_get(mirror, raftkv_text("b")));
    mirror_set_paused(mirror, false);
    wait_until_exact(stand, mirror, 11, "+b");

    /* A reload waits for the end of the pause too. */
    mirror_set_paused(mirror, true);
    answer_error(stand, watch->id, RAFTKV__V1__ERROR_CODE__ERROR_CODE_COMPACTED, false);
    drop(watch);
    make_round_trip(stand);
    assert_int_equal(raftkv_mirror_revision(mirror), 11);
    mirror_set_paused(mirror, false);
    answer_list(stand, "c", 20, 30, "");
    watch = RECEIVE(stand, WATCH);
    wait_until_exact(stand, mirror, 30, "+c-a-b!");
    drop(watch);
}

static void a_mirror_applies_only_whole_revisions(void **state) {
    struct stand *stand = *state;
    struct raftkv_mirror *mirror =
        raftkv_mirror_new(stand->client, raftkv_prefix(""), on_change, stand);
    Request *watch;

    answer_list(stand, "a", 3, 10, "");
    watch = RECEIVE(stand, WATCH);
    answer_part(stand, watch->id, PUT, "b", 11, true);
    answer_part(stand, watch->id, PUT, "c", 11, true);
    answer_error(stand, watch->id, RAFTKV__V1__ERROR_CODE__ERROR_CODE_NO_LEADER, false);
    drop(watch);
    watch = RECEIVE(stand, WATCH);
    answer_changes(stand, watch->id, PUT, "", 10);
    while (raftkv_mirror_no_leader(mirror))
        assert_int_equal(raftkv_client_wait(stand->client, -1), 0);
    wait_until_exact(stand, mirror, 10, "+a!");

    /* The start of the next revision completes this one. */
    answer_part(stand, watch->id, PUT, "bcd", 11, true);
    answer_part(stand, watch->id, DELETE, "a", 12, true);
    wait_until_exact(stand, mirror, 11, "+b+c+d");

    /* A reload discards the incomplete revision. */
    answer_error(stand, watch->id, RAFTKV__V1__ERROR_CODE__ERROR_CODE_COMPACTED, false);
    drop(watch);
    answer_list(stand, "a", 3, 30, "");
    watch = RECEIVE(stand, WATCH);
    answer_part(stand, watch->id, PUT, "e", 32, true);
    wait_until_exact(stand, mirror, 31, "-b-c-d!");
    drop(watch);
}

static void a_mirror_says_why_it_can_not_go_on(void **state) {
    struct stand *stand = *state;
    struct raftkv_mirror *mirror =
        raftkv_mirror_new(stand->client, raftkv_prefix(""), on_change, stand);
    Request *request = RECEIVE(stand, LIST);

    answer_error(stand, request->id, RAFTKV__V1__ERROR_CODE__ERROR_CODE_PERMISSION_DENIED, false);
    assert_int_equal(raftkv_mirror_wait(mirror, -1), RAFTKV_ERROR_PERMISSION_DENIED);
    assert_int_equal(raftkv_mirror_failure(mirror)->code, RAFTKV_ERROR_PERMISSION_DENIED);
    assert_string_equal(raftkv_client_failure(stand->client)->message, "The test says so.");
    drop(request);
}

static void a_mirror_outlasts_a_node_that_is_behind_and_has_no_leader(void **state) {
    struct stand *stand = *state;
    struct raftkv_mirror *mirror =
        raftkv_mirror_new(stand->client, raftkv_prefix(""), on_change, stand);
    Request *watch;

    answer_list(stand, "a", 3, 10, "");
    watch = RECEIVE(stand, WATCH);
    answer_changes(stand, watch->id, PUT, "b", 11);
    wait_until_exact(stand, mirror, 11, "+a!+b");
    drop(watch);
    disconnect(stand);
    watch = RECEIVE(stand, WATCH);
    answer_error(stand, watch->id, RAFTKV__V1__ERROR_CODE__ERROR_CODE_INVALID_ARGUMENT, false);
    drop(watch);
    watch = RECEIVE(stand, WATCH);
    assert_int_equal(watch->watch->from_revision, 12);
    assert_true(raftkv_mirror_no_leader(mirror));
    answer_changes(stand, watch->id, PUT, "c", 12);
    wait_until_exact(stand, mirror, 12, "+c");
    assert_false(raftkv_mirror_no_leader(mirror));
    drop(watch);
}

static void on_watch_answer(void *data, const struct raftkv_answer *answer) {
    struct stand *stand = data;

    stand->log[strlen(stand->log)] = raftkv_answer_no_leader(answer) ? '-' : '+';
}

static void a_watch_reports_each_loss_and_return_of_the_leader(void **state) {
    Raftkv__V1__WatchResponse body = RAFTKV__V1__WATCH_RESPONSE__INIT;
    Response response = RAFTKV__V1__RESPONSE__INIT;
    struct stand *stand = *state;
    Request *watch;

    raftkv_call_async(stand->client, raftkv_watch(raftkv_prefix("")), on_watch_answer, stand);
    watch = RECEIVE(stand, WATCH);
    body.revision = 5;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_WATCH;
    response.watch = &body;
    for (const char *leader = "+--+"; *leader; leader++) {
        body.no_leader = *leader == '-';
        answer(stand, watch->id, &response);
    }
    while (strlen(stand->log) < 3)
        assert_int_equal(raftkv_client_wait(stand->client, -1), 0);
    assert_string_equal(stand->log, "+-+");
    drop(watch);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        WITH_NODE(a_later_page_does_not_bring_back_what_was_deleted),
        WITH_NODE(a_mirror_begins_anew_when_changes_are_lost),
        WITH_NODE(a_paused_mirror_does_not_change_until_it_is_resumed),
        WITH_NODE(a_mirror_applies_only_whole_revisions),
        WITH_NODE(a_mirror_says_why_it_can_not_go_on),
        WITH_NODE(a_mirror_outlasts_a_node_that_is_behind_and_has_no_leader),
        WITH_NODE(a_watch_reports_each_loss_and_return_of_the_leader),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
