/* The supervisor: it stands by until it has the lock, runs the unit, stops it, and starts over. */
#include "client/singleton/singleton.h"

#include <inttypes.h>
#include <poll.h>
#include <systemd/sd-daemon.h>

#include "base/cleanup.h"
#include "client/lock/contender.h"
#include "client/output/text.h"
#include "client/singleton/fence.h"
#include "client/singleton/heartbeat.h"
#include "client/singleton/prepare.h"
#include "client/transport/follow.h"
#include "library/internal.h"

enum {
    READY_MS = 3000,     /* "systemctl start" waits this long for the cluster to accept or refuse */
    PAUSE_MS = 5000,     /* before a machine whose unit has ended queues again */
    SETTINGS_MS = 30000, /* for which it tries settings that have never worked */
};

struct singleton {
    const char *unit;
    struct manager *manager;
    struct contender contender;
    struct raftkv_mirror *queue; /* only for the status */
    uint64_t relist_at;

    bool is_holding;
    struct deadlines deadlines; /* as published */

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
    return r;
}

static void step(struct singleton *s, uint64_t until) {
    struct pollfd signals = {.fd = s->signals, .events = POLLIN};

    s->heartbeat.is_ready = loop_now() >= s->ready_at;
    heartbeat_send(&s->heartbeat, s->is_ending);
    manager_wait(s->manager, raftkv_client_descriptor(s->contender.client),
                 s->is_ending ? -1 : s->signals, until);
    s->is_ending |= poll(&signals, 1, 0) > 0;
    contender_process(&s->contender);
    if (s->is_holding)
        publish(s); /* after a failure, the earlier deadlines apply */
}

/* ---- stopping the unit ---- */

static void reset_failed(struct manager *manager) {
    for (size_t i = 0; i < manager->count; i++)
        manager_call(manager, "ResetFailedUnit", "s", manager->units[i].name);
}

/* The lease is still renewed meanwhile, which moves the deadlines. */
static void stop_unit(struct singleton *s) {
    struct fence fence = {0};

    do
        step(s, fence_step(&fence, s->manager, s->deadlines));
    while (!fence_is_done(s->manager));
    s->is_holding = false;
    s->deadlines = no_deadlines;
    run_file_remove(s->unit, "lease");
    run_file_remove(s->unit, "env");
}

/* Another machine may start at any moment. The client does not run until this returns. */
static void on_lock(void *data, struct raftkv_lock *lock, int state) {
    struct singleton *s = data;
    struct fence fence = {0};

    (void)lock;
    if (state != RAFTKV_LOCK_LOST || !s->is_holding)
        return;
    s->is_holding = false;
    s->deadlines = (struct deadlines){0};
    do
        manager_wait(s->manager, -1, -1, fence_step(&fence, s->manager, s->deadlines));
    while (!fence_is_done(s->manager));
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
    if (!lock_is_contended(contender->lock))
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
    heartbeat_set_status(&s->heartbeat, "standby; active on %.*s", (int)strcspn(host, " "), host);
    s->ready_at = 0;
}

/* Returns an exit status: 0 when it has the lock and the unit is dead, or is to end. */
static int stand_by(struct singleton *s) {
    while (!s->is_ending) {
        int status;

        if (manager_is_current(s->manager) && !fence_is_done(s->manager)) {
            heartbeat_set_status(&s->heartbeat, "standby; stopping %s, which runs without the lock",
                                 s->unit);
            stop_unit(s);
            continue;
        }
        status = contender_stay_in_queue(&s->contender);
        if (status != 0 || (contender_has_acquired(&s->contender) && fence_is_done(s->manager)))
            return status;
        /* systemd restarts it, and the machine may have joined its cluster by then. */
        s->is_ending = !s->contender.had_lease && !s->contender.lease &&
                       loop_now() >= s->started_at + SETTINGS_MS;
        show_standby(s);
        step(s, LOOP_NEVER);
    }
    return 0;
}

/* ---- running the unit ---- */

/* The guard gets the deadlines before anything can start the unit. */
static int start_unit(struct singleton *s) {
    const struct raftkv_lock *lock = s->contender.lock;
    _cleanup_free_ char *variables =
        xasprintf("RAFTKV_LOCK_TOKEN=%" PRIu64 "\nRAFTKV_LOCK_NAME='%s'\nRAFTKV_LOCK_KEY='%s'\n",
                  raftkv_lock_token(lock), s->unit, lock_key(lock));
    int r = run_file_write(s->unit, "env", variables);

    if (r == 0)
        r = publish(s);
    if (r < 0)
        return fail_local(s->contender.invocation, "Cannot write to " RUN_DIRECTORY ": %s.",
                          strerror(-r));
    s->is_holding = true;
    s->ready_at = 0;
    run_file_remove(s->unit, "standby");
    reset_failed(s->manager); /* and with it the start limit */
    manager_call(s->manager, "StartUnit", "ss", s->unit, "replace");
    return 0;
}

/* Returns when the unit is dead again. It logs only then, because the journal may block. */
static void hold(struct singleton *s) {
    const struct unit *unit = &s->manager->units[0];
    const char *loss = NULL, *outcome = NULL;

    heartbeat_set_status(&s->heartbeat, "starting here");
    while (!s->is_ending && !loss && !outcome) {
        step(s, contender_time(&s->contender, LEASE_STOP));
        loss = contender_find_loss(&s->contender);
        if (loss || !manager_is_current(s->manager))
            continue;
        if (unit_has_ended(unit))
            outcome = strcmp(unit->state.active, "failed") == 0 ? "failed" : "stopped";
        else if (strcmp(unit->state.active, "active") == 0)
            heartbeat_set_status(&s->heartbeat, "active here");
    }
    heartbeat_set_status(&s->heartbeat, "stopping here");
    stop_unit(s);
    if (outcome) {
        service_log(LOG_WARNING, NULL, "%s has %s, so the next machine takes over.", s->unit,
                    outcome);
        heartbeat_set_status(&s->heartbeat, "standby; %s has %s here", s->unit, outcome);
        s->contender.rejoin_at = loop_now() + PAUSE_MS;
    } else if (loss) {
        service_log(LOG_WARNING, NULL, "Stopped %s, because its lock is lost: %s", s->unit, loss);
        reset_failed(s->manager); /* it is not the unit's fault that it was killed */
    }
}

static int supervise(struct singleton *s) {
    /* An earlier supervisor was killed while it held the lock. */
    if (deadlines_load(s->unit, &s->deadlines)) {
        stop_unit(s);
        reset_failed(s->manager);
    }
    for (;;) {
        int status = stand_by(s);

        s->queue = raftkv_mirror_free(s->queue);
        if (status != 0 || s->is_ending)
            return status;
        status = start_unit(s);
        if (status != 0)
            return status;
        hold(s);
        if (!s->is_ending)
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
    /* A singleton that is only stopped still keeps the unit from being started by hand. */
    if (singleton_is_disabled(invocation->arguments->positional[0]))
        run_file_remove(unit, "standby");
    return status;
}

int run_singleton(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_(manager_deinit) struct manager manager = {0};
    int status = prepare_manager(invocation, &manager);

    (void)arguments;
    if (status == 0)
        status = prepare_unit(invocation, &manager);
    if (status == 0)
        status = run_prepared(invocation, &manager);
    sd_notifyf(false, "STATUS=%s", invocation->failure.message ?: "");
    return status;
}
