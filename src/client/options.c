#include "client/options.h"

#include <errno.h>
#include <getopt.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/address.h"
#include "base/limits.h"
#include "base/memory.h"
#include "client/transport.h"

#define ENDPOINT_DEFAULT "127.0.0.1:4711"

enum { LOCK_TTL_DEFAULT_MS = 10 * 1000 };

static const struct {
    const char *name;
    const char *argument; /* NULL: it has none */
    const char *help;
} descriptions[OPTION_COUNT] = {
    [OPTION_ENDPOINTS] = {"endpoints", "HOST:PORT,...",
                          "Nodes to ask, in this order ($RAFTKV_ENDPOINTS, or " ENDPOINT_DEFAULT
                          ")"},
    [OPTION_BUS] = {"bus", "BUS", "Ask a local node over D-Bus: system, session or an address"},
    [OPTION_NODE] = {"node", "NAME", "The node to ask over D-Bus"},
    [OPTION_OUTPUT] = {"output", "FORMAT", "table (the default) or json; -o FORMAT is the same"},
    [OPTION_TIMEOUT] = {"timeout", "SECONDS",
                        "Give up after this time (20); 500ms, 2min and the like, too"},
    [OPTION_USER] = {"user", "NAME", "The user to be, with a password ($RAFTKV_USER)"},
    [OPTION_PASSWORD_FILE] = {"password-file", "PATH",
                              "The file that has it ($RAFTKV_PASSWORD_FILE, or it is asked for)"},
    [OPTION_HELP] = {"help", NULL, "Show this help"},
    [OPTION_VERSION] = {"version", NULL, "Show the version"},
    [OPTION_FILE] = {"file", "PATH", "Read it from this file"},
    [OPTION_RAW] = {"raw", NULL, "Print the value without a newline, and never escaped"},
    [OPTION_STALE] = {"stale", NULL, "Let the asked node answer from its own, perhaps old, state"},
    [OPTION_FROM] = {"from", "KEY", "Start at this key, or the first one after it"},
    [OPTION_LIMIT] = {"limit", "NUMBER", "Show at most this many"},
    [OPTION_KEYS_ONLY] = {"keys-only", NULL, "Leave the values out"},
    [OPTION_EXPECTED_INDEX] = {"expected-index", "INDEX",
                               "Refuse unless the configuration index (see members) is this one"},
    [OPTION_FORCE] = {"force", NULL, "Do it although it would be refused"},
    [OPTION_PENDING] = {"pending", NULL, "Show the nodes that ask to join instead"},
    [OPTION_NONVOTER] = {"nonvoter", NULL, "Add it as a non-voter"},
    [OPTION_IF_ABSENT] = {"if-absent", NULL, "Refuse unless there is no such key"},
    [OPTION_IF_REVISION] = {"if-revision", "REVISION",
                            "Refuse unless this write was the last one of the key"},
    [OPTION_IF_VALUE] = {"if-value", "VALUE", "Refuse unless the key has this value"},
    [OPTION_PREVIOUS] = {"previous", NULL, "Show what the key was before"},
    [OPTION_PREFIX] = {"prefix", "PREFIX", "All keys that begin with this"},
    [OPTION_TO] = {"to", "KEY", "End before this key"},
    [OPTION_REVERSE] = {"reverse", NULL, "Show the last keys first"},
    [OPTION_COUNT_KEYS] = {"count", NULL, "Only say how many there are"},
    [OPTION_MIN_REVISION] = {"min-revision", "REVISION",
                             "Wait until the state that answers has this write"},
    [OPTION_FROM_REVISION] = {"from-revision", "REVISION",
                              "Begin with the changes of this revision"},
    [OPTION_SKIP] = {"skip", "NUMBER", "Leave out so many keys from the beginning"},
    [OPTION_LEASE] = {"lease", "ID", "Delete the key when this lease ends"},
    [OPTION_TTL] = {"ttl", "SECONDS", "How long it is kept without a sign of life (10)"},
    [OPTION_VALUE] = {"value", "VALUE", "What others see of the candidate"},
    [OPTION_SHOW] = {"show", NULL, "Print the value of who is elected"},
    [OPTION_FOLLOW] = {"follow", NULL, "Print a line for who is elected, and for each new one"},
    [OPTION_ADDRESS] = {"address", "HOST,...", "Where the node is reached, besides localhost"},
    [OPTION_AUTHORITY] = {"authority", "DIR", "Where the authority is (/etc/raftkv/authority)"},
    [OPTION_DAYS] = {"days", "NUMBER", "How long it is valid (365; an authority: 3650)"},
    [OPTION_DIRECTORY] = {"directory", "DIR", "Where the files are, or go to"},
    [OPTION_ACCOUNT] = {"account", "ID", "The id of his account on the nodes, for D-Bus"},
};

