#include "raftkvctl/setup/removal.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <stdcountof.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/data_files.h"
#include "base/file.h"
#include "cluster/saved_endpoints.h"
#include "base/store_text.h"
#include "base/text_join.h"
#include "config/parser.h"
#include "library/internal.h"
#include "raftkvctl/setup/old_certificate.h"
#include "raftkvctl/setup/units.h"

enum { POLL_INTERVAL_US = 50 * 1000, WALK_DESCRIPTORS = 8 };

int remove_unit(struct task *task, const char *unit) {
    int r = unit_disable_and_stop(unit, &task->failure);

    if (r == 0)
        task_report(task, "Disabled and stopped %s.", unit);
    return r == ERROR_NOT_FOUND ? 0 : r;
}

int remove_saved_members(struct task *task, const char *directory) {
    _cleanup_free_ char *path = xasprintf("%s/" SAVED_MEMBERS_FILE, directory);
    _cleanup_free_ char *members = saved_members_read(path);

    return members && unlink(path) < 0 ? task_fail_errno(task, path) : 0;
}

/* Warns of the directories DIRECTORY.former-*. They are not deleted, because they may hold the last
 * copy of another cluster's CA. */
static void warn_of_former_credentials(const char *directory) {
    _cleanup_free_ char *pattern = xasprintf("%s.former-*", directory);
    glob_t found;

    if (glob(pattern, 0, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++)
        warning("%s still holds earlier keys. Delete it once no cluster or backup needs them.",
                found.gl_pathv[i]);
    globfree(&found);
}

int remove_credentials(struct task *task, const char *directory, const char *what) {
    static const enum certificate_file files[] = {FILE_KEY,   FILE_AUTHORITY_KEY, FILE_ROTATION,
                                                  FILE_CRLS,  FILE_ISSUED,        FILE_REPLACED,
                                                  FILE_SPARE, FILE_CERTIFICATE,   FILE_AUTHORITIES};
    _cleanup_free_ char *records = xasprintf("%s/" REPLACED_DIRECTORY, directory);
    _cleanup_free_ char *host = xasprintf("%s/" KEY_HOST_FILE, directory);
    bool deleted = false;

    file_remove_incomplete(directory);
    if (unlink(host) < 0 && errno != ENOENT)
        return task_fail_errno(task, host);
    for (size_t i = 0; i < countof(files); i++) {
        _cleanup_free_ char *path = certificate_path(directory, files[i]);

        if (unlink(path) == 0)
            deleted = true;
        else if (errno != ENOENT)
            return task_fail_errno(task, path);
    }
    if (deleted)
        task_report(task, "Deleted %s in %s.", what, directory);
    warn_of_former_credentials(directory);
    return remove_saved_members(task, directory) ?: remove_directory(task, records);
}

int remove_file(struct task *task, const char *path) {
    if (unlink(path) < 0)
        return errno == ENOENT ? 0 : task_fail_errno(task, path);
    task_report(task, "Deleted %s.", path);
    return 0;
}

int remove_own_configuration(struct task *task, const char *directory, const char *name) {
    _cleanup_free_ char *path = xasprintf("%s/%s", directory, name), *text = NULL;
    int r = task_read(task, path, &text);

    if (r != 0 || !text || !saved_endpoints_are_from_join(text))
        return r;
    return remove_file(task, path);
}

/* ---- data ---- */

int lock_data(struct task *task, const char *directory, bool waits, int *lock) {
    _cleanup_free_ char *path = xasprintf("%s/lock", directory);
    int fd = *lock = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    uint64_t deadline = waits ? task_deadline(task) : 0;

    if (fd < 0)
        return errno == ENOENT ? 0 : task_fail_errno(task, path);
    while (flock(fd, LOCK_EX | LOCK_NB) < 0) {
        if (errno != EWOULDBLOCK)
            return task_fail_errno(task, path);
        if (transport_left(deadline) == 0)
            return failure_set(&task->failure, ERROR_BUSY,
                               "Node %s is still running. Stop it, and repeat this command.",
                               task->name);
        usleep(POLL_INTERVAL_US);
    }
    return 0;
}

/* Deletes one entry for nftw(). A top directory that is a mount point is left in place. The target
 * of a symbolic link is kept too: the node's user controls the link, and could make root delete
 * anything. */
static int remove_entry(const char *path, const struct stat *, int type, struct FTW *place) {
    _cleanup_free_ char *target = type == FTW_SL ? realpath(path, NULL) : NULL;

    if (target)
        shortfall("%s was a link. The data in %s is still there; delete it yourself.", path,
                  target);
    if (remove(path) == 0 || errno == ENOENT)
        return 0;
    return errno == EBUSY && type == FTW_DP && place->level == 0 ? 0 : -1;
}

int remove_directory(struct task *task, const char *path) {
    if (nftw(path, remove_entry, WALK_DESCRIPTORS, FTW_DEPTH | FTW_PHYS) < 0 && errno != ENOENT)
        return task_fail_errno(task, path);
    return 0;
}

static int remove_tree(struct task *task, const char *directory, const char *name,
                       const char *suffix) {
    _cleanup_free_ char *path = xasprintf("%s/%s%s", directory, name, suffix);

    return remove_directory(task, path);
}

static bool is_last_copy(const struct data_file *file) {
    return strcmp(file->name, DATA_FILE_FORMER) == 0 || strcmp(file->name, "diverged") == 0;
}

char *list_last_copies(const char *directory) {
    char *paths = NULL;

    for (const struct data_file *file = data_files; file->name; file++) {
        _cleanup_free_ char *path = xasprintf("%s/%s", directory, file->name);

        if (is_last_copy(file) && access(path, F_OK) == 0)
            text_join(&paths, " and ", path);
    }
    return paths;
}

static int remove_own_file(struct task *task, const char *directory, const struct data_file *file) {
    _cleanup_free_ char *path = xasprintf("%s/%s", directory, file->name);

    if (is_last_copy(file) && !(task->announced & HAZARD(FORMER_DATA))) {
        if (access(path, F_OK) == 0)
            task_report(task,
                        "Kept %s, which may be the last copy of an earlier cluster's data. Delete "
                        "it when you no longer need it.",
                        path);
        return 0;
    }
    return remove_tree(task, directory, file->name, DATA_FILE_TEMPORARY)
               ?: remove_tree(task, directory, file->name, "");
}

/* Deletes only the node's own files, because the directory may be the root of a file system. The
 * identity file goes last, because it shows which node the other files belong to. */
static int remove_own_files(struct task *task, const char *directory) {
    const struct data_file *identity = data_files;
    int r = 0;

    for (const struct data_file *file = identity + 1; r == 0 && file->name; file++)
        r = remove_own_file(task, directory, file);
    return r ?: remove_own_file(task, directory, identity);
}

/* Deletes a node's record in the default data directory. A node with another DataDirectory= leaves
 * that record to say that it needs its configuration file. */
static void remove_source_record(const char *name) {
    _cleanup_free_ char *usual = xasprintf(CONFIG_DATA_DIRECTORY "/%s", name);
    _cleanup_free_ char *record = xasprintf("%s/" CONFIG_SOURCE_RECORD, usual);

    if (unlink(record) == 0)
        rmdir(usual);
}

int remove_data(const struct new_node *node) {
    const char *directory = node->options.data_directory;
    struct task *task = node->task;
    struct data_survey survey;
    int r;

    remove_source_record(task->name);
    /* Look at all data files, because a damaged member may have data but no file "identity". */
    r = data_files_survey(directory, &survey);
    if (r < 0) {
        errno = -r;
        return task_fail_errno(task, directory);
    }
    if (!survey.has_data || !survey.is_of_node)
        return 0;
    if (node->data.is_foreign)
        return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                           "%.300s/" DIRECTORY_IDENTITY
                           " is damaged or belongs to another node. Move that directory away.",
                           directory);
    r = remove_own_files(task, directory);
    if (r != 0)
        return r;
    rmdir(directory);
    task_report(task, "Deleted the data in %s.", directory);
    return 0;
}
