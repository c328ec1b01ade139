#include "raftkvctl/core/options.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/address.h"
#include "base/command_line.h"
#include "base/environment.h"
#include "base/inherited.h"
#include "base/limits.h"
#include "base/memory.h"
#include "cluster/saved_endpoints.h"
#include "base/text_join.h"
#include "base/time_unit.h"
#include "raftkvctl/output/notice.h"
#include "raftkvctl/transport/transport.h"

enum {
    LOCK_TTL_DEFAULT_MS = 10 * 1000,
    BASE_INTERVAL_DEFAULT_MS = 24 * 3600 * 1000,
    RETENTION_DEFAULT_MS = 7 * BASE_INTERVAL_DEFAULT_MS,
};

static const struct command_option descriptions[OPTION_COUNT] = {
#define OPTION(id, type, field, parser, ...) {.name = __VA_ARGS__},
#include "raftkvctl/core/option_table.h"
};

/* Do not repeat an option's value: in "put KEY --lease $UNSET VALUE", it is that of the key. */
#define wrong(...) (notice(__VA_ARGS__), -EINVAL)

const char *option_name(enum option_id id) {
    return descriptions[id].name;
}

bool options_contain(const enum option_id *list, enum option_id id) {
    for (; list && *list != OPTION_COUNT; list++)
        if (*list == id)
            return true;
    return false;
}

const char *command_action(const struct command *command) {
    const char *space = command->name ? strchr(command->name, ' ') : NULL;

    return space ? space + 1 : NULL;
}

/* Options may stand before the action, so a command has those of all its actions. */
static bool command_has_option(const struct command *command, enum option_id id) {
    if (!command)
        return false;
    ACTION_EACH(action, command)
        if (options_contain(action->options, id))
            return true;
    return options_contain(command->options, id);
}

void options_print(FILE *file, const struct command *command) {
    const char *heading = "\nOptions:\n";

    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        if (command ? !command_has_option(command, id) : !option_is_global(id))
            continue;
        fputs(heading, file);
        heading = "";
        command_line_print_option(file, &descriptions[id]);
    }
}

bool arguments_have_any(const struct arguments *arguments, const enum option_id *list) {
    for (; *list != OPTION_COUNT; list++)
        if (arguments->given[*list])
            return true;
    return false;
}

const struct command *command_find(const struct command *commands, const char *name) {
    for (; commands->name; commands++)
        if (!command_action(commands) && strcmp(commands->name, name) == 0)
            return commands;
    return NULL;
}

const struct command *command_find_action(const struct command *command, const char *word) {
    ACTION_EACH(action, command)
        if (strcmp(command_action(action), word) == 0)
            return action;
    return NULL;
}

uint64_t number_parse(const char *text) {
    char *end;
    uint64_t number;

    errno = 0;
    number = strtoull(text, &end, 10);
    return *text >= '0' && *text <= '9' && !*end && !errno ? number : 0;
}

static int parse_number(const char *option, const char *text, uint64_t *ret) {
    uint64_t number = number_parse(text);

    if (number == 0)
        return wrong("--%s must be a positive integer.", option);
    *ret = number;
    return 0;
}

static int parse_if_revision(const char *option, const char *text, uint64_t *ret) {
    if (strcmp(text, "0") == 0)
        return wrong("--%s must be a positive integer. To write only if the key does not exist, "
                     "use \"put --if-absent\".",
                     option);
    return parse_number(option, text, ret);
}

static int parse_account(const char *option, const char *text, uint32_t *ret) {
    uint64_t number = 0;
    int r = parse_number(option, text, &number);

    if (r == 0 && number >= UINT32_MAX)
        return wrong("--%s must be a Unix user ID below %u.", option, UINT32_MAX);
    if (r == 0)
        *ret = (uint32_t)number;
    return r;
}

static int parse_port(const char *option, const char *text, uint16_t *ret) {
    uint64_t number = number_parse(text);

    if (number == 0 || number > UINT16_MAX)
        return wrong("--%s must be a port from 1 to %d.", option, UINT16_MAX);
    *ret = (uint16_t)number;
    return 0;
}

uint64_t time_parse(const char *text) {
    double milliseconds = seconds_parse(text) * 1000 + 0.5;

    return milliseconds >= 1 && milliseconds < 1e15 ? (uint64_t)milliseconds : 0;
}