static int wrong(const char *format, ...) __attribute__((format(printf, 1, 2)));

static int wrong(const char *format, ...) {
    va_list list;

    va_start(list, format);
    fputs("raftkvctl: ", stderr);
    vfprintf(stderr, format, list);
    fputc('\n', stderr);
    va_end(list);
    return -EINVAL;
}

const struct command *command_find(const struct command *commands, const char *name) {
    for (; commands->name; commands++)
        if (strcmp(commands->name, name) == 0)
            return commands;
    return NULL;
}

static int parse_number(const char *option, const char *text, uint64_t *ret) {
    char *end;
    unsigned long long number;

    errno = 0;
    number = strtoull(text, &end, 10);
    if (text[0] < '0' || text[0] > '9' || *end || errno || number == 0)
        return wrong("--%s takes a whole number from 1, not \"%s\".", option, text);
    *ret = number;
    return 0;
}

static int parse_account(const char *text, uint32_t *ret) {
    uint64_t number = 0;
    int r = parse_number("account", text, &number);

    if (r == 0 && number >= UINT32_MAX)
        return wrong("--account takes the id of an account, below %u, not \"%s\".", UINT32_MAX,
                     text);
    if (r == 0)
        *ret = (uint32_t)number;
    return r;
}

/* How many seconds the unit at the beginning of the text has; 0: it is none. systemd.time(7) */
static double take_unit(const char **text) {
    static const struct {
        const char *names[5];
        double seconds;
    } units[] = {
        {{"us", "usec"}, 1e-6},
        {{"ms", "msec"}, 1e-3},
        {{"s", "sec", "second", "seconds", ""}, 1},
        {{"m", "min", "minute", "minutes"}, 60},
        {{"h", "hr", "hour", "hours"}, 3600},
        {{"d", "day", "days"}, 24 * 3600},
    };
    size_t length = strspn(*text, "abcdefghijklmnopqrstuvwxyz");

    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        for (size_t j = 0; j < 5 && units[i].names[j]; j++)
            if (strlen(units[i].names[j]) == length &&
                strncmp(*text, units[i].names[j], length) == 0) {
                *text += length;
                return units[i].seconds;
            }
    return 0;
}

/* Seconds, or numbers with units, such as "1min 30s". Returns 0 when the text is neither. */
static double parse_seconds(const char *text) {
    double seconds = 0;

    do {
        char *end;
        double number, unit;

        text += strspn(text, " ");
        if (!strchr("0123456789.", *text) || !*text)
            return 0;
        number = strtod(text, &end);
        if (end == text)
            return 0;
        text = end + strspn(end, " ");
        unit = take_unit(&text);
        if (unit == 0)
            return 0;
        seconds += number * unit;
        text += strspn(text, " ");
    } while (*text);
    return seconds;
}

uint64_t time_parse(const char *text) {
    double milliseconds = parse_seconds(text) * 1000 + 0.5;

    return milliseconds >= 1 && milliseconds < 1e15 ? (uint64_t)milliseconds : 0;
}

static int parse_ttl(const char *text, uint64_t *ret) {
    *ret = time_parse(text);
    return *ret > 0
               ? 0
               : wrong("--ttl takes seconds, or a time such as 30s or 2min, not \"%s\".", text);
}

static int parse_timeout(const char *text, uint32_t *ret) {
    double seconds = parse_seconds(text);

    if (!(seconds >= 0.001 && seconds <= REQUEST_TIMEOUT_MAX_MS / 1000.0))
        return wrong("--timeout takes seconds from 0.001 to %d, or a time such as 500ms or 2min, "
                     "not \"%s\".",
                     REQUEST_TIMEOUT_MAX_MS / 1000, text);
    *ret = (uint32_t)(seconds * 1000 + 0.5);
    return 0;
}

