/*
 * 1. The keys are written to a new candidate.
 * 2. --prepare= checks and changes it.
 * 3. It gets the permissions of the directory, and is compared with that.
 * 4. If they differ, it is synced, and the two are exchanged.
 */
#include "client/pull/update.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>

#include "base/cleanup.h"
#include "client/input/walk.h"

/* Above this, one syncfs() is faster than an fsync() for each file and directory. */
enum { SINGLE_SYNCS_MAX = 32 };

struct pull_candidate {
    struct pull_target *target;
    int fd;
    struct file_permissions permissions;
    struct tree_listing files, old_files;
    size_t syncs;
};

/* ---- what --prepare= may leave ---- */

/* A ".." after another part could follow a second link, so only leading ones are allowed. */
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
    /* Its other name could be outside, and would get the directory's permissions too. */
    if (S_ISREG(entry->status.stx_mode))
        return entry->status.stx_nlink > 1 ? "a hard link" : NULL;
    return S_ISDIR(entry->status.stx_mode) ? NULL : "a special file";
}

static int adopt_entry(void *permissions, struct walk_entry *entry, struct failure *failure) {
    const char *fault = fault_of_entry(entry);
    _cleanup_close_ int fd = -1;

    if (fault)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "--prepare has left %s: %s.", fault,
                           entry->path);
    if (S_ISLNK(entry->status.stx_mode))
        return 0;
    fd = walk_entry_open(entry);
    return fd < 0 ? fd : file_permissions_inherit(permissions, fd);
}

static int set_permissions(struct pull_candidate *candidate, struct failure *failure) {
    const struct directory_walk walk = {
        .visit = adopt_entry, .data = &candidate->permissions, .top = candidate->target->path};
    int r = file_permissions_copy(&candidate->permissions, candidate->fd);

    if (r < 0)
        return failure_at_path(failure, r, walk.top, NULL);
    return directory_walk(candidate->fd, &walk, failure);
}

/* ---- syncing ---- */

static int sync_entry(void *data, struct walk_entry *entry, struct failure *failure) {
    struct pull_candidate *candidate = data;
    _cleanup_close_ int fd = -1;

    (void)failure;
    if (++candidate->syncs > SINGLE_SYNCS_MAX)
        return 0;
    fd = walk_entry_open(entry);
    if (fd < 0)
        return fd;
    return fsync(fd) < 0 ? -errno : 0;
}

/* An unchanged file is already on disk, and keeps its inode and its modification time. */
static int reuse_or_sync(void *data, struct walk_entry *entry, struct failure *failure) {
    struct pull_candidate *candidate = data;
    const struct listed_file *file = tree_listing_find(&candidate->files, entry->path);
    const struct listed_file *old = tree_listing_find(&candidate->old_files, entry->path);

    if (!S_ISREG(entry->status.stx_mode))
        return 0;
    if (file && old && tree_listing_digests_equal(file->digest, old->digest) &&
        pull_target_reuse_file(candidate->target, old, entry->at, entry->name))
        return 0;
    return sync_entry(candidate, entry, failure);
}

static int sync_candidate(struct pull_candidate *candidate, struct failure *failure) {
    const struct directory_walk walk = {.visit = reuse_or_sync,
                                        .leave = sync_entry,
                                        .data = candidate,
                                        .top = candidate->target->path};
    int r = directory_walk(candidate->fd, &walk, failure);

    if (r != 0)
        return r;
    r = candidate->syncs > SINGLE_SYNCS_MAX ? syncfs(candidate->fd) : fsync(candidate->fd);
    return r < 0 ? failure_at_path(failure, -errno, walk.top, NULL) : 0;
}

/* ---- the steps ---- */

static int write_candidate(struct pull_candidate *candidate, struct key_files keys,
                           struct failure *failure) {
    int r = pull_target_new_candidate(candidate->target, &candidate->fd, failure);
    mode_t before;

    if (r != 0)
        return r;
    r = pull_target_read_permissions(candidate->target, &candidate->permissions, failure);
    if (r != 0)
        return r;
    before = umask(file_permissions_umask(&candidate->permissions));
    r = key_files_write(keys, candidate->fd, candidate->target->path, failure);
    umask(before);
    if (r != 0)
        return r;
    return set_permissions(candidate, failure);
}

static int prepare_candidate(struct pull_candidate *candidate, struct pull_update *update,
                             struct failure *failure) {
    const struct prepare_options options = {candidate->fd,
                                            file_permissions_umask(&candidate->permissions)};
    int r =
        pull_hooks_prepare(update->hooks, update->revision, options, &update->prepared, failure);

    if (r != 0)
        return r;
    /* The administrator may have restricted the directory meanwhile. */
    r = pull_target_read_permissions(candidate->target, &candidate->permissions, failure);
    if (r != 0)
        return r;
    return set_permissions(candidate, failure);
}

static int run_steps(struct pull_candidate *candidate, struct pull_update *update,
                     struct failure *failure) {
    const struct update_guard *guard = &update->guard;
    struct pull_target *target = update->target;
    int r = write_candidate(candidate, update->keys, failure);

    if (r != 0)
        return r;
    r = guard->before_prepare ? guard->before_prepare(guard->data, failure) : 0;
    if (r != 0)
        return r;
    r = update->hooks->prepare ? prepare_candidate(candidate, update, failure) : 0;
    if (r != 0)
        return r;
    r = tree_listing_read(&candidate->files, candidate->fd, target->path, failure);
    if (r != 0)
        return r;
    r = pull_target_examine(target, &candidate->old_files, failure);
    if (r != 0)
        return r;
    update->files = candidate->files.count;
    if (target->revision > 0 &&
        tree_listing_digests_equal(candidate->files.digest, candidate->old_files.digest)) {
        target->revision = update->revision;
        return 0;
    }
    r = sync_candidate(candidate, failure);
    if (r != 0)
        return r;
    r = guard->before_switch ? guard->before_switch(guard->data, &candidate->old_files, failure)
                             : 0;
    if (r != 0)
        return r;
    r = pull_target_switch(target, update->revision, &candidate->files, failure);
    update->changed = r == 0;
    return r;
}

int pull_update_run(struct pull_update *update, struct failure *failure) {
    struct pull_candidate candidate = {.target = update->target, .fd = -1};
    int r = run_steps(&candidate, update, failure);

    close_descriptor(&candidate.fd);
    if (!update->changed)
        pull_target_drop_candidate(update->target);
    file_permissions_deinit(&candidate.permissions);
    tree_listing_deinit(&candidate.files);
    tree_listing_deinit(&candidate.old_files);
    return r;
}
