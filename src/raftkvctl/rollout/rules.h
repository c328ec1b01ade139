/*
 * The rollout records of one prefix, such as the machines' reports, and the rules for evaluating
 * them. The rules decide when a version's rollout is completed, and which machine has to wait for
 * another. Both pull and the rollout command use them.
 */
#pragma once

#include "raftkvctl/rollout/record.h"

/* A report with the key that it was read from. A zeroed entry means that the key does not exist. */
struct rollout_entry {
    struct rollout_report report;
    char *key;
    uint64_t modify_revision;
    bool lacks_modes; /* a pull of 0.13.0 has written the report */
    /* The machine's state as it is shown to the user. It starts as MACHINE_WAITING for a running
     * machine, and as MACHINE_ABSENT otherwise. fleet_read() then sets the real state of each
     * running machine. */
    enum machine_state state;
    /* Set by fleet_read(): the report that explains a failure, or NULL. */
    const struct rollout_report *problem;
};

struct rollout {
    char *prefix;
    enum { FILES_UNREAD, FILES_READ, FILES_DENIED } files;
    /* The version that the prefix has now. If the user may not read the keys (FILES_DENIED), only
     * its ID is set. */
    struct rollout_version version;

    struct push_record push; /* zeroed: no push is recorded */
    struct rollout_entry *machines;
    size_t machine_count;
    struct rollout_entry trial, completed;
    uint64_t token; /* the fencing token of the rollout's lock; 0: no machine holds it */
};

/* Decodes a key from the rollout's folder, and adds its record to the rollout. The name is relative
 * to that folder. An invalid record is ignored. */
void rollout_add_record(struct rollout *rollout, const char *name, const struct raftkv_item *item);
/* Applies version_infer_modes() to all records. Call it when they and `version` are known. */
void rollout_infer_modes(struct rollout *rollout);
/* Frees all records, and keeps `prefix`, `files` and `version`. */
void rollout_drop_records(struct rollout *rollout);

/* Finds the last completed version, that is, the last one that the running machines have finished
 * installing. Returns a report whose `held` and `revision` identify that version; `held` is empty
 * if there is none. The machines' own reports are checked first. If they show no completed version,
 * the result is the report stored in the key "completed". */
const struct rollout_report *rollout_completed(const struct rollout *rollout);

/* Whether the current version is still unproven for `machine`. If so, the machine must write a
 * trial key before it installs the version, so that a failure stops the other machines. No trial is
 * needed if the machine already has the version, if it is the last completed version, or if all
 * keys have a lease. */
bool rollout_needs_trial(const struct rollout *rollout, const struct rollout_report *machine);

/* Whether the machine has reported that it cannot install the current version. */
bool rollout_is_stuck(const struct rollout *rollout, const struct rollout_report *machine);

/* Returns the report of a running machine that must try the current version before `machine` does,
 * or NULL if there is none. */
const struct rollout_report *rollout_find_earlier(const struct rollout *rollout,
                                                  const struct rollout_report *machine);

/* A pull of 0.13.0 takes a change of modes alone for the same version, so such a change does not
 * end its stop. Returns whether `trial` stops such pulls, and no newer one can end the stop for
 * them by trying the current version. */
bool rollout_stops_old_pulls(const struct rollout *rollout, const struct rollout_report *trial);