static int parse_point(const char *option, const char *text, struct point *ret) {
    const int64_t now = time(NULL);
    _cleanup_free_ char *reason = point_explain(text, now);

    if (reason)
        return wrong("--%s: %s", option, reason);
    if (!point_parse(text, now, ret))
        return wrong("--%s must be %s.", option, POINT_RULE);
    return 0;
}

static int refuse_doubtful_span(const char *option, const char *text) {
    _cleanup_free_ char *doubt = time_span_doubt(text);

    return doubt ? wrong("--%s: \"%s\" %s. Write one of those.", option, text, doubt) : 0;
}

static int parse_ttl(const char *option, const char *text, uint64_t *ret) {
    uint64_t milliseconds = time_parse(text);

    if (milliseconds == 0)
        return refuse_doubtful_span(option, text) ?: wrong("--%s must be a number of seconds or a duration such as 2min.",
                     option);
    *ret = milliseconds;
    return 0;
}

/* A bare number would be seconds, and so remove nearly all of an archive. */
static int parse_span(const char *option, const char *text, uint64_t *ret) {
    uint64_t milliseconds = time_parse(text);

    if (milliseconds == 0 || !isalpha((unsigned char)text[strlen(text) - 1]))
        return refuse_doubtful_span(option, text) ?: wrong("--%s must be a positive duration with a unit, such as 7d or 6h.", option);
    *ret = milliseconds;
    return 0;
}

static int parse_timeout(const char *option, const char *text, uint32_t *ret) {
    double seconds = seconds_parse(text);

    if (!(seconds >= 0.001 && seconds <= REQUEST_TIMEOUT_MAX_MS / 1000.0))
        return refuse_doubtful_span(option, text) ?: wrong("--%s must be 0.001 to %d seconds (units such as 500ms or 2min are "
                     "allowed).",
                     option, REQUEST_TIMEOUT_MAX_MS / 1000);
    *ret = (uint32_t)(seconds * 1000 + 0.5);
    return 0;
}

static int parse_output(const char *option, const char *text, bool *ret_json) {
    bool json = strcmp(text, "json") == 0;

    if (!json && strcmp(text, "table") != 0)
        return wrong("--%s must be table or json.", option);
    *ret_json = json;
    return 0;
}

static int parse_endpoints(const char *option, const char *text, char **list) {
    _cleanup_free_ char *copy = xstrdup(text);
    char *rest = copy, *endpoint;

    (void)option;
    free(TAKE(*list));
    while ((endpoint = endpoint_next(&rest))) {
        if (strchr(endpoint, '@')) /* do not echo USER:PASSWORD@HOST */
            return wrong("An endpoint must be HOST:PORT, without a user. Use --user=NAME.");
        if (!strchr(endpoint, ':'))
            return wrong("Invalid endpoint without a port: expected HOST:PORT.");
        if (!address_valid(endpoint))
            return wrong("Invalid endpoint \"%s\": expected HOST:PORT.", endpoint);
        endpoint_list_add(list, endpoint);
    }
    return *list ? 0 : wrong("The list of endpoints is empty.");
}

/* Joins the values of a repeated option with commas. */
static int add_to_list(const char *option, const char *text, char **list) {
    (void)option;
    text_join(list, ",", text);
    return 0;
}

static int parse_flag(const char *option, const char *text, bool *ret) {
    (void)option, (void)text;
    *ret = true;
    return 0;
}

static int parse_text(const char *option, const char *text, const char **ret) {
    (void)option;
    *ret = text;
    return 0;
}

/* An empty path usually comes from an unset shell variable. */
static int parse_path(const char *option, const char *text, const char **ret) {
    return *text ? parse_text(option, text, ret) : wrong("--%s must not be empty.", option);
}

static int add_word(const char *option, const char *text, struct word_list *list) {
    list->words = xrealloc(list->words, (list->count + 1) * sizeof *list->words);
    return parse_path(option, text, &list->words[list->count++]);
}

/* Stores the value in the option's field. Returns 0, or -EINVAL after printing the error. */
static int parse_option(struct arguments *arguments, enum option_id option, const char *text) {
    switch (option) {
#define OPTION(id, type, field, parser, name, ...) \
    case id:                                       \
        return parser(name, text, &arguments->field);
#include "raftkvctl/core/option_table.h"
    default:
        return -EINVAL;
    }
}

