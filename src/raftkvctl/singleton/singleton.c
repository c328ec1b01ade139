/* The supervisor: it stands by until it has the lock, runs the unit, stops it, and starts over. */
#include "raftkvctl/singleton/singleton.h"

#include <inttypes.h>
#include <poll.h>
#include <sys/param.h>
#include <systemd/sd-daemon.h>

#include "base/cleanup.h"
#include "base/released_phrases.h"
#include "base/shell.h"
#include "library/internal.h"
#include "raftkvctl/lock/contender.h"
#include "raftkvctl/output/text.h"
#include "raftkvctl/singleton/activity.h"
#include "raftkvctl/singleton/coverage.h"
#include "raftkvctl/singleton/fence.h"
#include "raftkvctl/singleton/heartbeat.h"
#include "raftkvctl/singleton/prepare.h"
#include "raftkvctl/singleton/processes.h"
#include "raftkvctl/transport/follow.h"

enum {
    READY_MS = 3000,     /* "systemctl start" waits this long for the cluster to accept or refuse */
    PAUSE_MS = 5000,     /* how long a machine waits to queue again after its unit has ended */
    SETTINGS_MS = 30000, /* how long to keep trying connection settings that have never worked */
    /* After systemd reloads, a singleton waits between REREAD_MS and 2 * REREAD_MS before it reads
     * its units again. */
    REREAD_MS = 4000,
    /* How long after its start a unit is watched closely for login sessions. */
    SESSION_MS = 2000,
    SESSION_LATER_MS = 10000,
};

struct singleton {
    const char *unit;
    struct manager *manager;
    struct contender contender;
    struct raftkv_mirror *queue; /* the lock's queue; used only for the status text */
    uint64_t relist_at;

    bool is_holding;
    struct deadlines deadlines; /* the deadlines last written for the guard */
    bool cannot_publish;
    struct activity activity;
    struct fence fence;

    uint64_t reviewed; /* the value of manager->full_answers when review() last checked the unit */
    uint64_t find_session_at;
    bool has_session;

    int signals;
    bool is_ending;
    struct heartbeat heartbeat;
    uint64_t ready_at, started_at;
};

static const struct deadlines no_deadlines = {LOOP_NEVER, LOOP_NEVER};

/* ---- one turn of the loop ---- */

static int publish(struct singleton *s) {
    const struct deadlines next = {contender_time(&s->contender, LEASE_STOP),
                                   contender_time(&s->contender, LEASE_KILL)};
    int r = next.stop_at == s->deadlines.stop_at ? 0 : deadlines_publish(s->unit, next);

    if (r == 0)
        s->deadlines = next;
    else if (s->is_holding && !s->cannot_publish)
        log_event(LOG_WARNING,
                  "Cannot write the new deadlines to " RUN_DIRECTORY ": %s. "
                  "If this lasts, %s is stopped.",
                  strerror(-r), s->unit);
    s->cannot_publish = r != 0;
    return r;
}

static void step(struct singleton *s, uint64_t until) {
    struct pollfd signals = {.fd = s->signals, .events = POLLIN};
    uint64_t next_beat;

    s->heartbeat.is_ready = loop_now() >= s->ready_at;
    next_beat = heartbeat_send(&s->heartbeat, s->is_ending);
    if (s->is_holding)
        activity_announce(&s->activity, &s->contender);
    manager_wait(s->manager, raftkv_client_descriptor(s->contender.client),
                 s->is_ending ? -1 : s->signals, MIN(until, next_beat));
    s->is_ending |= poll(&signals, 1, 0) > 0;
    contender_process(&s->contender);
    if (s->is_holding)
        publish(s); /* if this fails, the earlier deadlines apply */
}

/* ---- what the lock does not cover ---- */

static void find_session(struct singleton *s) {
    uint64_t now = loop_now(), until = s->activity.active_at + SESSION_MS;

    if (s->has_session || s->activity.active_at == 0 || now < s->find_session_at)
        return;
    s->find_session_at = now + (now < until ? MANAGER_TICK_MS : SESSION_LATER_MS);
    s->has_session = processes_have_session(s->manager, s->activity.started_at, until);
    if (s->has_session)
        s->reviewed = 0;
}

