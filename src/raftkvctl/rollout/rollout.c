#include "raftkvctl/rollout/rollout.h"

#include <inttypes.h>
#include <poll.h>
#include <pwd.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "base/starts_with.h"
#include "proto/health.h"
#include "raftkvctl/compare/selection.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/output_changes.h"
#include "raftkvctl/output/text.h"
#include "raftkvctl/rollout/scan.h"
#include "raftkvctl/rollout/show.h"
#include "raftkvctl/transport/outage.h"

enum { POLL_MIN_MS = 50, POLL_MAX_MS = 500 };
/* The shortest time between two lines of progress, when the output is not a terminal. */
enum { PROGRESS_LINE_MS = 2000 };
/* How often "push --wait" checks whether the cluster still takes writes. */
enum { STATUS_MS = 5000 };
/* How long "push --wait" waits for a machine to come back after its report has expired. After an
 * outage of the cluster, a healthy pull needs a moment to get a new lease and report again. */
enum { RETURN_MS = 5000 };
/* How many revisions search_before_puts() tests at most. Each test reads the whole prefix. */
enum { STEPS_BACK_MAX = 16 };

/* Says so if the cluster refuses writes, and returns whether it does. The machines cannot tell,
 * because their reports are writes too. */
static bool report_full_cluster(struct invocation *invocation) {
    _cleanup_(response_free) Response *response = NULL;
    const char *cause = NULL;
    struct failure ignored;

    invocation_restart_timeout(invocation);
    if (transport_get_status(invocation->transport, true, &response, &ignored) != 0)
        return false;
    if (health_lacks_space(response->status))
        cause = "has no disk space left. See \"raftkvctl status\"";
    for (size_t i = 0; !cause && i < response->status->n_members; i++)
        if (health_has_alarm(response->status->members[i], ALARM_QUOTA_REACHED))
            cause = "has reached its quota. Delete keys, or raise QuotaBytes=";
    if (cause)
        notice("Machines may be unable to report or to take turns, because the cluster %s.", cause);
    return cause;
}

static int judge(const struct fleet *fleet) {
    struct invocation *invocation = fleet->invocation;

    if (fleet_is_complete(fleet))
        return 0;
    if (fleet->pending > 0 || fleet->running == 0)
        report_full_cluster(invocation);
    if (fleet->is_superseded)
        return fail_status(invocation, EXIT_STATUS_DIFFERS,
                           "The keys have changed again before all machines had this version.");
    if (fleet->running == 0 && fleet->vanished == 0 && !fleet->is_stopped)
        return fail_code(invocation, ERROR_NOT_FOUND,
                         "No running machine has reported. Each needs \"pull --follow\", "
                         "and a role with read-write:" ROLLOUT_ROOT "%s.",
                         *fleet->prefix ? fleet->prefix : "PREFIX");
    if (fleet->deserted && fleet->current == fleet->running && !fleet->is_stopped) {
        _cleanup_free_ char *prefix = text_cell(fleet->deserted);

        return fail_code(invocation, ERROR_NOT_FOUND,
                         "All machines that pull %s are absent. Start their pulls, or remove them "
                         "with \"raftkvctl rollout PREFIX --forget=HOST\".",
                         prefix);
    }
    return fail_status(invocation, EXIT_STATUS_DIFFERS,
                       "The rollout is %s: %zu of %zu machines are current.",
                       fleet->is_stopped ? "stopped" : "incomplete", fleet->current,
                       fleet->running + fleet->vanished);
}

static void show(const struct fleet *fleet) {
    progress_end();
    fleet_show(fleet);
    fflush(fleet->invocation->output.file);
}

/* ---- rollout ---- */

/* Deletes one of a rollout's records, but only if it has not changed since it was read. A machine
 * may have written a new record to the same key meanwhile, which must be kept. */
static int delete_entry(struct invocation *invocation, const struct rollout_entry *entry) {
    Raftkv__V1__DeleteRequest body = RAFTKV__V1__DELETE_REQUEST__INIT;
    Raftkv__V1__Compare unchanged = RAFTKV__V1__COMPARE__INIT;
    _cleanup_(response_free) Response *response = NULL;

    unchanged.target_case = RAFTKV__V1__COMPARE__TARGET_MODIFY_REVISION;
    unchanged.modify_revision = entry->modify_revision;
    body.key = bytes_field_of(entry->key);
    body.only_if = &unchanged;
    return invocation_call(invocation, REQUEST_OF(DELETE, delete_, &body), &response);
}

