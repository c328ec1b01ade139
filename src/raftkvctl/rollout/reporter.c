/*
 * A machine's report must be up to date while its pull runs, and must disappear when the pull ends.
 * The reporter therefore attaches the report's key to the lease of a session:
 *
 * 1. It reads the key, which tests the permission without a write. If a killed pull has left the
 *    key behind, the reporter revokes that pull's lease. Otherwise the dead pull would stay in the
 *    queue for the rollout's lock.
 * 2. It starts a session.
 * 3. It writes the report after each change. Only one write is in flight at a time, so that an
 *    older report cannot overwrite a newer one.
 *
 * When the session ends, the reporter starts again at step 1.
 */
#include "raftkvctl/rollout/reporter.h"

#include <systemd/sd-id128.h>
#include <unistd.h>

#include "library/internal.h"
#include "raftkvctl/output/notice.h"
#include "raftkvctl/output/text.h"
#include "raftkvctl/process/command.h"

enum { OUTAGE_RETRY_MS = 1000 };

static struct version_id id_of_machine(const struct rollout_report *report, sd_id128_t id) {
    _cleanup_free_ char *place = xasprintf("%s:%s", report->host, report->directory);
    struct version_builder builder = {0};

    version_add(&builder, &(struct raftkv_item){.key = raftkv_text(place),
                                                .value = raftkv_bytes(&id, sizeof id)});
    return version_finish(&builder).id;
}

static char *key_of_machine(const char *prefix, const char *folder, struct version_id id) {
    _cleanup_free_ char *name = xasprintf("%s%s", folder, id.text);

    return rollout_key(prefix, name);
}

/* Names the report and its keys after this machine. Returns whether that has changed them. */
static bool take_host_name(struct reporter *reporter) {
    struct rollout_report *report = &reporter->report;
    sd_id128_t machine = SD_ID128_NULL;
    char host[sizeof report->host] = "", escaped[sizeof report->host];

    gethostname(host, sizeof host - 1);
    escape_line(escaped, sizeof escaped, host);
    if (reporter->running_key && strcmp(escaped, report->host) == 0)
        return false;
    strcpy(report->host, escaped);
    free(reporter->running_key);
    free(reporter->last_key);
    /* The report is stored under two keys. The name of the key in running/ is derived from the
     * machine ID too, because two running machines may share a host name. The name of the permanent
     * copy in last/ leaves that ID out, so that a reinstalled machine, which has a new ID, is not
     * listed twice. */
    (void)sd_id128_get_machine(&machine);
    report->id = id_of_machine(report, machine);
    reporter->running_key = key_of_machine(reporter->prefix, ROLLOUT_RUNNING, report->id);
    reporter->last_key =
        key_of_machine(reporter->prefix, ROLLOUT_LAST, id_of_machine(report, SD_ID128_NULL));
    return true;
}

void reporter_init(struct reporter *reporter, const char *prefix, const char *directory,
                   uint32_t ttl_ms) {
    reporter->prefix = prefix;
    reporter->ttl_ms = ttl_ms;
    escape_line(reporter->report.directory, sizeof reporter->report.directory, directory);
    take_host_name(reporter);
}

static void end_session(struct reporter *reporter) {
    reporter->call = raftkv_pending_cancel(reporter->call);
    reporter->session = raftkv_session_free(reporter->session);
    free(TAKE(reporter->sent));
}

void reporter_set_client(struct reporter *reporter, struct raftkv_client *client) {
    end_session(reporter);
    reporter->client = rollout_is_own_prefix(reporter->prefix) ? NULL : client;
}

void reporter_deinit(struct reporter *reporter) {
    end_session(reporter);
    free(reporter->running_key);
    free(reporter->last_key);
    free(reporter->obstacle);
}

/* ---- failures ---- */

static char *describe_obstacle(const struct reporter *reporter,
                               const struct raftkv_failure *failure) {
    if (failure->code != RAFTKV_ERROR_PERMISSION_DENIED)
        return xasprintf("This machine cannot report to the cluster: %s", failure->message);
    return xasprintf("This machine may not report to the cluster. To allow that, add "
                     "read-write:" ROLLOUT_ROOT
                     "%s to its role. \"raftkvctl role set\" replaces all "
                     "permissions, so repeat the present ones.",
                     reporter->prefix);
}

/* Schedules another attempt to write the report. If the cluster refuses the report, logs that the
 * first time. An outage is not logged here, because pull already logs that it cannot read its
 * keys. */
