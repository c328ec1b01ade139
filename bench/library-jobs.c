/*
 * One job of bench/cost-growth for libraftkv. It runs as a program, so that its cost is its own.
 *
 *     library-jobs JOB ENDPOINT PREFIX SIZE REVISION
 *
 * PREFIX has SIZE keys, which were written from REVISION on.
 */
#include <err.h>
#include <raftkv.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum {
    BATCH = 100,      /* puts in a transaction */
    KEYS_A_CALL = 4,  /* a job with a call for each key uses one in so many */
    KEYS_A_LOCK = 20, /* the same for leases, locks and registrations */
    TTL_MS = 10000,
};

static struct raftkv_client *client;
static const char *prefix;
static unsigned size;
static uint64_t first_revision;
static unsigned awaited; /* answers or events */

static void must(int r) {
    if (r > 0)
        errx(EXIT_FAILURE, "%s", raftkv_client_failure(client)->message);
    if (r < 0)
        errx(EXIT_FAILURE, "%s", strerror(-r));
}

static struct raftkv_answer *answer_to(struct raftkv_request *request) {
    struct raftkv_answer *answer;

    must(raftkv_call(client, request, &answer));
    return answer;
}

static void call(struct raftkv_request *request) {
    raftkv_answer_free(answer_to(request));
}

/* The result is valid until the next call. */
static const char *name(const char *folder, unsigned number) {
    static char text[256];

    snprintf(text, sizeof text, "%s%s%06u", folder, prefix, number);
    return text;
}

static struct raftkv_request *get(unsigned number) {
    return raftkv_get(raftkv_text(name("", number)));
}

static struct raftkv_request *put(unsigned number) {
    return raftkv_put(raftkv_text(name("new/", number)), raftkv_text("1"));
}

static struct raftkv_request *delete_key(unsigned number) {
    return raftkv_delete(raftkv_text(name("new/", number)));
}

static struct raftkv_request *watch_key(unsigned number) {
    struct raftkv_request *request = raftkv_watch_keys();

    raftkv_request_add_key(request, raftkv_text(name("", number)));
    return request;
}

static struct raftkv_request *list(unsigned) {
    return raftkv_list(raftkv_prefix(prefix));
}

static struct raftkv_request *count(unsigned page) {
    struct raftkv_request *request = list(page);

    raftkv_request_set_flags(request, RAFTKV_COUNT_ONLY);
    return request;
}

static struct raftkv_request *history(unsigned) {
    return raftkv_history(raftkv_text("versions"));
}

static struct raftkv_request *leases(unsigned) {
    return raftkv_show_leases(0);
}

static struct raftkv_request *delete_range(unsigned) {
    return raftkv_delete_range(raftkv_prefix("new/"));
}

static struct raftkv_request *status(unsigned) {
    return raftkv_status();
}

static struct raftkv_request *convert_time(unsigned number) {
    return number % 2 ? raftkv_revision_time(first_revision)
                      : raftkv_revision_at((uint64_t)time(NULL));
}

typedef struct raftkv_request *(*make_request)(unsigned number);

static void in_turn(make_request make) {
    for (unsigned i = 0; i < size / KEYS_A_CALL; i++)
        call(make(i));
}

static void in_pages(make_request make) {
    struct raftkv_answer *page = answer_to(make(0));

    for (unsigned i = 1; raftkv_answer_continuation(page).size > 0; i++) {
        struct raftkv_request *request = make(i);

        raftkv_request_set_continuation(request, raftkv_answer_continuation(page));
        raftkv_answer_free(page);
        page = answer_to(request);
    }
    raftkv_answer_free(page);
}

static void require_success(const struct raftkv_answer *answer) {
    if (raftkv_answer_failure(answer))
        errx(EXIT_FAILURE, "%s", raftkv_answer_failure(answer)->message);
}

static void count_answer(void *, const struct raftkv_answer *answer) {
    require_success(answer);
    awaited--;
}

static void count_events(void *, const struct raftkv_answer *answer) {
    require_success(answer);
    for (size_t i = 0; raftkv_answer_event(answer, i); i++)
        awaited--;
}

static void wait_for_all(void) {
    while (awaited > 0)
        must(raftkv_client_wait(client, -1));
}

static void at_once(make_request make) {
    for (awaited = 0; awaited < size / KEYS_A_CALL; awaited++)
        raftkv_call_async(client, make(awaited), count_answer, NULL);
    wait_for_all();
}

