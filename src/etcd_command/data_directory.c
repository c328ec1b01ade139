#include "etcd_command/data_directory.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/format/backup_read.h"
#include "base/cleanup.h"
#include "base/data_files.h"
#include "base/journal.h"
#include "base/starts_with.h"
#include "store/fs/directory.h"
#include "store/fs/files.h"
#include "store/fs/initial_state.h"
#include "store/fs/last_address.h"
#include "store/fs/sync.h"
#include "store/repair/repair.h"

/* The file that marks an unfinished restore. It is empty, so that it fits on a full disk. */
#define RESTORE_MARKER "restore-unfinished"
/* A file that keeps etcd from starting in this directory. etcd expects an entry named `proxy` to be
 * the directory of a v2 proxy, and fails because it is a regular file. A file named `member` would
 * work too, but backup jobs take that name as a sign of etcd's data. */
#define ETCD_GUARD "proxy"

static int find_wal(void *, const char *name) {
    const char *suffix = strrchr(name, '.');

    return suffix && strcmp(suffix, ".wal") == 0;
}

static bool is_directory_of_node(const char *path) {
    _cleanup_free_ char *identity = NULL;
    struct initial_state initial;

    return store_read_file(path, DIRECTORY_IDENTITY, &identity) == 0 ||
           initial_state_read(path, &initial) == 0;
}

/* Whether `path` is a `member` directory of etcd, even if it has been renamed. */
static bool has_database(const char *path) {
    _cleanup_free_ char *database = xasprintf("%s/snap/db", path);
    struct stat status;

    return stat(database, &status) == 0 && S_ISREG(status.st_mode);
}

/* Fails if etcdutl or etcdctl has tried to restore a raftkv backup here. Those tools copy the file
 * into place before they open it, and then fail on raftkv's format. */
static int check_failed_restore(const char *top, const char *directory, struct failure *failure) {
    _cleanup_free_ char *database = xasprintf("%s/member/snap/db", top);
    _cleanup_close_ int fd = open(database, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    char magic[BACKUP_MAGIC_SIZE];

    if (fd < 0 || read(fd, magic, sizeof magic) != sizeof magic ||
        memcmp(magic, BACKUP_MAGIC, sizeof magic) != 0)
        return 0;
    return failure_set(
        failure, ERROR_INVALID_ARGUMENT,
        "%.140s/member was left by a failed `snapshot restore` of etcdutl or etcdctl, which cannot "
        "read a raftkv backup; nothing was changed. Rename `member` to `member.failed`. %s",
        top,
        is_directory_of_node(directory)
            ? "The node then starts with its earlier data. To restore instead, also move `raftkv` "
              "away, and run `raftkv-etcd snapshot restore`."
            : "Then run `raftkv-etcd snapshot restore` with the same file and flags.");
}

/* Refuses a --data-dir that is one level too deep. The node would otherwise create an empty cluster
 * next to the data. */
static int check_level(const struct settings *settings, const char *top, struct failure *failure) {
    if (has_database(top))
        return settings_refuse(settings, "data-dir", failure,
                               "%.200s holds data of etcd; nothing was changed. Move it into "
                               "another directory with `raftkv-etcd snapshot restore`. See "
                               "raftkv-etcd(8).",
                               top);
    if (is_directory_of_node(top))
        return settings_refuse(settings, "data-dir", failure,
                               "%.200s is the data directory of a raftkv node; nothing was "
                               "changed. Expected the directory that has it as its subdirectory "
                               "`raftkv`.",
                               top);
    return 0;
}

int data_directory_check(const struct settings *settings, struct failure *failure) {
    _cleanup_free_ char *top = translate_data_dir(settings);
    _cleanup_free_ char *directory = translate_data_directory(settings);
    const char *wal = settings_text(settings, "wal-dir");
    struct stat status;
    int r = check_failed_restore(top, directory, failure);

    if (r != 0)
        return r;
    for (size_t i = 0; i < 2; i++) {
        _cleanup_free_ char *path = xasprintf("%s/member/%s", top, i == 0 ? "snap" : "wal");

        if (stat(path, &status) < 0 && (errno == ENOENT || errno == ENOTDIR))
            continue;
        if (stat(path, &status) < 0)
            return failure_set(failure, ERROR_INVALID_ARGUMENT, "Cannot access %s: %s.", path,
                               strerror(errno));
        if (is_directory_of_node(directory))
            return failure_set(failure, ERROR_INVALID_ARGUMENT,
                               "%.140s holds data of both raftkv and etcd; nothing was changed. If "
                               "etcd was started here by mistake, it has created an empty store: "
                               "move `member` out of this directory to go on with raftkv's data. "
                               "Otherwise move `raftkv` away.",
                               top);
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%.140s/member holds data of etcd; nothing was changed. To move it to "
                           "raftkv, run `etcdctl snapshot save FILE` while etcd runs, stop all "
                           "members, rename each `member` to `member.old`, and on each machine run "
                           "`raftkv-etcd snapshot restore FILE` with its --name, --data-dir and "
                           "--initial-* flags. See raftkv-etcd(8).",
                           top);
    }
    if (*wal && store_each_entry(wal, find_wal, NULL) > 0)
        return settings_refuse(settings, "wal-dir", failure,
                               "%.200s holds a log of etcd; nothing was changed. Move it away once "
                               "the data is in raftkv. See raftkv-etcd(8).",
                               wal);
    return check_level(settings, top, failure);
}

