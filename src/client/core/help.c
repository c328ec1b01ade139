#include "client/core/help.h"

#include <string.h>

#include "base/command_line.h"
#include "base/memory.h"

enum { SUMMARY_COLUMN = 36 };

/* These do the same as an action of "member", whose help names them. */
static bool is_older_name(const struct command *command) {
    static const char *const names[] = {"add-nonvoter", "add-voter", "members", "remove-server"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(command->name, names[i]) == 0)
            return true;
    return false;
}

static void print_group(FILE *file, const struct command *commands, enum command_group group) {
    static const char *const headings[GROUP_COUNT] = {
        [GROUP_SETUP] = "Setting up",        [GROUP_KEYS] = "Keys",
        [GROUP_LEASES] = "Leases and locks", [GROUP_ACCESS] = "Users and certificates",
        [GROUP_MEMBERS] = "Members",         [GROUP_MONITORING] = "Monitoring",
        [GROUP_BACKUP] = "Backups",          [GROUP_MAINTENANCE] = "Maintenance and help",
    };

    fprintf(file, "\n%s:\n", headings[group]);
    for (const struct command *c = commands; c->name; c++) {
        _cleanup_free_ char *usage = xasprintf("  %s %s", c->name, c->arguments);

        if (c->group == group && !is_older_name(c))
            fprintf(file, "%-*s%s\n", SUMMARY_COLUMN, usage, c->summary);
    }
}

static void print_command(FILE *file, const struct command *command) {
    _cleanup_free_ char *examples = xstrdup(command->examples);
    char *rest = examples, *example;

    fprintf(file, "Usage: raftkvctl [OPTION...] %s%s%s\n\n", command->name,
            *command->arguments ? " " : "", command->arguments);
    command_line_print_text(file, command->details, 0);
    if (command->options) {
        fputs("\nOptions:\n", file);
        options_print(file, command);
    }
    fputs("\nExamples:\n", file);
    while ((example = strsep(&rest, "\n")))
        fprintf(file, "  %s\n", example);
    if (command->run)
        fputs("\nSee \"raftkvctl --help\" for the global options.\n", file);
}

void help_print(FILE *file, const struct command *commands, const struct command *command) {
    if (command) {
        print_command(file, command);
        return;
    }
    fputs("Usage: raftkvctl [OPTION...] COMMAND [ARGUMENT...]\n\n"
          "Reads, writes and administers a raftkv cluster.\n",
          file);
    for (enum command_group group = 0; group < GROUP_COUNT; group++)
        print_group(file, commands, group);
    fputs("\nOptions:\n", file);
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
        "  11+  the request failed: 12 NotFound, 14 CompareFailed, 15 NoLeader, 17 Timeout, ...\n\n"
        "See \"raftkvctl COMMAND --help\" and raftkvctl(1) for details.\n",
        file);
}
