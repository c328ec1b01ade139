#include "client/singleton/fence.h"

#include <signal.h>
#include <string.h>

#include "library/internal.h"

enum {
    STEP_MS = 20,
    REPEAT_MS = 500,     /* a stop can be lost, or be cancelled by a start */
    UNANSWERED_MS = 250, /* after which systemd is not relied on to kill */
};

bool fence_has_nothing_to_stop(const struct manager *manager) {
    for (size_t i = 0; i < manager->count; i++)
        if (!unit_has_ended(&manager->units[i]) || unit_has_processes(&manager->units[i]))
            return false;
    return true;
}

bool fence_is_done(const struct manager *manager) {
    return manager_is_current(manager) && fence_has_nothing_to_stop(manager);
}

/* Killing ExecStopPost=, or the ExecStop= of a oneshot unit, would leave an address in place. */
static bool only_cleans_up(const struct unit *unit) {
    const struct unit_state *state = &unit->state;

    return strcmp(state->sub, "stop-post") == 0 ||
           (strcmp(state->type, "oneshot") == 0 && state->remains && !unit->has_daemons &&
            (strcmp(state->sub, "exited") == 0 || strcmp(state->sub, "stop") == 0));
}

/* Each kill needs a newer state than the last, which may have started ExecStopPost=. */
static void kill_unit(const struct unit *unit, uint64_t *killed_after) {
    if (only_cleans_up(unit))
        return;
    if (unit->asked_at > 0 && loop_now() >= unit->asked_at + UNANSWERED_MS &&
        unit_kill_directly(unit))
        return;
    if (unit->answers == *killed_after)
        return;
    *killed_after = unit->answers;
    manager_call(unit->manager, "KillUnit", "ssi", unit->name, "all", SIGKILL);
}

/* A timer comes before its job, so that it cannot start that again. */
static void request_stop(struct manager *manager, bool is_urgent) {
    run_file_write(manager->units[0].name, "standby", "");
    for (size_t i = 0; i < manager->count; i++) {
        /* The first call also stops the units that require this one. The second joins that job,
         * and makes it run without waiting for them. */
        manager_call(manager, "StopUnit", "ss", manager->units[i].name, "replace");
        if (is_urgent)
            manager_call(manager, "StopUnit", "ss", manager->units[i].name, "ignore-dependencies");
    }
}

uint64_t fence_step(struct fence *fence, struct manager *manager, struct deadlines deadlines) {
    uint64_t now = loop_now();
    bool is_urgent = now >= deadlines.stop_at, is_current = manager_is_current(manager);
    bool is_connected = manager->bus && manager->units[0].answers > 0;

    for (size_t i = 0; i < manager->count && now >= fence->kill_again_at; i++) {
        const struct unit *unit = &manager->units[i];

        /* KillMode=process leaves processes behind. */
        if (unit_has_ended(unit) && unit_has_processes(unit) &&
            (is_current || now >= deadlines.kill_at))
            unit_kill_directly(unit);
        else if (!unit_has_ended(unit) && now >= deadlines.kill_at)
            kill_unit(unit, &fence->killed_after[i]);
    }
    if (now >= fence->kill_again_at)
        fence->kill_again_at = now + STEP_MS;
    if (!is_connected) {
        fence->repeat_at = 0;
    } else if (fence->repeat_at == 0 || is_urgent != fence->is_urgent ||
               (is_current && now >= fence->repeat_at)) {
        request_stop(manager, is_urgent);
        fence->is_urgent = is_urgent;
        fence->repeat_at = now + REPEAT_MS;
    }
    return fence->kill_again_at;
}
