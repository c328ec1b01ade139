#include "raftkvctl/core/option_rules.h"

#include <errno.h>
#include <stdcountof.h>

#include "base/memory.h"

enum verdict { REFUSE, WARN };

/* In each row, none of the `options` can take effect if the option `with` is given too. */
static const struct conflict {
    const enum option_id *options;
    enum option_id with;
    enum verdict verdict;
} conflicts[] = {
    {OPTIONS(OPTION_IF_REVISION, OPTION_IF_VALUE), OPTION_IF_ABSENT, REFUSE},
    {OPTIONS(OPTION_IF_VALUE), OPTION_IF_REVISION, REFUSE},
    {OPTIONS(OPTION_KEY_TTL), OPTION_LEASE, REFUSE},
    {OPTIONS(OPTION_LIMIT, OPTION_KEYS_ONLY), OPTION_COUNT_KEYS, REFUSE},
    {OPTIONS(OPTION_REVERSE), OPTION_COUNT_KEYS, WARN},
    {OPTIONS(OPTION_RAW), OPTION_PREFIX, REFUSE},
    {OPTIONS(OPTION_RAW), OPTION_OUTPUT, WARN},
    {OPTIONS(OPTION_STALE), OPTION_PENDING, REFUSE},
    {OPTIONS(OPTION_STALE), OPTION_REQUIRE_LEADER, REFUSE},
    {OPTIONS(OPTION_STALE), OPTION_KEEP, REFUSE},
    {OPTIONS(OPTION_STALE), OPTION_ONE_AT_A_TIME, REFUSE},
    {OPTIONS(OPTION_TTL), OPTION_SHOW, WARN},
    {OPTIONS(OPTION_TTL), OPTION_FOLLOW, WARN},
    {OPTIONS(OPTION_AUTHORITY, OPTION_DAYS), OPTION_FOLLOW, REFUSE},
    {OPTIONS(OPTION_SHOW, OPTION_FOLLOW), OPTION_NONBLOCK, REFUSE},
    {OPTIONS(OPTION_SHOW, OPTION_FOLLOW, OPTION_NONBLOCK), OPTION_RETRY, REFUSE},
    {OPTIONS(OPTION_SHOW, OPTION_FOLLOW), OPTION_FORWARD_RELOAD, REFUSE},
    {OPTIONS(OPTION_FROM_REVISION), OPTION_INITIAL, REFUSE},
    {OPTIONS(OPTION_PREVIOUS), OPTION_BATCH, REFUSE},
    {OPTIONS(OPTION_TTL), OPTION_GUARD, REFUSE},
    {OPTIONS(OPTION_WAIT), OPTION_DRY_RUN, WARN},
    {OPTIONS(OPTION_FORGET), OPTION_RETRY_ROLLOUT, REFUSE},
    {OPTIONS(OPTION_CACERT, OPTION_CERT, OPTION_KEY), OPTION_PROXY_DIRECTORY, REFUSE},
    {OPTIONS(OPTIONS_INSTEAD_OF_CLUSTER), OPTION_CLUSTER, REFUSE},
    {OPTIONS(OPTION_SOURCE), OPTION_SOURCE_CLUSTER, REFUSE},
    {OPTIONS(OPTION_PASSWORD_FILE, OPTION_CONFIG, OPTION_CACERT, OPTION_CERT, OPTION_KEY),
     OPTION_BUS, WARN},
};

static int report(FILE *errors, enum option_id id, enum verdict verdict, const char *context) {
    if (verdict == REFUSE) {
        fprintf(errors, "raftkvctl: --%s cannot be used with %s.\n", option_name(id), context);
        return -EINVAL;
    }
    fprintf(errors, "raftkvctl: warning: --%s has no effect with %s.\n", option_name(id), context);
    return 0;
}

/* --output=table does not count as given, because it only spells out the default. */
static bool is_given(const struct arguments *arguments, enum option_id id) {
    return id == OPTION_OUTPUT ? arguments->json : arguments->given[id];
}

static int check_conflict(const struct conflict *rule, const struct arguments *arguments,
                          FILE *errors) {
    _cleanup_free_ char *context = NULL;

    if (!is_given(arguments, rule->with))
        return 0;
    context = xasprintf("--%s", option_name(rule->with));
    for (enum option_id id = 0; id < OPTION_COUNT; id++)
        if (is_given(arguments, id) && options_contain(rule->options, id) &&
            report(errors, id, rule->verdict, context) < 0)
            return -EINVAL;
    return 0;
}

static int check_unused(const struct arguments *arguments, enum verdict verdict, FILE *errors) {
    const struct command *command = arguments->command;
    _cleanup_free_ char *context = xasprintf("\"%s\"", command->name);

    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        bool is_ignored = options_contain(command->ignored, id);
        bool is_refused = !option_is_global(id) || options_contain(command->refused, id);

        if (!is_given(arguments, id) || options_contain(command->options, id))
            continue;
        if (verdict == WARN && is_ignored)
            report(errors, id, WARN, context);
        if (verdict == REFUSE && is_refused && !is_ignored)
            return report(errors, id, REFUSE, context);
    }
    return 0;
}

static int check_rules(const struct arguments *arguments, enum verdict verdict, FILE *errors) {
    for (size_t i = 0; i < countof(conflicts); i++)
        if (conflicts[i].verdict == verdict && check_conflict(&conflicts[i], arguments, errors) < 0)
            return -EINVAL;
    return check_unused(arguments, verdict, errors);
}

int option_rules_check(const struct arguments *arguments, FILE *errors) {
    if (check_rules(arguments, REFUSE, errors) < 0)
        return -EINVAL;
    check_rules(arguments, WARN, errors);
    if (arguments->given[OPTION_KILL_DESCENDANTS] &&
        arguments->command_at == arguments->positional_count)
        return report(errors, OPTION_KILL_DESCENDANTS, WARN, "no COMMAND to run");
    return 0;
}