/* Writes missing drop-ins again. "systemctl revert" deletes them, and the unit would then get no
 * fencing token. */
static void restore_drop_ins(struct singleton *s) {
    for (size_t i = 0; i < s->manager->count; i++) {
        const char *name = s->manager->units[i].name;

        if (!drop_in_exists(name) && drop_in_write(s->unit, name) == 0)
            manager_call(s->manager, "Reload", "");
    }
}

static void review(struct singleton *s) {
    struct manager *manager = s->manager;
    _cleanup_free_ char *gaps = NULL;

    if (manager->reloaded_at > 0)
        restore_drop_ins(s);
    if (manager->reloaded_at > 0 &&
        loop_now() >= manager->reloaded_at + REREAD_MS + (uint64_t)getpid() * 97 % REREAD_MS) {
        manager->reloaded_at = 0;
        manager_ask(manager, QUERY_ALL);
    }
    if (s->reviewed == manager->full_answers)
        return;
    s->reviewed = manager->full_answers;
    gaps = coverage_describe_gaps(manager, s->has_session);
    heartbeat_set_warning(&s->heartbeat, gaps);
}

/* Keeps a unit whose work would escape the lock from starting. If that is found while the unit
 * runs, the lock is kept: the next machine would start beside the work that has escaped here. */
static int refuse_escapes(const struct singleton *s) {
    _cleanup_free_ char *escapes = coverage_describe_escapes(s->manager, s->has_session);

    if (!*escapes)
        return 0;
    return fail_usage(s->contender.invocation, "%s is not started. %s", s->unit, escapes);
}

/* ---- stopping the unit ---- */

static void reset_failed(struct manager *manager) {
    for (size_t i = 0; i < manager->count; i++)
        manager_call(manager, "ResetFailedUnit", "s", manager->units[i].name);
}

static void begin_stop(struct singleton *s, int priority, const char *reason, const char *detail) {
    if (s->fence.began_at == 0)
        log_event(priority, "Stopping %s, because %s%s", s->unit, reason, detail);
    activity_set(&s->activity, ACTIVITY_STOPPING, &s->heartbeat);
}

/* Stops the unit, and waits until it is dead. The lease is still renewed meanwhile, which postpones
 * the deadlines. */
static void stop_unit(struct singleton *s) {
    do
        step(s, fence_step(&s->fence, s->manager, s->deadlines));
    while (!fence_is_done(s->manager));
    s->is_holding = false;
    s->deadlines = no_deadlines;
    s->fence = (struct fence){0};
    run_file_remove(s->unit, "lease");
    run_file_remove(s->unit, "env");
}

/* Stops the unit at once if the lock is lost, because another machine may start it at any moment.
 * The libraftkv client is blocked until this callback returns. */
static void on_lock(void *data, struct raftkv_lock *lock, int state) {
    struct singleton *s = data;

    if (state != RAFTKV_LOCK_LOST || !s->is_holding)
        return;
    s->is_holding = false;
    s->deadlines = (struct deadlines){0};
    begin_stop(s, LOG_WARNING, "its lock is lost: ", raftkv_lock_failure(lock)->message);
    do {
        heartbeat_send(&s->heartbeat, s->is_ending);
        manager_wait(s->manager, -1, -1, fence_step(&s->fence, s->manager, s->deadlines));
    } while (!fence_is_done(s->manager));
}

/* ---- standing by ---- */

static void show_standby(struct singleton *s) {
    const struct contender *contender = &s->contender;
    const char *obstacle = contender->obstacle.message;
    _cleanup_free_ char *folder = xasprintf("locks/%s/", s->unit), *host = NULL;
    const struct raftkv_item *first;

    if (!contender->lease || raftkv_session_get_state(contender->lease) != RAFTKV_SESSION_ALIVE) {
        s->queue = raftkv_mirror_free(s->queue);
        if (contender->lease || *obstacle)
            heartbeat_set_status(&s->heartbeat, "standby; waiting for the cluster%s%s",
                                 *obstacle ? ": " : "", obstacle);
        return;
    }
    if (!raftkv_lock_is_contended(contender->lock))
        return;
    if (!s->queue || (raftkv_mirror_failure(s->queue) && loop_now() >= s->relist_at)) {
        raftkv_mirror_free(s->queue);
        s->queue = raftkv_mirror_new(contender->client, raftkv_prefix(folder), NULL, NULL);
        s->relist_at = loop_now() + PAUSE_MS;
    }
    first = raftkv_mirror_oldest(s->queue);
    if (!first || first->lease == raftkv_session_lease(contender->lease))
        return;
    host = text_escape(first->value.data, first->value.size);
    heartbeat_set_status(&s->heartbeat, SINGLETON_IS_STANDBY "%.*s", (int)strcspn(host, " "), host);
    s->ready_at = 0;
}

