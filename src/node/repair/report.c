/* Reports a repair in the alarms, the journal and the metrics, and to the leader. */
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/message_ids.h"
#include "base/released_phrases.h"
#include "metrics/statistics.h"
#include "node/peers/peers.h"
#include "node/repair/repair.h"
#include "node/storage/storage.h"
#include "node/transfer/transfer.h"
#include "proto/reason.h"

enum { BLOCKED_AFTER_MS = 5000 }; /* longer than an election takes */

uint32_t repair_count(const struct node *node) {
    const struct last_repair *last = &node->repair->last;

    return repairs_recent(last->request.count, last->time, node->host->wall_clock(node->host));
}

bool repair_suspects_hardware(const struct repair *repair) {
    return strcmp(repair->last.request.cause, CAUSE_OUTDATED) != 0;
}

void repair_log(const struct node *node, int priority, const char *message_id, const char *format,
                ...) {
    struct journal_event event = JOURNAL_EVENT(message_id);
    char text[1024];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    journal_field(&event, "RAFTKV_PATH=%s", node->repair->path);
    journal_with(priority, event.fields, "%s", text);
}

/* Returns the percentage of the snapshot that has arrived. Without a snapshot, returns the
 * percentage of the leader's log that has arrived. */
static unsigned percent_received(const struct node *node) {
    const struct staging *staging = &node->transfers->staging;
    uint64_t done = staging->progress.bytes, total = staging->progress.total;
    struct member_view view;

    member_get_view(node->member, &view);
    if (staging->number == 0) {
        done = view.installing ? view.last_index : view.applied_index;
        total = view.leader_last_index;
    }
    return total == 0 ? 0 : (unsigned)MIN(100.0 * (double)done / (double)total, 99);
}

static char *describe_progress(const struct node *node, const char *cause) {
    struct member_view view;

    member_get_view(node->member, &view);
    return xasprintf("%s. Received %u%% of the data%s", cause, percent_received(node),
                     view.leader != 0 ? " from the leader." : ". Waiting for a leader.");
}

static enum alarm describe_wait(struct node *node, char **ret) {
    struct repair *repair = node->repair;
    struct repair_request *request = &node->identity.repair;
    const struct failure *answer = &repair->answer;
    bool is_late = node_now(node) >= repair->found_at + BLOCKED_AFTER_MS;
    bool is_blocked = is_late && answer->code != ERROR_OK && answer->code != ERROR_BUSY;

    repair_set_text(request->obstacle,
                    is_late ? answer->message : "Asking the leader for a repair.");
    *ret = xasprintf("%s. %s", request->cause, request->obstacle);
    if (is_late && answer->code != ERROR_OK &&
        strcmp(answer->message, repair->logged.message) != 0) {
        repair->logged = *answer;
        repair_log(node, is_blocked ? LOG_ERR : LOG_NOTICE, MESSAGE_REPAIR_WAITS,
                   "The repair cannot begin. %s", answer->message);
    }
    return is_blocked ? ALARM_REPAIR_BLOCKED : ALARM_REPAIRING;
}

/* Returns the alarm to raise, and stores its message in *ret. Returns ALARM_COUNT if there is
 * nothing to report. */
static enum alarm describe(struct node *node, char **ret) {
    const struct repair *repair = node->repair;
    const char *cause = repair->last.request.cause;

    if (repair_is_pending(repair))
        return describe_wait(node, ret);
    if (node->peers->witnesses.blocker[0]) {
        *ret = witnesses_describe_wait(node->peers->witnesses.blocker);
        return ALARM_REPAIR_BLOCKED;
    }
    if (repair_is_receiving(repair) && node->storage->space.alarm) {
        *ret = xasprintf("%s. Waiting for disk space in %s.", cause, repair->path);
        return ALARM_REPAIR_BLOCKED;
    }
    if (repair_is_receiving(repair)) {
        *ret = describe_progress(node, cause);
        return ALARM_REPAIRING;
    }
    if (repair_count(node) == 0)
        return ALARM_COUNT;
    *ret = xasprintf("%sthe cause was: %s",
                     repair_suspects_hardware(repair) ? "check the hardware; " : "", cause);
    return ALARM_REPAIRED;
}

static Raftkv__V1__RepairReason reason_of(const struct repair_request *request) {
    return request->is_empty ? REPAIR_REASON(EMPTY_DIRECTORY) : REPAIR_REASON(DAMAGE);
}

/* Returns the reason for the repair, for the status. Checks the cases in the same order as
 * describe(). */
static Raftkv__V1__RepairReason find_reason(const struct node *node) {
    if (repair_is_pending(node->repair))
        return reason_of(&node->identity.repair);
    if (node->peers->witnesses.blocker[0])
        return REPAIR_REASON(LATER_WRITES);
    if (repair_is_receiving(node->repair))
        return reason_of(&node->repair->last.request);
    return REPAIR_REASON(NONE);
}

void repair_report(struct node *node) {
    static const enum alarm alarms[] = {ALARM_REPAIR_BLOCKED, ALARM_REPAIRING, ALARM_REPAIRED};
    const struct repair_request *request = &node->identity.repair;
    _cleanup_free_ char *message = NULL;
    enum alarm raised = describe(node, &message);

    node->repair->reason = find_reason(node);
    node->repair->has_alarm = raised != ALARM_COUNT;
    for (size_t i = 0; i < countof(alarms); i++)
        service_set_alarm(node->service, alarms[i], alarms[i] == raised ? message : NULL);
    /* Report the impairment only while the repair is under way. A member that is damaged again thus
     * gives up its turn. Otherwise two members could wait for each other. */
    member_set_impairment(node->member, IMPAIRMENT_REPAIRING,
                          request->stands_in || repair_is_receiving(node->repair));
}

void repair_add_statistics(const struct node *node, struct statistics *statistics) {
    enum damage damage = node->identity.repair.damage;
    unsigned percent = 0;

    if (repair_is_receiving(node->repair)) {
        damage = node->repair->last.request.damage;
        percent = percent_received(node);
    }
    statistics_add(statistics, STATISTIC_REPAIRS, NULL, repair_count(node));
    statistics_add(statistics, STATISTIC_REPAIR_PERCENT, "state",
                   damage == DAMAGE_STATE ? percent : 100);
    statistics_add(statistics, STATISTIC_REPAIR_PERCENT, "log",
                   damage == DAMAGE_MEMBER ? percent : 100);
}