static int retry(const struct fleet *fleet) {
    struct json_object *result;
    size_t count = 0;

    ROLLOUT_EACH (rollout, fleet) {
        int status;

        if (!rollout_stop(rollout) || strcmp(rollout->prefix, fleet->prefix) != 0)
            continue;
        status = delete_entry(fleet->invocation, &rollout->trial);
        if (status != 0)
            return status;
        count++;
    }
    if (count == 0)
        return fail_code(fleet->invocation, ERROR_NOT_FOUND, "The rollout of %s is not stopped.",
                         fleet->prefix);
    result = json_object_new_object();
    json_add_boolean(result, "retried", true);
    json_print_or_text(&fleet->invocation->output, result, "the rollout continues\n");
    return 0;
}

static int forget(const struct fleet *fleet, const char *host) {
    struct json_object *result;
    size_t count = 0, running = 0;

    ROLLOUT_EACH (rollout, fleet) {
        for (size_t i = 0; i < rollout->machine_count; i++) {
            const struct rollout_entry *machine = &rollout->machines[i];
            int status;

            if (strcmp(machine->report.host, host) != 0)
                continue;
            if (machine->state != MACHINE_ABSENT) {
                running++;
                continue;
            }
            status = delete_entry(fleet->invocation, machine);
            if (status != 0)
                return status;
            count++;
        }
    }
    if (count == 0 && running > 0)
        return fail_local(fleet->invocation, "%s is still running. Stop its pull first.", host);
    if (count == 0)
        return fail_code(fleet->invocation, ERROR_NOT_FOUND,
                         "There is no report of \"%s\". \"raftkvctl rollout\" lists the hosts.",
                         host);
    result = json_object_new_object();
    json_add_number(result, "forgotten", count);
    json_print_or_text(&fleet->invocation->output, result, "forgot %zu %s\n", count,
                       count == 1 ? "report" : "reports");
    return 0;
}

int run_rollout(struct invocation *invocation, const struct arguments *arguments) {
    const char *given = selection_key(arguments);
    _cleanup_free_ char *prefix = given ? selection_folder(given) : xstrdup("");
    _cleanup_(fleet_deinit) struct fleet fleet = {.invocation = invocation, .prefix = prefix};
    int status;

    if (!prefix)
        return fail_usage(invocation, "rollout does not accept the empty PREFIX \"\".");
    if (arguments->retry_rollout && !given)
        return fail_usage(invocation, "--retry requires a PREFIX.");
    status = fleet_read(&fleet);
    if (status != 0)
        return status;
    if (arguments->retry_rollout)
        return retry(&fleet);
    if (arguments->forget)
        return forget(&fleet, arguments->forget);
    show(&fleet);
    return judge(&fleet);
}

/* ---- the way back from a stop ---- */

static void discard_failure(struct command_failure *failure) {
    free(failure->message);
    *failure = (struct command_failure){.advice = failure->advice};
}

/* Returns `revision` if the keys at that revision match the last completely rolled-out version.
 * Otherwise returns 0. */
static uint64_t if_completed_at(const struct fleet *fleet, const struct rollout *rollout,
                                uint64_t revision) {
    struct version_id completed = rollout_completed(rollout)->held;
    struct rollout_version version;
    struct failure ignored;

    if (revision == 0 ||
        scan_version(fleet->invocation, rollout->prefix, revision, &version, &ignored) != 0)
        return 0;
    version_infer_modes(&completed, UINT64_MAX, &version); /* any modes, if they are unknown */
    return version_equal(version.id, completed) ? revision : 0;
}

static void note_last_put(void *data, const struct raftkv_item *item) {
    uint64_t *revision = data;

    if (item->lease == 0)
        *revision = MAX(*revision, item->modify_revision);
}

/* Searches the history for a revision at which the keys were the last completely rolled-out
 * version. Returns that revision, or 0.
 *
 * The search walks back through the puts, and tests the revision just before each one. It cannot
 * see deletes, so it fails if the first change after the wanted version was a delete. */
static uint64_t search_before_puts(const struct fleet *fleet, const struct rollout *stopped) {
    uint64_t revision = 0;

    for (int step = 0; step < STEPS_BACK_MAX; step++) {
        uint64_t last_put = 0;
        struct prefix_scan scan = {stopped->prefix, revision, note_last_put, &last_put};
        struct failure ignored;

        if (scan_prefix(fleet->invocation, scan, &ignored) != 0 || last_put == 0)
            return 0;
        /* If `revision` has been compacted, scan_prefix() reads the latest keys instead. A key that
         * is newer than `revision` reveals that, and ends the search. */
        if (step > 0 && last_put > revision)
            return 0;
        revision = last_put - 1;
        if (if_completed_at(fleet, stopped, revision) > 0)
            return revision;
    }
    return 0;
}

/* Returns a revision at which the keys match the last completely rolled-out version, or 0. It first
 * tests the undo revisions of pushes: `printed`, and those in the push records. It tests the
 * revision in the machines' reports last, because that revision may be weeks old and already
 * compacted. */
