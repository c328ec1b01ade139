/* Guesses what was meant by a command that does not exist: one of etcdctl's
 * (docs/reference/etcd-api.md#from-etcdctl-to-raftkvctl), or a typo. */
#include <errno.h>
#include <stdcountof.h>
#include <string.h>
#include <sys/param.h>

#include "base/memory.h"
#include "base/spelling.h"
#include "raftkvctl/core/options.h"
#include "raftkvctl/output/notice.h"

#define USE(command) "Use \"raftkvctl " command "\""

/* Advice for the commands of etcdctl. The first matching row is used. If raftkvctl has a command of
 * the same name, each of its rows must name an action. */
static const struct translation {
    const char *command;
    const char *action; /* NULL: any */
    const char *advice;
} translations[] = {
    {"alarm", "disarm",
     "Alarms clear by themselves, or for differing data with \"raftkvctl verify\""},
    {"alarm", NULL, USE("status") ", which shows the alarms"},
    {"compaction", NULL, USE("compact")},
    {"defrag", NULL, "raftkv needs no defragmentation: it reuses the space of deleted keys"},
    {"del", NULL, USE("delete")},
    {"endpoint", "hashkv", USE("verify")},
    {"endpoint", "health", USE("health")},
    {"endpoint", "status", USE("status")},
    {"endpoint", NULL, USE("status") ", \"health\" or \"verify\""},
    {"lease", "keep-alive", USE("lease renew") ", which renews once"},
    {"lease", "timetolive", USE("lease show")},
    {"ls", NULL, USE("list")},
    {"make-mirror", NULL, "To copy keys once, use \"raftkvctl import\""},
    {"member", "promote", USE("member add")},
    {"member", "update", "Restart the node with its new address; the member list follows"},
    {"move-leader", NULL, USE("transfer-leadership")},
    {"rm", NULL, USE("delete")},
    {"role", "add", USE("role set")},
    {"role", "delete", USE("role remove")},
    {"role", "get", USE("role list")},
    {"role", "grant-permission", USE("role set") " with all permissions of the role"},
    {"role", "revoke-permission", USE("role set") " with the remaining permissions"},
    {"set", NULL, USE("put")},
    {"snapshot", "restore", USE("init --restore=FILE")},
    {"snapshot", "save", USE("backup FILE") "; \"snapshot\" only compacts the log"},
    {"snapshot", "status", USE("check FILE")},
    {"user", "add", USE("user set") ", then \"user password\""},
    {"user", "delete", USE("user remove")},
    {"user", "get", USE("user list")},
    {"user", "grant-role", USE("user set") " with all roles of the user"},
    {"user", "passwd", USE("user password")},
    {"user", "revoke-role", USE("user set") " with the remaining roles"},
    {"version", NULL, USE("--version")},
};

bool etcdctl_name_report(const char *command, const char *action) {
    for (size_t i = 0; i < countof(translations); i++) {
        const struct translation *row = &translations[i];

        if (strcmp(row->command, command) != 0 ||
            (row->action && (!action || strcmp(row->action, action) != 0)))
            continue;
        fprintf(stderr, "raftkvctl: Unknown command \"%s%s%s\": it is an etcdctl command. %s.\n",
                command, row->action ? " " : "", row->action ?: "", row->advice);
        return true;
    }
    return false;
}

/* Returns advice for a task that has no command of this name, or NULL. A guess by spelling could
 * suggest a command that does the opposite. */
static const char *advice_for_task(const char *name) {
    static const char *const tasks[][2] = {
        {"export", USE("list --output=json") " or \"backup FILE\""},
        {"restore", USE("revert") " for keys, or \"init --restore=FILE\" for a cluster"},
        {"unlock",
         "A lock is released when its command exits, or when its key below locks/ is deleted"},
    };

    for (size_t i = 0; i < countof(tasks); i++)
        if (strcmp(tasks[i][0], name) == 0)
            return tasks[i][1];
    return NULL;
}

/* The number of typos; an abbreviation counts as one. SIZE_MAX: the two are not similar. */
static size_t dissimilarity(const char *typed, const char *name) {
    enum { LONG_NAME_MIN = 7, PREFIX_MIN = 3 };
    struct spelling_match match;

    if (strchr(name, ' ') || !spelling_compare(typed, name, &match))
        return SIZE_MAX;
    if (spelling_is_transposition(typed, name))
        return 1;
    if (match.is_prefix && match.shorter >= PREFIX_MIN)
        return match.distance == 0 ? 0 : 1;
    /* Allow two typos only in a long name whose first letter is right. Otherwise they usually make
     * a different word. */
    if (match.distance == 2 && match.shorter >= LONG_NAME_MIN && typed[0] == name[0])
        return 2;
    return match.distance <= 1 && match.distance < match.shorter ? match.distance : SIZE_MAX;
}

/* Returns a space and a question that names the most similar commands, or "" (malloc'd). */
static char *suggest_commands(const struct command *commands, const char *typed) {
    _cleanup_free_ char *names = NULL;
    size_t least = SIZE_MAX;

    for (const struct command *c = commands; c->name; c++)
        least = MIN(least, dissimilarity(typed, c->name));
    if (least == SIZE_MAX)
        return xstrdup("");
    for (const struct command *c = commands; c->name; c++) {
        _cleanup_free_ char *start = NULL;

        if (dissimilarity(typed, c->name) != least)
            continue;
        start = names;
        names = xasprintf("%s%s\"%s\"", start ? start : "", start ? " or " : "", c->name);
    }
    return xasprintf(" Did you mean %s?", names);
}

int command_report_unknown(const struct command *commands, const char *name, const char *action) {
    _cleanup_free_ char *suggestion = suggest_commands(commands, name);
    const char *advice = advice_for_task(name);

    if (advice)
        notice("Unknown command \"%s\". %s.", name, advice);
    else if (!etcdctl_name_report(name, action))
        notice("Unknown command \"%s\".%s See \"raftkvctl help\".", name, suggestion);
    return -EINVAL;
}

/* The unknown word is not repeated, because it may be a secret. */
int command_report_actions(const struct command *command) {
    fprintf(stderr, "raftkvctl: %s takes", command->name);
    ACTION_EACH (action, command) {
        const char *separator = command_action(action + 1) ? "," : " or";

        fprintf(stderr, "%s %s", action == command + 1 ? "" : separator, command_action(action));
    }
    fprintf(stderr, ". See \"raftkvctl help %s\".\n", command->name);
    return -EINVAL;
}