void data_directory_describe_restored(const struct settings *settings, const char *members,
                                      struct stored_member *ret) {
    const struct initial_member *own = NULL;
    struct initial_cluster list;

    if (initial_cluster_parse(members, &list) == 0)
        own = initial_cluster_find(&list, settings_text(settings, "name"));
    strcpy(ret->peer_address, own ? own->address : "");
    ret->is_restored = true;
}

/* Whether the data directory belongs to a member that is being repaired. Such a member has no
 * readable cluster id: its identity is damaged, or is that of a successor. */
static bool is_in_repair(const char *directory, bool has_identity) {
    const struct last_repair last = last_repair_read(directory);
    struct data_survey survey;

    if (last_repair_is_unfinished(&last) || !store_is_missing(directory, REPAIR_WANTED_FILE))
        return true;
    return !has_identity && data_files_survey(directory, &survey) == 0 && survey.has_data &&
           survey.is_of_node;
}

/* Errors from unreadable files are ignored here, because raftkvd reports them. */
bool data_directory_read(const struct settings *settings, struct stored_member *ret) {
    _cleanup_free_ char *directory = translate_data_directory(settings), *identity = NULL;
    struct initial_state initial;
    uint64_t cluster_id = 0;

    if (store_read_file(directory, DIRECTORY_IDENTITY, &identity) == 0)
        (void)store_text_get_cluster_id(identity, &cluster_id);
    ret->is_restored = cluster_id == 0 && initial_state_read(directory, &initial) == 0;
    if (ret->is_restored)
        data_directory_describe_restored(settings, initial.members, ret);
    else
        last_address_read(directory, ret->peer_address);
    return cluster_id != 0 || ret->is_restored || is_in_repair(directory, identity != NULL);
}

/* Creates the directory and its parents. Each new entry is synced, because a crash could otherwise
 * lose the directory with all the data in it. */
static int make_directories(const char *path) {
    _cleanup_free_ char *copy = xstrdup(path);
    const char *parent = dirname(copy);
    struct stat status;
    int r;

    if (stat(path, &status) == 0)
        return S_ISDIR(status.st_mode) ? 0 : -ENOTDIR;
    if (errno != ENOENT || strcmp(parent, path) == 0)
        return -errno;
    r = make_directories(parent);
    if (r == 0 && mkdir(path, 0700) < 0 && errno != EEXIST)
        r = -errno;
    return r < 0 ? r : store_sync_directory(parent);
}

static int fail_to_create(const char *path, int error, struct failure *failure) {
    return failure_set(failure, ERROR_INVALID_ARGUMENT, "Cannot create %s: %s.", path,
                       strerror(-error));
}

