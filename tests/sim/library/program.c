#include "program.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/starts_with.h"
#include "kernel.h"
#include "library/internal.h"
#include "nodes.h"
#include "plan.h"
#include "store.h"
#include "worker.h"

enum {
    TIMEOUT = MINUTE,
    HANDSHAKES_MAX = 1024,
    UPLOAD_TIME = 2 * SECOND, /* for how long a node's receipt for a large write excuses it */
    DETOUR_TIME = 1500,       /* see plan.detour_at */
    /* A client needs this long to notice that its node is silent, and to reach another one. */
    NOTICE_TIME = 300,
    LAG_MAX = 150,                 /* of a silent leader's clients behind those of the followers */
    LOGIN_TIME = 150,              /* what a password adds to that */
    SLOW_LOGIN_TIME = 10 * SECOND, /* two round trips on the slowest line */
    DOUBT_TIME = 750,              /* see src/service/core/forward.c */
    BACKLOG_EVENTS = 150,
    BACKLOG_CALLBACK = 100,
};

enum outcome { IN_FLIGHT, SUCCEEDED, FAILED, UNKNOWN };

struct request {
    uint64_t started, busy_before;
    bool writes, is_large, in_session;
    enum outcome outcome;
};

static struct program {
    struct raftkv_client *client;
    struct raftkv_session *session, *short_session;
    struct raftkv_lock *lock;
    int told; /* the state that the lock's callback has last reported */
    bool has_held;
    uint64_t doubted_at; /* when it reported a doubt that still lasts, or NEVER */

    struct request requests[WRITES_MAX];
    uint32_t requests_count;
    bool has_large_request;
    uint64_t large_write_at; /* when the last one started */
    uint64_t request_at, pause_at;
    uint64_t busy; /* the total time that the program has spent on its own work */

    size_t next_change; /* the index in store.changes from which the watch must continue */
    size_t backlog_end; /* the changes before this index take long to handle */

    /* The member that should get the requests: it changes only when it has failed. */
    unsigned home;
    uint64_t home_failed_at;
    uint64_t moved_at;
    uint64_t left_home_at; /* when the client first left a member that worked; 0: never */

    uint64_t handshakes[HANDSHAKES_MAX];
    unsigned handshakes_count;
} program;

static void work_for(uint32_t duration) {
    program.busy += duration;
    kernel_run_until(world.now + duration);
}

/* ---- the member in use ---- */

static unsigned member_in_use(void) {
    const char *address = client_status(program.client).address;

    return address ? (unsigned)strtoul(strchr(address, ':') + 1, NULL, 10) - FIRST_PORT
                   : program.home;
}

/* Older connections compete with the login on a new one. */
static bool may_return(void) {
    return plan.logs_in && world.now < program.moved_at + SLOW_LOGIN_TIME;
}

/* If the confirmation of a leader times out during a pause, the search for a node goes on. */
static bool may_still_search(void) {
    return plan.polls_every || (plan.pauses && world.now < program.moved_at + SECOND);
}

static void follow_home(void) {
    unsigned member = member_in_use();

    if (plan_has_failed(program.home))
        program.home_failed_at = world.now;
    if (member == program.home)
        return;
    if (plan_has_failed(program.home) || !program.has_held || may_still_search() || may_return()) {
        trace("the client moves to member %u", member);
        program.moved_at = world.now;
        program.home = member;
    } else if (program.left_home_at == 0) {
        trace("the client moves to member %u without need", member);
        program.left_home_at = world.now;
    }
}

static void on_handshake(void) {
    unsigned recent = 0;

    if (world.now < FAULTS_START)
        return;
    program.handshakes[program.handshakes_count++ % HANDSHAKES_MAX] = world.now;
    for (unsigned i = 0; i < HANDSHAKES_MAX; i++)
        recent += program.handshakes[i] + MINUTE > world.now;
    must(recent <= plan.handshakes_per_minute, "%u handshakes in a minute are too many", recent);
}

/* ---- the lock ---- */

static void on_lock(void *data, struct raftkv_lock *lock, int state) {
    (void)data;
    (void)lock;
    trace("the lock has the state %d", state);
    program.told = state;
    program.doubted_at = state == RAFTKV_LOCK_UNSURE ? world.now : NEVER;
    program.has_held |= state == RAFTKV_LOCK_HELD;
}

