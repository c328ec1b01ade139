#include "advice.h"

#include <string.h>

#include "base/message_ids.h"
#include "excuses.h"
#include "node/parts.h"
#include "service/cluster/cluster.h"
#include "service/core/core.h"

enum {
    BAD_DISK = EXCUSE_DAMAGE | EXCUSE_IMAGE,
    TWO_SIDES = EXCUSE_IMAGE | EXCUSE_SECOND_NODE,
    ANY_EXCUSE = BAD_DISK | TWO_SIDES,
};

/* The excuses for each alarm. A node may raise the alarm only if one of them applies. 0 means that
 * the alarm needs no excuse. */
static const unsigned of_alarms[ALARM_COUNT] = {
    [ALARM_DATA_DIFFERS] = EXCUSE_DAMAGE, [ALARM_FILE_DAMAGED] = EXCUSE_DAMAGE,
    [ALARM_REPAIR_BLOCKED] = BAD_DISK,    [ALARM_REPAIRING] = BAD_DISK,
    [ALARM_REPAIRED] = BAD_DISK,          [ALARM_WRITES_LOST] = BAD_DISK,
    [ALARM_OTHER_CLUSTER] = TWO_SIDES,
};

/* The excuses that a journal message needs if it contains `part`. A part is a message id, or words
 * that also match messages that are added later. */
static const struct {
    const char *part;
    unsigned excuses;
} of_texts[] = {
    {MESSAGE_DATA_DIFFERS, EXCUSE_DAMAGE},
    {MESSAGE_FILE_DAMAGED, EXCUSE_DAMAGE},
    {MESSAGE_REPAIR_NEEDED, BAD_DISK},
    {MESSAGE_REPAIR_WAITS, BAD_DISK},
    {MESSAGE_MEMBER_REPLACED, BAD_DISK},
    {MESSAGE_LOGS_DIVERGED, BAD_DISK},
    {MESSAGE_ROLLBACK_WAITS, BAD_DISK},
    /* A delayed rejection looks like hazard L41 of docs/internals/libraries.md. */
    {MESSAGE_ROLLBACK_ACCEPTED, BAD_DISK | EXCUSE_STRAY},
    {MESSAGE_NODE_IS_COPY, ANY_EXCUSE},
    {MESSAGE_SECOND_CLUSTER, TWO_SIDES},
    {MESSAGE_OTHER_CLUSTER, TWO_SIDES},
    {"--recover", ANY_EXCUSE},
    {"raftkvctl recover", ANY_EXCUSE},
    {"--salvage", ANY_EXCUSE},
    {"To give up", ANY_EXCUSE},
    {"stop all", ANY_EXCUSE},
    {"disk image", ANY_EXCUSE},
    {"outdated", ANY_EXCUSE},
};

static unsigned given;
static journal_sink other_reader;

void advice_excuse(unsigned excuses) {
    given |= excuses;
}

void advice_withdraw(unsigned excuses) {
    given &= ~excuses;
}

static bool is_excused(unsigned excuses) {
    for (unsigned i = 1; i <= MACHINES_MAX; i++)
        if (machines[i].damaged ||
            (machines[i].disk && disk_figures(machines[i].disk)->failures > 0))
            given |= EXCUSE_DAMAGE;
    if ((given & excuses) == EXCUSE_STRAY)
        excuses_note(FIGURE_EXCUSED_STRAY);
    return given & excuses;
}

static bool is_justified(const char *text) {
    for (size_t i = 0; i < sizeof of_texts / sizeof *of_texts; i++)
        if (strstr(text, of_texts[i].part) && !is_excused(of_texts[i].excuses))
            return false;
    return true;
}

/* Whether a crashed machine's node is still running. Such a node runs until it can be closed, but
 * on a real machine its journal messages would never be written. */
static bool is_from_crashed_machine(void) {
    for (unsigned i = 1; i <= MACHINES_MAX; i++)
        if (machines[i].ghost)
            return true;
    return false;
}

static void check_message(void *data, int priority, const char *message, const char *const *fields,
                          size_t count) {
    (void)data;
    remark("journal <%d> %s", priority, message);
    if (is_from_crashed_machine())
        return;
    must(is_justified(message), "false advice: %s", message);
    for (size_t i = 0; i < count; i++)
        must(is_justified(fields[i]), "a false report: %s", message);
    if (other_reader)
        other_reader(NULL, priority, message, fields, count);
}

void advice_share_journal(journal_sink reader) {
    other_reader = reader;
}

void advice_watch_journal(void) {
    journal_set_sink(check_message, NULL, "console");
}

void advice_check_alarms(const struct machine *machine) {
    for (enum alarm alarm = 0; alarm < ALARM_COUNT; alarm++) {
        const char *message = machine->node->service->cluster->alarms[alarm];

        must(!message || of_alarms[alarm] == 0 || is_excused(of_alarms[alarm]),
             "%s raises the false alarm %s: %s", machine->name, alarm_name(alarm), message);
    }
}
