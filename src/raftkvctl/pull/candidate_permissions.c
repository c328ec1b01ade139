/*
 * Keys have no owner, so pull has to choose the permissions of the files that it writes. The owner,
 * group, mode and ACL of a path each come from the first of these sources that applies:
 *
 * 1. --prepare=, if it has changed that attribute. It can add only those access rights that the
 *    pulled directory's own mode grants.
 * 2. The record of private paths (private_paths.h).
 * 3. The path's parent directory.
 *
 * The mode that was pushed adjusts the result of 2 or 3.
 */
#include "raftkvctl/pull/candidate_permissions.h"

#include <limits.h>
#include <linux/fs.h>
#include <sys/ioctl.h>

#include "base/cleanup.h"
#include "base/escape.h"
#include "base/file.h"
#include "raftkvctl/input/walk.h"
#include "raftkvctl/output/notice.h"

struct adoption {
    struct candidate_permissions *permissions;
    const struct pull_target *target;
    bool is_prepared;
    size_t reduced; /* how many modes from --prepare= were too permissive, and were restricted */
};

enum { WARNINGS_MAX = 5 };

/* ---- what --prepare= may leave ---- */

/* Whether a symbolic link points to a path inside the directory. The link's target may have ".."
 * only at its start: a later ".." could follow another link, and so lead outside. */
static bool link_stays_inside(const struct walk_entry *entry) {
    char text[PATH_MAX + 1] = "", *rest = text;
    unsigned levels = entry->depth;

    if (readlinkat(entry->at, entry->name, text, PATH_MAX) < 0 || text[0] == '/')
        return false;
    for (const char *part; (part = strsep(&rest, "/"));) {
        bool goes_up = strcmp(part, "..") == 0;

        if (goes_up && levels == 0)
            return false;
        levels = goes_up ? levels - 1 : 0;
    }
    return true;
}

static const char *fault_of_entry(const struct walk_entry *entry) {
    if (S_ISLNK(entry->status.stx_mode))
        return link_stays_inside(entry)
                   ? NULL
                   : "a symbolic link that is absolute or may lead outside the directory";
    /* Refuse hard links. The file's other name could be outside the new directory, and pull would
     * change its permissions there too. */
    if (S_ISREG(entry->status.stx_mode))
        return entry->status.stx_nlink > 1 ? "a hard link" : NULL;
    return S_ISDIR(entry->status.stx_mode) ? NULL : "a special file";
}

/* ---- what --prepare= has changed ---- */

/* Returns the file's inode number, generation and birth time. Each is 0 if the file system does not
 * provide it. */
static struct file_identity identity_of(int fd) {
    struct statx status = {0};
    long generation = 0;

    (void)statx(fd, "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &status);
    (void)ioctl(fd, FS_IOC_GETVERSION, &generation);
    return (struct file_identity){status.stx_ino, (uint64_t)generation,
                                  (uint64_t)status.stx_btime.tv_sec * 1000000000 +
                                      status.stx_btime.tv_nsec};
}

/* For a file or directory that --prepare= has created, works out which permissions it had at first,
 * before any chmod or chown. `own` holds its current permissions, and `parent` those of its
 * directory. The result borrows memory from `parent`. */
static struct file_permissions as_created(const struct file_permissions *own,
                                          const struct file_permissions *parent, mode_t umask) {
    struct file_permissions created = {
        .owner = geteuid(),
        .group = own->group == parent->group ? own->group : getegid(),
        .mode = S_IFREG | (DEFFILEMODE & ~umask),
    };

    if (S_ISDIR(own->mode))
        created.mode = S_IFDIR | (ACCESSPERMS & ~umask) | (parent->mode & S_ISGID);
    if (own->acl.size > 0)
        created.acl = parent->default_acl;
    return created;
}

/* `before` and `own` are a path's permissions before and after --prepare= ran. Copies each
 * attribute that --prepare= has changed into `result`, and returns `result`. The returned value
 * borrows memory from the arguments. */
static struct file_permissions with_changes(struct file_permissions result,
                                            const struct file_permissions *before,
                                            const struct file_permissions *own) {
    if (own->owner != before->owner)
        result.owner = own->owner;
    if (own->group != before->group)
        result.group = own->group;
    if (!file_acls_equal(&own->acl, &before->acl))
        result.acl = own->acl;
    if (bytes_compare(buffer_bytes(&own->default_acl), buffer_bytes(&before->default_acl)) != 0)
        result.default_acl = own->default_acl;
    /* If --prepare= has left the read and write bits alone, as "chmod +x" does, it has not chosen
     * who may read the file. Keep pull's own choice for those bits, and take over only the
     * others. */
    if (S_ISREG(own->mode) && ((own->mode ^ before->mode) & DEFFILEMODE) == 0)
        result.mode = (result.mode & DEFFILEMODE) | (own->mode & ~(mode_t)DEFFILEMODE);
    else if (own->mode != before->mode)
        result.mode = own->mode;
    return result;
}

static mode_t limit_mode(struct adoption *adoption, const char *path, mode_t mode, mode_t usual) {
    mode_t allowed = usual | (adoption->permissions->directory.mode & ACCESSPERMS) |
                     (S_ISDIR(mode) ? S_ISGID | S_ISVTX : 0);
    char name[256];

    if ((mode & ~allowed) != 0 && adoption->reduced++ < WARNINGS_MAX)
        service_log(
            LOG_WARNING, NULL,
            "warning: --prepare has given \"%s\" the mode %o, which is more than %s allows. "
            "It gets %o.",
            escape_line(name, sizeof name, path), mode & ALLPERMS, adoption->target->path,
            mode & allowed & ALLPERMS);
    return mode & allowed;
}

/* ---- setting the permissions ---- */

/* Sets the permissions of one path in the new version's directory. The path gets the permissions
 * `usual`, except for attributes that --prepare= has changed. */
static int adopt(struct adoption *adoption, int fd, const char *path,
                 const struct file_permissions *parent, struct file_permissions usual) {
    _cleanup_(file_permissions_deinit) struct file_permissions own = {0};
    struct permission_table *given = &adoption->permissions->given;
    const struct permission_row *row = permission_table_find(given, path);
    const struct file_identity identity = identity_of(fd);
    struct file_permissions before, result;
    int r;

    if (!adoption->is_prepared) {
        permission_table_set(given, path, &usual)->identity = identity;
        return file_permissions_copy(&usual, fd);
    }
    r = file_permissions_read(&own, fd);
    if (r < 0)
        return r;
    before = row && memcmp(&row->identity, &identity, sizeof identity) == 0
                 ? row->permissions
                 : as_created(&own, parent, adoption->permissions->umask);
    result = with_changes(usual, &before, &own);
    result.mode = limit_mode(adoption, path, result.mode, usual.mode);
    return file_permissions_copy(&result, fd);
}

/* A private file is left to its owner only if all users could read it otherwise. In a directory
 * that is closed to others, the administrator has chosen the readers, such as a service's group. */
static void apply_pushed_mode(struct adoption *adoption, const char *path,
                              struct file_permissions *usual) {
    _cleanup_free_ char *key = xasprintf("%s%s", adoption->permissions->prefix, path);
    const unsigned mode = file_modes_find(adoption->permissions->modes, text_bytes(key));

