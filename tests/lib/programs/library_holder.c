/* Holds a lock of libraftkv while it forks, frees things in callbacks or falls behind.
 *
 * Usage: library-holder ENDPOINTS SCENARIO */
#include <errno.h>
#include <poll.h>
#include <raftkv.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "quiet_fork.h"

#define EXPECT(condition) expect(condition, #condition, __LINE__)

enum { LONG_MS = 600000, SHORT_TTL_MS = 6000, BACKLOG = 60, CALLBACK_MS = SHORT_TTL_MS / BACKLOG };

static const char *endpoints, *scenario;
static struct raftkv_client *client;
static int callbacks;

static void expect(int holds, const char *condition, int line) {
    if (holds)
        return;
    fprintf(stderr, "line %d: expected %s\n", line, condition);
    abort();
}

static struct raftkv_lock *acquire(struct raftkv_session *session) {
    struct raftkv_lock *lock = raftkv_lock_new(session, scenario, raftkv_text(""), NULL, NULL);

    EXPECT(raftkv_lock_wait(lock, -1) == 0);
    return lock;
}

static struct raftkv_session *long_session(void) {
    return raftkv_session_new(client, LONG_MS, NULL, NULL);
}

static void put(struct raftkv_client *through, const char *key) {
    EXPECT(raftkv_call(through, raftkv_put(raftkv_text(key), raftkv_text("")), NULL) == 0);
}

/* ---- fork ---- */

static void wait_for_child(void) {
    int status = -1;

    EXPECT(wait(&status) > 0 && status == 0);
}

static void child_frees(void) {
    struct raftkv_session *session = long_session();
    struct raftkv_lock *lock = acquire(session);

    for (int one_by_one = 0; one_by_one < 2; one_by_one++) {
        if (quiet_fork() == 0) {
            raftkv_lock_free(one_by_one ? lock : NULL);
            raftkv_session_free(one_by_one ? session : NULL);
            raftkv_client_free(client);
            _exit(0);
        }
        wait_for_child();
    }
    put(client, "after-the-child");
    EXPECT(raftkv_call(client, raftkv_renew_lease(raftkv_session_lease(session)), NULL) == 0);
    EXPECT(raftkv_lock_get_state(lock) == RAFTKV_LOCK_HELD);
    raftkv_session_free(session);
}

static void child_takes_over(void) {
    acquire(long_session());
    if (quiet_fork() != 0) {
        wait_for_child();
        _exit(0);
    }
    put(client, "in-the-child");
}

static void child_copies(void) {
    struct raftkv_session *session = long_session();
    struct raftkv_client *inherited = client;

    acquire(session);
    if (quiet_fork() == 0) {
        EXPECT(raftkv_client_new_like(&client, inherited) == 0);
        raftkv_client_free(inherited);
        put(client, "in-the-child");
        raftkv_client_free(client);
        exit(0);
    }
    wait_for_child();
    EXPECT(raftkv_call(client, raftkv_renew_lease(raftkv_session_lease(session)), NULL) == 0);
}

/* ---- the value of a registration ---- */

static void expect_registered(const struct raftkv_registration *registration,
                              struct raftkv_bytes key, char value) {
    struct raftkv_answer *answer;

    while (!raftkv_registration_is_current(registration))
        EXPECT(raftkv_client_wait(client, -1) == 0 && !raftkv_registration_failure(registration));
    EXPECT(raftkv_call(client, raftkv_get(key), &answer) == 0);
    EXPECT(*(const char *)raftkv_answer_item(answer, 0)->value.data == value);
    EXPECT(raftkv_answer_item(answer, 0)->lease == raftkv_registration_lease(registration));
    raftkv_answer_free(answer);
}