/* Waits until this machine has the lock and the unit is dead, or until the singleton is to end.
 * Returns an exit status, which is 0 in both cases. */
static int stand_by(struct singleton *s) {
    s->manager->interest = INTEREST_RESULTS;
    while (!s->is_ending) {
        int status;

        if (manager_is_current(s->manager) && !fence_is_done(s->manager)) {
            heartbeat_set_status(&s->heartbeat, "standby; stopping %s, which runs without the lock",
                                 s->unit);
            log_event(LOG_NOTICE, "Stopping %s, because it was started without the lock.", s->unit);
            stop_unit(s);
            continue;
        }
        status = contender_stay_in_queue(&s->contender);
        if (status != 0 || (contender_has_acquired(&s->contender) && fence_is_done(s->manager)))
            return status;
        /* Exit if the connection settings have not worked once within SETTINGS_MS. systemd then
         * restarts the singleton, and the machine may have joined its cluster by then. */
        s->is_ending = !s->contender.had_lease && !s->contender.lease &&
                       loop_now() >= s->started_at + SETTINGS_MS;
        show_standby(s);
        review(s);
        step(s, LOOP_NEVER);
    }
    return 0;
}

/* ---- running the unit ---- */

/* Asks systemd to start the unit. The deadlines are published first, so that the guard has them
 * before anything can start the unit. */
static int start_unit(struct singleton *s) {
    const struct raftkv_lock *lock = s->contender.lock;
    int r = variables_publish(s->unit, raftkv_lock_token(lock), raftkv_lock_key(lock));

    if (r == 0)
        r = publish(s);
    if (r < 0)
        return fail_local(s->contender.invocation, "Cannot write to " RUN_DIRECTORY ": %s.",
                          strerror(-r));
    s->is_holding = true;
    s->ready_at = 0;
    s->has_session = false;
    s->find_session_at = 0;
    s->manager->interest = INTEREST_ALL;
    log_event(LOG_NOTICE,
              "Starting %s, because this machine has acquired its lock, with the token %" PRIu64
              ".",
              s->unit, raftkv_lock_token(lock));
    run_file_remove(s->unit, "standby");
    reset_failed(s->manager); /* this also resets the start limit */
    manager_call(s->manager, "StartUnit", "ss", s->unit, "replace");
    return 0;
}

/* Waits until the unit has ended or must be stopped. If the unit itself is the cause, returns what
 * it has done, and otherwise NULL. */
static const char *watch_unit(struct singleton *s) {
    const struct unit_state *unit = &s->manager->units[0].state;

    for (;;) {
        step(s, contender_time(&s->contender, LEASE_STOP));
        if (s->is_ending || contender_find_loss(&s->contender))
            return NULL;
        if (!manager_is_current(s->manager))
            continue;
        if (unit_has_ended(unit))
            return unit_is(unit, "failed") ? "failed" : "stopped";
        activity_observe(&s->activity, s->manager, &s->heartbeat);
        if (s->activity.keeps_crashing)
            return "kept crashing";
        find_session(s);
        review(s);
    }
}

static void log_outcome(const struct singleton *s, const char *outcome) {
    const struct unit_state *unit = &s->manager->units[0].state;
    _cleanup_free_ char *word = shell_word(s->unit);

    log_event(LOG_WARNING, "%s has %s, so the next machine takes over.", s->unit, outcome);
    if (unit_is(unit, "failed"))
        log_event(LOG_WARNING, "Its result is \"%s\"; see \"journalctl --unit=%s\".", unit->result,
                  word);
    else if (s->activity.state == ACTIVITY_STARTING)
        log_event(LOG_WARNING,
                  "It did not become active. A dependency or a condition may have failed.");
}

