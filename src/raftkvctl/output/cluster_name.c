#include "raftkvctl/output/cluster_name.h"

#include <string.h>

#include "base/memory.h"

#define COMMAND_START "\"raftkvctl "

static const char *current;
static bool (*command_connects)(const char *words);

void cluster_name_set(const char *name) {
    current = name;
}

const char *cluster_name(void) {
    return current;
}

void cluster_name_set_test(bool (*connects)(const char *words)) {
    command_connects = connects;
}

/* `rest` follows COMMAND_START. A pipeline is for root on a member, and a line from
 * output/suggestion.h already selects its cluster. */
static bool needs_name(const char *rest) {
    _cleanup_free_ char *words = xasprintf("%.*s", (int)strcspn(rest, "\""), rest);

    return command_connects(words) && !strstr(words, "| raftkvctl") &&
           !strstr(words, " --cluster=") && !strstr(words, " --config=");
}

void cluster_name_add_to_commands(char **message) {
    struct buffer result = BUFFER_NULL;
    const char *rest = *message, *found;

    if (!current || !rest)
        return;
    while ((found = strstr(rest, COMMAND_START))) {
        found += strlen(COMMAND_START);
        buffer_append(&result, rest, (size_t)(found - rest));
        rest = found;
        if (!needs_name(rest))
            continue;
        buffer_append_text(&result, "--cluster=");
        buffer_append_text(&result, current);
        buffer_append_text(&result, " ");
    }
    buffer_append_text(&result, rest);
    free(*message);
    *message = buffer_finish_text(&result);
}
