#include "worker.h"

#include <sys/param.h>

#include "kernel.h"
#include "plan.h"
#include "store.h"

enum {
    /* A watch notices a silent node after 2.5 s, and needs 2 s more to connect and log in. */
    NEWS_TIME = 4500,
};

/* What the program does between two pieces of its work. */
enum habit { DOES_NOTHING, ASKS_FOR_STATE, SENDS_REQUESTS, RUNS_THE_LOOP, HABITS };

static struct worker {
    struct raftkv_client *client;
    struct raftkv_session *session;
    struct raftkv_lock *lock;
    enum habit habit;
    bool works;
    uint64_t broken_at; /* when the key of the current lock was deleted; 0: it was not */
} worker;

/* Call it when the lock turns out not to be held. */
static void check_loss(void) {
    if (worker.broken_at)
        return;
    must(!plan.keeps_lock, "the lock is lost although the cluster could have renewed it");
    must(world.now < RECOVERED_AT + plan.ttl, "the lock is not held long after the faults");
}

static void on_process_ended(void) {
    trace("the library ends the process");
    must(worker.works, "the library ends a program that has stopped its work");
    must(worker.habit != ASKS_FOR_STATE, "the library ends a program that asks for the state");
    check_loss();
}

static void on_expiry(uint64_t lease) {
    must(!worker.works || lease != raftkv_session_lease(worker.session),
         "the holder believes in its lock after the lease has expired");
}

static void check_stopped(void *data) {
    (void)data;
    must(!worker.broken_at, "the holder works on after its key was deleted");
}

/* An administrator deletes the lock's key. The thread starts to watch it a twelfth of the TTL after
 * the lock was taken, and then gives the program another twelfth. */
static void break_lock(void *data) {
    const uint64_t heard_at = plan.read_time ? world.now : MAX(world.now, RECOVERED_AT);

    if (!worker.works)
        return;
    trace("FAULT: the lock's key is deleted");
    store_break_lock(raftkv_session_lease(worker.session));
    worker.broken_at = world.now;
    world_at(heard_at + NEWS_TIME + plan.ttl / 6, check_stopped, data);
}

/* Returns whether the program goes on with its work. */
static bool follow_habit(void) {
    if (worker.habit == SENDS_REQUESTS)
        raftkv_call(worker.client, raftkv_get(raftkv_text("key")), NULL);
    if (worker.habit == RUNS_THE_LOOP)
        raftkv_client_process(worker.client);
    return worker.habit != ASKS_FOR_STATE || raftkv_lock_get_state(worker.lock) == RAFTKV_LOCK_HELD;
}

static void work(void) {
    const uint64_t end = world.now + between(1, chance(50) ? SECOND : MINUTE);
    bool was_held;

    worker.habit = (enum habit)between(0, HABITS - 1);
    trace("the program works, with habit %d", worker.habit);
    worker.works = true;
    do
        kernel_run_until(world.now +
                         between(1, worker.habit == ASKS_FOR_STATE ? plan.ttl / 13 : plan.ttl));
    while (world.now < end && follow_habit());
    worker.works = false;
    was_held = raftkv_lock_get_state(worker.lock) == RAFTKV_LOCK_HELD;
    if (!was_held)
        check_loss();
    worker.broken_at = 0;
    /* A program that knows of the doubt may take its time to clean up. */
    if (!was_held)
        kernel_run_until(world.now + between(0, plan.ttl / 6));
}

static void do_job(void) {
    if (!worker.session || raftkv_session_failure(worker.session) || chance(50)) {
        raftkv_session_free(worker.session);
        worker.session = raftkv_session_new(worker.client, plan.ttl, NULL, NULL);
    }
    worker.lock = raftkv_lock_new(worker.session, LOCK_NAME, raftkv_text(""), NULL, NULL);
    if (raftkv_lock_wait(worker.lock, (int)(RUN_END - MIN(world.now, RUN_END))) == 0)
        work();
    else
        check_loss();
    worker.lock = raftkv_lock_free(worker.lock);
}

static void on_resumed_process_ended(void) {
    trace("the library ends the resumed process");
}

/* The program is suspended until its lease has expired, so another may hold the lock by then. */
static void suspend_during_a_job(void) {
    struct raftkv_session *session = raftkv_session_new(worker.client, plan.ttl, NULL, NULL);
    struct raftkv_lock *lock = raftkv_lock_new(session, LOCK_NAME, raftkv_text(""), NULL, NULL);

    must(raftkv_lock_wait(lock, MINUTE) == 0, "the lock is not held long after the faults");
    kernel_run_until(world.now + between(0, plan.ttl));
    trace("FAULT: the program is suspended");
    kernel_suspend_until(world.now + between(plan.ttl, 2 * plan.ttl));
    kernel_on_failed_exit(on_resumed_process_ended);
    kernel_run_until(world.now + 1);
    must(false, "the holder works on after it was resumed");
}

void worker_run(struct raftkv_client *client) {
    worker.client = client;
    kernel_on_failed_exit(on_process_ended);
    store.expires = on_expiry;
    if (chance(40))
        world_at(between(FAULTS_START, RECOVERED_AT), break_lock, NULL);
    while (world.now < RUN_END - MINUTE)
        do_job();
    if (chance(30))
        suspend_during_a_job();
}