static uint64_t find_completed_revision(const struct fleet *fleet, const struct rollout *stopped,
                                        uint64_t printed) {
    uint64_t revision = if_completed_at(fleet, stopped, printed);

    ROLLOUT_EACH (rollout, fleet) {
        revision = revision ?: if_completed_at(fleet, stopped, rollout->push.undo);
    }
    /* Do not search further back if the pushed prefix is wider than the stopped rollout's, such as
     * "a/" for a rollout of "a/b/". Reverting all of "a/" to an old revision would also undo the
     * pushes for other services. */
    if (revision > 0 || !starts_with(fleet->prefix, stopped->prefix))
        return revision;
    return search_before_puts(fleet, stopped)
               ?: if_completed_at(fleet, stopped, rollout_completed(stopped)->revision);
}

/* After a rollout has stopped, finds a revision to revert to: one that holds the last version that
 * was rolled out completely. Returns 0 if no rollout is stopped, or if no such revision is found.
 *
 * If push has already printed a revision for undoing its changes, pass it as `printed`, and it is
 * tried first. Otherwise pass 0. */
static uint64_t find_way_back(const struct fleet *fleet, uint64_t printed) {
    ROLLOUT_EACH (rollout, fleet) {
        struct version_id completed = rollout_completed(rollout)->held;
        uint64_t revision;

        if (!rollout_stop(rollout) || !*completed.text ||
            version_equal(completed, rollout->version.id))
            continue;
        revision = find_completed_revision(fleet, rollout, printed);
        if (revision == 0)
            warning("No revision was found that has version %s, the last one that the machines "
                    "have completed. To go back to it, push its files instead of reverting.",
                    version_name(completed).text);
        return revision;
    }
    return 0;
}

uint64_t rollout_undo_revision(struct invocation *invocation, const char *prefix) {
    _cleanup_(fleet_deinit) struct fleet fleet = {
        .invocation = invocation, .prefix = prefix, .only_trials = true};

    if (fleet_read(&fleet) == 0)
        return find_way_back(&fleet, 0);
    /* Ignore the error, because a user may push without permission to read the reports. */
    discard_failure(&invocation->failure);
    return 0;
}

static void advise_revert(const struct fleet *fleet, uint64_t printed) {
    _cleanup_free_ char *selection = selection_words(fleet->invocation->arguments);
    uint64_t revision = find_way_back(fleet, printed);
    _cleanup_free_ char *command = revert_suggest(selection, revision);

    if (revision > 0 && revision != printed)
        notice("To go back to the completed version: %s", command);
}

/* ---- push ---- */

/* Stores the pushing user and host in `record`. Without access control the cluster knows no user,
 * so the record names the local account. */
static void describe_pusher(struct invocation *invocation, struct push_record *record) {
    Raftkv__V1__WhoAmIRequest body = RAFTKV__V1__WHO_AM_IREQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    const struct passwd *account = getpwuid(geteuid());
    const char *user = account ? account->pw_name : "unknown";
    struct failure ignored;

    if (transport_call_checked(invocation->transport, REQUEST_OF(WHO_AM_I, who_am_i, &body),
                               &response, &ignored) == 0 &&
        *response->who_am_i->user)
        user = response->who_am_i->user;
    snprintf(record->user, sizeof record->user, "%s", user);
    gethostname(record->host, sizeof record->host - 1);
}

/* Records in the cluster who has pushed which version, for "raftkvctl rollout". Errors are ignored,
 * because the push itself has succeeded, and the user may lack permission to write this record. */
static void record_push(struct invocation *invocation, const char *prefix,
                        struct push_revisions push) {
    struct push_record record = {
        .time = (uint64_t)time(NULL), .revision = push.written, .undo = push.undo};
    _cleanup_free_ char *key = rollout_key(prefix, ROLLOUT_PUSH), *value = NULL;
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    struct rollout_version version;
    struct failure ignored;

    if (scan_version(invocation, prefix, push.written, &version, &ignored) != 0)
        return;
    record.version = version.id;
    describe_pusher(invocation, &record);
    value = push_record_encode(&record);
    put.key = bytes_field_of(key);
    put.value = bytes_field_of(value);
    (void)transport_call_checked(invocation->transport, REQUEST_OF(PUT, put, &put), NULL, &ignored);
}

static bool is_overdue(const struct fleet *fleet, uint64_t start) {
    const struct arguments *arguments = fleet->invocation->arguments;

    return arguments->given[OPTION_TIMEOUT] && transport_now() - start >= arguments->timeout_ms;
}

