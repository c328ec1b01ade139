#include "store/fs/initial_state.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/without_const.h"
#include "store/fs/files.h"
#include "store/fs/sync.h"

#define CLUSTER_FILE "cluster"

static char *path_in(const char *directory, const char *rest) {
    return xasprintf("%s/" INITIAL_STATE_DIRECTORY "%s", directory, rest);
}

int initial_state_begin(const char *directory, char **ret_state_path) {
    _cleanup_free_ char *top = path_in(directory, ""), *state = path_in(directory, "/state");
    int r = store_mkdir(top) ?: store_mkdir(state);

    if (r < 0)
        return r;
    *ret_state_path = TAKE(state);
    return 0;
}

int initial_state_write(const char *directory, const struct initial_state *initial) {
    _cleanup_free_ char *top = path_in(directory, "");
    _cleanup_free_ char *text =
        xasprintf("members=%s\ndata=%" PRIu64 "\nfirst=%" PRIu64 "\n", initial->members,
                  initial->checksum, initial->first_index);

    return store_replace_file(top, CLUSTER_FILE, text) ?: store_sync_directory(directory);
}

int initial_state_read(const char *directory, struct initial_state *ret) {
    _cleanup_free_ char *top = path_in(directory, ""), *text = NULL;
    struct initial_cluster list;
    struct initial_state found;
    int r = store_read_file(top, CLUSTER_FILE, &text);

    if (r < 0)
        return r == -ENOTDIR ? -ENOENT : r;
    if (store_text_get(text, "members", found.members, sizeof found.members) < 0 ||
        store_text_get_number(text, "data", &found.checksum) < 0 ||
        store_text_get_number(text, "first", &found.first_index) < 0 ||
        initial_cluster_parse(found.members, &list) < 0 || found.checksum == 0)
        return -EBADMSG;
    *ret = found;
    return 0;
}

static int exists(const char *path) {
    if (access(path, F_OK) == 0)
        return 1;
    return errno == ENOENT ? 0 : -errno;
}

int initial_state_exists(const char *directory) {
    _cleanup_free_ char *top = path_in(directory, "");

    return exists(top);
}

static int remove_entry(void *directory, const char *name) {
    _cleanup_free_ char *path = xasprintf("%s/%s", (const char *)directory, name);

    return store_remove_tree(path);
}

/* The old directory is emptied and then replaced by a rename, because a start requires that the
 * directory exists. */
int initial_state_activate(const char *directory, const char *state_path) {
    _cleanup_free_ char *top = path_in(directory, ""), *state = path_in(directory, "/state");
    int r = exists(state);

    if (r > 0)
        r = store_each_entry(state_path, remove_entry, without_const(state_path))
                ?: store_rename(state, state_path);
    return r ?: store_sync_directory(directory) ?: store_sync_directory(top);
}

int initial_state_remove(const char *directory) {
    int r = initial_state_exists(directory);

    return r > 0 ? remove_entry(without_const(directory), INITIAL_STATE_DIRECTORY) : r;
}