static void in_transactions(make_request make) {
    for (unsigned first = 0; first < size / KEYS_A_CALL; first += BATCH) {
        struct raftkv_request *request = raftkv_transaction();

        for (unsigned i = first; i < first + BATCH && i < size / KEYS_A_CALL; i++)
            raftkv_request_then(request, make(i));
        call(request);
    }
}

static struct raftkv_session *start_session(void) {
    struct raftkv_session *session = raftkv_session_new(client, TTL_MS, NULL, NULL);

    must(raftkv_session_wait(session));
    return session;
}

static void in_session(make_request make) {
    struct raftkv_session *session = start_session();

    for (unsigned i = 0; i < size / KEYS_A_CALL; i++) {
        struct raftkv_request *request = make(i);

        raftkv_request_set_session(request, session);
        call(request);
    }
}

static void catch_up(make_request) {
    struct raftkv_request *request = raftkv_watch(raftkv_prefix(prefix));

    raftkv_request_set_from_revision(request, first_revision);
    raftkv_call_async(client, request, count_events, NULL);
    awaited = size;
    wait_for_all();
}

static void load_mirror(make_request) {
    struct raftkv_mirror *mirror = raftkv_mirror_new(client, raftkv_prefix(prefix), NULL, NULL);
    const struct raftkv_item *item;

    must(raftkv_mirror_wait(mirror, -1));
    for (struct raftkv_bytes key = {0}; (item = raftkv_mirror_next(mirror, key));)
        key = raftkv_mirror_get(mirror, item->key)->key;
}

static void use_leases(make_request) {
    for (unsigned i = 0; i < size / KEYS_A_LOCK; i++) {
        struct raftkv_answer *granted = answer_to(raftkv_grant_lease(TTL_MS));
        uint64_t lease = raftkv_answer_lease(granted, 0)->id;

        raftkv_answer_free(granted);
        call(raftkv_renew_lease(lease));
        call(raftkv_revoke_lease(lease));
    }
}

static void take_locks(make_request) {
    for (unsigned i = 0; i < size / KEYS_A_LOCK; i++) {
        struct raftkv_session *session = start_session();
        struct raftkv_lock *lock =
            raftkv_lock_new(session, name("", i), raftkv_text(""), NULL, NULL);

        must(raftkv_lock_wait(lock, -1));
        raftkv_lock_free(lock);
        raftkv_session_free(session);
    }
}

static void beside_registrations(make_request make) {
    for (unsigned i = 0; i < size / KEYS_A_LOCK; i++) {
        struct raftkv_registration *registration = raftkv_registration_new(
            client, raftkv_text(name("present/", i)), raftkv_text(""), TTL_MS, NULL, NULL);

        while (!raftkv_registration_is_active(registration)) {
            if (raftkv_registration_failure(registration))
                errx(EXIT_FAILURE, "%s", raftkv_registration_failure(registration)->message);
            must(raftkv_client_wait(client, -1));
        }
    }
    in_turn(make);
}

static const struct job {
    const char *name;
    void (*run)(make_request make);
    make_request make;
} jobs[] = {
    {"list", in_pages, list},
    {"count", in_pages, count},
    {"history", in_pages, history},
    {"leases", in_pages, leases},
    {"watch", catch_up, NULL},
    {"mirror", load_mirror, NULL},
    {"get", in_turn, get},
    {"put", in_turn, put},
    {"delete", in_turn, delete_key},
    {"gets-at-once", at_once, get},
    {"puts-at-once", at_once, put},
    {"watches-at-once", at_once, watch_key},
    {"delete-range", in_pages, delete_range},
    {"status", in_turn, status},
    {"times", in_turn, convert_time},
    {"transaction", in_transactions, put},
    {"session", in_session, put},
    {"lease", use_leases, NULL},
    {"lock", take_locks, NULL},
    {"register", beside_registrations, get},
};

int main(int argc, char **argv) {
    if (argc != 6)
        errx(2, "usage: library-jobs JOB ENDPOINT PREFIX SIZE REVISION");
    must(raftkv_client_new(&client, argv[2]));
    prefix = argv[3];
    size = (unsigned)strtoul(argv[4], NULL, 10);
    first_revision = strtoull(argv[5], NULL, 10);
    for (const struct job *job = jobs; job < jobs + countof(jobs); job++)
        if (strcmp(job->name, argv[1]) == 0) {
            job->run(job->make);
            raftkv_client_free(client);
            return 0;
        }
    errx(2, "unknown job: %s", argv[1]);
}