static void value_changes(void) {
    static char too_large[4 * 1024 * 1024 + 1];
    const struct raftkv_bytes key = raftkv_text("value-changes/key");
    struct raftkv_registration *registration =
        raftkv_registration_new(client, key, raftkv_text("a"), LONG_MS, NULL, NULL);
    uint64_t lease;

    EXPECT(raftkv_registration_set_value(registration, raftkv_text("b")) == 0);
    expect_registered(registration, key, 'b');
    lease = raftkv_registration_lease(registration);
    EXPECT(raftkv_registration_set_value(registration, raftkv_text("c")) == 0);
    EXPECT(raftkv_registration_set_value(registration, raftkv_text("d")) == 0);
    EXPECT(raftkv_registration_set_value(registration, raftkv_bytes(too_large, sizeof too_large)) ==
           RAFTKV_ERROR_TOO_LARGE);
    EXPECT(raftkv_registration_is_active(registration));
    expect_registered(registration, key, 'd');
    EXPECT(raftkv_registration_lease(registration) == lease);
    EXPECT(raftkv_call(client, raftkv_delete(key), NULL) == 0);
    while (raftkv_registration_lease(registration) == lease)
        EXPECT(raftkv_client_wait(client, -1) == 0);
    expect_registered(registration, key, 'd');
}

/* ---- freeing in callbacks ---- */

static void free_session(void *data, struct raftkv_session *session, int state) {
    (void)data;
    (void)state;
    raftkv_session_free(session);
}

static void free_lock(void *data, struct raftkv_lock *lock, int state) {
    (void)data;
    (void)state;
    raftkv_lock_free(lock);
}

static void free_mirror(void *data, const struct raftkv_item *before,
                        const struct raftkv_item *after) {
    (void)before;
    (void)after;
    raftkv_mirror_free(*(struct raftkv_mirror **)data);
}

static void cancel_call(void *data, const struct raftkv_answer *answer) {
    struct raftkv_pending **call = data;

    (void)answer;
    *call = raftkv_pending_cancel(*call);
}

static void free_client_with_unread_events(void *data, const struct raftkv_answer *answer) {
    struct raftkv_client *writer;

    (void)data;
    (void)answer;
    EXPECT(raftkv_client_new(&writer, endpoints) == 0);
    put(writer, "unread");
    put(writer, "unread");
    raftkv_client_free(writer);
    client = raftkv_client_free(client);
}

static void callbacks_free(void) {
    struct raftkv_pending *call;
    struct raftkv_mirror *mirror;

    EXPECT(raftkv_session_wait(raftkv_session_new(client, LONG_MS, free_session, NULL)) ==
           -ECANCELED);
    EXPECT(raftkv_lock_wait(
               raftkv_lock_new(long_session(), scenario, raftkv_text(""), free_lock, NULL), -1) ==
           -ECANCELED);
    mirror = raftkv_mirror_new(client, raftkv_prefix(scenario), free_mirror, &mirror);
    EXPECT(raftkv_mirror_wait(mirror, -1) == -ECANCELED);
    call = raftkv_call_async(client, raftkv_status(), cancel_call, &call);
    while (call)
        EXPECT(raftkv_client_wait(client, -1) == 0);
    raftkv_call_async(client, raftkv_watch(raftkv_prefix("unread")), free_client_with_unread_events,
                      NULL);
    while (client)
        raftkv_client_wait(client, -1);
}

/* ---- backlogs that take a whole TTL ---- */

static void work(const struct raftkv_lock *lock) {
    poll(NULL, 0, CALLBACK_MS);
    EXPECT(raftkv_lock_get_state(lock) == RAFTKV_LOCK_HELD);
    callbacks++;
}

static void on_answer(void *data, const struct raftkv_answer *answer) {
    (void)answer;
    work(data);
}

static void on_item(void *data, const struct raftkv_item *before, const struct raftkv_item *after) {
    (void)before;
    (void)after;
    work(data);
}

static void slow_watches(void) {
    struct raftkv_lock *lock = acquire(raftkv_session_new(client, SHORT_TTL_MS, NULL, NULL));

    for (int i = 0; i < BACKLOG; i++)
        raftkv_call_async(client, raftkv_watch(raftkv_prefix("quiet")), on_answer, lock);
    while (callbacks < BACKLOG)
        EXPECT(raftkv_client_wait(client, -1) == 0);
}

static void put_backlog(void) {
    char key[32];

    for (int i = 0; i < BACKLOG; i++) {
        snprintf(key, sizeof key, "backlog/%d", i);
        put(client, key);
    }
}

