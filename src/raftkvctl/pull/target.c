/*
 * After a crash, pull must know which version the directory holds, and whether the user's command
 * has run for it. Each version has a manifest, a file with its digest and its file names. Pull
 * records its progress by renaming the manifest, which needs no free space:
 *
 * 1. The new version's manifest is written as NEXT, and synced.
 * 2. One rename exchanges the pulled directory with the candidate, which holds the new files.
 * 3. NEXT is renamed to INSTALLED. If NEXT is found after a crash, comparing its digest with the
 *    directory tells whether step 2 has happened.
 * 4. INSTALLED is renamed to CURRENT once the command has succeeded.
 *
 * While a rollback may be needed, the old version's manifest is kept as PREVIOUS. A rollback links
 * that file as NEXT, and repeats steps 1 to 3.
 */
#include "raftkvctl/pull/target.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <poll.h>
#include <sys/file.h>

#include "base/cleanup.h"
#include "base/shell.h"
#include "raftkvctl/input/walk.h"
#include "raftkvctl/output/text.h"
#include "raftkvctl/pull/manifest.h"
#include "raftkvctl/pull/tree_modes.h"

/* The entries of the work directory. */
#define NEXT "next"
#define INSTALLED "installed"
#define CURRENT "current"
#define PREVIOUS "previous"
/* The directory in which the next version is built. After it is swapped with the pulled directory,
 * this name holds the old files, which a service may still be reading. */
#define CANDIDATE "candidate"
/* An empty directory that has the same permissions as the pulled directory. If the pulled directory
 * is deleted, pull renames this directory to take its place. */
#define PERMISSIONS "permissions"

/* How long to wait for the work directory's lock. When a pull is killed, the lock stays held until
 * that pull's hooks have been killed too. */
enum { LOCK_WAIT_MS = 5000, LOCK_POLL_MS = 20 };

static int open_directory_at(int at, const char *name) {
    int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    return fd < 0 ? -errno : fd;
}

static int open_or_create(int at, const char *name, mode_t mode) {
    if (mkdirat(at, name, mode) < 0 && errno != EEXIST)
        return -errno;
    return open_directory_at(at, name);
}

static int fail_in_work(const struct pull_target *target, int r, const char *name,
                        struct failure *failure) {
    return failure_at_path(failure, r, target->work_path, name);
}

/* ---- the directory ---- */

static int save_permissions(const struct pull_target *target,
                            const struct file_permissions *permissions) {
    _cleanup_close_ int fd = open_or_create(target->work, PERMISSIONS, 0700);

    return fd < 0 ? fd : file_permissions_copy(permissions, fd);
}

/* Puts an empty directory with the right permissions at the pulled directory's path, by renaming
 * PERMISSIONS from the work directory. The pulled directory must be missing or empty.
 *
 * overlayfs refuses the rename if PERMISSIONS is part of a container's image. In that case,
 * PERMISSIONS is deleted and created again first. */
static int install_empty_directory(const struct pull_target *target) {
    _cleanup_(file_permissions_deinit) struct file_permissions permissions = {0};
    _cleanup_close_ int fd = -1;
    int r;

    if (renameat(target->work, PERMISSIONS, target->parent, target->name) == 0)
        return 0;
    if (errno != EXDEV)
        return -errno;
    fd = open_directory_at(target->work, PERMISSIONS);
    r = fd < 0 ? fd : file_permissions_read(&permissions, fd);
    if (r < 0)
        return r;
    if (unlinkat(target->work, PERMISSIONS, AT_REMOVEDIR) < 0)
        return -errno;
    r = save_permissions(target, &permissions);
    if (r < 0)
        return r;
    return renameat(target->work, PERMISSIONS, target->parent, target->name) < 0 ? -errno : 0;
}

static int open_target(const struct pull_target *target) {
    const struct file_permissions *last = private_paths_find(&target->private, ".", S_IFDIR);
    int fd = open_directory_at(target->parent, target->name), r;

    if (fd != -ENOENT)
        return fd;
    r = last ? save_permissions(target, last) : 0;
    if (r < 0)
        return r;
    r = install_empty_directory(target);
    if (r < 0 && r != -ENOENT)
        return r;
    return open_or_create(target->parent, target->name, 0755);
}

