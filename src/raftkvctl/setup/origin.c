#include "raftkvctl/setup/origin.h"

#include <errno.h>
#include <unistd.h>

#include "base/store_text.h"

#define ORIGIN_FILE "origin"

static char *origin_path(const struct new_node *node) {
    return xasprintf("%s/" ORIGIN_FILE, node->marker.directory);
}

/* Finds out from a comment in NAME.conf which command has written that file. Releases up to 0.6.0
 * recorded this nowhere else. */
static int load_from_comment(const struct new_node *node, enum setup_command *ret) {
    _cleanup_free_ char *text = NULL;
    int r = task_read(node->task, node->file, &text);

    if (r != 0)
        return r;
    if (text && strstr(text, CREATED_BY "join"))
        *ret = SETUP_JOIN;
    else
        *ret = text && strstr(text, CREATED_BY) ? SETUP_INIT : SETUP_NONE;
    return 0;
}

int origin_load(const struct new_node *node, enum setup_command *ret) {
    _cleanup_free_ char *path = origin_path(node), *text = NULL;
    char command[8];
    int r = node->survey.has_file ? task_read(node->task, path, &text) : 0;

    if (r != 0)
        return r;
    if (!text || store_text_get(text, "command", command, sizeof command) < 0)
        return load_from_comment(node, ret);
    *ret = strcmp(command, "join") == 0 ? SETUP_JOIN : SETUP_INIT;
    return 0;
}

int origin_save(const struct new_node *node) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    bool is_joined =
        node->survey.has_file ? node->survey.is_joined : node->task->command == SETUP_JOIN;

    buffer_append_text(&text, is_joined ? "command=join\n" : "command=init\n");
    return file_replace(node->marker.directory, ORIGIN_FILE, 0644, &text, &node->task->failure);
}

int origin_remove(const struct new_node *node) {
    _cleanup_free_ char *path = origin_path(node);

    return unlink(path) < 0 && errno != ENOENT ? task_fail_errno(node->task, path) : 0;
}