static void take_lock(void) {
    raftkv_session_free(program.session);
    raftkv_lock_free(program.lock);
    program.session = raftkv_session_new(program.client, plan.ttl, NULL, NULL);
    if (plan.only_locks)
        session_set_eager(program.session);
    program.lock = raftkv_lock_new(program.session, LOCK_NAME, raftkv_text(""), on_lock, NULL);
    program.told = RAFTKV_LOCK_WAITS;
    program.doubted_at = NEVER;
}

static void on_expiry(uint64_t lease) {
    if (lease != raftkv_session_lease(program.session))
        return;
    must(raftkv_lock_get_state(program.lock) != RAFTKV_LOCK_HELD &&
             program.told != RAFTKV_LOCK_HELD,
         "the holder believes in its lock after the lease has expired");
}

/* "raftkvctl lock" stops its command earlier than the library reports a doubt. */
static bool may_work(void) {
    return raftkv_lock_get_state(program.lock) == RAFTKV_LOCK_HELD &&
           (!plan.only_locks ||
            world.now < session_confirmed_at(program.session) + plan.ttl * 2 / 3);
}

static void check_lock(void *data) {
    if (plan.keeps_lock && world.now >= MAX(FAULTS_START, plan.may_lose_lock_until))
        must(may_work(), "the lock is lost although the cluster could have renewed it");
    if (plan.story == STORY_FULL_LINE && plan.logs_in && world.now >= FAULTS_START)
        must(nodes_have_login(),
             "the client has closed the only connection that can renew the lock");
    if (world.now >= RECOVERED_AT + plan.ttl)
        must(may_work(), "the lock is not held long after the faults");
    world_at(world.now + 50, check_lock, data);
}

/* ---- requests ---- */

static void check_failure(const struct request *request, const struct raftkv_failure *failure) {
    bool has_lost_session =
        request->in_session && failure->code == RAFTKV_ERROR_SESSION_ENDED && !plan.keeps_lock;

    follow_home();
    must(request->started <= program.home_failed_at || has_lost_session,
         "a request fails although member %u would have served it: %s", program.home,
         failure->message);
    must(request->started < RECOVERED_AT, "a request fails long after the faults: %s",
         failure->message);
    must(!plan.read_time || has_lost_session || (request->writes && !request->in_session),
         "a request that may be repeated fails: %s", failure->message);
}

static void check_duration(const struct request *request) {
    uint64_t busy = program.busy - request->busy_before;
    uint64_t taken = world.now - request->started - busy;
    bool has_met_upload = program.large_write_at + UPLOAD_TIME > request->started;

    if (request->started <= plan.detour_at + SECOND && world.now >= plan.detour_at)
        taken -= MIN(taken, DETOUR_TIME);
    if (plan.read_time && !request->writes && request->started >= plan.gaps_end)
        must(taken <= plan.read_time + (has_met_upload ? UPLOAD_TIME : 0),
             "a read takes %" PRIu64 " ms, which is too long", taken);
    must(world.now <= MAX(request->started + 3 * SECOND, RECOVERED_AT) + busy,
         "a request takes %" PRIu64 " ms after the faults", taken);
}

/* A follower's client gets its answer when the election ends. If its write has no session, it gets
 * an error after the time that the follower still gives the old leader. */
static void check_lag(const struct request *request) {
    const uint64_t due = MAX(plan.elected_at, request->started + NOTICE_TIME) +
                         (request->writes && !request->in_session ? DOUBT_TIME : 0);

    if (request->started <= plan.elected_at)
        must(world.now <= due + LAG_MAX + (plan.logs_in ? LOGIN_TIME : 0),
             "the silent leader's client goes on %" PRIu64 " ms after the followers' clients",
             world.now - plan.elected_at);
}

static void on_answer(void *data, const struct raftkv_answer *answer) {
    const struct raftkv_failure *failure = raftkv_answer_failure(answer);
    struct request *request = data;

    must(request->outcome == IN_FLIGHT, "a request is answered twice");
    program.has_large_request &= !request->is_large;
    check_lag(request);
    if (failure) {
        trace("a request fails: %s", failure->message);
        request->outcome = failure->outcome_unknown ? UNKNOWN : FAILED;
        check_failure(request, failure);
    } else {
        request->outcome = SUCCEEDED;
        check_duration(request);
    }
}

