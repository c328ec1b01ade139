/* member: other names for the commands that add, remove and list members. */
#include <string.h>

#include "client/commands/commands.h"

static const char *command_of_action(const char *action, bool nonvoter) {
    if (strcmp(action, "add") == 0)
        return nonvoter ? "add-nonvoter" : "add-voter";
    if (strcmp(action, "remove") == 0)
        return "remove-server";
    return strcmp(action, "list") == 0 ? "members" : NULL;
}

int run_member(struct invocation *invocation, const struct arguments *arguments) {
    const char *action = arguments->positional[0];
    const char *name = command_of_action(action, arguments->nonvoter);
    struct arguments translated = *arguments;
    struct invocation inner = *invocation;

    if (!name) {
        fputs("raftkvctl: member takes add NAME PEER-ADDRESS, remove NAME, or list [MEMBER].\n",
              invocation->errors);
        return EXIT_STATUS_USAGE;
    }
    translated.command = command_find(commands, name);
    translated.positional++;
    translated.positional_count--;
    if (translated.positional_count < translated.command->arguments_min ||
        translated.positional_count > translated.command->arguments_max) {
        fprintf(invocation->errors, "raftkvctl: Usage: raftkvctl member %s %s\n", action,
                translated.command->arguments);
        return EXIT_STATUS_USAGE;
    }
    inner.arguments = &translated;
    return translated.command->run(&inner, &translated);
}
