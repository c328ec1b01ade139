#include "client/core/option_rules.h"

#include <errno.h>
#include <string.h>

#include "base/memory.h"

#define LOGIN OPTION_USER, OPTION_PASSWORD_FILE
#define TLS_FILES OPTION_CACERT, OPTION_CERT, OPTION_KEY
#define CONNECTION OPTIONS_ROUTE, LOGIN, TLS_FILES
#define SIGNING OPTION_AUTHORITY, OPTION_DAYS
#define SAVING OPTION_DIRECTORY, OPTION_FORCE

enum verdict { REFUSE, WARN };

/* `options` cannot be honoured together with the option `with`. */
static const struct conflict {
    const enum option_id *options;
    enum option_id with;
    enum verdict verdict;
} conflicts[] = {
    {OPTIONS(OPTION_IF_REVISION, OPTION_IF_VALUE), OPTION_IF_ABSENT, REFUSE},
    {OPTIONS(OPTION_IF_VALUE), OPTION_IF_REVISION, REFUSE},
    {OPTIONS(OPTION_LIMIT, OPTION_KEYS_ONLY), OPTION_COUNT_KEYS, REFUSE},
    {OPTIONS(OPTION_REVERSE), OPTION_COUNT_KEYS, WARN},
    {OPTIONS(OPTION_RAW), OPTION_PREFIX, REFUSE},
    {OPTIONS(OPTION_RAW), OPTION_OUTPUT, WARN},
    {OPTIONS(OPTION_STALE), OPTION_PENDING, REFUSE},
    {OPTIONS(OPTION_STALE), OPTION_REQUIRE_LEADER, REFUSE},
    {OPTIONS(OPTION_STALE), OPTION_KEEP, REFUSE},
    {OPTIONS(OPTION_TTL), OPTION_SHOW, WARN},
    {OPTIONS(OPTION_TTL), OPTION_FOLLOW, WARN},
    {OPTIONS(SIGNING), OPTION_FOLLOW, REFUSE},
    {OPTIONS(OPTION_SHOW, OPTION_FOLLOW), OPTION_NONBLOCK, REFUSE},
    {OPTIONS(OPTION_SHOW, OPTION_FOLLOW, OPTION_NONBLOCK), OPTION_RETRY, REFUSE},
    {OPTIONS(OPTION_SHOW, OPTION_FOLLOW), OPTION_FORWARD_RELOAD, REFUSE},
    {OPTIONS(OPTION_FROM_REVISION), OPTION_INITIAL, REFUSE},
    {OPTIONS(OPTION_PREVIOUS), OPTION_BATCH, REFUSE},
    {OPTIONS(OPTION_TTL), OPTION_GUARD, REFUSE},
    {OPTIONS(OPTION_PASSWORD_FILE, OPTION_CONFIG, TLS_FILES), OPTION_BUS, WARN},
};