int pull_target_read_permissions(struct pull_target *target, struct file_permissions *permissions,
                                 struct failure *failure) {
    _cleanup_close_ int fd = open_target(target);
    int r = fd < 0 ? fd : file_permissions_read(permissions, fd);

    if (r < 0)
        return failure_at_path(failure, r, target->path, NULL);
    r = save_permissions(target, permissions);
    if (r == -EPERM)
        return failure_set(failure, ERROR_PERMISSION_DENIED,
                           "This user cannot give files the owner and group of %s. Run pull as "
                           "root, or as that owner with that group.",
                           target->path);
    if (r < 0)
        return fail_in_work(target, r, PERMISSIONS, failure);
    return private_paths_scan(&target->private, fd, failure);
}

void pull_target_remember_permissions(struct pull_target *target) {
    _cleanup_close_ int fd = open_directory_at(target->parent, target->name);
    struct failure ignored;

    if (fd >= 0)
        (void)private_paths_scan(&target->private, fd, &ignored);
}

static int refuse_file(const struct pull_target *target, const char *path,
                       struct failure *failure) {
    return failure_set(failure, ERROR_ALREADY_EXISTS,
                       "%s has a file that pull has not written, and would delete: %s. Move such "
                       "files away, or pull into another directory.",
                       target->path, path);
}

/* ---- the manifests ---- */

/* Records that the new version is installed, by renaming its manifest from NEXT to INSTALLED. The
 * swap of the directories is synced first. Otherwise a crash could undo the swap, but keep the
 * record. */
static int note_installed(const struct pull_target *target) {
    if (fsync(target->parent) < 0 || renameat(target->work, NEXT, target->work, INSTALLED) < 0 ||
        fsync(target->work) < 0)
        return -errno;
    return 0;
}

static int settle_switch(const struct pull_target *target, const struct tree_listing *files) {
    _cleanup_(pull_manifest_deinit) struct pull_manifest next = {0};
    int r = pull_manifest_load(&next, target->work, NEXT);

    if (r == -ENOENT)
        return 0;
    if (r < 0 && r != -EBADMSG)
        return r;
    if (r == 0 && tree_listing_digests_equal(next.digest, files->digest))
        return note_installed(target);
    return unlinkat(target->work, NEXT, 0) < 0 ? -errno : 0;
}

static int read_state(struct pull_target *target, struct tree_listing *files,
                      struct pull_manifest *manifest, struct failure *failure) {
    _cleanup_close_ int fd = open_target(target);
    int r;

    if (fd < 0)
        return failure_at_path(failure, fd, target->path, NULL);
    r = tree_listing_read(files, fd, target->path, failure);
    if (r != 0)
        return r;
    r = settle_switch(target, files);
    if (r < 0)
        return fail_in_work(target, r, NEXT, failure);
    r = pull_manifest_load(manifest, target->work, INSTALLED);
    target->command_due = r == 0;
    if (r == -ENOENT)
        r = pull_manifest_load(manifest, target->work, CURRENT);
    if (r == -EBADMSG)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%s is damaged. Delete it, and empty %s.", target->work_path,
                           target->path);
    if (r < 0 && r != -ENOENT)
        return fail_in_work(target, r, NULL, failure);
    memcpy(target->installed_digest, manifest->digest, sizeof manifest->digest);
    if (files->count == 0 && manifest->paths.size > 0) { /* the directory has been emptied */
        target->revision = 0;
        target->command_due = false;
    } else if (target->revision == 0) {
        target->revision = manifest->revision;
    }
    return 0;
}

int pull_target_examine(struct pull_target *target, struct tree_listing *files,
                        struct failure *failure) {
    _cleanup_(pull_manifest_deinit) struct pull_manifest manifest = {0};
    int r = read_state(target, files, &manifest, failure);
    const char *unlisted;

    if (r != 0)
        return r;
    unlisted = pull_manifest_find_unlisted(&manifest, files);
    return unlisted ? refuse_file(target, unlisted, failure) : 0;
}

void pull_target_note_unchanged(struct pull_target *target, uint64_t revision) {
    if (revision != target->revision)
        (void)pull_manifest_set_revision(target->work, target->command_due ? INSTALLED : CURRENT,
                                         revision);
    target->revision = revision;
}

int pull_target_note_command_done(struct pull_target *target, struct failure *failure) {
    target->command_due = false;
    if (renameat(target->work, INSTALLED, target->work, CURRENT) < 0 || fsync(target->work) < 0)
        return fail_in_work(target, -errno, INSTALLED, failure);
    return 0;
}