static int parse_output(const char *text, bool *ret_json) {
    *ret_json = strcmp(text, "json") == 0;
    if (!*ret_json && strcmp(text, "table") != 0)
        return wrong("--output takes table or json, not \"%s\".", text);
    return 0;
}

static int parse_endpoints(struct arguments *arguments, const char *text) {
    char *rest, *endpoint;

    free(arguments->endpoints);
    free(arguments->endpoints_text);
    arguments->endpoints_text = rest = xstrdup(text);
    arguments->endpoints = xcalloc(strlen(text) + 1, sizeof *arguments->endpoints);
    arguments->endpoints_count = 0;
    while ((endpoint = endpoint_next(&rest))) {
        if (!address_valid(endpoint))
            return wrong("\"%s\" in the endpoints is not HOST:PORT.", endpoint);
        arguments->endpoints[arguments->endpoints_count++] = endpoint;
    }
    return arguments->endpoints_count > 0 ? 0 : wrong("there is no HOST:PORT in the endpoints.");
}

/* The option may stand there several times. */
static int add_addresses(struct arguments *arguments, const char *text) {
    _cleanup_free_ char *before = TAKE(arguments->addresses);

    arguments->addresses = xasprintf("%s%s%s", before ? before : "", before ? "," : "", text);
    return 0;
}

static int take_option(struct arguments *arguments, enum option_id id, const char *value) {
    switch (id) {
    case OPTION_ENDPOINTS:
        return parse_endpoints(arguments, value);
    case OPTION_BUS:
        arguments->bus = value;
        return 0;
    case OPTION_NODE:
        arguments->node = value;
        return 0;
    case OPTION_OUTPUT:
        return parse_output(value, &arguments->json);
    case OPTION_TIMEOUT:
        arguments->timeout_given = true;
        return parse_timeout(value, &arguments->timeout_ms);
    case OPTION_USER:
        arguments->login.user = value;
        return 0;
    case OPTION_PASSWORD_FILE:
        arguments->password_file = value;
        return 0;
    case OPTION_HELP:
        arguments->help = true;
        return 0;
    case OPTION_VERSION:
        arguments->version = true;
        return 0;
    case OPTION_FILE:
        arguments->file = value;
        return 0;
    case OPTION_RAW:
        arguments->raw = true;
        return 0;
    case OPTION_STALE:
        arguments->stale = true;
        return 0;
    case OPTION_FROM:
        arguments->from = value;
        return 0;
    case OPTION_LIMIT:
        return parse_number("limit", value, &arguments->limit);
    case OPTION_KEYS_ONLY:
        arguments->keys_only = true;
        return 0;
    case OPTION_EXPECTED_INDEX:
        return parse_number("expected-index", value, &arguments->expected_index);
    case OPTION_FORCE:
        arguments->force = true;
        return 0;
    case OPTION_PENDING:
        arguments->pending = true;
        return 0;
    case OPTION_NONVOTER:
        arguments->nonvoter = true;
        return 0;
    case OPTION_IF_ABSENT:
        arguments->if_absent = true;
        return 0;
    case OPTION_IF_REVISION:
        return parse_number("if-revision", value, &arguments->if_revision);
    case OPTION_IF_VALUE:
        arguments->if_value = value;
        return 0;
    case OPTION_PREVIOUS:
        arguments->previous = true;
        return 0;
    case OPTION_PREFIX:
        arguments->prefix = value;
        return 0;
    case OPTION_TO:
        arguments->to = value;
        return 0;
    case OPTION_REVERSE:
        arguments->reverse = true;
        return 0;
    case OPTION_COUNT_KEYS:
        arguments->count = true;
        return 0;
    case OPTION_MIN_REVISION:
        return parse_number("min-revision", value, &arguments->min_revision);
    case OPTION_FROM_REVISION:
        return parse_number("from-revision", value, &arguments->from_revision);
    case OPTION_SKIP:
        return parse_number("skip", value, &arguments->skip);
    case OPTION_LEASE:
        return parse_number("lease", value, &arguments->lease);
    case OPTION_TTL:
        return parse_ttl(value, &arguments->ttl_ms);
    case OPTION_VALUE:
        arguments->value = value;
        return 0;
    case OPTION_SHOW:
        arguments->show = true;
        return 0;
    case OPTION_FOLLOW:
        arguments->follow = true;
        return 0;
    case OPTION_ADDRESS:
        return add_addresses(arguments, value);
    case OPTION_AUTHORITY:
        arguments->authority = value;
        return 0;
    case OPTION_DAYS:
        return parse_number("days", value, &arguments->days);
    case OPTION_DIRECTORY:
        arguments->directory = value;
        return 0;
    case OPTION_ACCOUNT:
        return parse_account(value, &arguments->account);
    default:
        return -EINVAL; /* unknown: getopt has said so */
    }
}

