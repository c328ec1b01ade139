#include "client/core/option_rules.h"

#include <errno.h>
#include <string.h>

#include "base/memory.h"

#define BIT(name) OPTION_BIT(OPTION_##name)
#define LOGIN (BIT(USER) | BIT(PASSWORD_FILE))
#define CONNECTION (OPTIONS_ROUTE | LOGIN)
#define SIGNING (BIT(AUTHORITY) | BIT(DAYS))
#define SAVING (BIT(DIRECTORY) | BIT(FORCE))

enum verdict { REFUSE, WARN };

/* `options` cannot be honoured together with the option `with`. */
static const struct conflict {
    uint64_t options;
    enum option_id with;
    enum verdict verdict;
} conflicts[] = {
    {BIT(IF_REVISION) | BIT(IF_VALUE), OPTION_IF_ABSENT, REFUSE},
    {BIT(IF_VALUE), OPTION_IF_REVISION, REFUSE},
    {BIT(LIMIT) | BIT(KEYS_ONLY), OPTION_COUNT_KEYS, REFUSE},
    {BIT(REVERSE), OPTION_COUNT_KEYS, WARN},
    {BIT(RAW), OPTION_PREFIX, REFUSE},
    {BIT(RAW), OPTION_OUTPUT, WARN},
    {BIT(STALE), OPTION_PENDING, REFUSE},
    {BIT(STALE), OPTION_REQUIRE_LEADER, REFUSE},
    {BIT(STALE), OPTION_KEEP, REFUSE},
    {BIT(TTL), OPTION_SHOW, WARN},
    {BIT(TTL), OPTION_FOLLOW, WARN},
    {SIGNING, OPTION_FOLLOW, REFUSE},
    {BIT(SHOW) | BIT(FOLLOW), OPTION_NONBLOCK, REFUSE},
    {BIT(PASSWORD_FILE) | BIT(CONFIG), OPTION_BUS, WARN},
};

/* All options of the command but these, so that no action ignores an option that is added later. */
#define ALL_BUT(set) (~(OPTIONS_GLOBAL | (set)))

/* Options that a command, or one of its actions, does not use. */
static const struct unused {
    const char *command;
    const char *action; /* NULL: any */
    uint64_t options;
    enum verdict verdict;
} unused[] = {
    {"user", "set", ALL_BUT(BIT(ACCOUNT)), REFUSE},
    {"user", "password", ALL_BUT(BIT(FILE)), REFUSE},
    {"user", "token", ALL_BUT(0), REFUSE},
    {"user", "remove", ALL_BUT(0), WARN},
    {"user", "list", ALL_BUT(0), WARN},
    {"member", "add", ALL_BUT(BIT(NONVOTER) | BIT(EXPECTED_INDEX)), REFUSE},
    {"member", "remove", ALL_BUT(BIT(FORCE) | BIT(EXPECTED_INDEX)), REFUSE},
    {"member", "list", ALL_BUT(BIT(STALE) | BIT(PENDING)), REFUSE},
    {"init", NULL, (CONNECTION & ~BIT(TIMEOUT)) | BIT(CONFIG), REFUSE},
    {"join", NULL, (CONNECTION & ~BIT(TIMEOUT)) | BIT(CONFIG), REFUSE},
    {"lock", NULL, BIT(OUTPUT), WARN},
    {"backup-etcd", NULL, BIT(ENDPOINTS) | BIT(BUS) | BIT(NODE) | BIT(CONFIG), WARN},
    {"check", NULL, CONNECTION | BIT(CONFIG), WARN},
    {"certificate", "authority", ALL_BUT(BIT(DAYS) | SAVING), REFUSE},
    {"certificate", "node", ALL_BUT(BIT(ADDRESS) | SIGNING | SAVING), REFUSE},
    {"certificate", "user", ALL_BUT(SIGNING | SAVING), REFUSE},
    {"certificate", "request", ALL_BUT(BIT(ADDRESS) | BIT(DIRECTORY)), REFUSE},
    {"certificate", "sign", ALL_BUT(SIGNING), REFUSE},
    {"certificate", "install", ALL_BUT(SAVING), REFUSE},
    {"certificate", "renew", ALL_BUT(SIGNING | BIT(DIRECTORY) | BIT(FOLLOW)), REFUSE},
    {"certificate", "revoke", ALL_BUT(BIT(AUTHORITY)), REFUSE},
    {"certificate", "show", ALL_BUT(0), REFUSE},
    {"certificate", NULL, LOGIN, WARN},
    {"certificate", "authority", OPTIONS_ROUTE, WARN},
    {"certificate", "node", OPTIONS_ROUTE, WARN},
    {"certificate", "user", OPTIONS_ROUTE, WARN},
    {"certificate", "request", OPTIONS_ROUTE, WARN},
    {"certificate", "sign", OPTIONS_ROUTE, WARN},
    {"certificate", "install", OPTIONS_ROUTE, WARN},
    {"certificate", "revoke", OPTIONS_ROUTE, WARN},
    {"certificate", "show", OPTIONS_ROUTE, WARN},
    {"certificate", "request", BIT(OUTPUT), WARN},
    {"certificate", "sign", BIT(OUTPUT), WARN},
};

static int report(FILE *errors, uint64_t options, enum verdict verdict, const char *context) {
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        if (!(options & OPTION_BIT(id)))
            continue;
        if (verdict == REFUSE) {
            fprintf(errors, "raftkvctl: --%s cannot be used with %s.\n", option_name(id), context);
            return -EINVAL;
        }
        fprintf(errors, "raftkvctl: warning: --%s has no effect with %s.\n", option_name(id),
                context);
    }
    return 0;
}

static int check_conflict(const struct conflict *rule, uint64_t given, FILE *errors) {
    _cleanup_free_ char *context = NULL;

    if (!(given & OPTION_BIT(rule->with)))
        return 0;
    context = xasprintf("--%s", option_name(rule->with));
    return report(errors, given & rule->options, rule->verdict, context);
}

static int check_unused(const struct unused *rule, const struct arguments *arguments,
                        uint64_t given, FILE *errors) {
    _cleanup_free_ char *context = NULL;

    if (strcmp(rule->command, arguments->command->name) != 0 ||
        (rule->action && strcmp(rule->action, arguments->positional[0]) != 0))
        return 0;
    context = xasprintf("\"%s%s%s\"", rule->command, rule->action ? " " : "",
                        rule->action ? rule->action : "");
    return report(errors, given & rule->options, rule->verdict, context);
}

int option_rules_check(const struct arguments *arguments, FILE *errors) {
    /* --output=table only spells out the default. */
    uint64_t given = arguments->json ? arguments->given : arguments->given & ~BIT(OUTPUT);

    for (size_t i = 0; i < sizeof conflicts / sizeof *conflicts; i++)
        if (check_conflict(&conflicts[i], given, errors) < 0)
            return -EINVAL;
    for (size_t i = 0; i < sizeof unused / sizeof *unused; i++)
        if (check_unused(&unused[i], arguments, given, errors) < 0)
            return -EINVAL;
    if (arguments->command_at == arguments->positional_count)
        return report(errors, given & BIT(KILL_DESCENDANTS), WARN, "no COMMAND to run");
    return 0;
}