/* Options that a command, or one of its actions, does not use. */
/* NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): a row reads in this order */
static const struct unused {
    const char *command;
    const char *action; /* NULL: any */
    /* ALL_BUT: the command's other options, so that no action ignores one that is added later. */
    enum { THESE, ALL_BUT } which;
    const enum option_id *options;
    enum verdict verdict;
} unused[] = {
    {"user", "set", ALL_BUT, OPTIONS(OPTION_ACCOUNT), REFUSE},
    {"user", "password", ALL_BUT, OPTIONS(OPTION_FILE), REFUSE},
    {"user", "token", ALL_BUT, NULL, REFUSE},
    {"user", "remove", ALL_BUT, NULL, WARN},
    {"user", "list", ALL_BUT, NULL, WARN},
    {"member", "add", ALL_BUT, OPTIONS(OPTION_NONVOTER, OPTION_EXPECTED_INDEX), REFUSE},
    {"member", "remove", ALL_BUT, OPTIONS(OPTION_FORCE, OPTION_EXPECTED_INDEX), REFUSE},
    {"member", "list", ALL_BUT, OPTIONS(OPTION_STALE, OPTION_PENDING), REFUSE},
    {"init", NULL, THESE, OPTIONS(OPTION_ENDPOINTS, OPTION_BUS, OPTION_NODE, LOGIN, OPTION_CONFIG),
     REFUSE},
    {"join", NULL, THESE, OPTIONS(OPTION_ENDPOINTS, OPTION_BUS, OPTION_NODE, LOGIN, OPTION_CONFIG),
     REFUSE},
    {"leave", NULL, THESE, OPTIONS(CONNECTION, OPTION_CONFIG), REFUSE},
    {"recover", NULL, THESE,
     OPTIONS(OPTION_ENDPOINTS, OPTION_BUS, OPTION_NODE, LOGIN, TLS_FILES, OPTION_CONFIG), REFUSE},
    {"init", NULL, THESE, OPTIONS(TLS_FILES), REFUSE},
    {"join", NULL, THESE, OPTIONS(TLS_FILES), REFUSE},
    {"certificate", NULL, THESE, OPTIONS(TLS_FILES), REFUSE},
    {"lock", NULL, THESE, OPTIONS(OPTION_OUTPUT), WARN},
    {"singleton", NULL, THESE, OPTIONS(OPTION_BUS, OPTION_NODE, OPTION_OUTPUT), REFUSE},
    {"archive", NULL, THESE, OPTIONS(OPTION_OUTPUT), WARN},
    {"backup-etcd", NULL, THESE, OPTIONS(OPTION_ENDPOINTS, OPTION_BUS, OPTION_NODE, OPTION_CONFIG),
     WARN},
    {"check", NULL, THESE, OPTIONS(CONNECTION, OPTION_CONFIG), WARN},
    {"certificate", "authority", ALL_BUT, OPTIONS(OPTION_DAYS, SAVING), REFUSE},
    {"certificate", "node", ALL_BUT, OPTIONS(OPTION_ADDRESS, SIGNING, SAVING), REFUSE},
    {"certificate", "user", ALL_BUT, OPTIONS(SIGNING, SAVING), REFUSE},
    {"certificate", "request", ALL_BUT, OPTIONS(OPTION_ADDRESS, OPTION_DIRECTORY), REFUSE},
    {"certificate", "sign", ALL_BUT, OPTIONS(SIGNING), REFUSE},
    {"certificate", "install", ALL_BUT, OPTIONS(SAVING), REFUSE},
    {"certificate", "renew", ALL_BUT, OPTIONS(SIGNING, OPTION_DIRECTORY, OPTION_FOLLOW), REFUSE},
    {"certificate", "revoke", ALL_BUT, OPTIONS(OPTION_AUTHORITY), REFUSE},
    {"certificate", "rotate", ALL_BUT,
     OPTIONS(OPTION_STOLEN, OPTION_FORCE, OPTION_YES, OPTION_NODE_NAME, OPTION_DIRECTORY), REFUSE},
    {"certificate", "rotate", THESE,
     OPTIONS(OPTION_ENDPOINTS, OPTION_BUS, OPTION_NODE, LOGIN, OPTION_CONFIG), REFUSE},
    {"certificate", "show", ALL_BUT, NULL, REFUSE},
    {"certificate", NULL, THESE, OPTIONS(LOGIN), WARN},
    {"certificate", "authority", THESE, OPTIONS(OPTIONS_ROUTE), WARN},
    {"certificate", "node", THESE, OPTIONS(OPTIONS_ROUTE), WARN},
    {"certificate", "user", THESE, OPTIONS(OPTIONS_ROUTE), WARN},
    {"certificate", "request", THESE, OPTIONS(OPTIONS_ROUTE), WARN},
    {"certificate", "sign", THESE, OPTIONS(OPTIONS_ROUTE), WARN},
    {"certificate", "install", THESE, OPTIONS(OPTIONS_ROUTE), WARN},
    {"certificate", "revoke", THESE, OPTIONS(OPTIONS_ROUTE), WARN},
    {"certificate", "show", THESE, OPTIONS(OPTIONS_ROUTE), WARN},
    {"certificate", "request", THESE, OPTIONS(OPTION_OUTPUT), WARN},
    {"certificate", "sign", THESE, OPTIONS(OPTION_OUTPUT), WARN},
};

static int report(FILE *errors, enum option_id id, enum verdict verdict, const char *context) {
    if (verdict == REFUSE) {
        fprintf(errors, "raftkvctl: --%s cannot be used with %s.\n", option_name(id), context);
        return -EINVAL;
    }
    fprintf(errors, "raftkvctl: warning: --%s has no effect with %s.\n", option_name(id), context);
    return 0;
}

/* --output=table only spells out the default. */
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

static bool is_unused(const struct unused *rule, enum option_id id) {
    bool listed = options_contain(rule->options, id);

    return rule->which == THESE ? listed : !listed && !option_is_global(id);
}

static int check_unused(const struct unused *rule, const struct arguments *arguments,
                        FILE *errors) {
    _cleanup_free_ char *context = NULL;

    if (strcmp(rule->command, arguments->command->name) != 0 ||
        (rule->action && strcmp(rule->action, arguments->positional[0]) != 0))
        return 0;
    context = xasprintf("\"%s%s%s\"", rule->command, rule->action ? " " : "",
                        rule->action ? rule->action : "");
    for (enum option_id id = 0; id < OPTION_COUNT; id++)
        if (is_given(arguments, id) && is_unused(rule, id) &&
            report(errors, id, rule->verdict, context) < 0)
            return -EINVAL;
    return 0;
}

int option_rules_check(const struct arguments *arguments, FILE *errors) {
    for (size_t i = 0; i < sizeof conflicts / sizeof *conflicts; i++)
        if (check_conflict(&conflicts[i], arguments, errors) < 0)
            return -EINVAL;
    for (size_t i = 0; i < sizeof unused / sizeof *unused; i++)
        if (check_unused(&unused[i], arguments, errors) < 0)
            return -EINVAL;
    if (arguments->given[OPTION_KILL_DESCENDANTS] &&
        arguments->command_at == arguments->positional_count)
        return report(errors, OPTION_KILL_DESCENDANTS, WARN, "no COMMAND to run");
    return 0;
}
