#include "base/command_line.h"

#include <ctype.h>
#include <getopt.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"

#define USE_DASHES "Put \"--\" before an argument that starts with \"-\"."

enum {
    OPTION_LENGTH_MAX = 64,
    FIRST_LONG = 256, /* getopt's code for options[0] */
    HELP_WIDTH = 100,
    HELP_COLUMN = 29, /* where the description of an option starts */
};

/* Whether the word is a form of the option: long, abbreviated or short, with or without a value. */
static bool spells(const char *word, const struct command_option *option) {
    size_t length = strcspn(word, "=");

    if (word[0] != '-' || length < 2)
        return false;
    if (word[1] != '-')
        return word[1] == option->letter && (length == 2 || option->argument);
    if (option->exact && length - 2 != strlen(option->name))
        return false;
    return length > 2 && strncmp(word + 2, option->name, length - 2) == 0;
}

static int count_matches(const struct command_line *line, const char *word) {
    int count = 0;

    for (int i = 0; i < line->options_count; i++)
        count += !line->excluded[i] && spells(word, &line->options[i]);
    return count;
}

static int call_getopt(const struct command_line *line, int argc) {
    struct option options[COMMAND_LINE_OPTIONS_MAX + 1] = {0}, *next = options;
    char letters[2 * COMMAND_LINE_OPTIONS_MAX + 3] = "+:", *end = letters + 2;

    for (int i = 0; i < line->options_count; i++) {
        const struct command_option *option = &line->options[i];

        if (line->excluded[i])
            continue;
        if (option->exact && (optind >= argc || !spells(line->argv[optind], option)))
            continue;
        *next++ = (struct option){.name = option->name,
                                  .has_arg = option->argument ? required_argument : no_argument,
                                  .val = FIRST_LONG + i};
        if (option->letter)
            *end++ = option->letter;
        if (option->letter && option->argument)
            *end++ = ':';
    }
    return getopt_long(argc, line->argv, letters, options, NULL);
}

static int index_of(const struct command_line *line, int code) {
    int index = 0;

    if (code >= FIRST_LONG)
        return code - FIRST_LONG;
    while (line->options[index].letter != code)
        index++;
    return index;
}

/* Whether the word has the form of an option. Any other word that starts with a dash is probably a
 * value, such as a key in PEM format. */
static bool looks_like_option(const char *word) {
    size_t length = strcspn(word, "=");

    return strspn(word, "-") <= 2 && length <= OPTION_LENGTH_MAX &&
           strspn(word, "abcdefghijklmnopqrstuvwxyz0123456789-_") == length;
}

static int refuse_unknown(const struct command_line *line, int at) {
    const char *word = line->argv[at];

    fprintf(stderr, "%s: ", line->program);
    if (optopt >= FIRST_LONG)
        fprintf(stderr, "--%s does not take a value.", line->options[optopt - FIRST_LONG].name);
    else if (count_matches(line, word) < 2 &&
             (line->expects_value || (word[1] == '-' && !looks_like_option(word))))
        fprintf(stderr, "Argument %d is not a known option. " USE_DASHES, at);
    else if (word[1] != '-')
        fprintf(stderr, "Unknown option -%c. " USE_DASHES, optopt);
    else
        fprintf(stderr, "%s option %.*s.", count_matches(line, word) > 1 ? "Ambiguous" : "Unknown",
                (int)strcspn(word, "="), word);
    fprintf(stderr, " See \"%s%s%s --help\".\n", line->program, line->command ? " " : "",
            line->command ? line->command : "");
    return COMMAND_LINE_ERROR;
}

static int refuse_missing_value(const struct command_line *line, int index) {
    const struct command_option *option = &line->options[index];

    fprintf(stderr, "%s: --%s requires a value: use --%s=%s.\n", line->program, option->name,
            option->name, option->argument);
    return COMMAND_LINE_ERROR;
}

/* Checks an option's value that is a separate word, as in "--prefix VALUE". Refuses "--" or a known
 * option as the value, and warns if the value looks like some other option. */
