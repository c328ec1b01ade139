#include "raftkvctl/output/suggestion.h"

#include "base/environment.h"
#include "base/shell.h"

static struct buffer variables, options;

static void keep(struct buffer *words, const char *dashes, const char *name, const char *value) {
    _cleanup_free_ char *start = xasprintf("%s%s=", dashes, name);

    if (value)
        shell_append(words, start, value);
}

void suggestion_keep_option(const char *name, const char *value) {
    keep(&options, "--", name, value);
}

/* The variable may have been set for this one command. */
void suggestion_keep_variable(const char *name) {
    keep(&variables, "", name, environment_value(name));
}

static void append_part(struct buffer *line, struct bytes part) {
    if (line->size > 0 && part.size > 0)
        buffer_append_text(line, " ");
    buffer_append(line, part.data, part.size);
}

char *suggestion(const char *head, const char *rest) {
    struct buffer line = BUFFER_NULL;

    append_part(&line, buffer_bytes(&variables));
    append_part(&line, text_bytes("raftkvctl"));
    append_part(&line, text_bytes(head));
    append_part(&line, buffer_bytes(&options));
    append_part(&line, text_bytes(rest));
    return buffer_finish_text(&line);
}

char *suggestion_with(const char *head, const char *argument) {
    _cleanup_free_ char *word = shell_word(argument);
    _cleanup_free_ char *rest = xasprintf("%s%s", *argument == '-' ? "-- " : "", word);

    return suggestion(head, rest);
}
