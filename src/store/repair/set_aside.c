/* Moves damaged files out of the way. Each step is durable before the next. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/data_files.h"
#include "base/memory.h"
#include "store/fs/directory_internal.h"
#include "store/fs/files.h"
#include "store/fs/guard.h"
#include "store/fs/sync.h"
#include "store/repair/repair.h"

struct move {
    const char *from, *to; /* directories */
    bool must_keep;        /* keep even the files that are on another file system */
};

int repair_discard(const char *directory, const char *name) {
    _cleanup_free_ char *path = xasprintf("%s/%s", directory, name);

    return store_remove_tree(path);
}

int repair_prepare_log_only(const char *directory) {
    _cleanup_free_ char *state = xasprintf("%s/state", directory);
    _cleanup_free_ char *substitute = xasprintf("%s/" REPAIR_STAND_IN_DIRECTORY, directory);

    return directory_make(state) ?: directory_make(substitute);
}

static int copy_file(const char *from, const char *to) {
    enum { PIECE = 1024 * 1024 };
    _cleanup_free_ void *piece = xmalloc(PIECE);
    _cleanup_close_ int source = open(from, O_RDONLY | O_CLOEXEC);
    _cleanup_close_ int target =
        source < 0 ? -1 : store_open(to, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    ssize_t size;

    if (target < 0)
        return -errno;
    for (off_t at = 0; (size = store_read_at(source, piece, PIECE, at)) > 0; at += size) {
        int r = store_write_at(target, piece, (size_t)size, at);

        if (r < 0)
            return r;
    }
    store_sync(target);
    return (int)size;
}

static int copy_tree(const char *from, const char *to);

static int copy_entry(void *data, const char *name) {
    const struct move *move = data;
    _cleanup_free_ char *from = xasprintf("%s/%s", move->from, name);
    _cleanup_free_ char *to = xasprintf("%s/%s", move->to, name);

    return copy_tree(from, to);
}

static int copy_tree(const char *from, const char *to) {
    struct move move = {.from = from, .to = to};
    struct stat status;

    if (stat(from, &status) < 0)
        return -errno;
    if (!S_ISDIR(status.st_mode))
        return copy_file(from, to);
    return directory_make(to) ?: store_each_entry(from, copy_entry, &move) ?: store_sync_directory(to);
}

static int copy_atomically(const char *from, const char *to, const char *parent) {
    _cleanup_free_ char *temporary = xasprintf("%s" DATA_FILE_TEMPORARY, to);
    int r = copy_tree(from, temporary);

    if (r < 0)
        return r;
    return store_rename(temporary, to) ?: store_sync_directory(parent);
}

/* Moves one file. If a repair starts over, the file that it set aside the first time is kept, and
 * the newer file of the same name is removed. */
static int move_entry(void *data, const char *name) {
    const struct move *move = data;
    _cleanup_free_ char *from = xasprintf("%s/%s", move->from, name);
    _cleanup_free_ char *to = xasprintf("%s/%s", move->to, name);
    int r;

    if (data_file_is_ignored(name))
        return 0;
    if (!store_is_missing(move->to, name))
        return store_remove_tree(from);
    guard_check();
    r = store_rename(from, to);
    if (r != -EXDEV)
        return r == -ENOENT ? 0 : r;
    return (move->must_keep ? copy_atomically(from, to, move->to) : 0) ?: store_remove_tree(from);
}

static int sync_both(const struct move *move) {
    return store_sync_directory(move->to) ?: store_sync_directory(move->from);
}

/* Moves the content of a directory. The directory itself stays, because it may be a mount point or
 * a link. */
static int move_content(struct move *parent, const char *name) {
    _cleanup_free_ char *from = xasprintf("%s/%s", parent->from, name);
    _cleanup_free_ char *to = xasprintf("%s/%s", parent->to, name);
    struct move move = {from, to, parent->must_keep};
    int r = directory_make(from);

    if (r == -ENOTDIR)
        r = store_remove_tree(from) ?: directory_make(from);
    if (r == 0)
        r = directory_make(to) ?: sync_both(parent);
    return r ?: store_each_entry(from, move_entry, &move) ?: sync_both(&move);
}

static int move_lost_files(struct move *move, enum damage damage) {
    int r = 0;

    for (const struct data_file *file = data_files; r == 0 && file->name; file++)
        if (file->lost_with != DAMAGE_NONE && file->lost_with <= damage)
            r = file->head ? move_content(move, file->name) : move_entry(move, file->name);
    return r;
}

/* Writes the successor's identity without a cluster ID. Like any new member, the successor adopts
 * the cluster ID when it receives its first entries. */
static int replace_member(struct move *move, const char *name, uint64_t id) {
    _cleanup_(directory_deinit) struct directory successor = directory_at(move->from);

    successor.member_id = id;
    successor.incarnation = 1;
    snprintf(successor.name, sizeof successor.name, "%s", name);
    return move_lost_files(move, DAMAGE_MEMBER) ?: directory_write_identity(&successor);
}

/* Records that the repair has begun. Removes the files that an earlier repair set aside, unless
 * this repair continues the earlier one. */
static int begin(const char *path, const struct last_repair *record) {
    const struct last_repair last = last_repair_read(path);
    const struct wanted_repair wanted = {.request = record->request,
                                         .unusable = true,
                                         .granted_at = record->time,
                                         .diverged_at = record->diverged_at};
    bool continues = last_repair_is_unfinished(&last) || wanted_repair_read(path).granted_at != 0;
    int r = continues ? 0 : repair_discard(path, REPAIR_DAMAGED_DIRECTORY);

    return r ?: wanted_repair_write(path, &wanted);
}

static char *path_of_set(const char *path, uint64_t diverged_at) {
    return diverged_at != 0
               ? xasprintf("%s/" REPAIR_DIVERGED_DIRECTORY "/%" PRIu64, path, diverged_at)
               : xasprintf("%s/" REPAIR_DAMAGED_DIRECTORY, path);
}

static int make_set(const struct move *move) {
    _cleanup_free_ char *sets = xasprintf("%s/" REPAIR_DIVERGED_DIRECTORY, move->from);

    if (!move->must_keep)
        return directory_make(move->to);
    return directory_make(sets) ?: directory_make(move->to) ?: store_sync_directory(sets) ?: store_sync_directory(move->from);
}

static int note_set(void *data, const char *name) {
    char *end;
    uint64_t *newest = data, time = strtoull(name, &end, 10);

    if (*end == '\0' && time > *newest)
        *newest = time;
    return 0;
}

char *repair_find_diverged(const char *directory) {
    _cleanup_free_ char *sets = xasprintf("%s/" REPAIR_DIVERGED_DIRECTORY, directory);
    uint64_t newest = 0;

    (void)store_each_entry(sets, note_set, &newest);
    return newest != 0 ? path_of_set(directory, newest) : NULL;
}

int repair_set_aside(const struct directory *directory, const char *name,
                     const struct last_repair *record) {
    const char *path = directory->path;
    _cleanup_free_ char *set = path_of_set(path, record->diverged_at);
    struct move move = {path, set, record->diverged_at != 0};
    int r;

    check(last_repair_is_unfinished(record));
    /* A member never continues under its old id without its log. */
    check(record->request.damage == DAMAGE_STATE ||
          (is_successor(record->request.member_id) &&
           record->request.member_id != directory->member_id));
    r = begin(path, record) ?: make_set(&move);
    if (r == 0)
        r = record->request.damage == DAMAGE_STATE
                ? move_lost_files(&move, DAMAGE_STATE)
                : replace_member(&move, name, record->request.member_id);
    if (r == 0)
        r = last_repair_write(path, record);
    return r ?: wanted_repair_remove(path);
}