void data_directory_keep_etcd_out(const char *directory) {
    _cleanup_free_ char *copy = xstrdup(directory);
    const char *top = dirname(copy);
    _cleanup_free_ char *guard = xasprintf("%s/" ETCD_GUARD, top);
    int r;

    if (!store_is_missing(top, ETCD_GUARD))
        return;
    r = store_replace_file(top, ETCD_GUARD,
                           "This file keeps etcd from starting here without the data, which is "
                           "raftkv's. See raftkv-etcd(8).\n");
    /* Fall back to an empty file, which fits on a full disk. */
    if (r < 0 && mknod(guard, S_IFREG | 0644, 0) < 0 && errno != EEXIST)
        journal(LOG_WARNING,
                "Cannot create %s: %s. Without it, etcd would start on this directory as an empty "
                "store.",
                guard, strerror(errno));
}

int data_directory_create(const struct translation *translation, struct failure *failure) {
    const char *directory = translation->values[KEY_DATA_DIRECTORY];
    int r = make_directories(directory);

    if (r < 0)
        return fail_to_create(directory, r, failure);
    data_directory_keep_etcd_out(directory);
    return 0;
}

void data_directory_warn_of_overlap(const struct revision_choice *start,
                                    const struct backup_context *context) {
    if (start->doubt != REVISION_NO_DOUBT)
        backup_warn(context, "The system clock does not fit this data, so new revisions may "
                             "overlap with those of another restore. See --bump-revision.");
    if (start->is_bumped)
        backup_warn(context, "--bump-revision has put the revisions ahead of the clock. A restore "
                             "of another file, or with a smaller bump, may repeat them.");
}

/* ---- restores that have failed or were forgotten ---- */

int data_directory_mark_restore(const struct settings *settings, struct failure *failure) {
    _cleanup_free_ char *top = translate_data_dir(settings);
    _cleanup_free_ char *marker = xasprintf("%s/" RESTORE_MARKER, top);
    _cleanup_close_ int fd = -1;
    int r = make_directories(top);

    if (r < 0)
        return fail_to_create(top, r, failure);
    fd = open(marker, O_RDONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0644);
    r = fd < 0 ? -errno : store_sync_directory(top);
    return r < 0 ? fail_to_create(marker, r, failure) : 0;
}

/* Errors are ignored, because a leftover marker has no effect while the directory holds data. */
void data_directory_unmark_restore(const struct settings *settings) {
    _cleanup_free_ char *top = translate_data_dir(settings);

    if (store_remove_file(top, RESTORE_MARKER) == 0)
        (void)store_sync_directory(top);
}

struct search {
    const char *top;
    struct failure *failure;
};

static int refuse_old_data(void *data, const char *name) {
    const struct search *search = data;
    _cleanup_free_ char *path = xasprintf("%s/%s", search->top, name);
    _cleanup_free_ char *member = xasprintf("%s/member", path);
    bool is_of_node =
        starts_with(name, "raftkv") && strcmp(name, "raftkv") != 0 && is_directory_of_node(path);

    if (!is_of_node && !has_database(path) && !has_database(member))
        return 0;
    return failure_set(search->failure, ERROR_INVALID_ARGUMENT,
                       "%.200s holds earlier data, and nothing was restored, so this start would "
                       "create an empty cluster. Run `raftkv-etcd snapshot restore` first. To "
                       "start without that data, move it out of --data-dir.",
                       path);
}

int data_directory_check_start(const struct settings *settings, bool may_create_cluster,
                               struct failure *failure) {
    _cleanup_free_ char *top = translate_data_dir(settings);
    _cleanup_free_ char *directory = translate_data_directory(settings);
    int r;

    if (!store_is_missing(top, RESTORE_MARKER) && access(top, X_OK) == 0 &&
        directory_check_restorable(directory, failure) == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A restore into %.200s has not finished. Run `raftkv-etcd snapshot "
                           "restore` again. To start without that data, remove `" RESTORE_MARKER
                           "` and `raftkv` from that directory.",
                           top);
    if (!may_create_cluster)
        return 0;
    r = store_each_entry(top, refuse_old_data, &(struct search){top, failure});
    return r > 0 ? r : 0; /* a directory that cannot be used is reported later */
}
