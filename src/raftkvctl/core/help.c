#include "raftkvctl/core/help.h"

#include <errno.h>
#include <string.h>

#include "base/command_line.h"
#include "base/memory.h"

#define USAGE "Usage: raftkvctl [OPTION...] COMMAND [ARGUMENT...]\n\n"

enum { SUMMARY_COLUMN = 36 };

static void print_row(FILE *file, const struct command *row) {
    _cleanup_free_ char *usage =
        xasprintf("  %s %s  ", command_action(row) ?: row->name, row->arguments);

    fprintf(file, "%-*s%s\n", SUMMARY_COLUMN, usage, row->summary);
}

/* Lists commands by group: the common ones if `page` is 0, the rare ones if it is COMMAND_RARE. */
static void print_commands(FILE *file, const struct command *commands, unsigned page) {
    static const char *const headings[GROUP_COUNT] = {
        [GROUP_SETUP] = "Setting up",        [GROUP_KEYS] = "Keys",
        [GROUP_LEASES] = "Leases and locks", [GROUP_ACCESS] = "Users and certificates",
        [GROUP_MEMBERS] = "Members",         [GROUP_MONITORING] = "Monitoring",
        [GROUP_BACKUP] = "Backups",          [GROUP_MAINTENANCE] = "Maintenance and help",
    };

    for (enum command_group group = 0; group < GROUP_COUNT; group++) {
        unsigned count = 0;

        for (const struct command *c = commands; c->name; c++) {
            if (c->group != group || command_action(c) || (c->flags & COMMAND_RARE) != page)
                continue;
            if (count++ == 0)
                fprintf(file, "\n%s:\n", headings[group]);
            print_row(file, c);
        }
    }
}

static void print_examples(FILE *file, const struct command *command) {
    _cleanup_free_ char *examples = xstrdup(command->examples);
    char *rest = examples, *example;

    while ((example = strsep(&rest, "\n")))
        fprintf(file, "  %s\n", example);
}

static void print_command(FILE *file, const struct command *command) {
    fprintf(file, "Usage: raftkvctl [OPTION...] %s%s%s\n\n", command->name,
            *command->arguments ? " " : "", command->arguments);
    command_line_print_text(file, command->details, 0);
    if (!command->run)
        fputs("\nActions:\n", file);
    ACTION_EACH (action, command)
        print_row(file, action);
    options_print(file, command);
    fputs("\nExamples:\n", file);
    if (command->run) {
        print_examples(file, command);
        fputs("\nSee \"raftkvctl --help\" for the global options.\n", file);
        return;
    }
    ACTION_EACH (action, command)
        print_examples(file, action);
    fprintf(file, "\nSee \"raftkvctl %s ACTION --help\" for an action and its options.\n",
            command->name);
}

void help_print(FILE *file, const struct command *commands, const struct command *command) {
    if (command) {
        print_command(file, command);
        return;
    }
    fputs(USAGE "Reads, writes and administers a raftkv cluster.\n", file);
    print_commands(file, commands, 0);
    fputs("\n\"raftkvctl help more\" lists the commands that are rarely needed.\n", file);
    options_print(file, NULL);
    fputs(
        "\n"
        "Exit status:\n"
        "  0    success\n"
        "  1    no node could be reached, or another local failure\n"
        "  2    invalid command line or configuration\n"
        "  3    txn: a comparison failed and the \"otherwise\" branch ran\n"
        "  4    lock, elect: the lock was lost\n"
        "  5    lock, elect: the lock was not acquired in time\n"
        "  6    diff, verify, rollout: there are differences\n"
        "  7    a part of the job was left out; the warnings say which\n"
        "  11+  the request failed: 12 NotFound, 14 CompareFailed, 15 NoLeader, 17 Timeout, ...\n\n"
        "See \"raftkvctl COMMAND --help\" and raftkvctl(1) for details.\n",
        file);
}

int help_print_topic(FILE *file, const struct command *commands, char *const *words) {
    const char *name = words[0], *word = name ? words[1] : NULL;
    const struct command *command = name ? command_find(commands, name) : NULL;
    const struct command *action = command && word ? command_find_action(command, word) : NULL;

    if (name && !word && strcmp(name, "more") == 0) {
        fputs(USAGE "These commands are rarely needed. \"raftkvctl help\" lists the others.\n",
              file);
        print_commands(file, commands, COMMAND_RARE);
        return 0;
    }
    if (name && !command)
        return command_report_unknown(commands, name, word);
    if (word && command->run) {
        fprintf(stderr, "raftkvctl: %s has no actions. See \"raftkvctl help %s\".\n", name, name);
        return -EINVAL;
    }
    if (word && !action)
        return command_report_actions(command);
    help_print(file, commands, action ?: command);
    return 0;
}