static struct raftkv_request *make_put(uint32_t number, size_t size) {
    _cleanup_free_ uint8_t *value = xcalloc(1, size);

    memcpy(value, &number, sizeof number);
    return raftkv_put(raftkv_text("key"), raftkv_bytes(value, size));
}

static void start_request(void) {
    uint32_t number = program.requests_count++;
    struct request *request = &program.requests[number];
    struct raftkv_request *message;

    *request = (struct request){.started = world.now, .busy_before = program.busy};
    request->writes = chance(50);
    request->is_large = world.now >= FAULTS_START && world.now < RUN_END - MINUTE &&
                        !program.has_large_request && chance(15);
    request->in_session = request->writes && chance(50);
    program.has_large_request |= request->is_large;
    if (request->is_large && request->writes)
        program.large_write_at = world.now;
    if (request->writes)
        message = make_put(number, request->is_large ? plan.large_size : sizeof number);
    else
        message = raftkv_get(raftkv_text(request->is_large ? LARGE_KEY : "key"));
    if (request->in_session)
        raftkv_request_set_session(message, program.session);
    raftkv_call_async(program.client, message, on_answer, request);
}

static void check_outcomes(void) {
    for (uint32_t i = 0; i < program.requests_count; i++) {
        const struct request *request = &program.requests[i];

        must(request->outcome != IN_FLIGHT, "request %u is never answered", i);
        if (request->writes && request->outcome != UNKNOWN)
            must(store.has_written[i] == (request->outcome == SUCCEEDED),
                 "write %u is reported with the wrong outcome", i);
    }
}

/* ---- the watch ---- */

/* Returns the change that the watch must deliver next, or NULL. */
static const struct change *expected_change(void) {
    for (; program.next_change < store.changes_count; program.next_change++)
        if (starts_with(store.changes[program.next_change].key, WATCHED_PREFIX))
            return &store.changes[program.next_change];
    return NULL;
}

static void on_events(void *data, const struct raftkv_answer *answer) {
    const struct raftkv_event *event;

    (void)data;
    must(!raftkv_answer_failure(answer), "the watch fails");
    for (size_t i = 0; (event = raftkv_answer_event(answer, i)); i++) {
        const struct change *change = expected_change();

        must(change && change->revision == event->item->modify_revision &&
                 keys_compare(event->item->key, raftkv_text(change->key)) == 0,
             "the watch misses or repeats a change");
        if (program.next_change++ < program.backlog_end)
            work_for(BACKLOG_CALLBACK);
    }
}

static void start_watch(void) {
    struct raftkv_request *request = raftkv_watch(raftkv_prefix(WATCHED_PREFIX));

    raftkv_request_set_from_revision(request, 1);
    raftkv_call_async(program.client, request, on_events, NULL);
}

static void check_watch(void *data) {
    const struct change *change = expected_change();

    must(!change || change->revision > *(const uint64_t *)data,
         "the watch is behind long after the faults");
}

/* Another client writes the watched keys. */
static void write_watched(void *data) {
    static uint64_t last_during_faults;
    bool bursts = plan.story == STORY_BACKLOG && program.next_change >= program.backlog_end &&
                  world.now >= FAULTS_START && world.now < FAULTS_END - 20 * SECOND && chance(10);

    store_write_watched(bursts ? BACKLOG_EVENTS : between(1, 40) / 10 + 1);
    if (bursts)
        program.backlog_end = store.changes_count;
    if (world.now < FAULTS_END)
        last_during_faults = store.revision;
    else if (world.now >= RECOVERED_AT)
        check_watch(&last_during_faults);
    if (world.now < RUN_END - 20 * SECOND)
        world_at(world.now + between(1, plan.interval), write_watched, data);
}

/* ---- the program ---- */