static void slow_mirror(void) {
    struct raftkv_lock *lock;

    put_backlog();
    lock = acquire(raftkv_session_new(client, SHORT_TTL_MS, NULL, NULL));
    EXPECT(raftkv_mirror_wait(raftkv_mirror_new(client, raftkv_prefix("backlog/"), on_item, lock),
                              -1) == 0);
    EXPECT(callbacks >= BACKLOG);
}

static void revoke_then_work(void *data, const struct raftkv_item *before,
                             const struct raftkv_item *after) {
    struct raftkv_client *other;

    (void)before;
    (void)after;
    if (callbacks++ == 0) {
        EXPECT(raftkv_client_new(&other, endpoints) == 0);
        EXPECT(raftkv_call(other, raftkv_revoke_lease(raftkv_session_lease(data)), NULL) == 0);
        raftkv_client_free(other);
    }
    poll(NULL, 0, CALLBACK_MS);
}

static void free_client_unless_held(void *data, struct raftkv_lock *lock, int state) {
    (void)data;
    (void)lock;
    if (state != RAFTKV_LOCK_HELD)
        client = raftkv_client_free(client);
}

static void lost_in_backlog(void) {
    struct raftkv_session *session;
    struct raftkv_lock *lock;

    put_backlog();
    session = raftkv_session_new(client, SHORT_TTL_MS, NULL, NULL);
    lock = raftkv_lock_new(session, scenario, raftkv_text(""), free_client_unless_held, NULL);
    EXPECT(raftkv_lock_wait(lock, -1) == 0);
    raftkv_mirror_new(client, raftkv_prefix("backlog/"), revoke_then_work, session);
    while (client)
        raftkv_client_wait(client, -1);
    EXPECT(callbacks < BACKLOG);
}

/* ---- many locks ---- */

/* Returns the CPU time of 500 idle turns of the client. It takes the minimum of several rounds, to
 * exclude rounds in which the client had work. */
static clock_t cost_of_turns(void) {
    clock_t least = 0;

    for (int round = 0; round < 10; round++) {
        clock_t began = clock(), cost;

        for (int i = 0; i < 500; i++)
            EXPECT(raftkv_client_process(client) == 0);
        cost = clock() - began;
        if (round == 0 || cost < least)
            least = cost;
    }
    return least;
}

static void count_held(void *data, struct raftkv_lock *lock, int state) {
    (void)data;
    (void)lock;
    EXPECT(state == RAFTKV_LOCK_HELD);
    callbacks++;
}

static void many_locks(void) {
    enum { LOCKS = 1000 };
    struct raftkv_session *session = long_session();
    clock_t with_one;
    char name[32];

    acquire(session);
    with_one = cost_of_turns();
    for (int i = 0; i < LOCKS; i++) {
        snprintf(name, sizeof name, "many/%d", i);
        raftkv_lock_new(session, name, raftkv_text(""), count_held, NULL);
    }
    while (callbacks < LOCKS)
        EXPECT(raftkv_client_wait(client, -1) == 0);
    EXPECT(cost_of_turns() < 10 * with_one);
    put(client, "many"); /* the node has read all watches, so it also reads the revocation */
}

static void one_call(void) {
    put(client, "called");
}

static void many_calls(void) {
    for (int i = 0; i <= 300; i++)
        one_call();
}

int main(int argc, char **argv) {
    static const struct {
        const char *name;
        void (*run)(void);
    } scenarios[] = {
        {"child-frees", child_frees},       {"child-takes-over", child_takes_over},
        {"callbacks-free", callbacks_free}, {"slow-watches", slow_watches},
        {"slow-mirror", slow_mirror},       {"lost-in-backlog", lost_in_backlog},
        {"many-locks", many_locks},         {"one-call", one_call},
        {"many-calls", many_calls},         {"child-copies", child_copies},
        {"value-changes", value_changes},
    };
    size_t i = 0;

    EXPECT(argc == 3);
    endpoints = argv[1];
    scenario = argv[2];
    while (strcmp(scenarios[i].name, scenario) != 0)
        EXPECT(++i < sizeof scenarios / sizeof *scenarios);
    EXPECT(raftkv_client_new(&client, endpoints) == 0);
    scenarios[i].run();
    raftkv_client_free(client);
    return 0;
}
