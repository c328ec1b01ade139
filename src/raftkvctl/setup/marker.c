#include "raftkvctl/setup/marker.h"

#include <fcntl.h>

#include "base/cleanup.h"

static char *marker_path(const char *directory) {
    return xasprintf("%s/" MARKER_FILE, directory);
}

static const char *const first_lines[SETUP_COMMAND_COUNT] = {
    [SETUP_INIT] = "raftkvctl init\n",       [SETUP_RESTORE] = "raftkvctl init --restore\n",
    [SETUP_JOIN] = "raftkvctl join\n",       [SETUP_LEAVE] = "raftkvctl leave\n",
    [SETUP_RECOVER] = "raftkvctl recover\n",
};

bool marker_exists(const char *directory) {
    _cleanup_free_ char *path = marker_path(directory);

    return access(path, F_OK) == 0;
}

static enum setup_command find_command(const struct buffer *text) {
    for (enum setup_command command = 0; command < SETUP_COMMAND_COUNT; command++) {
        const char *line = first_lines[command];

        if (line && text->size >= strlen(line) && memcmp(text->data, line, strlen(line)) == 0)
            return command;
    }
    return SETUP_UNKNOWN;
}

int marker_load(struct task *task, const char *directory, struct marker *marker) {
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_free_ char *path = marker_path(directory);
    const char *notes, *end;
    int r;

    *marker = (struct marker){.directory = xstrdup(directory)};
    if (!marker_exists(directory))
        return 0;
    r = certificate_file_read(path, &text, &task->failure);
    if (r != 0)
        return r;
    marker->left_by = find_command(&text);
    hazard_set_subject(task, HAZARD_UNFINISHED, "%s", directory);
    if (marker->left_by != task->command)
        return 0;
    r = certificate_key_from_pem(buffer_bytes(&text), &marker->key, &task->failure);
    buffer_append(&text, "", 1);
    notes = (const char *)text.data + strlen(first_lines[task->command]);
    end = strstr(notes, "-----BEGIN ");
    marker->notes = xasprintf("%.*s", end ? (int)(end - notes) : 0, notes);
    return in_file(path, r, &task->failure);
}

int marker_save(struct task *task, const struct marker *marker) {
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL;

    buffer_append_text(&text, first_lines[task->command]);
    buffer_append_text(&text, marker->notes ?: "");
    certificate_key_to_pem(marker->key, &text);
    return file_replace(marker->directory, MARKER_FILE, 0600, &text, &task->failure);
}

int marker_create(struct task *task, struct marker *marker, enum certificate_kind kind) {
    int r;

    if (marker->key)
        return 0;
    r = certificate_directory_create(marker->directory, kind, &task->failure);
    if (r == 0)
        r = certificate_key_new(&marker->key, &task->failure);
    return r != 0 ? r : marker_save(task, marker);
}

bool marker_key_is_installed(const struct marker *marker) {
    _cleanup_(certificate_key_free) EVP_PKEY *key = NULL;
    struct failure ignored;

    return marker->key && certificate_key_load(marker->directory, &key, &ignored) == 0 &&
           EVP_PKEY_eq(key, marker->key) == 1;
}

int marker_remove(struct task *task, struct marker *marker, enum certificate_kind kind) {
    _cleanup_free_ char *path = marker_path(marker->directory);
    _cleanup_close_ int fd = open(marker->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (fd < 0 || unlink(path) < 0 || fsync(fd) < 0)
        return task_fail_errno(task, path);
    if (kind == CERTIFICATE_NODE)
        rmdir(marker->directory);
    return 0;
}

void marker_deinit(struct marker *marker) {
    free(marker->directory);
    free(marker->notes);
    certificate_key_free(&marker->key);
}