/* Reads options up to the next argument. Returns 1 and that argument, 0 at the end, or -EINVAL. */
static int next_argument(struct arguments *arguments, struct command_line *line, char **ret) {
    int id;

    while ((id = command_line_next(line, ret)) >= 0)
        if (parse_option(arguments, (enum option_id)id, *ret) < 0)
            return -EINVAL;
    memcpy(arguments->given, line->given, sizeof arguments->given);
    arguments->timeout_given = line->given[OPTION_TIMEOUT];
    return id == COMMAND_LINE_ERROR ? -EINVAL : id == COMMAND_LINE_ARGUMENT;
}

static bool names_certificate(char *const *argv) {
    for (; *argv; argv++)
        if (strncmp(*argv, "--cert", strlen("--cert")) == 0 ||
            strncmp(*argv, "--key=", strlen("--key=")) == 0)
            return true;
    return false;
}

/* Allows the global options and those of the command, which may be NULL. */
static void accept_options(struct command_line *line, const struct command *command) {
    for (enum option_id id = 0; id < OPTION_COUNT; id++)
        line->excluded[id] = !option_is_global(id) && !command_has_option(command, id);
    line->excluded[OPTION_USER] = command_has_option(command, OPTION_INVITEE);
    /* In released scripts, --key abbreviates --keys-only. */
    line->excluded[OPTION_KEY] =
        command_has_option(command, OPTION_KEYS_ONLY) && !names_certificate(line->argv);
}

/* Reads what follows the command name. */
static int parse_command(struct arguments *arguments, struct command_line *line) {
    char *word;
    int r;

    line->command = arguments->command->name;
    accept_options(line, arguments->command);
    line->options_ended = false;
    arguments->positional = xcalloc((size_t)line->argc, sizeof *arguments->positional);
    while ((r = next_argument(arguments, line, &word)) > 0) {
        const struct command *action = command_find_action(arguments->command, word);

        if (action && arguments->positional_count == 0) {
            arguments->command = action;
            line->command = action->name;
            continue;
        }
        arguments->positional[arguments->positional_count++] = word;
        line->expects_value = arguments->positional_count == 1 &&
                              (arguments->command->flags & COMMAND_TAKES_VALUE);
        if (!line->options_ended)
            arguments->command_at++;
    }
    return r;
}

static int check_positional(const struct arguments *arguments) {
    const struct command *command = arguments->command;

    if (!command->run)
        return command_report_actions(command);
    if (arguments->positional_count >= command->arguments_min &&
        arguments->positional_count <= command->arguments_max)
        return 0;
    if (arguments->positional_count > command->arguments_max && strstr(command->arguments, "..."))
        return wrong("%s takes at most %d arguments: %s", command->name, (int)command->arguments_max, command->arguments);
    return wrong("Usage: raftkvctl %s%s%s", command->name, *command->arguments ? " " : "",
                 command->arguments);
}

static int check_bus(const struct arguments *arguments) {
    if (arguments->bus && arguments->user)
        return wrong(
            "--user cannot be used with --bus: D-Bus identifies you by your Unix user ID.");
    if (arguments->bus && !arguments->node)
        return wrong("--bus requires --node=NAME.");
    if (arguments->node && !arguments->bus)
        return wrong("--node requires --bus=BUS.");
    if (arguments->node && !member_name_valid(arguments->node))
        return wrong("Invalid node name \"%s\": use " MEMBER_NAME_RULE ".", arguments->node);
    if (arguments->bus && arguments->endpoints)
        return wrong("--endpoints cannot be used with --bus.");
    return 0;
}

/* *value is that of the option, which overrides the variable. */
static enum setting_source complete(const char **value, char *const *environment,
                                    const char *variable) {
    if (*value)
        return SETTING_BY_OPTION;
    *value = environment_value_in(environment, variable);
    if (!*value)
        return SETTING_UNSET;
    return inheritance_of(environment, variable) ? SETTING_BY_PARENT : SETTING_BY_VARIABLE;
}

