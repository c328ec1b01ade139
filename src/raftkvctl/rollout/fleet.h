/* Reads the reports that the pulling machines write to the cluster, and works out how far each
 * rollout has got. */
#pragma once

#include "raftkvctl/core/invocation.h"
#include "raftkvctl/rollout/rules.h"

/* The rollouts that affect one prefix, with the states of their machines. The caller sets the
 * members from `invocation` to `only_trials`, and zeroes the rest. */
struct fleet {
    struct invocation *invocation;
    /* Selects the rollouts whose keys overlap this prefix. An empty prefix selects all. */
    const char *prefix;
    /* The machines should have the keys as of this revision. 0 means the latest keys. */
    uint64_t revision;
    /* When waiting for a push: a revision from before the push changed the keys. Otherwise 0. */
    uint64_t changed_after;
    /* If set, fleet_read() evaluates only the rollouts in which a machine is trying a version, or
     * has tried one and failed. That saves reading the keys of the other rollouts. */
    bool only_trials;

    struct rollout *rollouts;
    size_t count;
    /* The length of the longest enclosing prefix whose reports the user may not read, or 0.
     * fleet_read() also reads the reports of enclosing prefixes, such as "a/" for "a/b/". Later
     * calls skip the prefixes up to this length. */
    size_t denied_size;

    /* Numbers of machines. `running` counts the machines that run a pull. Of these, `current` have
     * installed the version, and `pending` are still waiting or updating. The rest have failed or
     * are blocked. */
    size_t running, current, pending;
    size_t vanished;      /* machines that became absent while they were installing the push */
    const char *deserted; /* a prefix within `prefix` whose machines are all absent */
    bool is_stopped;
    /* The keys have changed again since `revision`: a machine reports a newer version. */
    bool is_superseded;
};

#define ROLLOUT_EACH(rollout, fleet)                     \
    for (struct rollout * (rollout) = (fleet)->rollouts; \
         (rollout) && (rollout) < (fleet)->rollouts + (fleet)->count; (rollout)++)

/* Reads the reports of the selected rollouts, and works out the state of each machine. Returns an
 * exit status. A repeated call reads the reports again, but not the pushed keys, so it compares the
 * machines with the same version as before. */
[[nodiscard]] int fleet_read(struct fleet *fleet);
void fleet_deinit(struct fleet *fleet);

static inline bool fleet_is_complete(const struct fleet *fleet) {
    return fleet->running > 0 && fleet->current == fleet->running && fleet->vanished == 0 &&
           !fleet->is_stopped && !fleet->deserted;
}

/* If the rollout is stopped, returns the report of the failed attempt that has stopped it.
 * Otherwise returns NULL. */
const struct rollout_report *rollout_stop(const struct rollout *rollout);
