/*
 * systemd runs its jobs only when it has nothing else to do, so repeated requests would delay the
 * very stop that they ask for. The stop is therefore requested only once, and again only if the
 * request was cancelled or lost, or if the deadline for stopping has since passed. To confirm the
 * stop, only the unit's state is queried.
 */
#include "raftkvctl/singleton/fence.h"

#include <signal.h>
#include <sys/param.h>

#include "library/internal.h"
#include "raftkvctl/singleton/heartbeat.h"
#include "raftkvctl/singleton/processes.h"

enum {
    KILL_AGAIN_MS = 50,
    STOP_COMMAND_MS = 200, /* how long ExecStop= gets to notice that the daemon is dead */
    REPEAT_MS = 250,       /* the delay before a lost or cancelled stop is requested again */
    /* How often to query the state during a stop, in case the D-Bus daemon hangs and delivers no
     * signal. */
    RECHECK_MS = 10000,
};

static bool have_ended(const struct manager *manager) {
    return manager_is_current(manager) && unit_has_ended(&manager->units[0].state) &&
           unit_has_ended(&manager_service(manager)->state);
}

bool fence_is_done(const struct manager *manager) {
    return have_ended(manager) && !processes_exist(manager);
}

/* ---- the stop job ---- */

/* Whether the stop must be requested again. A stop can get lost in two ways: a start request
 * replaces the stop job, or "systemctl daemon-reexec" drops the call. */
static bool is_stop_lost(const struct fence *fence, const struct manager *manager) {
    if (fence->losses != manager->losses)
        return true;
    for (size_t i = 0; i < manager->count && manager_is_current(manager); i++)
        if (!manager->units[i].state.has_job && !unit_has_ended(&manager->units[i].state))
            return true;
    return false;
}

/* Asks systemd to stop the units. A timer is stopped before its service, so that it cannot start
 * the service again. */
static void request_stop(struct fence *fence, struct manager *manager, bool is_urgent) {
    fence->requested_at = loop_now();
    fence->is_urgent = is_urgent;
    fence->losses = manager->losses;
    for (size_t i = 0; i < manager->count; i++) {
        /* The first call also stops the units that require this one. The second call makes systemd
         * stop this unit without waiting until those have stopped. */
        manager_call(manager, "StopUnit", "ss", manager->units[i].name, "replace");
        if (is_urgent)
            manager_call(manager, "StopUnit", "ss", manager->units[i].name, "ignore-dependencies");
    }
}

/* Requests the stop, and repeats the request if it was lost. Returns the time for the next call. */
static uint64_t keep_stopping(struct fence *fence, struct manager *manager, bool is_urgent) {
    /* Wait until the unit's properties are known, because they tell whether it triggers a service
     * that must be stopped too. */
    if (manager->full_answers == 0)
        return LOOP_NEVER;
    if (fence->requested_at > 0 && (fence->is_urgent || !is_urgent)) {
        if (!is_stop_lost(fence, manager))
            return LOOP_NEVER;
        if (loop_now() < fence->requested_at + REPEAT_MS)
            return fence->requested_at + REPEAT_MS;
    }
    request_stop(fence, manager, is_urgent);
    return LOOP_NEVER;
}

/* ---- killing ---- */

/* Has systemd kill the processes that processes_kill() cannot see. For example, the main process
 * may have moved to a cgroup that only systemd knows. */
static void kill_through_systemd(struct manager *manager, struct kill_result result) {
    const struct unit *service = manager_service(manager);
    pid_t main_pid = (pid_t)service->state.main_pid;
    bool is_blind = !*service->state.cgroup || !processes_are_visible();

    if (unit_is_oneshot(&service->state) && service->state.remains && main_pid == 0)
        return;
    if (is_blind || (main_pid > 0 && !result.includes_main && kill(main_pid, 0) == 0))
        manager_call(manager, "KillUnit", "ssi", service->name,
                     processes_are_visible() ? "main" : "all", SIGKILL);
    if (is_blind)
        manager_ask(manager, QUERY_ALL);
}

/* Whether the service's ExecStop= command may be killed too. If the service is a daemon, that
 * command has nothing left to do after the kill, and only delays ExecStopPost=. For any other
 * service, ExecStop= undoes the effects of the start, and must run. */
static bool may_kill_exec_stop(const struct fence *fence, const struct unit_state *service) {
    return *service->stop_program &&
           (!service->remains || (fence->has_killed && !unit_is_oneshot(service)));
}

static void kill_overdue(struct fence *fence, struct manager *manager, struct deadlines deadlines) {
    const struct unit *service = manager_service(manager);
    bool is_impatient = may_kill_exec_stop(fence, &service->state);
    const struct mercy mercy = {.since = MIN(fence->began_at, deadlines.stop_at ?: LOOP_NEVER),
                                .except = is_impatient ? (pid_t)service->state.stop_pid : 0};
    const struct kill_result result = processes_kill(manager, &mercy);

    if (result.killed > 0 && !fence->has_killed)
        log_event(LOG_WARNING, "Killed %s, because another machine may start it now.",
                  service->name);
    fence->has_killed |= result.killed > 0;
    if (!fence->is_overdue)
        kill_through_systemd(manager, result);
    fence->is_overdue = true;

    /* Only systemd can tell whether the spared command is ExecStop= or ExecStopPost=. Ask systemd
     * once for each command that is still running after STOP_COMMAND_MS. */
    if (result.spared != fence->spared) {
        fence->spared = result.spared;
        fence->spared_until = loop_now() + STOP_COMMAND_MS;
    } else if (result.spared > 0 && is_impatient && loop_now() >= fence->spared_until) {
        fence->spared_until = LOOP_NEVER;
        manager_ask(manager, QUERY_ALL);
    }
}

/* Kills the unit's processes when that is due. Returns the time for the next call. */
static uint64_t keep_killing(struct fence *fence, struct manager *manager,
                             struct deadlines deadlines) {
    uint64_t now = loop_now();

    if (now < fence->kill_again_at)
        return fence->kill_again_at;
    if (have_ended(manager))
        processes_kill(manager, NULL); /* kill what KillMode= or a login session has left behind */
    else if (now >= deadlines.kill_at)
        kill_overdue(fence, manager, deadlines);
    else
        return now < deadlines.stop_at ? deadlines.stop_at : deadlines.kill_at;
    fence->kill_again_at = now + KILL_AGAIN_MS;
    return fence->kill_again_at;
}

uint64_t fence_step(struct fence *fence, struct manager *manager, struct deadlines deadlines) {
    uint64_t now = loop_now(), stop_again_at, kill_again_at;

    if (fence->began_at == 0) {
        fence->began_at = now;
        manager->interest = INTEREST_RESULTS;
        (void)run_file_write(manager->units[0].name, "standby", "");
    }
    if (now >= fence->recheck_at) {
        fence->recheck_at = now + RECHECK_MS;
        manager_ask(manager, QUERY_SUMMARY);
    }
    stop_again_at = keep_stopping(fence, manager, now >= deadlines.stop_at);
    kill_again_at = keep_killing(fence, manager, deadlines);
    return MIN(stop_again_at, kill_again_at);
}