/* Digits are options without a name of their own: a number below 0 is an argument. */
#define NUMBERS "0::1::2::3::4::5::6::7::8::9::.::"

/* The whole word of which getopt has just taken the first digit. */
static char *number_word(char **argv) {
    return optarg ? optarg - 2 : argv[optind - 1];
}

/*
 * Reads the options of this set from argv[1] on; getopt names argv[0] in what it complains about.
 * Before a command it stops at the first argument, and returns its index. Behind one it gathers the
 * arguments at argv[1], with a NULL behind them, and returns its index. -EINVAL: wrong usage.
 */
static int parse_options(struct arguments *arguments, int argc, char **argv, uint64_t set,
                         bool before_command) {
    struct option options[OPTION_COUNT + 1] = {0};
    size_t count = 0;
    int c, gathered = 1;

    for (int id = 0; id < OPTION_COUNT; id++)
        if (set & OPTION_BIT(id))
            options[count++] = (struct option){
                .name = descriptions[id].name,
                .has_arg = descriptions[id].argument ? required_argument : no_argument,
                .val = 256 + id,
            };
    optind = 0; /* glibc: start afresh */
    while ((c = getopt_long(argc, argv, before_command ? "+ho:" : "-ho:" NUMBERS, options, NULL)) !=
           -1) {
        enum option_id id = c == 'h'   ? OPTION_HELP
                            : c == 'o' ? OPTION_OUTPUT
                            : c >= 256 ? (enum option_id)(c - 256)
                                       : OPTION_COUNT;

        if (c == 1 || c == '.' || (c >= '0' && c <= '9')) {
            argv[gathered++] = c == 1 ? optarg : number_word(argv);
            continue;
        }
        if (c == '?' && optopt > 0 && optopt < 256 && optopt != 'o' && !before_command)
            return wrong(
                "an argument that begins with \"-\" goes behind \"--\", as in raftkvctl put "
                "-- KEY -VALUE.");
        if (c == '?') /* getopt has said what is wrong */
            return wrong("\"raftkvctl help%s%s\" shows the options.", before_command ? "" : " ",
                         before_command ? "" : arguments->command->name);
        if (take_option(arguments, id, optarg) < 0)
            return -EINVAL;
    }
    if (before_command)
        return optind;
    arguments->command_at = gathered - 1;
    while (optind < argc)
        argv[gathered++] = argv[optind++];
    argv[gathered] = NULL;
    return gathered;
}

static int check_positional(const struct arguments *arguments) {
    const struct command *command = arguments->command;

    if (arguments->positional_count >= command->arguments_min &&
        arguments->positional_count <= command->arguments_max)
        return 0;
    return wrong("Usage: raftkvctl %s%s%s", command->name, *command->arguments ? " " : "",
                 command->arguments);
}

static int check_transport(struct arguments *arguments) {
    const char *variable = getenv("RAFTKV_ENDPOINTS");

    if (arguments->bus && !arguments->node)
        return wrong("--bus needs --node=NAME.");
    if (arguments->node && !arguments->bus)
        return wrong("--node goes with --bus.");
    if (arguments->node && !member_name_valid(arguments->node))
        return wrong("\"%s\" is no name of a node: letters, digits and _, at most %d, the first "
                     "one not a digit.",
                     arguments->node, MEMBER_NAME_MAX);
    if (arguments->bus && arguments->endpoints)
        return wrong("--bus and --endpoints exclude each other.");
    if (arguments->bus || arguments->endpoints)
        return 0;
    return parse_endpoints(arguments, variable && *variable ? variable : ENDPOINT_DEFAULT);
}

