#include "raftkvctl/singleton/activity.h"

#include "base/released_phrases.h"
#include "library/internal.h"
#include "raftkvctl/singleton/processes.h"

enum {
    STABLE_MS = 3000, /* how long a unit must stay up after a crash to count as stable */
    /* How long a unit without a start limit may keep crashing. The crashes count as one series
     * until the unit has been stable for as long. */
    CRASHING_MS = 30000,
    /* If a oneshot unit leaves a process running for longer than this, that process counts as the
     * unit's daemon. */
    DAEMON_MS = 5000,
    RETRY_MS = 5000,
};

static const struct {
    const char *suffix, *status;
} states[] = {
    [ACTIVITY_ACTIVE] = {"", SINGLETON_IS_ACTIVE},
    [ACTIVITY_STARTING] = {" starting", "starting here"},
    [ACTIVITY_RESTARTING] = {" restarting", "restarting here"},
    [ACTIVITY_EXITED] = {" exited", "exited here; its processes are gone"},
    [ACTIVITY_STOPPING] = {" stopping", "stopping here"},
};

void activity_set(struct activity *activity, enum activity_state state,
                  struct heartbeat *heartbeat) {
    activity->state = state;
    heartbeat_set_status(heartbeat, "%s", states[state].status);
}

void activity_begin(struct activity *activity, struct heartbeat *heartbeat) {
    *activity = (struct activity){.started_at = loop_now(), .announced = -1};
    activity_set(activity, ACTIVITY_STARTING, heartbeat);
}

void activity_end(struct activity *activity) {
    activity->put = raftkv_pending_cancel(activity->put);
}

/* Whether the unit's daemon has gone although the unit is active. That happens with
 * RemainAfterExit=yes, which every init script has. */
static bool has_lost_daemon(struct activity *activity, const struct manager *manager) {
    const struct unit_state *unit = &manager->units[0].state;

    if (!unit->remains || activity->daemon == DAEMON_NONE)
        return false;
    if (activity->daemon == DAEMON_SEEN)
        return !processes_exist(manager);
    if (strcmp(unit->type, "forking") == 0 || loop_now() >= activity->active_at + DAEMON_MS)
        activity->daemon =
            unit_is(unit, "active") && processes_exist(manager) ? DAEMON_SEEN : DAEMON_NONE;
    return false;
}

static enum activity_state judge(struct activity *activity, const struct manager *manager) {
    const struct unit_state *unit = &manager->units[0].state;
    bool is_down =
        unit_is(unit, "activating") || unit_is(unit, "inactive") || unit_is(unit, "failed");
    uint64_t now = loop_now();

    if (activity->stable_at == 0 || now >= activity->stable_at + CRASHING_MS)
        activity->crashed_at = now;
    if (unit->restarts > activity->restarts && now >= activity->crashed_at + CRASHING_MS)
        activity->keeps_crashing = !unit_has_start_limit(unit);
    if (strstr(unit->sub, "auto-restart") || unit->restarts > activity->restarts ||
        (is_down && now < activity->stable_at))
        activity->stable_at = now + STABLE_MS;
    activity->restarts = unit->restarts;
    if (is_down || unit_is(unit, "deactivating")) {
        if (activity->active_at > 0)
            activity->started_at = now;
        activity->active_at = 0;
        activity->daemon = DAEMON_UNKNOWN;
    } else if (activity->active_at == 0) {
        activity->active_at = now;
    }
    if (now < activity->stable_at)
        return ACTIVITY_RESTARTING;
    if (activity->active_at == 0)
        return is_down ? ACTIVITY_STARTING : ACTIVITY_STOPPING;
    return has_lost_daemon(activity, manager) ? ACTIVITY_EXITED : ACTIVITY_ACTIVE;
}

void activity_observe(struct activity *activity, const struct manager *manager,
                      struct heartbeat *heartbeat) {
    enum activity_state state = judge(activity, manager);
    const char *unit = manager->units[0].name;

    if (state == activity->state)
        return;
    activity_set(activity, state, heartbeat);
    if (state == ACTIVITY_ACTIVE)
        log_event(LOG_INFO, "%s is active here.", unit);
    else if (state == ACTIVITY_RESTARTING)
        log_event(LOG_WARNING, "%s has ended, and systemd restarts it here. It moves only %s.",
                  unit,
                  unit_has_start_limit(&manager->units[0].state) ? "when it reaches its start limit"
                                                                 : "if it keeps crashing");
    else if (state == ACTIVITY_EXITED)
        log_event(LOG_WARNING,
                  "The processes of %s are gone, but systemd keeps it active. Restart it. With "
                  "RemainAfterExit=no and Type=forking in a drop-in, it moves instead.",
                  unit);
}

static void on_announced(void *data, const struct raftkv_answer *answer) {
    struct activity *activity = data;

    activity->put = NULL;
    if (!raftkv_answer_failure(answer))
        return;
    activity->announced = -1;
    activity->retry_at = loop_now() + RETRY_MS;
}

void activity_announce(struct activity *activity, const struct contender *contender) {
    _cleanup_free_ char *value = NULL;
    struct raftkv_request *put;
    struct raftkv_bytes key;

    if (activity->put || activity->announced == (int)activity->state ||
        loop_now() < activity->retry_at || !contender_has_acquired(contender))
        return;
    key = raftkv_text(raftkv_lock_key(contender->lock));
    value = xasprintf("%s%s", contender->claim.value, states[activity->state].suffix);
    put = raftkv_put(key, raftkv_text(value));
    raftkv_request_set_lease(put, raftkv_session_lease(contender->lease));
    raftkv_request_if_number(put, key, RAFTKV_CREATE_REVISION, RAFTKV_EQUAL,
                             raftkv_lock_token(contender->lock));
    activity->announced = (int)activity->state;
    activity->put = raftkv_call_async(contender->client, put, on_announced, activity);
}