    if ((mode & FILE_PRIVATE) && (usual->mode & S_IROTH))
        usual->mode &= ~(mode_t)(S_IRWXG | S_IRWXO);
    if (mode & FILE_EXECUTABLE)
        usual->mode |= (usual->mode & (S_IRUSR | S_IRGRP | S_IROTH)) >> 2;
    if (mode != 0)
        permission_table_set(&adoption->permissions->pushed, path, usual);
}

static int adopt_entry(void *data, struct walk_entry *entry, struct failure *failure) {
    _cleanup_(file_permissions_deinit) struct file_permissions parent = {0};
    struct adoption *adoption = data;
    const mode_t type = entry->status.stx_mode & S_IFMT;
    const struct file_permissions *kept =
        private_paths_find(&adoption->target->private, entry->path, type);
    const char *fault = fault_of_entry(entry);
    struct file_permissions usual;
    _cleanup_close_ int fd = -1;
    int r;

    if (fault)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "--prepare has left %s: %s.", fault,
                           entry->path);
    if (type == S_IFLNK)
        return 0;
    fd = walk_entry_open(entry);
    r = fd < 0 ? fd : file_permissions_read(&parent, entry->at);
    if (r < 0)
        return r;
    usual = kept ? *kept : file_permissions_inherit(&parent, &adoption->permissions->top, type);
    usual.label = parent.label;
    if (kept && geteuid() != 0) /* --prepare= must be able to edit a read-only file */
        usual.mode |= S_IWUSR;
    if (type == S_IFREG)
        apply_pushed_mode(adoption, entry->path, &usual);
    return adopt(adoption, fd, entry->path, &parent, usual);
}

int candidate_permissions_set(struct candidate_permissions *permissions, struct pull_target *target,
                              int candidate, struct failure *failure) {
    struct adoption adoption = {permissions, target, .is_prepared = permissions->given.count > 0};
    const struct directory_walk walk = {
        .visit = adopt_entry, .data = &adoption, .top = target->path};
    /* Read the directory's permissions again after --prepare=, because the administrator may have
     * restricted a path meanwhile. */
    int r = pull_target_read_permissions(target, &permissions->directory, failure);

    if (r != 0)
        return r;
    if (!adoption.is_prepared)
        permissions->umask = ~permissions->directory.mode & (S_IRWXG | S_IRWXO);
    r = adopt(&adoption, candidate, ".", &permissions->directory, permissions->directory);
    if (r == 0)
        r = file_permissions_read(&permissions->top, candidate);
    if (r < 0)
        return failure_at_path(failure, r, walk.top, NULL);
    return directory_walk(candidate, &walk, failure);
}

void candidate_permissions_deinit(struct candidate_permissions *permissions) {
    file_permissions_deinit(&permissions->directory);
    file_permissions_deinit(&permissions->top);
    permission_table_deinit(&permissions->given);
    permission_table_deinit(&permissions->pushed);
}
