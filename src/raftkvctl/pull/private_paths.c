/* Pull records a path as private if two things hold: its permissions differ from those that it
 * would inherit, and they do not let all users read it. A private path keeps its permissions in
 * later versions. All other paths inherit theirs at each update, and so follow a chmod of the
 * pulled directory. */
#include "raftkvctl/pull/private_paths.h"

#include <errno.h>
#include <linux/magic.h>
#include <openssl/sha.h>
#include <sys/vfs.h>

#include "base/cleanup.h"
#include "base/environment.h"
#include "base/escape.h"
#include "base/file.h"
#include "raftkvctl/input/walk.h"
#include "raftkvctl/output/notice.h"

/* A special row in the table of private paths, which holds the permissions that the pulled
 * directory had at the last update. If the directory's permissions are changed later, this row
 * shows which files had merely inherited the old ones. */
#define INHERITED "/"

enum { ABSENT_FILES_MAX = 10000, RECORD_SIZE_MAX = 1 << 30 };

const struct file_permissions *private_paths_find(const struct private_paths *paths,
                                                  const char *path, mode_t type) {
    const struct permission_row *row = permission_table_find(&paths->table, path);

    return row && (row->permissions.mode & S_IFMT) == type ? &row->permissions : NULL;
}

bool private_paths_is_as_pushed(const struct private_paths *paths, const char *path,
                                const struct file_permissions *own) {
    const struct permission_row *row = permission_table_find(&paths->pushed, path);
    struct file_permissions given;

    if (!row || !S_ISREG(own->mode))
        return false;
    given = row->permissions;
    given.mode = (given.mode & DEFFILEMODE) | (own->mode & ~(mode_t)DEFFILEMODE);
    return file_permissions_equal(own, &given);
}

/* ---- the files ---- */

/* An error is ignored, here and when the file is saved. Without it, files that were pushed as
 * private count as having been made private on this machine, which exposes nothing. */
static void load_pushed(struct private_paths *paths, const char *work_path) {
    _cleanup_(buffer_deinit) struct buffer encoded = BUFFER_NULL;

    paths->pushed_file = xasprintf("%s/modes", work_path);
    if (file_load(paths->pushed_file, 0, RECORD_SIZE_MAX, &encoded) == 0)
        (void)permission_table_decode(&paths->pushed, buffer_bytes(&encoded));
}

static char *lasting_file_of(const char *directory, const char *work_path) {
    _cleanup_free_ char *state = NULL;
    uint8_t digest[SHA256_DIGEST_LENGTH];
    char name[2 * sizeof digest + 1];
    struct statfs system;

    if (statfs(work_path, &system) < 0 ||
        (system.f_type != TMPFS_MAGIC && (uint32_t)system.f_type != RAMFS_MAGIC))
        return NULL;
    SHA256((const uint8_t *)directory, strlen(directory), digest);
    text_put_hex(name, digest, sizeof digest);
    state = user_state_directory();
    return xasprintf("%s/pull/%s", state ?: "/var/lib/misc/raftkv", name);
}

int private_paths_load(struct private_paths *paths, const char *directory, const char *work_path,
                       struct failure *failure) {
    const char *file = paths->file = xasprintf("%s/private", work_path);
    int r;

    load_pushed(paths, work_path);
    paths->lasting_file = lasting_file_of(directory, work_path);
    if (paths->lasting_file && !path_exists(file) && access(paths->lasting_file, F_OK) == 0)
        file = paths->lasting_file;
    r = file_load(file, 0, RECORD_SIZE_MAX, &paths->saved);
    if (r < 0 && r != -ENOENT)
        return failure_at_path(failure, r, file, NULL);
    if (permission_table_decode(&paths->table, buffer_bytes(&paths->saved)) < 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%s is damaged. Delete it, and check the permissions of %s.", file,
                           directory);
    paths->directory = directory;
    return 0;
}

static int write_record(const char *file, struct bytes encoded) {
    if (encoded.size == 0)
        return unlink(file) < 0 && errno != ENOENT ? -errno : 0;
    return file_save(file, encoded, &(struct file_options){.mode = 0600});
}

void private_paths_set_pushed(struct private_paths *paths, struct permission_table *pushed) {
    _cleanup_(buffer_deinit) struct buffer before = BUFFER_NULL, after = BUFFER_NULL;

    permission_table_encode(&paths->pushed, &before);
    permission_table_encode(pushed, &after);
    if (bytes_compare(buffer_bytes(&before), buffer_bytes(&after)) != 0)
        (void)write_record(paths->pushed_file, buffer_bytes(&after));
    permission_table_deinit(&paths->pushed);
    paths->pushed = *pushed;
    *pushed = (struct permission_table){0};
}

static void write_lasting_copy(struct private_paths *paths, struct bytes encoded) {
    int r = directory_create_parents(AT_FDCWD, paths->lasting_file, 0700);

    if (r == 0)
        r = write_record(paths->lasting_file, encoded);
    if (r == 0)
        return;
    service_log(LOG_WARNING, NULL,
                "warning: A reboot loses the permissions of %s, because %s cannot be written (%s). "
                "Create the private directories before pull starts, as with tmpfiles.d(5).",
                paths->directory, paths->lasting_file, strerror(-r));
    free(TAKE(paths->lasting_file));
}