void arguments_read_variables(struct arguments *arguments, char *const *environment) {
    const char *endpoints = environment_value_in(environment, "RAFTKV_ENDPOINTS");
    const struct tls_choice found = tls_choice_of_environment(environment);
    struct tls_choice *tls = &arguments->tls;

    arguments->environment = environment;
    *tls = (struct tls_choice){.authority = arguments->cacert,
                               .certificate = arguments->cert,
                               .key = arguments->key ?: found.key,
                               .environment = environment};
    if (found.directory && !tls_choice_is_made(tls))
        arguments->set_by.directory = complete(&tls->directory, environment, "RAFTKV_TLS");
    arguments->set_by.authority = complete(&tls->authority, environment, TLS_VARIABLE_AUTHORITY);
    arguments->set_by.certificate =
        complete(&tls->certificate, environment, TLS_VARIABLE_CERTIFICATE);
    arguments->set_by.config = complete(&arguments->config, environment, "RAFTKV_CONFIG");
    if (arguments->bus) /* it overrides the remaining variables */
        return;
    arguments->set_by.user = complete(&arguments->user, environment, "RAFTKV_USER");
    arguments->selects_no_user = !arguments->user && environment_find(environment, "RAFTKV_USER");
    arguments->set_by.password_file =
        complete(&arguments->password_file, environment, "RAFTKV_PASSWORD_FILE");
    if (!arguments->endpoints && endpoints)
        arguments->endpoints = xstrdup(endpoints);
}

static int read_variables(struct arguments *arguments) {
    arguments_read_variables(arguments, OWN_ENVIRONMENT);
    if (!arguments->endpoints || arguments->given[OPTION_ENDPOINTS])
        return 0;
    return parse_endpoints(NULL, arguments->endpoints, &arguments->endpoints);
}

/* The first element of argv after `word` that is not an option, or NULL. */
static const char *word_after(char **argv, const char *word) {
    bool passed = false;

    for (; *argv && (!passed || **argv == '-'); argv++)
        passed |= *argv == word;
    return *argv;
}

int command_arguments_parse(struct arguments *arguments, int argc, char **argv,
                            const struct command *commands) {
    struct command_line line = {.program = "raftkvctl",
                                .options = descriptions,
                                .options_count = OPTION_COUNT,
                                .argc = argc,
                                .argv = argv};
    char *name;
    int r;

    *arguments = (struct arguments){
        .timeout_ms = REQUEST_TIMEOUT_DEFAULT_MS,
        .ttl_ms = LOCK_TTL_DEFAULT_MS,
        .retention_ms = RETENTION_DEFAULT_MS,
        .base_interval_ms = BASE_INTERVAL_DEFAULT_MS,
    };
    accept_options(&line, NULL);
    r = next_argument(arguments, &line, &name);
    if (r < 0)
        return r;
    if (arguments->help || arguments->version)
        return 0;
    if (r == 0)
        return wrong("No command given. See \"raftkvctl help\".");
    arguments->command = command_find(commands, name);
    if (!arguments->command)
        return command_report_unknown(commands, name, word_after(argv, name));
    r = parse_command(arguments, &line);
    if (r == 0 && (arguments->help || arguments->version))
        return 0;
    /* Also after an unknown option, which is probably etcdctl's too. */
    if (etcdctl_name_report(arguments->command->name, arguments->positional[0]))
        return -EINVAL;
    if (r < 0 || check_positional(arguments) < 0)
        return -EINVAL;
    arguments->flags = arguments->command->flags;
    /* Without the name of a lock, a command that would hold one only reads. */
    if ((arguments->flags & COMMAND_NEEDS_TCP) && arguments->command->group == GROUP_LEASES &&
        arguments->command->arguments_max > 0 && arguments->positional_count == 0)
        arguments->flags = COMMAND_ANY_MEMBER;
    if (arguments->command->variant.flags && arguments->given[arguments->command->variant.option])
        arguments->flags = arguments->command->variant.flags;
    return check_bus(arguments) ?: read_variables(arguments);
}

void arguments_deinit(struct arguments *arguments) {
    free(arguments->endpoints);
    free(arguments->addresses);
    free(arguments->roles);
    free(arguments->match.words);
    free(arguments->exclude.words);
    free(arguments->positional);
    named_cluster_deinit(&arguments->named);
    *arguments = (struct arguments){0};
}
