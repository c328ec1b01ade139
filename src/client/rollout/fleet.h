/* Reads the reports, and concludes where each rollout stands. */
#pragma once

#include "client/core/invocation.h"
#include "client/rollout/record.h"

/* A report as it is stored. */
struct fleet_entry {
    struct rollout_report report;
    char *key;
    uint64_t modify_revision;
    enum machine_state state; /* with regard to the current version */
    /* The report that has the reason and the output for that state; NULL: there is no problem. */
    const struct rollout_report *problem;
};

struct rollout {
    char *prefix;
    enum { FILES_UNREAD, FILES_READ, FILES_DENIED } files;
    struct rollout_version version; /* if they are denied, only the ID that the reports name */

    struct push_record push; /* zeroed: none */
    struct fleet_entry *machines;
    size_t machine_count;
    struct fleet_entry trials[TRIAL_KIND_COUNT]; /* those with a problem stop the rollout */
    uint64_t token;                              /* of the running turn; 0: none */
};

/* Set the first two members, for a push also the next two, and zero the rest. */
struct fleet {
    struct invocation *invocation;
    const char *prefix;     /* selects all rollouts that share keys with it; may be empty */
    uint64_t revision;      /* that has the current versions; 0: the latest */
    uint64_t changed_after; /* the keys of the prefix have changed after this revision */

    struct rollout *rollouts;
    size_t count;
    size_t denied_size; /* of the longest shorter prefix whose reports may not be read */

    /* Counts of machines. The running ones that are neither current nor pending are stuck. */
    size_t running, current, pending;
    size_t vanished; /* while they were installing the push */
    bool is_stopped;
    bool is_superseded; /* a machine has seen a later version than that of `revision` */
};

#define ROLLOUT_EACH(rollout, fleet)                     \
    for (struct rollout * (rollout) = (fleet)->rollouts; \
         (rollout) && (rollout) < (fleet)->rollouts + (fleet)->count; (rollout)++)

/* Returns an exit status. When it is repeated, it reads only the reports again. */
int fleet_read(struct fleet *fleet);
void fleet_deinit(struct fleet *fleet);

static inline bool fleet_is_complete(const struct fleet *fleet) {
    return fleet->running > 0 && fleet->current == fleet->running && fleet->vanished == 0 &&
           !fleet->is_stopped;
}

/* The trial that stops the rollout, or NULL. */
const struct rollout_report *rollout_stop(const struct rollout *rollout);
