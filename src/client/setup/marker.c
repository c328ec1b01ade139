#include "client/setup/marker.h"

#include <fcntl.h>

#include "base/address.h"
#include "base/cleanup.h"
#include "config/parser.h"

static char *marker_path(const char *directory) {
    return xasprintf("%s/" MARKER_FILE, directory);
}

static char *first_line(const struct task *task) {
    return xasprintf("raftkvctl %s%s\n", task->arguments->command->name,
                     task->arguments->restore ? " --restore" : "");
}

bool marker_exists(const char *directory) {
    _cleanup_free_ char *path = marker_path(directory);

    return access(path, F_OK) == 0;
}

static int is_unfinished(const struct dirent *entry) {
    _cleanup_free_ char *directory = xasprintf(CONFIG_DIRECTORY "/%s", entry->d_name);

    return member_name_valid(entry->d_name) && marker_exists(directory);
}

char *marker_find_node(void) {
    struct dirent **entries = NULL;
    int count = scandir(CONFIG_DIRECTORY, &entries, is_unfinished, NULL);
    char *name = count == 1 ? xstrdup(entries[0]->d_name) : NULL;

    for (int i = 0; i < count; i++)
        free(entries[i]);
    free(entries);
    return name;
}

static bool starts_with(const struct buffer *text, const char *line) {
    return text->size >= strlen(line) && memcmp(text->data, line, strlen(line)) == 0;
}

/* A recovery of damaged data never finishes. The way out is a command that sets that data aside. */
static bool takes_over(const struct task *task, const struct buffer *text) {
    bool replaces_data =
        task->arguments->restore || strcmp(task->arguments->command->name, "join") == 0;

    return task->undoes || (replaces_data && starts_with(text, "raftkvctl recover\n"));
}

int marker_load(struct task *task, const char *directory, struct marker *marker) {
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_free_ char *path = marker_path(directory), *line = first_line(task);
    bool is_own;
    const char *notes, *end;
    int r;

    *marker = (struct marker){.directory = xstrdup(directory)};
    if (!marker_exists(directory))
        return 0;
    r = certificate_file_read(path, &text, &task->failure);
    if (r != 0)
        return r;
    is_own = starts_with(&text, line);
    if (!is_own && takes_over(task, &text))
        return 0;
    if (!is_own)
        return failure_set(&task->failure, ERROR_ALREADY_EXISTS,
                           "Another command is not finished with %s. Repeat the one that is named "
                           "in the first line of %s, or delete that file.",
                           task->name, path);
    marker->is_resumed = true;
    r = certificate_key_from_pem(buffer_bytes(&text), &marker->key, &task->failure);
    buffer_append(&text, "", 1);
    notes = (const char *)text.data + strlen(line);
    end = strstr(notes, "-----BEGIN ");
    marker->notes = xasprintf("%.*s", end ? (int)(end - notes) : 0, notes);
    return in_file(path, r, &task->failure);
}

int marker_save(struct task *task, const struct marker *marker) {
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_free_ char *line = first_line(task);

    buffer_append_text(&text, line);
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