/* ---- opening ---- */

static int locate(struct pull_target *target, const char *path, struct failure *failure) {
    _cleanup_free_ char *first = xstrdup(path), *second = xstrdup(path), *parent = NULL;
    const char *name = basename(first), *above = dirname(second);

    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strcmp(name, "/") == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "pull replaces its directory, so \"%s\" cannot be used. Give the "
                           "directory's name.",
                           path);
    parent = realpath(above, NULL);
    if (!parent)
        return failure_at_path(failure, -errno, above, NULL);
    target->parent = open_directory_at(AT_FDCWD, parent);
    if (target->parent < 0)
        return failure_at_path(failure, target->parent, parent, NULL);
    above = strcmp(parent, "/") == 0 ? "" : parent;
    target->path = xasprintf("%s/%s", above, name);
    target->work_path = xasprintf("%s/.%s" PULL_WORK_SUFFIX, above, name);
    target->name = target->path + strlen(above) + 1;
    return 0;
}

static int check_replaceable(const struct pull_target *target, struct failure *failure) {
    struct statx status;

    if (statx(target->parent, target->name, AT_SYMLINK_NOFOLLOW, STATX_TYPE, &status) < 0)
        return errno == ENOENT ? 0 : failure_at_path(failure, -errno, target->path, NULL);
    if (S_ISLNK(status.stx_mode))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%s is a symbolic link. Name the directory that it leads to.",
                           target->path);
    if (!S_ISDIR(status.stx_mode))
        return failure_at_path(failure, -ENOTDIR, target->path, NULL);
    if (status.stx_attributes & STATX_ATTR_MOUNT_ROOT)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%s is a mount point, which pull cannot replace. Use a directory "
                           "inside it, such as %s/current.",
                           target->path, target->path);
    return 0;
}

static int refuse_any_file(void *target, struct walk_entry *entry, struct failure *failure) {
    return S_ISDIR(entry->status.stx_mode) ? 0 : refuse_file(target, entry->path, failure);
}

/* Fails if pull has never used the target directory, and the directory already contains a file. The
 * user may have named a directory such as /usr by mistake. So the check reads no further than the
 * first file, and runs before pull creates anything beside that directory. */
static int check_first_use(struct pull_target *target, struct failure *failure) {
    const struct directory_walk walk = {
        .visit = refuse_any_file, .data = target, .top = target->path};
    _cleanup_close_ int fd = open_directory_at(target->parent, target->name);

    if (fd < 0 || access(target->work_path, F_OK) == 0)
        return 0;
    return directory_walk(fd, &walk, failure);
}

static int open_work(struct pull_target *target, struct failure *failure) {
    struct file_permissions private = {.owner = geteuid(), .group = getegid(), .mode = 0700};
    struct stat status;
    int r;

    target->work = open_or_create(target->parent, strrchr(target->work_path, '/') + 1, 0700);
    if (target->work < 0)
        return failure_set(failure, ERROR_INTERNAL,
                           "Cannot create the work directory %s: %s. pull must be able to write to "
                           "the parent of its directory.",
                           target->work_path, strerror(-target->work));
    if (fstat(target->work, &status) < 0 || status.st_uid != geteuid())
        return failure_set(failure, ERROR_PERMISSION_DENIED,
                           "%s belongs to another user. Run pull as that user.", target->work_path);
    for (int waited = 0; flock(target->work, LOCK_EX | LOCK_NB) < 0; waited += LOCK_POLL_MS) {
        if (errno != EWOULDBLOCK)
            return fail_in_work(target, -errno, NULL, failure);
        if (waited >= LOCK_WAIT_MS)
            return failure_set(failure, ERROR_BUSY, "Another pull is running for %s.",
                               target->path);
        poll(NULL, 0, LOCK_POLL_MS);
    }
    /* Make the work directory private, and remove any ACL that it has inherited from its parent. */
    r = file_permissions_copy(&private, target->work);
    if (r == 0 && fsync(target->parent) < 0)
        r = -errno;
    return r < 0 ? fail_in_work(target, r, NULL, failure) : 0;
}