static int save_record(struct private_paths *paths, struct failure *failure) {
    _cleanup_(buffer_deinit) struct buffer encoded = BUFFER_NULL;
    bool differs;
    int r;

    permission_table_encode(&paths->table, &encoded);
    differs = bytes_compare(buffer_bytes(&encoded), buffer_bytes(&paths->saved)) != 0;
    if (paths->lasting_file &&
        (differs || (encoded.size > 0 && access(paths->lasting_file, F_OK) < 0)))
        write_lasting_copy(paths, buffer_bytes(&encoded));
    r = differs ? write_record(paths->file, buffer_bytes(&encoded)) : 0;
    if (r < 0)
        return failure_at_path(failure, r, paths->file, NULL);
    buffer_set(&paths->saved, buffer_bytes(&encoded));
    return 0;
}

/* ---- the directory ---- */

struct private_scan {
    struct private_paths *paths;
    struct file_permissions top;
    size_t present; /* how many of the recorded paths exist */
};

static void record_unless_public(struct private_paths *paths, const char *path,
                                 const struct file_permissions *own) {
    mode_t needed = S_ISDIR(own->mode) ? 0555 : 0444;

    if ((own->mode & needed) == needed && own->acl.size == 0)
        permission_table_remove(&paths->table, path);
    else
        permission_table_set(&paths->table, path, own);
}

void private_paths_set_inherited(struct private_paths *paths, const struct file_permissions *top) {
    record_unless_public(paths, INHERITED, top);
}

static bool is_inherited(const struct file_permissions *own, const struct file_permissions *parent,
                         const struct file_permissions *top) {
    const struct file_permissions usual = file_permissions_inherit(parent, top, own->mode & S_IFMT);

    return file_permissions_equal(own, &usual);
}

static int scan_entry(void *data, struct walk_entry *entry, struct failure *) {
    _cleanup_(file_permissions_deinit) struct file_permissions own = {0}, parent = {0};
    struct private_scan *scan = data;
    const mode_t type = entry->status.stx_mode & S_IFMT;
    const struct file_permissions *known = private_paths_find(scan->paths, entry->path, type);
    const struct file_permissions *former = private_paths_find(scan->paths, INHERITED, S_IFDIR);
    _cleanup_close_ int fd = -1;
    int r;

    entry->skip = (entry->status.stx_attributes & STATX_ATTR_MOUNT_ROOT) ||
                  (type != S_IFREG && type != S_IFDIR);
    if (entry->skip)
        return 0;
    fd = walk_entry_open(entry);
    r = fd < 0 ? fd : file_permissions_read(&own, fd) ?: file_permissions_read(&parent, entry->at);
    if (r < 0)
        return r;
    /* Do not record execute bits, because push and --prepare= decide on those. */
    if (type == S_IFREG)
        own.mode &= S_IFMT | DEFFILEMODE;
    /* The administrator may have opened the parent directory to more users since the last update.
     * Do not treat a subdirectory's stricter mode as inherited then, because the subdirectory may
     * be meant to stay private. */
    if (type == S_IFDIR && (parent.mode & ~own.mode & ACCESSPERMS) != 0)
        former = NULL;
    if (!(known && file_permissions_equal(known, &own)) &&
        (is_inherited(&own, &parent, &scan->top) ||
         (former && is_inherited(&own, former, former)) ||
         private_paths_is_as_pushed(scan->paths, entry->path, &own)))
        permission_table_remove(&scan->paths->table, entry->path);
    else
        record_unless_public(scan->paths, entry->path, &own);
    scan->present += private_paths_find(scan->paths, entry->path, type) != NULL;
    return 0;
}

/* Removes the rows of files that no longer exist. Otherwise the table would grow without limit if
 * each version used new file names. */
static void forget_absent_files(struct permission_table *table, int fd) {
    for (size_t i = table->count; i-- > 0;)
        if (S_ISREG(table->rows[i].permissions.mode) &&
            faccessat(fd, table->rows[i].path, F_OK, 0) < 0)
            permission_table_remove(table, table->rows[i].path);
}

int private_paths_scan(struct private_paths *paths, int fd, struct failure *failure) {
    struct private_scan scan = {.paths = paths};
    const struct directory_walk walk = {
        .visit = scan_entry, .data = &scan, .top = paths->directory};
    int r = file_permissions_read(&scan.top, fd);

    r = r < 0 ? failure_at_path(failure, r, walk.top, NULL) : directory_walk(fd, &walk, failure);
    if (r == 0)
        record_unless_public(paths, ".", &scan.top);
    file_permissions_deinit(&scan.top);
    if (r != 0)
        return r;
    if (paths->table.count > scan.present + ABSENT_FILES_MAX)
        forget_absent_files(&paths->table, fd);
    return save_record(paths, failure);
}

void private_paths_deinit(struct private_paths *paths) {
    permission_table_deinit(&paths->table);
    buffer_deinit(&paths->saved);
    permission_table_deinit(&paths->pushed);
    free(paths->pushed_file);
    free(paths->file);
    free(paths->lasting_file);
}
