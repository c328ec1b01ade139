/*
 * A program that uses libraftkv as its users do, for test_library.py: library-user ENDPOINTS
 * COMMAND [ARGUMENT...]. It prints one line for each result, and checks invariants itself.
 */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <raftkv.h>
#include <stdio.h>
#include <stdlib.h>

#define must(condition)                                                                    \
    do {                                                                                   \
        if (!(condition)) {                                                                \
            fprintf(stderr, "%s:%d: does not hold: %s\n", __FILE__, __LINE__, #condition); \
            exit(1);                                                                       \
        }                                                                                  \
    } while (0)

static struct raftkv_client *client;

static int same(struct raftkv_bytes bytes, const char *text) {
    return bytes.size == strlen(text) && memcmp(bytes.data, text, bytes.size) == 0;
}

static void print_failure(const struct raftkv_failure *failure) {
    printf("%s%s: %s\n", raftkv_error_name(failure->code),
           failure->outcome_unknown ? " unknown" : "", failure->message);
}

/* Serves the descriptor as an event loop does, until *done is set. */
static void serve_until(const int *done) {
    struct pollfd entry = {.fd = raftkv_client_descriptor(client), .events = POLLIN};

    while (!*done) {
        must(poll(&entry, 1, -1) == 1 || errno == EINTR);
        must(raftkv_client_process(client) == 0);
    }
}

/* ---- put, get ---- */

static void call(struct raftkv_request *request) {
    struct raftkv_answer *answer = NULL;
    const struct raftkv_item *item;
    int r = raftkv_call(client, request, &answer);

    must(r >= 0);
    if (r > 0) {
        must(!answer && raftkv_client_failure(client)->code == r);
        print_failure(raftkv_client_failure(client));
        return;
    }
    item = raftkv_answer_item(answer, 0);
    printf("ok %" PRIu64 " %.*s\n", raftkv_answer_revision(answer),
           item ? (int)item->value.size : 0, item ? (const char *)item->value.data : "");
    raftkv_answer_free(answer);
}

static void run_put(char **words) {
    struct raftkv_request *request = raftkv_put(raftkv_text(words[0]), raftkv_text(words[1]));

    if (words[2])
        raftkv_request_set_timeout(request, (uint32_t)atoi(words[2]));
    call(request);
}

static void run_get(char **words) {
    struct raftkv_request *request = raftkv_get(raftkv_text(words[0]));

    if (words[1])
        raftkv_request_set_timeout(request, (uint32_t)atoi(words[1]));
    call(request);
}

/* One put for each line of standard input. */
static void run_prompted(char **words) {
    char line[64];

    while (fgets(line, sizeof line, stdin)) {
        call(raftkv_put(raftkv_text(words[0]), raftkv_text(line)));
        fflush(stdout);
    }
}

static void run_tls(char **words) {
    raftkv_client_set_tls(client, words[0], words[1], words[2]);
    call(raftkv_put(raftkv_text("tls"), raftkv_text("")));
}

static void put_at_exit(void) {
    call(raftkv_put(raftkv_text("last"), raftkv_text("")));
    raftkv_client_free(client);
}

/* Uses TLS, and then makes another connection in an exit handler that is older than that use. */
static void run_at_exit(char **words) {
    struct raftkv_client *first = client;

    must(atexit(put_at_exit) == 0);
    call(raftkv_put(raftkv_text("first"), raftkv_text("")));
    must(raftkv_client_new(&client, words[0]) == 0);
    raftkv_client_free(first);
    exit(0);
}

/* ---- every request, waited for ---- */

static void check_keys(void) {
    struct raftkv_bytes a = raftkv_text("calls/a"), b = raftkv_text("calls/b");
    struct raftkv_request *request;
    struct raftkv_answer *answer;
    uint64_t first;

    must(raftkv_call(client, raftkv_put(a, raftkv_text("1")), &answer) == 0);
    first = raftkv_answer_revision(answer);
    must(first > 0 && !raftkv_answer_existed(answer) && !raftkv_answer_item(answer, 0));
    raftkv_answer_free(answer);

    request = raftkv_put(a, raftkv_text("2"));
    raftkv_request_set_flags(request, RAFTKV_PREVIOUS);
    raftkv_request_if_number(request, a, RAFTKV_MODIFY_REVISION, RAFTKV_EQUAL, first);
    must(raftkv_call(client, request, &answer) == 0);
    must(raftkv_answer_existed(answer) && same(raftkv_answer_item(answer, 0)->value, "1"));
    raftkv_answer_free(answer);

    request = raftkv_put(a, raftkv_text("3"));
    raftkv_request_if_exists(request, a, 0);
    must(raftkv_call(client, request, NULL) == RAFTKV_ERROR_COMPARE_FAILED);
    must(!raftkv_client_failure(client)->outcome_unknown);
    must(raftkv_call(client, raftkv_get(b), NULL) == RAFTKV_ERROR_NOT_FOUND);

    must(raftkv_call(client, raftkv_put(b, raftkv_bytes("\0\1", 2)), NULL) == 0);
    must(raftkv_call(client, raftkv_get(b), &answer) == 0);
    must(raftkv_answer_item(answer, 0)->value.size == 2 && !raftkv_answer_item(answer, 1));
    raftkv_answer_free(answer);
}

static void check_lists(void) {
    struct raftkv_answer *answer, *second;
    struct raftkv_request *request = raftkv_list(raftkv_prefix("calls/"));

    raftkv_request_set_limit(request, 1);
    must(raftkv_call(client, request, &answer) == 0);
    must(same(raftkv_answer_item(answer, 0)->key, "calls/a") && !raftkv_answer_item(answer, 1));
    request = raftkv_list(raftkv_prefix("calls/"));
    raftkv_request_set_continuation(request, raftkv_answer_continuation(answer));
    must(raftkv_call(client, request, &second) == 0);
    must(same(raftkv_answer_item(second, 0)->key, "calls/b") && !raftkv_answer_item(second, 1));
    must(raftkv_answer_continuation(second).size == 0);
    raftkv_answer_free(answer);
    raftkv_answer_free(second);

    must(raftkv_call(client, raftkv_delete(raftkv_text("calls/b")), &answer) == 0);
    must(raftkv_answer_existed(answer) && raftkv_answer_count(answer) == 1);
    request = raftkv_get(raftkv_text("calls/b"));
    raftkv_request_set_revision(request, raftkv_answer_revision(answer) - 1);
    must(raftkv_call(client, request, NULL) == 0);
    raftkv_answer_free(answer);
    must(raftkv_call(client, raftkv_delete_range(raftkv_prefix("calls/")), &answer) == 0);
    must(raftkv_answer_count(answer) == 1);
    raftkv_answer_free(answer);
}

static void check_transactions(void) {
    struct raftkv_request *request = raftkv_transaction();
    struct raftkv_answer *answer;
    char key[32];

    raftkv_request_if_value(request, raftkv_text("calls/0"), RAFTKV_EQUAL, raftkv_text("there"));
    for (int i = 0; i < 100; i++) {
        snprintf(key, sizeof key, "calls/%d", i); /* the request copies the key */
        raftkv_request_otherwise(request, raftkv_put(raftkv_text(key), raftkv_text("there")));
    }
    raftkv_request_otherwise(request, raftkv_get(raftkv_text("calls/7")));
    must(raftkv_call(client, request, &answer) == 0);
    must(!raftkv_answer_conditions_held(answer) && raftkv_answer_result(answer, 100));
    must(same(raftkv_answer_item(raftkv_answer_result(answer, 100), 0)->value, "there"));
    must(!raftkv_answer_result(answer, 101));
    raftkv_answer_free(answer);

    request = raftkv_transaction();
    raftkv_request_if_value(request, raftkv_text("calls/0"), RAFTKV_EQUAL, raftkv_text("there"));
    raftkv_request_then(request, raftkv_delete_range(raftkv_prefix("calls/")));
    must(raftkv_call(client, request, &answer) == 0);
    must(raftkv_answer_conditions_held(answer));
    must(raftkv_answer_count(raftkv_answer_result(answer, 0)) == 100);
    raftkv_answer_free(answer);
}

static void check_mistakes(void) {
    struct raftkv_request *request = raftkv_get(raftkv_text("a"));

    raftkv_request_set_lease(request, 5);
    must(raftkv_call(client, request, NULL) == RAFTKV_ERROR_INVALID_ARGUMENT);
    must(strstr(raftkv_client_failure(client)->message, "raftkv_request_set_lease()"));
    request = raftkv_put(raftkv_text("a"), raftkv_text("b"));
    raftkv_request_if_exists(request, raftkv_text("another"), 1);
    must(raftkv_call(client, request, NULL) == RAFTKV_ERROR_INVALID_ARGUMENT);
    must(raftkv_call(client, raftkv_watch(raftkv_prefix("")), NULL) ==
         RAFTKV_ERROR_INVALID_ARGUMENT);
    must(raftkv_call(client, raftkv_get(raftkv_text("")), NULL) == RAFTKV_ERROR_INVALID_ARGUMENT);
    must(!raftkv_request_free(raftkv_get(raftkv_text("not used"))));
}

static void check_status(void) {
    struct raftkv_request *request = raftkv_status();
    const struct raftkv_member *member;
    struct raftkv_answer *answer;
    int leaders = 0;

    raftkv_request_set_flags(request, RAFTKV_CLUSTER);
    must(raftkv_call(client, request, &answer) == 0);
    for (size_t i = 0; (member = raftkv_answer_member(answer, i)); i++) {
        must(member->answers && member->is_voter && *member->client_address);
        leaders += member->is_leader;
    }
    must(leaders == 1);
    raftkv_answer_free(answer);
}

static void run_calls(char **words) {
    (void)words;
    check_keys();
    check_lists();
    check_transactions();
    check_mistakes();
    check_status();
    puts("ok");
}

/* Asks until the node that answers is the leader. */
static void run_follow(char **words) {
    struct raftkv_answer *answer;
    int is_leader = 0;

    (void)words;
    raftkv_client_set_follow_leader(client, 1);
    while (!is_leader) {
        must(raftkv_call(client, raftkv_status(), &answer) == 0);
        is_leader = raftkv_answer_member(answer, 0)->is_leader;
        if (is_leader)
            puts(raftkv_answer_member(answer, 0)->name);
        raftkv_answer_free(answer);
    }
}

/* ---- many at a time ---- */

struct load {
    int wanted, begun, answered, failed, done;
};

static void on_put(void *data, const struct raftkv_answer *answer);

static void begin_puts(struct load *load, int count) {
    char key[32];

    for (int i = 0; i < count && load->begun < load->wanted; i++) {
        snprintf(key, sizeof key, "many/%d", load->begun++);
        raftkv_call_async(client, raftkv_put(raftkv_text(key), raftkv_text(key)), on_put, load);
    }
}

static void on_put(void *data, const struct raftkv_answer *answer) {
    struct load *load = data;

    if (raftkv_answer_failure(answer)) {
        print_failure(raftkv_answer_failure(answer));
        load->failed++;
    }
    must(raftkv_call(client, raftkv_get(raftkv_text("a")), NULL) == -EDEADLK);
    load->done = ++load->answered == load->wanted;
    begin_puts(load, 2);
}

/* Sends many puts. Each answer starts two more. */
static void run_many(char **words) {
    struct load load = {.wanted = atoi(words[0])};

    begin_puts(&load, 1);
    serve_until(&load.done);
    printf("answered %d, failed %d\n", load.answered, load.failed);
}

/* ---- threads ---- */

static void *run_thread(void *data) {
    struct raftkv_client *own;
    char key[32];

    must(raftkv_client_new(&own, data) == 0);
    for (int i = 0; i < 20; i++) {
        snprintf(key, sizeof key, "threads/%d", i);
        must(raftkv_call(own, raftkv_put(raftkv_text(key), raftkv_text(key)), NULL) == 0);
        must(raftkv_call(own, raftkv_get(raftkv_text(key)), NULL) == 0);
    }
    raftkv_client_free(own);
    return NULL;
}

/* Runs four threads, each with a client of its own. */
static void run_threads(char **words) {
    pthread_t threads[4];

    for (int i = 0; i < 4; i++)
        must(pthread_create(&threads[i], NULL, run_thread, words[0]) == 0);
    for (int i = 0; i < 4; i++)
        must(pthread_join(threads[i], NULL) == 0);
    puts("ok");
}

/* ---- watches and mirrors ---- */

static void on_changes(void *data, const struct raftkv_answer *answer) {
    const struct raftkv_event *event;

    if (raftkv_answer_failure(answer)) {
        print_failure(raftkv_answer_failure(answer));
        *(int *)data = 1;
        return;
    }
    if (!raftkv_answer_event(answer, 0))
        printf("at %" PRIu64 "\n", raftkv_answer_revision(answer));
    for (size_t i = 0; (event = raftkv_answer_event(answer, i)); i++)
        printf("%s %" PRIu64 " %.*s %.*s\n", event->deleted ? "delete" : "put",
               event->item->modify_revision, (int)event->item->key.size,
               (const char *)event->item->key.data, (int)event->item->value.size,
               (const char *)event->item->value.data);
    fflush(stdout);
}

static void run_watch(char **words) {
    struct raftkv_request *request = raftkv_watch(raftkv_prefix(words[0]));
    int done = 0;

    if (words[1])
        raftkv_request_set_from_revision(request, strtoull(words[1], NULL, 10));
    raftkv_call_async(client, request, on_changes, &done);
    serve_until(&done);
}

struct copy {
    bool loaded;
    struct raftkv_mirror *mirror;
    int changes, done;
};

static void on_copied(void *data, const struct raftkv_item *before,
                      const struct raftkv_item *after) {
    struct copy *copy = data;
    bool reloading = copy->loaded && raftkv_mirror_revision(copy->mirror) == 0;

    must(!before || !after ||
         (before->key.size == after->key.size &&
          (reloading || before->modify_revision < after->modify_revision)));
    must(!copy->mirror || !raftkv_mirror_failure(copy->mirror));
    copy->changes++;
}

/* Prints the copy once it has the key that ends with "/end". */
static void run_mirror(char **words) {
    struct copy copy = {0};
    struct raftkv_bytes end = raftkv_text(words[1]);
    const struct raftkv_item *item = NULL;

    copy.mirror = raftkv_mirror_new(client, raftkv_prefix(words[0]), on_copied, &copy);
    must(raftkv_mirror_wait(copy.mirror, -1) == 0);
    copy.loaded = true;
    printf("exact %" PRIu64 "\n", raftkv_mirror_revision(copy.mirror));
    fflush(stdout);
    while (!raftkv_mirror_get(copy.mirror, end) || raftkv_mirror_revision(copy.mirror) == 0)
        must(raftkv_client_wait(client, -1) == 0);
    while ((item = raftkv_mirror_next(copy.mirror, item ? item->key : raftkv_text(""))))
        printf("%.*s %.*s %" PRIu64 "\n", (int)item->key.size, (const char *)item->key.data,
               (int)item->value.size, (const char *)item->value.data, item->modify_revision);
    raftkv_mirror_free(copy.mirror);
}

/* ---- sessions ---- */

static void on_session(void *data, struct raftkv_session *session, int state) {
    static const char *const names[] = {"begins", "alive", "unsure", "ended"};

    (void)data;
    (void)session;
    printf("%s\n", names[state]);
    fflush(stdout);
}

static void on_counted(void *data, const struct raftkv_answer *answer) {
    struct load *load = data;

    if (raftkv_answer_failure(answer))
        print_failure(raftkv_answer_failure(answer));
    load->done = ++load->answered == load->wanted;
}

/* Puts a key repeatedly in a session, and prints how many of the puts took effect. */
static void run_count(char **words) {
    struct raftkv_session *session = raftkv_session_new(client, 10000, on_session, NULL);
    struct load load = {.wanted = atoi(words[1])};
    struct raftkv_request *request;
    struct raftkv_answer *answer;

    must(raftkv_session_wait(session) == 0 && raftkv_session_lease(session) > 0);
    raftkv_client_set_timeout(client, 120000);
    for (int i = 0; i < load.wanted; i++) {
        request = raftkv_put(raftkv_text(words[0]), raftkv_text("counted"));
        raftkv_request_set_session(request, session);
        raftkv_request_set_lease(request, raftkv_session_lease(session));
        raftkv_call_async(client, request, on_counted, &load);
    }
    serve_until(&load.done);
    must(raftkv_call(client, raftkv_get(raftkv_text(words[0])), &answer) == 0);
    printf("version %" PRIu64 "\n", raftkv_answer_item(answer, 0)->version);
    must(raftkv_answer_item(answer, 0)->lease == raftkv_session_lease(session));
    raftkv_answer_free(answer);
    must(raftkv_call(client, raftkv_revoke_lease(raftkv_session_lease(session)), &answer) == 0);
    must(raftkv_answer_count(answer) == 1);
    raftkv_answer_free(answer);
    raftkv_session_free(session);
}

/* Sends one write that has to wait for its session to start, and another once the start has
 * succeeded or failed. */
static void run_early_writes(char **words) {
    struct raftkv_request *put = raftkv_put(raftkv_text("early"), raftkv_text(""));
    struct raftkv_request *delete = raftkv_delete(raftkv_text("early"));
    struct raftkv_session *session;

    raftkv_client_set_timeout(client, (uint32_t)atoi(words[0]));
    session = raftkv_session_new(client, 10000, NULL, NULL);
    raftkv_client_set_timeout(client, 120000);
    raftkv_request_set_session(put, session);
    call(put);
    raftkv_request_set_session(delete, session);
    call(delete);
    raftkv_session_free(session);
}

/* Every request about leases. */
static void run_leases(char **words) {
    struct raftkv_request *request;
    struct raftkv_answer *answer;
    uint64_t lease;

    (void)words;
    must(raftkv_call(client, raftkv_grant_lease(60000), &answer) == 0);
    lease = raftkv_answer_lease(answer, 0)->id;
    raftkv_answer_free(answer);
    request = raftkv_put(raftkv_text("leased"), raftkv_text(""));
    raftkv_request_set_lease(request, lease);
    must(raftkv_call(client, request, NULL) == 0);
    request = raftkv_put(raftkv_text("leased"), raftkv_text("again"));
    raftkv_request_keep_lease(request);
    must(raftkv_call(client, request, NULL) == 0);
    must(raftkv_call(client, raftkv_renew_lease(lease), NULL) == 0);
    must(raftkv_call(client, raftkv_show_leases(lease), &answer) == 0);
    must(raftkv_answer_lease(answer, 0)->ttl_ms == 60000);
    must(raftkv_answer_lease(answer, 0)->key_count == 1 && !raftkv_answer_lease(answer, 1));
    must(raftkv_answer_lease_owner(answer, 0) == 0);
    must(raftkv_answer_lease_owner(answer, 1) == 0);
    raftkv_answer_free(answer);
    must(raftkv_call(client, raftkv_revoke_lease(lease), NULL) == 0);
    must(raftkv_call(client, raftkv_get(raftkv_text("leased")), NULL) == RAFTKV_ERROR_NOT_FOUND);
    must(raftkv_call(client, raftkv_renew_lease(lease), NULL) == RAFTKV_ERROR_NOT_FOUND);
    request = raftkv_put(raftkv_text("leased"), raftkv_text(""));
    raftkv_request_set_ttl(request, 0);
    must(raftkv_call(client, request, NULL) == RAFTKV_ERROR_INVALID_ARGUMENT);
    request = raftkv_put(raftkv_text("leased"), raftkv_text(""));
    raftkv_request_set_ttl(request, 60000);
    must(raftkv_call(client, request, NULL) == 0);
    must(raftkv_call(client, raftkv_get(raftkv_text("leased")), &answer) == 0);
    must(raftkv_answer_item(answer, 0)->lease != 0);
    raftkv_answer_free(answer);
    puts("ok");
}

/* ---- locks ---- */

static void run_locks(char **words) {
    struct raftkv_session *sessions[] = {raftkv_session_new(client, 3600000, NULL, NULL),
                                         raftkv_session_new(client, 3600000, NULL, NULL)};
    struct raftkv_lock *first, *second, *twin;
    char key[64];
    uint64_t token;

    (void)words;
    first = raftkv_lock_new(sessions[0], "locks/a", raftkv_text("first"), NULL, NULL);
    must(raftkv_lock_wait(first, -1) == 0 && raftkv_lock_get_state(first) == RAFTKV_LOCK_HELD);
    token = raftkv_lock_token(first);
    twin = raftkv_lock_new(sessions[0], "locks/a", raftkv_text("twin"), NULL, NULL);
    must(raftkv_lock_wait(twin, -1) == RAFTKV_ERROR_ALREADY_EXISTS);
    must(!raftkv_lock_free(twin));

    second = raftkv_lock_new(sessions[1], "locks/a", raftkv_text("second"), NULL, NULL);
    must(raftkv_lock_wait(second, 1) == RAFTKV_ERROR_TIMEOUT && raftkv_lock_token(second) == 0);
    must(!raftkv_lock_free(first));
    must(raftkv_lock_wait(second, -1) == 0 && raftkv_lock_token(second) > token);

    snprintf(key, sizeof key, "locks/a/%" PRIu64, raftkv_session_lease(sessions[1]));
    must(raftkv_call(client, raftkv_delete(raftkv_text(key)), NULL) == 0);
    while (raftkv_lock_get_state(second) != RAFTKV_LOCK_LOST)
        must(raftkv_client_wait(client, -1) == 0);
    must(raftkv_lock_failure(second)->code == RAFTKV_ERROR_NOT_FOUND);

    /* A lock and its session that are freed at once, in either order, leave no key behind. */
    first = raftkv_lock_new(sessions[0], "locks/a", raftkv_text(""), NULL, NULL);
    twin = raftkv_lock_new(sessions[1], "locks/b", raftkv_text(""), NULL, NULL);
    raftkv_lock_free(first);
    raftkv_session_free(sessions[1]);
    must(raftkv_lock_wait(twin, -1) == RAFTKV_ERROR_SESSION_ENDED && raftkv_lock_failure(twin));
    raftkv_lock_free(twin);
    raftkv_lock_free(second);
    first = raftkv_lock_new(sessions[0], "locks/a", raftkv_text(""), NULL, NULL);
    must(raftkv_lock_wait(first, -1) == 0);
    puts("ok");
}

/* ---- history ---- */

static void count_answer(void *data, const struct raftkv_answer *answer) {
    must(!raftkv_answer_failure(answer) && !raftkv_answer_event(answer, 0));
    ++*(int *)data;
}

/* Requests progress marks on a quiet watch, and waits for them. Nothing is written meanwhile, so
 * the node would send no mark by itself. */
static void wait_for_marks(uint64_t revision) {
    int answers = 0;
    struct raftkv_pending *watch =
        raftkv_call_async(client, raftkv_watch(raftkv_prefix("quiet/")), count_answer, &answers);

    for (int expected = 2; expected <= 3; expected++) {
        must(raftkv_pending_request_progress(watch, revision) == 0);
        while (answers < expected)
            must(raftkv_client_wait(client, -1) == 0);
    }
    raftkv_pending_cancel(watch);
}

static void check_time(uint64_t revision, uint64_t time) {
    struct raftkv_answer *answer = NULL;

    must(raftkv_call(client, raftkv_revision_time(revision), &answer) == 0);
    must(time > 0 && raftkv_answer_time(answer, 0) == time);
    answer = raftkv_answer_free(answer);
    must(raftkv_call(client, raftkv_revision_at(time + 1), &answer) == 0);
    must(raftkv_answer_revision(answer) >= revision);
    raftkv_answer_free(answer);
}

/* Prints the history of a key's values, reading one value per page. Then compacts the history. */
static void run_history(char **words) {
    struct raftkv_answer *page = NULL, *compacted = NULL;

    do {
        struct raftkv_request *request = raftkv_history(raftkv_text(words[0]));
        struct raftkv_bytes value;

        raftkv_request_set_limit(request, 1);
        if (page)
            raftkv_request_set_continuation(request, raftkv_answer_continuation(page));
        page = raftkv_answer_free(page);
        must(raftkv_call(client, request, &page) == 0);
        check_time(raftkv_answer_event(page, 0)->item->modify_revision,
                   raftkv_answer_time(page, 0));
        value = raftkv_answer_event(page, 0)->item->value;
        printf("%.*s\n", (int)value.size, (const char *)value.data);
    } while (raftkv_answer_continuation(page).size > 0);
    must(raftkv_call(client, raftkv_compact(raftkv_answer_revision(page)), &compacted) == 0);
    must(raftkv_answer_compacted_revision(compacted) == raftkv_answer_revision(page));
    wait_for_marks(raftkv_answer_revision(compacted));
    raftkv_answer_free(page);
    raftkv_answer_free(compacted);
}

/* ---- requests that the program encodes ---- */

static void print_encoded(void *data, const struct raftkv_answer *answer) {
    struct raftkv_bytes bytes = raftkv_answer_encoded(answer);

    if (raftkv_answer_failure(answer))
        print_failure(raftkv_answer_failure(answer));
    for (size_t i = 0; i < bytes.size; i++)
        printf("%02x", ((const unsigned char *)bytes.data)[i]);
    puts("");
    *(int *)data = !raftkv_answer_has_more(answer);
}

/* Sends a request that is given in hexadecimal, and prints the response in hexadecimal. */
static void run_encoded(char **words) {
    size_t size = strlen(words[0]) / 2;
    unsigned char message[256];
    int done = 0;

    for (size_t i = 0; i < size && i < sizeof message; i++)
        must(sscanf(words[0] + 2 * i, "%2hhx", &message[i]) == 1);
    raftkv_call_async(client, raftkv_encoded_request(raftkv_bytes(message, size)), print_encoded,
                      &done);
    serve_until(&done);
}

/* Runs several commands in one process, because valgrind is slow to start. */
static void run_everything(char **words) {
    char *many[] = {"300", NULL}, *count[] = {"counted", "100", NULL};

    run_calls(words);
    run_leases(words);
    run_locks(words);
    run_many(many);
    run_count(count);
}

int main(int argc, char **argv) {
    static const struct {
        const char *name;
        int words;
        void (*run)(char **words);
    } commands[] = {
        {"put", 2, run_put},           {"get", 1, run_get},
        {"calls", 0, run_calls},       {"follow", 0, run_follow},
        {"many", 1, run_many},         {"watch", 1, run_watch},
        {"mirror", 2, run_mirror},     {"count", 2, run_count},
        {"leases", 0, run_leases},     {"locks", 0, run_locks},
        {"encoded", 1, run_encoded},   {"everything", 0, run_everything},
        {"threads", 1, run_threads},   {"tls", 3, run_tls},
        {"history", 1, run_history},   {"early-writes", 1, run_early_writes},
        {"prompted", 1, run_prompted}, {"at-exit", 1, run_at_exit},
    };

    must(argc > 2 && raftkv_client_new(&client, argv[1][0] ? argv[1] : NULL) == 0);
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++)
        if (strcmp(commands[i].name, argv[2]) == 0 && argc - 3 >= commands[i].words)
            commands[i].run(argv + 3);
    raftkv_client_free(client);
    return 0;
}
