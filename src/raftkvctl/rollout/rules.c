/*
 * A version is completed when all running pulls with --one-at-a-time have installed it. It is not
 * completed while a machine is still trying it, or while a failure has stopped its rollout. Nor
 * does it become completed while the key trial/version names a later version, because the later
 * trial may have overwritten the record of a stop.
 *
 * A version can be completed without machines that fail for a local reason, such as a full disk.
 * All other running pulls must install it, even those that have only just started. If new pulls did
 * not count, a reboot of all waiting machines would complete a version that has worked on just one
 * machine.
 */
#include "raftkvctl/rollout/rules.h"

#include <sys/param.h>

#include "base/starts_with.h"

/* ---- the records ---- */

static bool decode_entry(const struct raftkv_item *item, struct rollout_entry *entry) {
    if (entry->key || !report_decode(item->value, &entry->report))
        return false;
    entry->key = record_key_text(item);
    entry->modify_revision = item->modify_revision;
    entry->lacks_modes = *entry->report.wanted.text && !*entry->report.wanted.modes;
    return true;
}

static void add_machine(struct rollout *rollout, const struct raftkv_item *item) {
    struct rollout_entry entry = {.state = item->lease != 0 ? MACHINE_WAITING : MACHINE_ABSENT};

    if (!decode_entry(item, &entry))
        return;
    rollout->machines = xrealloc(rollout->machines, (rollout->machine_count + 1) * sizeof entry);
    rollout->machines[rollout->machine_count++] = entry;
}

void rollout_add_record(struct rollout *rollout, const char *name, const struct raftkv_item *item) {
    if (starts_with(name, ROLLOUT_RUNNING) || starts_with(name, ROLLOUT_LAST))
        add_machine(rollout, item);
    else if (starts_with(name, ROLLOUT_QUEUE "/"))
        rollout->token = MIN(rollout->token ?: UINT64_MAX, item->create_revision);
    else if (strcmp(name, ROLLOUT_PUSH) == 0)
        push_record_decode(item->value, &rollout->push);
    else if (strcmp(name, ROLLOUT_COMPLETED) == 0)
        decode_entry(item, &rollout->completed);
    else if (strcmp(name, ROLLOUT_TRIAL) == 0)
        decode_entry(item, &rollout->trial);
}

static void infer_modes(struct rollout_report *report, uint64_t seen,
                        const struct rollout_version *current) {
    version_infer_modes(&report->held, report->revision, current);
    version_infer_modes(&report->wanted, seen, current);
}

void rollout_infer_modes(struct rollout *rollout) {
    const struct rollout_version *current = &rollout->version;
    struct rollout_entry *trial = &rollout->trial;

    for (size_t i = 0; i < rollout->machine_count; i++)
        infer_modes(&rollout->machines[i].report, rollout->machines[i].report.seen, current);
    infer_modes(&rollout->completed.report, rollout->completed.report.seen, current);
    /* The machine may have read the keys again after `seen`, until it wrote the trial key. */
    infer_modes(&trial->report, trial->modify_revision, current);
    version_infer_modes(&rollout->push.version, rollout->push.revision, current);
}

void rollout_drop_records(struct rollout *rollout) {
    for (size_t i = 0; i < rollout->machine_count; i++)
        free(rollout->machines[i].key);
    free(rollout->trial.key);
    free(rollout->completed.key);
    free(rollout->machines);
    *rollout = (struct rollout){
        .prefix = rollout->prefix, .files = rollout->files, .version = rollout->version};
}

/* ---- the completed version ---- */

static bool takes_turns(const struct rollout_entry *machine) {
    return machine->state != MACHINE_ABSENT && machine->report.place != PLACE_NONE;
}

/* The machine `holder` has installed a version. Returns whether the machine `other` must install it
 * too before the version's rollout counts as completed.
 *
 * `other` is exempt only if it has a local problem or may not read the keys, and only while
 * `holder` is in the state MACHINE_CURRENT. A machine that a bad version has left broken
 * (PLACE_FIRST) is never exempt. */
static bool is_awaited(const struct rollout_entry *other, const struct rollout_entry *holder) {
    if (holder->report.state != MACHINE_CURRENT || other->report.place == PLACE_FIRST)
        return true;
    return other->report.place != PLACE_LAST && other->report.state != MACHINE_DENIED;
}

/* A stop is recorded in the trial key, which a later trial overwrites. So while that key exists,
 * any version may have stopped. This rule hides no completed version, because a pull records the
 * completed version before it writes the trial key. */
static bool holds_completed(const struct rollout *rollout, const struct rollout_entry *holder) {
    struct version_id held = holder->report.held;

    if (!takes_turns(holder) || !*held.text || rollout->trial.key)
        return false;
    /* A machine that was offline may come back with outdated files. Their version must not replace
     * a newer one that is already recorded as completed. */
    if (!version_equal(held, rollout->version.id) &&
        holder->report.revision <= rollout->completed.report.revision)
        return false;
    for (size_t i = 0; i < rollout->machine_count; i++) {
        const struct rollout_entry *other = &rollout->machines[i];

        if (takes_turns(other) && !version_equal(other->report.held, held) &&
            is_awaited(other, holder))
            return false;
    }
    return true;
}

const struct rollout_report *rollout_completed(const struct rollout *rollout) {
    for (size_t i = 0; i < rollout->machine_count; i++)
        if (holds_completed(rollout, &rollout->machines[i]))
            return &rollout->machines[i].report;
    return &rollout->completed.report;
}

bool rollout_needs_trial(const struct rollout *rollout, const struct rollout_report *machine) {
    bool has_only_backends = rollout->files == FILES_READ && rollout->version.key_count == 0;

    return !has_only_backends && !version_equal(machine->held, rollout->version.id) &&
           !version_equal(rollout->completed.report.held, rollout->version.id);
}

/* ---- the order of machines ---- */

bool rollout_is_stuck(const struct rollout *rollout, const struct rollout_report *machine) {
    return machine->state == MACHINE_DENIED ||
           (*machine->reason && version_equal(machine->wanted, rollout->version.id));
}

const struct rollout_report *rollout_find_earlier(const struct rollout *rollout,
                                                  const struct rollout_report *machine) {
    const struct rollout_report *healthy = NULL;

    if (machine->place == PLACE_FIRST || machine->place == PLACE_NONE ||
        !rollout_needs_trial(rollout, machine))
        return NULL;
    for (size_t i = 0; i < rollout->machine_count; i++) {
        const struct rollout_report *other = &rollout->machines[i].report;

        if (!takes_turns(&rollout->machines[i]) || !rollout_needs_trial(rollout, other))
            continue;
        if (other->place == PLACE_FIRST)
            return other;
        if (other->place == PLACE_NORMAL && !rollout_is_stuck(rollout, other))
            healthy = other;
    }
    return machine->place == PLACE_LAST ? healthy : NULL;
}

bool rollout_stops_old_pulls(const struct rollout *rollout, const struct rollout_report *trial) {
    bool has_old_pull = false;

    if (!version_has_contents(trial->wanted, rollout->version.id) ||
        version_has_contents(trial->wanted, trial->held) ||
        version_has_contents(trial->wanted, rollout->completed.report.held))
        return false;
    for (size_t i = 0; i < rollout->machine_count; i++) {
        const struct rollout_entry *machine = &rollout->machines[i];

        if (!takes_turns(machine))
            continue;
        if (!machine->lacks_modes && !rollout_find_earlier(rollout, &machine->report))
            return false;
        has_old_pull |= machine->lacks_modes;
    }
    return has_old_pull;
}