/* Runs while this machine holds the lock, and returns once the unit is dead again. */
static void hold(struct singleton *s) {
    const char *loss, *outcome;

    activity_begin(&s->activity, &s->heartbeat);
    outcome = watch_unit(s);
    loss = contender_find_loss(&s->contender);
    if (outcome) {
        log_outcome(s, outcome);
        activity_set(&s->activity, ACTIVITY_STOPPING, &s->heartbeat);
    } else if (loss) {
        begin_stop(s, LOG_WARNING, "its lock is lost: ", loss);
    } else {
        begin_stop(s, LOG_NOTICE, "its singleton is being stopped.", "");
    }
    stop_unit(s);
    activity_end(&s->activity);
    if (outcome) {
        heartbeat_set_status(&s->heartbeat, "standby; %s has %s here", s->unit, outcome);
        s->contender.rejoin_at = loop_now() + PAUSE_MS;
    } else if (loss) {
        log_event(LOG_WARNING, "Stopped %s, because its lock is lost: %s", s->unit, loss);
        if (unit_is(&manager_service(s->manager)->state, "failed"))
            reset_failed(s->manager); /* it is not the unit's fault that it was killed */
    } else {
        log_event(LOG_NOTICE, "Stopped %s.", s->unit);
    }
}

static int supervise(struct singleton *s) {
    if (deadlines_load(s->unit, &s->deadlines)) {
        begin_stop(s, LOG_WARNING, "its singleton was killed while it held the lock.", "");
        stop_unit(s);
        reset_failed(s->manager);
    }
    for (;;) {
        int status = refuse_escapes(s) ?: stand_by(s);

        s->queue = raftkv_mirror_free(s->queue);
        if (status != 0 || s->is_ending)
            return status;
        status = refuse_escapes(s) ?: start_unit(s);
        if (status != 0)
            return status;
        hold(s);
        if (s->is_ending)
            return 0;
        contender_leave(&s->contender);
    }
}

static int run_prepared(struct invocation *invocation, struct manager *manager) {
    _cleanup_close_ int signals = follow_catch_signals(NULL);
    const char *unit = manager->units[0].name;
    _cleanup_free_ char *value = contender_describe(unit);
    struct singleton s = {
        .unit = unit,
        .manager = manager,
        .contender = {.invocation = invocation,
                      .claim = {.folder = "locks", .name = unit, .value = value},
                      .retries = true,
                      .on_lock = on_lock,
                      .data = &s},
        .deadlines = no_deadlines,
        .signals = signals,
        .started_at = loop_now(),
        .ready_at = loop_now() + READY_MS,
    };
    int status = contender_open(&s.contender);

    if (status == 0)
        status = supervise(&s);
    if (s.contender.lease)
        contender_release(&s.contender);
    contender_leave(&s.contender);
    /* Remove the standby file only if the singleton is disabled. If the singleton is merely
     * stopped, the file must still keep the unit from being started by hand. */
    if (singleton_is_disabled(invocation->arguments->positional[0]))
        run_file_remove(unit, "standby");
    return status;
}

static int run_supervisor(struct invocation *invocation) {
    _cleanup_(manager_deinit) struct manager manager = {0};
    int status = prepare_manager(invocation, &manager);

    if (status == 0)
        status = prepare_unit(invocation, &manager);
    if (status == 0)
        status = run_prepared(invocation, &manager);
    sd_notifyf(false, "STATUS=%s", invocation->failure.message ?: "");
    return status;
}

int run_singleton(struct invocation *invocation, const struct arguments *arguments) {
    const char *unusable = arguments->given[OPTION_BUS] ? "bus" : arguments->json ? "output" : NULL;

    if (arguments->positional_count == 0 && (arguments->guard || arguments->given[OPTION_TTL]))
        return fail_usage(invocation, "--%s requires a UNIT.", arguments->guard ? "guard" : "ttl");
    if (arguments->positional_count == 0)
        return overview_print(invocation);
    if (unusable || arguments->given[OPTION_NODE])
        return fail_usage(invocation, "--%s cannot be used with \"singleton\" and a UNIT.",
                          unusable ?: "node");
    return arguments->guard ? guard_run(invocation) : run_supervisor(invocation);
}