static int check_separate_value(const struct command_line *line, int index, const char *value) {
    const struct command_option *option = &line->options[index];
    size_t dashes = strspn(value, "-");

    if (strcmp(value, "--") == 0 || count_matches(line, value) > 0)
        return refuse_missing_value(line, index);
    if ((dashes == 1 || dashes == 2) && isalpha((unsigned char)value[dashes]))
        fprintf(stderr,
                "%s: warning: The word after --%s looks like an option but is used as its value. "
                "Use --%s=%s.\n",
                line->program, option->name, option->name, option->argument);
    return 0;
}

static int check_repeat(const struct command_line *line, int index, const char *value) {
    const struct command_option *option = &line->options[index];
    const char *earlier = line->values[index];

    if (!earlier || strcmp(earlier, value) == 0 || option->repeat == REPEAT_ADDS)
        return 0;
    if (option->repeat == REPEAT_REFUSED) {
        fprintf(stderr, "%s: --%s can be given only once.\n", line->program, option->name);
        return COMMAND_LINE_ERROR;
    }
    fprintf(stderr, "%s: warning: --%s is given more than once; the last value is used.\n",
            line->program, option->name);
    return 0;
}

/* Warns if a long option is abbreviated. The user may have meant another program's option:
 * etcdctl's --rev would be read as --reverse. */
static void warn_of_abbreviation(const struct command_line *line, int index, const char *word) {
    const char *name = line->options[index].name;
    size_t length = strcspn(word, "=");

    if (word[1] == '-' && length - 2 < strlen(name))
        fprintf(stderr, "%s: warning: %.*s is read as --%s.\n", line->program, (int)length, word,
                name);
}

static int read_option(struct command_line *line, char **ret_value) {
    int at = optind, code = call_getopt(line, line->argc), index;

    if (code == '?')
        return refuse_unknown(line, at);
    if (code == ':')
        return refuse_missing_value(line, index_of(line, optopt));
    index = index_of(line, code);
    warn_of_abbreviation(line, index, line->argv[at]);
    if (optind == at + 2 && check_separate_value(line, index, optarg) < 0)
        return COMMAND_LINE_ERROR;
    if (check_repeat(line, index, optarg) < 0)
        return COMMAND_LINE_ERROR;
    line->given[index] = true;
    line->values[index] = *ret_value = optarg;
    return index;
}

static bool is_argument(const char *word) {
    return word[0] != '-' || word[1] == 0 || word[1] == '.' || isdigit((unsigned char)word[1]);
}

int command_line_next(struct command_line *line, char **ret_value) {
    check(line->options_count <= COMMAND_LINE_OPTIONS_MAX);
    if (!line->started) {
        optind = 0; /* makes the next call reset getopt's state */
        call_getopt(line, 1);
        line->started = true;
    }
    if (optind < line->argc && !line->options_ended && strcmp(line->argv[optind], "--") == 0) {
        line->options_ended = true;
        optind++;
    }
    if (optind >= line->argc)
        return COMMAND_LINE_END;
    if (!line->options_ended && !is_argument(line->argv[optind]))
        return read_option(line, ret_value);
    *ret_value = line->argv[optind++];
    return COMMAND_LINE_ARGUMENT;
}

void command_line_print_text(FILE *file, const char *text, int indent) {
    size_t width = (size_t)(HELP_WIDTH - indent);

    for (;;) {
        size_t length = strcspn(text, "\n");
        const char *space = length > width ? memrchr(text, ' ', width + 1) : NULL;

        if (space)
            length = (size_t)(space - text);
        fprintf(file, "%.*s\n", (int)length, text);
        if (!text[length])
            return;
        text += length + 1;
        fprintf(file, "%*s", indent, "");
    }
}

void command_line_print_option(FILE *file, const struct command_option *option) {
    _cleanup_free_ char *form = xasprintf("  --%s%s%s  ", option->name, option->argument ? "=" : "",
                                          option->argument ? option->argument : "");

    fprintf(file, "%-*s", HELP_COLUMN, form);
    command_line_print_text(file, option->help, HELP_COLUMN);
}
