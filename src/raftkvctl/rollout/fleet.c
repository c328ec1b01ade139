#include "raftkvctl/rollout/fleet.h"

#include "base/starts_with.h"
#include "raftkvctl/rollout/scan.h"

/* ---- reading ---- */

static struct rollout *find_or_add(struct fleet *fleet, const char *prefix) {
    for (size_t i = fleet->count; i-- > 0;)
        if (strcmp(fleet->rollouts[i].prefix, prefix) == 0)
            return &fleet->rollouts[i];
    fleet->rollouts = xrealloc(fleet->rollouts, (fleet->count + 1) * sizeof *fleet->rollouts);
    fleet->rollouts[fleet->count] = (struct rollout){.prefix = xstrdup(prefix)};
    return &fleet->rollouts[fleet->count++];
}

static void take_key(void *fleet, const struct raftkv_item *item) {
    _cleanup_free_ char *key = record_key_text(item);
    char *prefix, *name = NULL;

    if (!starts_with(key, ROLLOUT_ROOT))
        return;
    prefix = key + strlen(ROLLOUT_ROOT);
    for (char *found = prefix; (found = strstr(found, "//")); found++)
        name = found + 2;
    if (!name)
        return;
    name[-1] = '\0';
    rollout_add_record(find_or_add(fleet, prefix), name, item);
}

static int read_range(struct fleet *fleet, const char *range, struct failure *failure) {
    return scan_prefix(fleet->invocation, (struct prefix_scan){range, 0, take_key, fleet}, failure);
}

/* Reads the machines' reports for fleet->prefix. A machine that pulls "a/" also gets the keys of
 * "a/b/", so the reports for enclosing prefixes are read too, if the user's role allows it. */
static int read_reports(struct fleet *fleet) {
    _cleanup_free_ char *range = xasprintf(ROLLOUT_ROOT "%s", fleet->prefix);
    struct failure failure = {0};
    int r;

    for (const char *end = fleet->prefix; (end = strchr(end, '/')) && *++end;) {
        _cleanup_free_ char *shorter = xasprintf("%.*s", (int)(end - fleet->prefix), fleet->prefix);
        _cleanup_free_ char *folder = rollout_key(shorter, "");

        if (strlen(shorter) <= fleet->denied_size || starts_with(range, folder))
            continue;
        r = read_range(fleet, folder, &failure);
        if (r == ERROR_PERMISSION_DENIED)
            fleet->denied_size = strlen(shorter);
        else if (r != 0)
            return fail_call(fleet->invocation, r, NULL, &failure);
    }
    r = read_range(fleet, range, &failure);
    if (r == ERROR_PERMISSION_DENIED)
        return fail_code(fleet->invocation, ERROR_PERMISSION_DENIED,
                         "Reading the machines' reports needs a role with read:%s.%s", range,
                         *fleet->prefix ? "" : " If your role covers one PREFIX, name it.");
    return r != 0 ? fail_call(fleet->invocation, r, NULL, &failure) : 0;
}

/* Returns the ID of the keys' version according to the newest record, which is a machine's report
 * or the record of the last push. This serves users who may not read the keys themselves. Returns
 * an empty ID if all records are older than the push that the command is waiting for. */
static struct version_id newest_reported(const struct fleet *fleet, const struct rollout *rollout) {
    struct version_id id = rollout->push.version;
    uint64_t newest = rollout->push.revision;

    for (size_t i = 0; i < rollout->machine_count; i++) {
        const struct rollout_report *report = &rollout->machines[i].report;

        if (report->seen > newest) {
            newest = report->seen;
            id = report->wanted;
        }
    }
    /* A record of 0.13.0 has no modes, so take them from the newest record that has. */
    if (!*id.modes) {
        uint64_t seen = 0;

        if (*rollout->push.version.modes && version_has_contents(id, rollout->push.version)) {
            seen = rollout->push.revision;
            id = rollout->push.version;
        }
        for (size_t i = 0; i < rollout->machine_count; i++) {
            const struct rollout_report *report = &rollout->machines[i].report;

            if (*report->wanted.modes && version_has_contents(id, report->wanted) &&
                report->seen > seen) {
                seen = report->seen;
                id = report->wanted;
            }
        }
    }
    return newest > fleet->changed_after ? id : (struct version_id){0};
}

static int read_version(const struct fleet *fleet, struct rollout *rollout) {
    if (rollout->files == FILES_UNREAD) {
        struct failure failure = {0};
        int r = scan_version(fleet->invocation, rollout->prefix, fleet->revision, &rollout->version,
                             &failure);

        if (r != 0 && r != ERROR_PERMISSION_DENIED)
            return fail_call(fleet->invocation, r, NULL, &failure);
        rollout->files = r == 0 ? FILES_READ : FILES_DENIED;
    }
    if (rollout->files == FILES_DENIED)
        rollout->version.id = newest_reported(fleet, rollout);
    rollout_infer_modes(rollout);
    return 0;
}

/* ---- conclusions ---- */

static int compare_machines(const void *left, const void *right) {
    const struct rollout_entry *a = left, *b = right;

    return strverscmp(a->report.host, b->report.host)
               ?: strcmp(a->report.directory, b->report.directory)
               ?: (a->state == MACHINE_ABSENT) - (b->state == MACHINE_ABSENT);
}

/* Sorts the machines, and removes duplicates. A running machine has a report in running/ and a copy
 * in last/; the copy is dropped. */