static void create_client(void) {
    char address[32];

    node_address(0, address);
    if (plan.uses_alias)
        snprintf(address, sizeof address, "127.0.0.1:%u", FIRST_PORT);
    must(raftkv_client_new(&program.client, address) == 0, "no client");
    raftkv_client_set_tls(program.client, NULL, NULL, NULL);
    client_set_replaced_memory(program.client, NULL); /* it would read the user's files */
    raftkv_client_set_wait_for_nodes(program.client, true);
    if (!plan.only_locks)
        raftkv_client_set_timeout(program.client, TIMEOUT);
    if (plan.logs_in)
        raftkv_client_set_user(program.client, "user", "password");
}

/* Only a program that has been busy may be held up. */
static int process(void) {
    const uint64_t started = world.now;
    int r = raftkv_client_process(program.client);

    must(world.now == started || program.busy > 0, "the library holds up a prompt program");
    must(world.now <= MAX(started, program.doubted_at) || plan.story == STORY_BACKLOG,
         "the library holds up a program whose lock is in doubt");
    return r;
}

static int wait_until(uint64_t until) {
    const uint64_t started = world.now;
    int r = raftkv_client_wait(program.client, loop_timeout(until));

    must(world.now <= until || until <= started || plan.story == STORY_BACKLOG,
         "the library waits beyond the program's limit");
    return r;
}

static void run_library(uint64_t until) {
    int r = 0;

    if (plan.polls_every && program.has_held) {
        work_for(plan.polls_every);
        r = process();
    } else if (!plan.has_own_loop) {
        r = wait_until(until);
    } else if (kernel_wait(raftkv_client_descriptor(program.client), until)) {
        r = process();
    }
    must(r == 0, "the client's loop fails");
}

/* It ends with the faults, because its late renewals keep a second connection open. */
static void keep_short_session(void) {
    const bool is_wanted = world.now < FAULTS_END;

    if (program.short_session && (!is_wanted || raftkv_session_failure(program.short_session)))
        raftkv_session_free(TAKE(program.short_session));
    if (is_wanted && !program.short_session)
        program.short_session = raftkv_session_new(program.client, plan.ttl * 2 / 5, NULL, NULL);
}

static void turn(void) {
    if (plan.has_short_session)
        keep_short_session();
    run_library(MIN(program.request_at, RUN_END));
    follow_home();
    if (program.told == RAFTKV_LOCK_LOST)
        take_lock();
    if (world.now >= program.pause_at && world.now < FAULTS_END) {
        trace("the program is busy");
        work_for(between(SECOND, 4 * SECOND));
        program.pause_at = world.now + between(2 * SECOND, 8 * SECOND);
    }
    if (world.now < program.request_at)
        return;
    program.request_at = world.now + between(1, plan.interval);
    if (program.request_at > RUN_END - 20 * SECOND)
        program.request_at = NEVER;
    start_request();
}

static void run_with_callbacks(void) {
    const bool has_requests = !plan.only_locks && !plan.polls_every;

    store.expires = on_expiry;
    program.request_at = has_requests ? world.now : NEVER;
    program.pause_at = plan.pauses ? FAULTS_START : NEVER;
    if (plan.polls_every) /* as for a registration; the client frees it */
        raftkv_session_new(program.client, (uint64_t)2 * plan.ttl, NULL, NULL);
    take_lock();
    check_lock(NULL);
    if (has_requests) {
        start_watch();
        write_watched(NULL);
    }
    while (world.now < RUN_END)
        turn();

    check_outcomes();
    must(!expected_change(), "the watch misses the last changes");
    must(program.left_home_at == 0, "the client has left a member that worked, at %" PRIu64 " s",
         (program.left_home_at - WORLD_START) / SECOND);
    /* A watch stays at a member that has refused another request, or was left for another reason.
     */
    must(kernel_count_sockets() <=
             (plan.story == STORY_STORM ? cluster.size : 1 + nodes_count_watching(member_in_use())),
         "the client keeps %u connections", kernel_count_sockets());
}

void program_run(void) {
    nodes_init();
    plan_start(member_in_use);
    cluster.handshake = on_handshake;
    store.large_size = plan.large_size;
    create_client();
    if (plan.blocks)
        worker_run(program.client);
    else
        run_with_callbacks();
    raftkv_client_free(program.client);
    must(kernel_count_descriptors() == 0, "the freed client leaves descriptors open");
}