static int read_despite_outage(struct fleet *fleet, uint64_t start) {
    struct command_failure *failure = &fleet->invocation->failure;

    for (bool is_first = true;; is_first = false) {
        int status = fleet_read(fleet);

        if (status == 0 || !(failure->unreachable || is_outage((int)failure->code)) ||
            is_overdue(fleet, start))
            return status;
        if (is_first)
            notice("waiting: The keys are pushed, but the reports cannot be read: %s",
                   failure->message);
        discard_failure(failure);
        poll(NULL, 0, POLL_MAX_MS);
    }
}

/* Returns what "push --wait" is waiting for (malloc'd): the machine that is updating, or else the
 * first that has not begun. */
static char *describe_awaited(const struct fleet *fleet) {
    const char *waiting = NULL;

    ROLLOUT_EACH (rollout, fleet) {
        for (size_t i = 0; i < rollout->machine_count; i++) {
            const struct rollout_entry *machine = &rollout->machines[i];

            if (machine->state == MACHINE_UPDATING)
                return xasprintf("%s is updating", machine->report.host);
            if (machine->state == MACHINE_WAITING && !waiting)
                waiting = machine->report.host;
        }
    }
    return waiting ? xasprintf("%s has not begun", waiting)
                   : xstrdup("a machine has yet to report again");
}

struct waiting {
    uint64_t told_at, asked_at;
    char *line; /* the last line of progress */
    bool is_full;
};

static void waiting_deinit(struct waiting *waiting) {
    free(waiting->line);
}

static void show_waiting(const struct fleet *fleet, struct waiting *waiting, uint64_t now) {
    _cleanup_free_ char *awaited = describe_awaited(fleet);
    _cleanup_free_ char *phase = xasprintf("rolling out; %s", awaited);
    _cleanup_free_ char *line = xasprintf("%zu of %zu machines are current. Now %s.",
                                          fleet->current, fleet->running, awaited);

    progress_count(phase, fleet->current, fleet->running, "machines");
    if (!progress_is_enabled() && strcmp(line, waiting->line ?: "") != 0 &&
        now - waiting->told_at >= PROGRESS_LINE_MS) {
        notice("waiting: %s", line);
        free(waiting->line);
        waiting->line = TAKE(line);
        waiting->told_at = now;
    }
    if (!waiting->is_full && now - waiting->asked_at >= STATUS_MS) {
        waiting->is_full = report_full_cluster(fleet->invocation);
        waiting->asked_at = transport_now();
    }
}

/* Implements "push --wait". It polls the machines' reports instead of watching them, because a
 * rollout to many machines would cause too many watch events. */
static int wait_for_machines(struct fleet *fleet, uint64_t undo_revision) {
    uint64_t start = transport_now(), return_by = 0;
    _cleanup_(waiting_deinit) struct waiting waiting = {.told_at = start, .asked_at = start};
    size_t most_running = 0;

    for (;;) {
        size_t were_running = fleet->running;
        int status = read_despite_outage(fleet, start);
        uint64_t now = transport_now();
        bool is_late = is_overdue(fleet, start), may_return;

        if (status != 0)
            return status;
        if (fleet->running < were_running)
            return_by = now + RETURN_MS;
        most_running = MAX(most_running, fleet->running);
        may_return = fleet->running < most_running && now < return_by && !is_late;
        if ((fleet->pending == 0 && !may_return) || fleet->is_stopped || fleet->is_superseded)
            break;
        if (is_late) {
            show(fleet);
            if (!waiting.is_full)
                report_full_cluster(fleet->invocation);
            return fail_code(fleet->invocation, ERROR_TIMEOUT,
                             "%zu of %zu machines are current after --timeout=. The rollout "
                             "continues.",
                             fleet->current, fleet->running);
        }
        show_waiting(fleet, &waiting, now);
        poll(NULL, 0, (int)MIN(POLL_MIN_MS + (now - start) / 10, POLL_MAX_MS));
    }
    show(fleet);
    advise_revert(fleet, undo_revision);
    return judge(fleet);
}

int rollout_before_push(struct invocation *invocation, const char *prefix) {
    _cleanup_(fleet_deinit) struct fleet fleet = {.invocation = invocation, .prefix = prefix};

    return invocation->arguments->wait ? fleet_read(&fleet) : 0;
}

int rollout_after_push(struct invocation *invocation, const char *prefix,
                       struct push_revisions push) {
    _cleanup_(fleet_deinit) struct fleet fleet = {.invocation = invocation,
                                                  .prefix = prefix,
                                                  .revision = push.written,
                                                  .changed_after = push.changed_after};

    fflush(invocation->output.file);
    if (push.changed_after > 0 && !rollout_is_own_prefix(prefix))
        record_push(invocation, prefix, push);
    return invocation->arguments->wait ? wait_for_machines(&fleet, push.undo) : 0;
}
