#include "offline/migrate/old_files.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/starts_with.h"
#include "offline/migrate/overlay.h"
#include "store/fs/files.h"
#include "store/fs/sync.h"

/* The format of the old file `current`. The formats 1 to 4 of the state differ only inside the
 * trees. */
enum { OLD_CURRENT_FORMAT = 1 };

static bool is_numbered(const char *name, const char *prefix) {
    if (!starts_with(name, prefix))
        return false;
    name += strlen(prefix);
    return name[0] && !name[strspn(name, "0123456789")];
}

int old_files_find(const char *directory, char **ret_environment) {
    _cleanup_free_ char *text = NULL;
    uint64_t format = 0;
    char name[64];
    int r = store_read_file(directory, "current", &text);

    if (r == 0)
        r = store_text_get_number(text, "format", &format);
    if (r == 0)
        r = store_text_get(text, "directory", name, sizeof name);
    if (r != 0)
        return r;
    if (format != OLD_CURRENT_FORMAT || !is_numbered(name, "state-"))
        return -EPROTO;
    *ret_environment = xasprintf("%s/%s", directory, name);
    return 0;
}

static int note_only_state(void *data, const char *name) {
    char **only = data;

    if (!is_numbered(name, "state-"))
        return 0;
    if (*only)
        return -ENOTUNIQ;
    *only = xstrdup(name);
    return 0;
}

int old_files_find_damaged(const char *directory, char **ret_environment) {
    _cleanup_free_ char *name = NULL, *path = NULL;
    int r = old_files_find(directory, ret_environment);

    if (r == 0 || r == -EPROTO || store_each_entry(directory, note_only_state, &name) != 0 || !name)
        return r;
    path = xasprintf("%s/%s", directory, name);
    if (store_is_missing(path, old_tree_name(OLD_KEYS)))
        return r;
    *ret_environment = TAKE(path);
    return 0;
}

struct listing {
    const char *directory, *other;
    uint64_t number;
};

static int copy_file(const char *from, const char *to) {
    enum { PART_SIZE = 256 * 1024 };
    _cleanup_free_ uint8_t *part = xmalloc(PART_SIZE);
    _cleanup_close_ int source = open(from, O_RDONLY | O_CLOEXEC), target = -1;
    ssize_t n;

    if (source < 0)
        return -errno;
    target = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (target < 0)
        return -errno;
    for (off_t at = 0; (n = store_read_at(source, part, PART_SIZE, at)) > 0; at += n) {
        int r = store_write_at(target, part, (size_t)n, at);

        if (r < 0)
            return r;
    }
    return (int)n;
}

static int copy_log_file(void *data, const char *name) {
    struct listing *listing = data;
    _cleanup_free_ char *from = xasprintf("%s/%s", listing->directory, name);
    _cleanup_free_ char *to = xasprintf("%s/%s", listing->other, name);
    uint64_t number;

    if (!is_numbered(name, "log."))
        return 0;
    number = strtoull(name + strlen("log."), NULL, 10);
    if (number > listing->number)
        listing->number = number;
    return copy_file(from, to);
}

int old_files_copy_log(const char *environment, const char *scratch, uint32_t *ret_last) {
    struct listing listing = {.directory = environment, .other = scratch};
    int r = store_each_entry(environment, copy_log_file, &listing);

    if (r == 0)
        *ret_last = (uint32_t)listing.number;
    return r;
}

static int add_size(void *data, const char *name) {
    struct listing *listing = data;
    _cleanup_free_ char *path = xasprintf("%s/%s", listing->directory, name);
    struct stat status;

    if (stat(path, &status) < 0)
        return -errno;
    listing->number += (uint64_t)status.st_blocks * 512;
    return 0;
}

int old_files_measure(const char *directory, uint64_t *ret_bytes) {
    struct listing listing = {.directory = directory};
    int r = store_each_entry(directory, add_size, &listing);

    if (r == 0)
        *ret_bytes = listing.number;
    return r;
}