static void retry_later(struct reporter *reporter, const struct raftkv_failure *failure) {
    bool is_refusal =
        failure->code == RAFTKV_ERROR_PERMISSION_DENIED || failure->code == RAFTKV_ERROR_NO_SPACE ||
        failure->code == RAFTKV_ERROR_TOO_LARGE || failure->code == RAFTKV_ERROR_INVALID_ARGUMENT;

    reporter->retry_ms = is_refusal ? job_retry_delay(reporter->retry_ms) : OUTAGE_RETRY_MS;
    reporter->retry_at = loop_now() + reporter->retry_ms;
    free(TAKE(reporter->sent));
    if (!is_refusal || reporter->obstacle)
        return;
    reporter->obstacle = describe_obstacle(reporter, failure);
    service_log(LOG_NOTICE, NULL, "%s", reporter->obstacle);
}

/* ---- the steps ---- */

static void ignore_answer(void *, const struct raftkv_answer *) {
}

static void take_own_key(void *data, const struct raftkv_answer *answer) {
    struct reporter *reporter = data;
    const struct raftkv_failure *failure = raftkv_answer_failure(answer);
    const struct raftkv_item *item = failure ? NULL : raftkv_answer_item(answer, 0);

    reporter->call = NULL;
    if (failure && failure->code != RAFTKV_ERROR_NOT_FOUND) {
        retry_later(reporter, failure);
        return;
    }
    /* A pull starts before the network is up, and so before DHCP may have named the machine. */
    if (reporter->session_count == 0 && take_host_name(reporter))
        return;
    /* If an earlier pull on this machine has left its report behind, revoke its lease. Do so only
     * at the first session: two clones of a machine share the key, and would otherwise keep
     * revoking each other's leases. */
    if (item && item->lease != 0 && !reporter->has_ended_predecessor)
        raftkv_call_async(reporter->client, raftkv_revoke_lease(item->lease), ignore_answer, NULL);
    reporter->has_ended_predecessor = true;
    reporter->session = raftkv_session_new(reporter->client, reporter->ttl_ms, NULL, NULL);
    reporter->session_count++;
    /* Restoring the cluster from a backup may bring back an outdated report of this machine. End
     * the session in that case, so that the old report expires with the session's lease. */
    session_end_at_restore(reporter->session);
}

static void take_written(void *data, const struct raftkv_answer *answer) {
    struct reporter *reporter = data;

    reporter->call = NULL;
    if (raftkv_answer_failure(answer)) {
        retry_later(reporter, raftkv_answer_failure(answer));
        return;
    }
    reporter->retry_ms = 0;
    free(TAKE(reporter->obstacle));
}

static void write_if_changed(struct reporter *reporter) {
    _cleanup_free_ char *value = report_encode(&reporter->report);
    struct raftkv_request *transaction, *running;

    if (reporter->sent && strcmp(value, reporter->sent) == 0)
        return;
    running = raftkv_put(raftkv_text(reporter->running_key), raftkv_text(value));
    raftkv_request_set_lease(running, raftkv_session_lease(reporter->session));
    transaction = raftkv_transaction();
    raftkv_request_then(transaction, running);
    raftkv_request_then(transaction,
                        raftkv_put(raftkv_text(reporter->last_key), raftkv_text(value)));
    raftkv_request_set_session(transaction, reporter->session);
    reporter->call = raftkv_call_async(reporter->client, transaction, take_written, reporter);
    free(reporter->sent);
    reporter->sent = TAKE(value);
}

uint64_t reporter_advance(struct reporter *reporter) {
    if (reporter->session && raftkv_session_failure(reporter->session)) {
        retry_later(reporter, raftkv_session_failure(reporter->session));
        end_session(reporter);
    }
    if (!reporter->client || reporter->call)
        return LOOP_NEVER;
    if (loop_now() < reporter->retry_at)
        return reporter->retry_at;
    if (!reporter->session)
        reporter->call =
            raftkv_call_async(reporter->client, raftkv_get(raftkv_text(reporter->running_key)),
                              take_own_key, reporter);
    else if (raftkv_session_lease(reporter->session) != 0)
        write_if_changed(reporter);
    return LOOP_NEVER;
}

static bool is_idle(const void *data) {
    const struct reporter *reporter = data;

    return !reporter->call;
}

void reporter_flush(struct reporter *reporter) {
    do
        reporter_advance(reporter);
    while (reporter->session && reporter->call &&
           client_wait_until(reporter->client, is_idle, reporter, (int)reporter->ttl_ms) == 0);
}