static void merge_reports(struct rollout *rollout) {
    struct rollout_entry *machines = rollout->machines;
    size_t kept = 1;

    if (rollout->machine_count == 0)
        return;
    qsort(machines, rollout->machine_count, sizeof *machines, compare_machines);
    for (size_t i = 1; i < rollout->machine_count; i++) {
        if (machines[i].state == MACHINE_ABSENT &&
            report_is_same_machine(&machines[i].report, &machines[kept - 1].report))
            free(machines[i].key);
        else
            memmove(&machines[kept++], &machines[i], sizeof *machines);
    }
    rollout->machine_count = kept;
}

/* Whether a machine's report is about the version that the keys have now. When waiting for a push,
 * the report must also be newer than that push. */
static bool is_up_to_date(const struct fleet *fleet, const struct rollout *rollout,
                          const struct rollout_report *report) {
    return version_equal(report->wanted, rollout->version.id) &&
           (report->seen > fleet->changed_after || !starts_with(fleet->prefix, rollout->prefix));
}

static void find_stop(struct rollout *rollout) {
    struct rollout_entry *entry = &rollout->trial;
    const struct rollout_report *trial = &entry->report;
    bool is_running = trial->state == MACHINE_UPDATING && trial->token == rollout->token;

    if (!entry->key || is_running || !rollout_needs_trial(rollout, trial))
        return;
    if (version_equal(trial->wanted, rollout->version.id) ||
        rollout_stops_old_pulls(rollout, trial))
        entry->problem = trial;
}

const struct rollout_report *rollout_stop(const struct rollout *rollout) {
    return rollout->trial.problem;
}

static void judge_running(const struct fleet *fleet, const struct rollout *rollout,
                          struct rollout_entry *machine) {
    const struct rollout_report *report = &machine->report, *stop = rollout_stop(rollout);
    const struct rollout_report *earlier = rollout_find_earlier(rollout, report);

    if (is_up_to_date(fleet, rollout, report) || report->state == MACHINE_DENIED) {
        machine->state = report->state;
        machine->problem = *report->reason ? report : NULL;
    }
    if (stop && report_is_same_machine(report, stop)) {
        machine->state = stop->state == MACHINE_REJECTED ? MACHINE_REJECTED : MACHINE_FAILED;
        machine->problem = stop;
    } else if (machine->state == MACHINE_WAITING &&
               (stop || (earlier && rollout_is_stuck(rollout, earlier)))) {
        machine->state = MACHINE_STOPPED;
    }
}

static void judge_machine(struct fleet *fleet, const struct rollout *rollout,
                          struct rollout_entry *machine) {
    const struct rollout_report *report = &machine->report;

    if (machine->state == MACHINE_ABSENT) {
        if (fleet->changed_after > 0 && report->seen > fleet->changed_after &&
            report->state == MACHINE_UPDATING) {
            machine->problem = report;
            fleet->vanished++;
        }
        return;
    }
    judge_running(fleet, rollout, machine);
    fleet->running++;
    fleet->current += machine->state == MACHINE_CURRENT;
    fleet->pending += machine->state == MACHINE_WAITING || machine->state == MACHINE_UPDATING;
    /* Show a machine as failed if its rollback has not repaired it. Do so only after the counters
     * above are updated: if the machine is waiting for a new version, which may repair it, it must
     * still count as pending. */
    if (report->place == PLACE_FIRST &&
        (machine->state == MACHINE_WAITING || machine->state == MACHINE_STOPPED)) {
        machine->state = MACHINE_FAILED;
        machine->problem = report;
    }
    if (fleet->revision > 0 && rollout->files == FILES_READ && report->seen > fleet->revision &&
        !version_equal(report->wanted, rollout->version.id))
        fleet->is_superseded = true;
}

static void judge_rollout(struct fleet *fleet, struct rollout *rollout) {
    size_t running_before = fleet->running;

    find_stop(rollout);
    fleet->is_stopped |= rollout_stop(rollout) != NULL;
    for (size_t i = 0; i < rollout->machine_count; i++)
        judge_machine(fleet, rollout, &rollout->machines[i]);
    /* Remember a prefix that has known machines, none of which is running. "push --wait", which
     * sets `revision`, ignores such prefixes, because it waits only for running machines. */
    if (fleet->revision == 0 && starts_with(rollout->prefix, fleet->prefix) &&
        rollout->machine_count > 0 && fleet->running == running_before)
        fleet->deserted = rollout->prefix;
}

/* ---- the fleet ---- */

int fleet_read(struct fleet *fleet) {
    int status;

    ROLLOUT_EACH (rollout, fleet) {
        rollout_drop_records(rollout);
    }
    fleet->running = fleet->current = fleet->pending = fleet->vanished = 0;
    fleet->is_stopped = fleet->is_superseded = false;
    fleet->deserted = NULL;
    status = read_reports(fleet);
    if (status != 0)
        return status;
    ROLLOUT_EACH (rollout, fleet) {
        if (fleet->only_trials && !rollout->trial.key)
            continue;
        merge_reports(rollout);
        status = read_version(fleet, rollout);
        if (status != 0)
            return status;
        judge_rollout(fleet, rollout);
    }
    return 0;
}

void fleet_deinit(struct fleet *fleet) {
    ROLLOUT_EACH (rollout, fleet) {
        rollout_drop_records(rollout);
        free(rollout->prefix);
    }
    free(fleet->rollouts);
}