static const char *variable(const char *name) {
    const char *value = getenv(name);

    return value && *value ? value : NULL;
}

/* Over D-Bus the node knows the account. */
static int check_user(struct arguments *arguments) {
    if (arguments->bus && arguments->login.user)
        return wrong("--user and --bus exclude each other: over D-Bus your account says who you "
                     "are.");
    if (arguments->bus)
        return 0;
    if (!arguments->login.user)
        arguments->login.user = variable("RAFTKV_USER");
    if (!arguments->password_file)
        arguments->password_file = variable("RAFTKV_PASSWORD_FILE");
    else if (!arguments->login.user)
        return wrong("--password-file needs --user=NAME.");
    return 0;
}

int arguments_parse(struct arguments *arguments, int argc, char **argv,
                    const struct command *commands) {
    int at;

    *arguments =
        (struct arguments){.timeout_ms = REQUEST_TIMEOUT_DEFAULT_MS, .ttl_ms = LOCK_TTL_DEFAULT_MS};
    argv[0] = program_invocation_short_name; /* as getopt says it */
    at = parse_options(arguments, argc, argv, OPTIONS_GLOBAL, true);
    if (at < 0)
        return at;
    if (arguments->help || arguments->version)
        return 0;
    if (at == argc)
        return wrong("a command is missing; \"raftkvctl help\" lists them.");
    arguments->command = command_find(commands, argv[at]);
    if (!arguments->command)
        return wrong("there is no command \"%s\"; \"raftkvctl help\" lists them.", argv[at]);

    argc -= at;
    argv += at;
    argv[0] = program_invocation_short_name;
    at = parse_options(arguments, argc, argv, OPTIONS_GLOBAL | arguments->command->options, false);
    if (at < 0)
        return at;
    if (arguments->help || arguments->version)
        return 0;
    arguments->positional = argv + 1;
    arguments->positional_count = at - 1;
    if (check_positional(arguments) < 0)
        return -EINVAL;
    if (check_user(arguments) < 0)
        return -EINVAL;
    return check_transport(arguments);
}

void arguments_deinit(struct arguments *arguments) {
    free(arguments->endpoints);
    free(arguments->endpoints_text);
    free(arguments->addresses);
    password_free(arguments->login.password);
    *arguments = (struct arguments){0};
}

static void print_options(FILE *file, uint64_t set) {
    for (int id = 0; id < OPTION_COUNT; id++) {
        char left[64];

        if (!(set & OPTION_BIT(id)))
            continue;
        snprintf(left, sizeof left, "--%s%s%s", descriptions[id].name,
                 descriptions[id].argument ? "=" : "",
                 descriptions[id].argument ? descriptions[id].argument : "");
        fprintf(file, "  %-26s%s\n", left, descriptions[id].help);
    }
}

static void print_commands(FILE *file, const struct command *commands) {
    for (; commands->name; commands++) {
        _cleanup_free_ char *left = xasprintf("%s%s%s", commands->name,
                                              *commands->arguments ? " " : "", commands->arguments);

        fprintf(file, "  %-34s%s\n", left, commands->summary);
    }
}

void help_print(FILE *file, const struct command *commands, const struct command *command) {
    if (command) {
        fprintf(file, "Usage: raftkvctl [OPTION...] %s%s%s\n\n%s\n", command->name,
                *command->arguments ? " " : "", command->arguments, command->details);
        if (command->options) {
            fputs("\nOptions:\n", file);
            print_options(file, command->options);
        }
        if (command->run)
            fputs("\n\"raftkvctl --help\" shows the options of all commands.\n", file);
        return;
    }
    fputs("Usage: raftkvctl [OPTION...] COMMAND [ARGUMENT...]\n\n"
          "Reads, writes and administers a raftkv cluster.\n\nCommands:\n",
          file);
    print_commands(file, commands);
    fputs("\nOptions:\n", file);
    print_options(file, OPTIONS_GLOBAL);
    fputs("\nExit status: 0 done; 1 no node could be reached, or another local failure; 2 wrong "
          "usage;\n3 txn did what stands behind otherwise; 10 and the number of the error that the "
          "node gave\n(12: NotFound, 15: NoLeader, 17: Timeout ...). \"raftkvctl COMMAND --help\" "
          "says more of a command.\n",
          file);
}