int pull_target_open(struct pull_target *target, const char *path, struct failure *failure) {
    _cleanup_(pull_manifest_deinit) struct pull_manifest manifest = {0};
    _cleanup_(tree_listing_deinit) struct tree_listing files = {0};
    int r = locate(target, path, failure);

    if (r != 0)
        return r;
    r = check_replaceable(target, failure);
    if (r != 0)
        return r;
    r = check_first_use(target, failure);
    if (r != 0)
        return r;
    r = open_work(target, failure);
    if (r != 0)
        return r;
    r = private_paths_load(&target->private, target->path, target->work_path, failure);
    if (r != 0)
        return r;
    pull_target_remember_permissions(target);
    return read_state(target, &files, &manifest, failure);
}

bool pull_target_is_lost(const struct pull_target *target) {
    struct stat opened, named;

    return fstat(target->work, &opened) < 0 || lstat(target->work_path, &named) < 0 ||
           opened.st_dev != named.st_dev || opened.st_ino != named.st_ino;
}

void pull_target_close(struct pull_target *target) {
    if (target->private.directory && !pull_target_is_lost(target))
        pull_target_remember_permissions(target);
    private_paths_deinit(&target->private);
    close_descriptor(&target->work);
    close_descriptor(&target->parent);
    free(target->path);
    free(target->work_path);
    *target = PULL_TARGET_NULL;
}

/* ---- the candidate ---- */

static int remove_file(void *, struct walk_entry *entry, struct failure *) {
    entry->skip = entry->depth == 0 && strcmp(entry->name, CANDIDATE) != 0;
    if (entry->skip)
        return 0;
    if (entry->status.stx_attributes & STATX_ATTR_MOUNT_ROOT)
        return -EBUSY;
    if (!S_ISDIR(entry->status.stx_mode))
        return unlinkat(entry->at, entry->name, 0) < 0 ? -errno : 0;
    if ((entry->status.stx_mode & S_IRWXU) != S_IRWXU)
        (void)!fchmodat(entry->at, entry->name, S_IRWXU, AT_SYMLINK_NOFOLLOW);
    return 0;
}

static int remove_directory(void *, struct walk_entry *entry, struct failure *) {
    return unlinkat(entry->at, entry->name, AT_REMOVEDIR) < 0 ? -errno : 0;
}

static int remove_candidate(const struct pull_target *target, struct failure *failure) {
    const struct directory_walk walk = {
        .visit = remove_file, .leave = remove_directory, .top = target->work_path};

    /* If NEXT still exists, the last swap of the directories may not be on disk yet. Sync it before
     * deleting the old files. Otherwise a power failure could undo the swap, and put a half-deleted
     * directory in place. */
    if (faccessat(target->work, NEXT, F_OK, 0) == 0 && fsync(target->parent) < 0)
        return failure_at_path(failure, -errno, target->path, NULL);
    return directory_walk(target->work, &walk, failure);
}

void pull_target_drop_candidate(const struct pull_target *target) {
    /* An error can be ignored: pull_target_new_candidate() repeats the removal, and reports it. */
    struct failure ignored;

    remove_candidate(target, &ignored);
}

int pull_target_new_candidate(const struct pull_target *target, int *ret_fd,
                              struct failure *failure) {
    int r = remove_candidate(target, failure), fd;

    if (r != 0)
        return r;
    pull_target_forget_previous(target);
    fd = open_or_create(target->work, CANDIDATE, 0700);
    if (fd < 0)
        return fail_in_work(target, fd, CANDIDATE, failure);
    *ret_fd = fd;
    return 0;
}

static int exchange_directories(const struct pull_target *target) {
    int r = renameat2(target->work, CANDIDATE, target->parent, target->name, RENAME_EXCHANGE);

    return r < 0 ? -errno : 0;
}

/* Reports that the pulled directory cannot be swapped, because it is part of a container's image.
 * The message advises moving it away and back. That helps because mv(1) falls back to copying, and
 * the copy is not part of the image. */
static int refuse_image(const struct pull_target *target, struct failure *failure) {
    _cleanup_free_ char *path = shell_word(target->path);

    return failure_set(failure, ERROR_UNSUPPORTED,
                       "The directory comes from a container's image, so overlayfs cannot exchange "
                       "it. Leave it empty in the image, or run this when the container starts: "
                       "mv -T %s %s.copy && mv -T %s.copy %s",
                       path, path, path, path);
}

/* Swaps the candidate directory into place, and records its version as installed. The caller first
 * creates the manifest NEXT, and passes the result as `r`. If `r` is negative, this function only
 * reports that error. */
