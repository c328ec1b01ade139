/* join: reads a token, and sets up the node or user that it invites. */
#include "raftkvctl/setup/join.h"

#include <unistd.h>

#include "raftkvctl/setup/setup.h"

enum { TYPED_TOKEN_MAX = 4096 }; /* the longest line that a terminal delivers */

/* Reads the token. From a terminal, it reads one line. A file is read to its end, because the token
 * may be wrapped over several lines. */
static int read_text(struct task *task, const char *path, struct buffer *text) {
    char *line;

    if (strcmp(path, "-") != 0 || !isatty(STDIN_FILENO))
        return certificate_file_read(path, text, &task->failure);
    fputs("Token: ", stderr);
    fflush(stderr);
    line = (char *)buffer_reserve(text, TYPED_TOKEN_MAX + 1);
    if (fgets(line, TYPED_TOKEN_MAX + 1, stdin))
        text->size = strlen(line);
    return 0;
}

static int read_token(struct task *task, struct invitation_token *ret) {
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL;
    const char *word = task->arguments->positional[0];
    int r;

    if (word && strcmp(word, "-") != 0)
        return invitation_token_parse(word, ret, &task->failure);
    r = read_text(task, task->arguments->file ?: "-", &text);
    if (r != 0)
        return r;
    buffer_append(&text, "", 1);
    return invitation_token_parse((const char *)text.data, ret, &task->failure);
}

static int check_options(struct task *task, const struct invitation_token *token) {
    for (enum option_id id = 0; id < OPTION_COUNT; id++) {
        bool of_users = id == OPTION_DIRECTORY || id == OPTION_CLUSTER;
        bool of_both =
            (option_is_global(id) && !of_users) || id == OPTION_FILE || id == OPTION_FORCE;

        if (task->arguments->given[id] && !of_both && of_users == token->is_node)
            return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                               "--%s cannot be used with this token, which invites the %s %s.",
                               option_name(id), task->kind, token->name);
    }
    if (task->arguments->cluster && token->is_node)
        return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                           "$" CLUSTER_VARIABLE " is only for a user's token, but this one invites "
                           "the node %s. Unset it.",
                           token->name);
    return 0;
}

int run_join(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_(invitation_token_erase) struct invitation_token token = {0};
    struct task task;
    int r;

    if (arguments->positional[0] && arguments->file)
        return fail_usage(invocation, "join takes either a TOKEN or --file=PATH, not both.");
    task_init(&task, invocation, SETUP_JOIN);
    r = read_token(&task, &token);
    if (r != 0)
        return task_end(&task, r);
    task.kind = token.is_node ? "node" : "user";
    task.name = xstrdup(token.name);
    r = check_options(&task, &token);
    if (r == 0)
        r = token.is_node ? join_as_node(&task, &token) : join_as_user(&task, &token);
    return task_end(&task, r);
}
