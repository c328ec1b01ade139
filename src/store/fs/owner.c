#include "store/fs/owner.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <grp.h>
#include <libgen.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/data_files.h"
#include "base/memory.h"
#include "base/shell.h"

static bool keeps_root; /* as the saved user ID */
static gid_t root_group;

/* Data that root has written into somebody else's directory, as in a container, stays root's. */
static int look_at(const char *path, struct stat *ret) {
    _cleanup_free_ char *copy = xstrdup(path);
    _cleanup_free_ char *identity = xasprintf("%s/identity", path);

    if (lstat(identity, ret) == 0 || stat(path, ret) == 0)
        return 0;
    if (errno != ENOENT)
        return -errno;
    return stat(dirname(copy), ret) < 0 ? -errno : 0;
}

static int become_owner(const char *path, struct failure *failure) {
    struct stat status;
    int r = look_at(path, &status);

    if (r < 0)
        return failure_set(failure, ERROR_INTERNAL, "Cannot access %s: %s.", path, strerror(-r));
    if (status.st_uid == 0)
        return 0;
    if (setgroups(0, NULL) < 0 || setresgid(status.st_gid, status.st_gid, status.st_gid) < 0 ||
        setresuid(status.st_uid, status.st_uid, keeps_root ? 0 : status.st_uid) < 0)
        return failure_set(failure, ERROR_INTERNAL,
                           "Cannot switch to the owner of %s (user %ju, group %ju): %s.", path,
                           (uintmax_t)status.st_uid, (uintmax_t)status.st_gid, strerror(errno));
    return 0;
}

/* Other files may lie beside a node's, such as lost+found where a disk begins. */
static bool must_be_usable(const FTSENT *entry) {
    const struct data_file *file = data_file_find(entry->fts_name);

    if (entry->fts_level == 1)
        return file && (file->flags & DATA_FILE_MUST_BE_WRITABLE);
    return entry->fts_level == 0 || !data_file_is_ignored(entry->fts_name);
}

static void close_tree(FTS **tree) {
    if (*tree)
        fts_close(*tree);
}

/* Whether this user may use the file or directory as a node does. */
static bool is_usable(const FTSENT *entry) {
    int mode = entry->fts_info == FTS_D ? R_OK | W_OK | X_OK : R_OK | W_OK;

    if (entry->fts_info == FTS_DNR)
        return false;
    if (entry->fts_info != FTS_D && entry->fts_info != FTS_F)
        return true; /* no file of a node, or one that is gone */
    return faccessat(AT_FDCWD, entry->fts_accpath, mode, AT_EACCESS) == 0 || errno != EACCES;
}

static int check_files(const char *path, struct failure *failure) {
    _cleanup_free_ char *word = shell_word(path);
    _cleanup_free_ char *copy = xstrdup(path);
    _cleanup_(close_tree) FTS *tree =
        fts_open((char *const[]){copy, NULL}, FTS_COMFOLLOW | FTS_PHYSICAL | FTS_NOCHDIR, NULL);

    for (FTSENT *entry; tree && (entry = fts_read(tree));) {
        if (!must_be_usable(entry))
            fts_set(tree, entry, FTS_SKIP);
        else if (!is_usable(entry))
            return failure_set(failure, ERROR_INTERNAL,
                               "%s belongs to user %ju, but the node runs as user %ju and needs "
                               "read and write access. Change the owner: chown -R USER: %s",
                               entry->fts_path, (uintmax_t)entry->fts_statp->st_uid,
                               (uintmax_t)geteuid(), word);
    }
    return 0;
}

int owner_become_reader(const char *path, struct failure *failure) {
    return geteuid() == 0 ? become_owner(path, failure) : 0;
}

int owner_become(const char *path, struct failure *failure) {
    int r = owner_become_reader(path, failure);

    return r != 0 || geteuid() == 0 ? r : check_files(path, failure);
}

int owner_try_to_become(const char *path, struct failure *failure) {
    if (geteuid() != 0)
        return check_files(path, failure);
    keeps_root = true;
    root_group = getegid();
    if (owner_become(path, failure) == 0 && (access(path, R_OK | W_OK | X_OK) == 0 || errno == ENOENT))
        return 0;
    owner_return_to_root();
    return 0;
}

void owner_return_to_root(void) {
    if (!keeps_root)
        return;
    keeps_root = false;
    check(geteuid() == 0 || setresuid(0, 0, 0) == 0);
    check(getegid() == root_group || setresgid(root_group, root_group, root_group) == 0);
}

/* Unlike the other IDs, this one belongs to the thread. */
void owner_act_as_root(bool as_root) {
    if (keeps_root)
        setfsuid(as_root ? 0 : geteuid());
}