static int switch_to_next(struct pull_target *target, int r, uint64_t revision,
                          struct failure *failure) {
    if (r == 0 && fsync(target->work) < 0)
        r = -errno;
    if (r < 0)
        return fail_in_work(target, r, NEXT, failure);
    r = exchange_directories(target);
    /* overlayfs refuses to move a directory that is part of a container's image. If that directory
     * is empty, replace it with a new one, which can be moved, and try again. */
    if (r == -EXDEV && install_empty_directory(target) == 0)
        r = exchange_directories(target);
    if (r == -EXDEV)
        return refuse_image(target, failure);
    if (r == -EINVAL)
        return failure_set(failure, ERROR_UNSUPPORTED,
                           "The file system of %s cannot exchange it with another directory. Use a "
                           "local one, such as ext4, XFS, Btrfs or tmpfs.",
                           target->path);
    if (r < 0)
        return failure_at_path(failure, r, target->path, NULL);
    target->revision = revision;
    r = note_installed(target);
    if (r < 0)
        return fail_in_work(target, r, NEXT, failure);
    target->command_due = true;
    return 0;
}

int pull_target_switch(struct pull_target *target, uint64_t revision,
                       const struct tree_listing *files, struct failure *failure) {
    return switch_to_next(target, pull_manifest_save(target->work, NEXT, revision, files), revision,
                          failure);
}

/* ---- undoing a switch ---- */

int pull_target_keep_previous(const struct pull_target *target, const struct tree_listing *files,
                              struct failure *failure) {
    int r = pull_manifest_save(target->work, PREVIOUS, target->revision, files);

    return r < 0 ? fail_in_work(target, r, PREVIOUS, failure) : 0;
}

void pull_target_forget_previous(const struct pull_target *target) {
    if (faccessat(target->work, PREVIOUS, F_OK, 0) == 0)
        (void)unlinkat(target->work, PREVIOUS, 0);
}

static bool has_files_of(int at, const char *name, const struct pull_manifest *manifest) {
    _cleanup_(tree_listing_deinit) struct tree_listing files = {0};
    _cleanup_close_ int fd = open_directory_at(at, name);
    struct failure ignored;

    return fd >= 0 && tree_listing_read(&files, fd, name, &ignored) == 0 &&
           tree_listing_digests_equal(files.digest, manifest->digest);
}

/* Prepares the previous files for a rollback. If someone has made an installed file more private
 * with chmod, the previous copy of that file is restricted too, so that the rollback does not
 * expose it.
 *
 * If this changes any mode, the manifest PREVIOUS is rewritten, because its digest covers the
 * modes. If no mode changes, nothing is written, so that a rollback also works on a full disk. */
static int restrict_previous(const struct pull_target *target, const struct pull_manifest *previous,
                             struct failure *failure) {
    _cleanup_(tree_listing_deinit) struct tree_listing files = {0};
    _cleanup_close_ int old = open_directory_at(target->work, CANDIDATE);
    _cleanup_close_ int current = open_directory_at(target->parent, target->name);
    int r;

    if (current < 0)
        return 0;
    r = tree_modes_restrict(old, current, &target->private, failure);
    if (r == 0)
        r = tree_listing_read(&files, old, target->path, failure);
    if (r != 0 || tree_listing_digests_equal(files.digest, previous->digest))
        return r;
    r = pull_manifest_save(target->work, PREVIOUS, previous->revision, &files);
    return r < 0 ? fail_in_work(target, r, PREVIOUS, failure) : 0;
}

int pull_target_restore_previous(struct pull_target *target, struct failure *failure) {
    _cleanup_(pull_manifest_deinit) struct pull_manifest previous = {0};
    int r;

    if (!target->command_due || pull_manifest_load(&previous, target->work, PREVIOUS) < 0)
        return ERROR_NOT_FOUND;
    if (!has_files_of(target->work, CANDIDATE, &previous)) {
        if (has_files_of(target->parent, target->name, &previous))
            return ERROR_NOT_FOUND;
        return failure_set(failure, ERROR_INTERNAL,
                           "The previous files in %s/" CANDIDATE " have been changed or deleted.",
                           target->work_path);
    }
    r = restrict_previous(target, &previous, failure);
    if (r != 0)
        return r;
    r = linkat(target->work, PREVIOUS, target->work, NEXT, 0) < 0 ? -errno : 0;
    r = switch_to_next(target, r, previous.revision, failure);
    if (r == 0)
        pull_target_forget_previous(target);
    return r;
}
