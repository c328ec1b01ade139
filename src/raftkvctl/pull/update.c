/*
 * A service must never see a partial or unchecked version, so an update builds a candidate
 * directory beside the real one:
 *
 * 1. The keys are written to a new candidate.
 * 2. --prepare= checks the candidate, and may change it.
 * 3. The candidate gets its final permissions.
 * 4. Unless it is already installed, the candidate is synced, and exchanged with the directory.
 *
 * Pull uses no symbolic links. Kubernetes does: it switches versions by replacing one link inside
 * the target directory, which works even if that directory is a mount point. But each visible file
 * then needs a link of its own into the current version. A crash while those links are being
 * created can leave files missing, and some programs refuse to follow links.
 *
 * Nor does pull hard-link unchanged files from the installed version into a new one. --prepare= may
 * edit the new files in place, which would then change the installed ones too.
 */
#include "raftkvctl/pull/update.h"

#include <errno.h>
#include <fcntl.h>

#include "base/cleanup.h"
#include "raftkvctl/input/walk.h"
#include "raftkvctl/pull/candidate_permissions.h"

/* For more entries than this, one syncfs() is faster than an fsync() for each entry. */
enum { SINGLE_SYNCS_MAX = 32 };

struct pull_candidate {
    struct pull_target *target;
    int fd;
    struct candidate_permissions permissions;
    struct tree_listing files, old_files;
    size_t syncs;
};

/* ---- syncing ---- */

static int sync_entry(void *data, struct walk_entry *entry, struct failure *) {
    struct pull_candidate *candidate = data;
    _cleanup_close_ int fd = -1;

    if (++candidate->syncs > SINGLE_SYNCS_MAX)
        return 0;
    fd = walk_entry_open(entry);
    if (fd < 0)
        return fd;
    return fsync(fd) < 0 ? -errno : 0;
}

/* Syncs one file of the new version. If the file equals the installed copy, it first gets that
 * copy's modification time. Hard-linking the installed copy would also keep the time, but cron
 * ignores files with several links. */
static int date_and_sync(void *data, struct walk_entry *entry, struct failure *failure) {
    struct pull_candidate *candidate = data;
    const struct listed_file *file = tree_listing_find(&candidate->files, entry->path);
    const struct listed_file *old = tree_listing_find(&candidate->old_files, entry->path);

    if (!S_ISREG(entry->status.stx_mode))
        return 0;
    if (file && old && tree_listing_digests_equal(file->digest, old->digest) &&
        utimensat(entry->at, entry->name,
                  (struct timespec[]){{.tv_nsec = UTIME_OMIT}, old->modified},
                  AT_SYMLINK_NOFOLLOW) < 0)
        return -errno;
    return sync_entry(candidate, entry, failure);
}

static int sync_candidate(struct pull_candidate *candidate, struct failure *failure) {
    const struct directory_walk walk = {.visit = date_and_sync,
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

static int write_candidate(struct pull_candidate *candidate, const struct pull_update *update,
                           struct failure *failure) {
    int r = pull_target_new_candidate(candidate->target, &candidate->fd, failure);

    if (r != 0)
        return r;
    r = key_files_write(update->keys, candidate->fd, candidate->target->path, failure);
    if (r != 0)
        return r;
    return candidate_permissions_set(&candidate->permissions, candidate->target, candidate->fd,
                                     failure);
}

static int prepare_candidate(struct pull_candidate *candidate, struct pull_update *update,
                             struct failure *failure) {
    const struct prepare_options options = {candidate->fd, candidate->permissions.umask};
    int r =
        pull_hooks_prepare(update->hooks, update->revision, options, &update->prepared, failure);

    if (r != 0)
        return r;
    return candidate_permissions_set(&candidate->permissions, candidate->target, candidate->fd,
                                     failure);
}

/* Whether the candidate equals the most recently installed version, and the directory still holds
 * that version. If someone has edited the directory to match the candidate, the result is false,
 * because the user's command has not run for those files. */
static bool is_installed(const struct pull_candidate *candidate) {
    const struct pull_target *target = candidate->target;
    const uint8_t *digest = candidate->files.digest;

    if (target->revision == 0 || !tree_listing_digests_equal(digest, target->installed_digest))
        return false;
    return tree_listing_digests_equal(digest, candidate->old_files.digest) &&
           file_permissions_equal(&candidate->permissions.top, &candidate->permissions.directory);
}

static int run_steps(struct pull_candidate *candidate, struct pull_update *update,
                     struct failure *failure) {
    const struct update_guard *guard = &update->guard;
    struct pull_target *target = update->target;
    bool notes_pushed = !update->may_be_undone && key_files_are_pushed(update->keys);
    int r = write_candidate(candidate, update, failure);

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
    r = notes_pushed ? key_files_note_pushed(update->keys, failure) : 0;
    if (r != 0)
        return r;
    update->files = candidate->files.count;
    if (is_installed(candidate)) {
        pull_target_note_unchanged(target, update->revision);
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
    struct pull_candidate candidate = {
        .target = update->target,
        .fd = -1,
        .permissions = {.modes = update->modes, .prefix = update->keys.prefix},
    };
    int r = run_steps(&candidate, update, failure);

    close_descriptor(&candidate.fd);
    if (!update->changed)
        pull_target_drop_candidate(update->target);
    if (r == 0) {
        private_paths_set_inherited(&update->target->private, &candidate.permissions.top);
        private_paths_set_pushed(&update->target->private, &candidate.permissions.pushed);
        pull_target_remember_permissions(update->target);
    }
    candidate_permissions_deinit(&candidate.permissions);
    tree_listing_deinit(&candidate.files);
    tree_listing_deinit(&candidate.old_files);
    return r;
}
