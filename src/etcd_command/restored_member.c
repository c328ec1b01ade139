#include "etcd_command/restored_member.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <json-c/json.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "backup/etcd/wal.h"
#include "backup/origin.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/environment.h"
#include "base/journal.h"
#include "daemon/systemd/start_timeout.h"
#include "etcd_command/data_directory.h"
#include "etcd_command/substitute.h"
#include "offline/offline.h"
#include "store/fs/files.h"
#include "store/fs/owner.h"
#include "store/fs/sync.h"

#define RENAMED "member.raftkv-tmp"

static char *path_of(const struct settings *settings, const char *name) {
    _cleanup_free_ char *top = translate_data_dir(settings);

    return xasprintf("%s/%s", top, name);
}

static int cannot(const char *verb, const char *path, int error, struct failure *failure) {
    return failure_set(failure, ERROR_INVALID_ARGUMENT, "Cannot %s %s: %s.", verb, path,
                       strerror(-error));
}

/* Adds to the message which directory it is about. */
static int refuse(const struct settings *settings, struct failure *failure) {
    _cleanup_free_ char *member = path_of(settings, "member"), *reason = xstrdup(failure->message);

    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "Cannot convert the restored data in %.140s, which is unchanged. %s", member,
                       reason);
}

void restored_member_deinit(struct restored_member *restored) {
    translation_deinit(&restored->translation);
    if (restored->lock >= 0)
        close(restored->lock);
    if (restored->database >= 0)
        close(restored->database);
    *restored = RESTORED_MEMBER_NULL;
}

/* ---- recognising ---- */

#define ORIGIN "The members of the restore"

/* Appends a member to the list `cluster`. Unless `own` is NULL, sets its name and URLs there. */
static int add_member(const char *json, struct buffer *cluster, struct settings *own,
                      struct failure *failure) {
    struct json_object *member = json_tokener_parse(json);
    struct json_object *urls = json_object_object_get(member, "peerURLs");
    const char *name = json_object_get_string(json_object_object_get(member, "name")) ?: "";
    size_t count = json_object_is_type(urls, json_type_array) ? json_object_array_length(urls) : 0;
    _cleanup_(buffer_deinit) struct buffer list = BUFFER_NULL;
    int r = 0;

    for (size_t i = 0; i < count; i++) {
        const char *url = json_object_get_string(json_object_array_get_idx(urls, i)) ?: "";
        _cleanup_free_ char *entry = xasprintf("%s%s=%s", cluster->size ? "," : "", name, url);

        buffer_append_text(cluster, entry);
        buffer_append_text(&list, i > 0 ? "," : "");
        buffer_append_text(&list, url);
    }
    buffer_append(&list, "", 1);
    if (own)
        r = settings_set(own, "name", name, ORIGIN, failure)
                ?: settings_set(own, "initial-advertise-peer-urls", (const char *)list.data, ORIGIN,
                                failure);
    json_object_put(member);
    return r;
}

/* Rebuilds the options of the restore from its log, and translates them. The log lacks the cluster
 * token, but etcd's cluster ID depends on the token, and so takes its place. */
static int translate_restore(const struct etcd_wal *wal, const char *top,
                             struct translation *translation, struct failure *failure) {
    _cleanup_(settings_deinit) struct settings given = {0};
    _cleanup_(buffer_deinit) struct buffer cluster = BUFFER_NULL;
    _cleanup_free_ char *token = xasprintf("%" PRIx64, wal->cluster_id);
    int r = settings_set(&given, "data-dir", top, "--data-dir", failure)
                ?: settings_set(&given, "initial-cluster-token", token, ORIGIN, failure);

    for (size_t i = 0; r == 0 && i < wal->count; i++)
        r = add_member(wal->members[i], &cluster, i == wal->own ? &given : NULL, failure);
    buffer_append(&cluster, "", 1);
    if (r == 0)
        r = settings_set(&given, "initial-cluster", (const char *)cluster.data, ORIGIN, failure);
    substitute_names(&given);
    return r ?: translate_member(&given, NULL, translation, failure);
}

static int read_wal(const struct settings *settings, struct etcd_wal *ret) {
    _cleanup_free_ char *inside = path_of(settings, "member/wal");
    const char *outside = settings_text(settings, "wal-dir");
    int r = *outside ? etcd_wal_read(ret, outside) : -ENOENT;

    return r == -ENOENT ? etcd_wal_read(ret, inside) : r;
}

static int stop_at_entry(void *, const char *) {
    return 1;
}

int restored_member_find(struct restored_member *restored, const struct settings *settings,
                         struct failure *failure) {
    _cleanup_free_ char *top = translate_data_dir(settings), *member = path_of(settings, "member");
    _cleanup_free_ char *database = path_of(settings, "member/snap/db");
    _cleanup_free_ char *directory = translate_data_directory(settings);
    _cleanup_(etcd_wal_deinit) struct etcd_wal wal = {0};
    struct etcd_file file;
    struct stat status;
    int r;

    /* data_directory_check() explains why any other `member` is refused. */
    if (lstat(member, &status) < 0 || !S_ISDIR(status.st_mode) || read_wal(settings, &wal) != 0)
        return 0;
    restored->database = open(database, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (restored->database < 0)
        return cannot("open", database, -errno, failure);
    r = etcd_file_open(&file, restored->database, DIGEST_REMOVED, &(struct backup_context){0},
                       failure);
    if (r == ERROR_BUSY || (r == 0 && file.applied_index != wal.count))
        return 0;
    if (r != 0 || translate_restore(&wal, top, &restored->translation, failure) != 0)
        return refuse(settings, failure);
    if (store_each_entry(directory, stop_at_entry, NULL) > 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%.140s holds both raftkv's data and a restored snapshot; nothing was "
                           "changed. To start from the snapshot, move `raftkv` out of this "
                           "directory. To go on with raftkv's data, move `member` out.",
                           top);
    restored->is_found = true;
    return 0;
}

/* ---- steps 3 and 4 ---- */

/* Removes the restore's log from --wal-dir, where it would prevent the next start. */
static int remove_separate_wal(const char *directory) {
    _cleanup_(etcd_wal_deinit) struct etcd_wal wal = {0};

    if (!*directory || etcd_wal_read(&wal, directory) != 0)
        return 0;
    return store_remove_file(directory, ETCD_FIRST_WAL) ?: store_sync_directory(directory);
}

static int finish(const struct settings *settings, struct failure *failure) {
    _cleanup_free_ char *top = translate_data_dir(settings), *renamed = path_of(settings, RENAMED);
    _cleanup_free_ char *converted = path_of(settings, RENAMED "/raftkv");
    _cleanup_free_ char *directory = translate_data_directory(settings);
    const char *wal = settings_text(settings, "wal-dir");
    int r = store_sync_directory(top);

    if (r == 0 && rename(converted, directory) < 0 && errno != ENOENT)
        r = -errno;
    if (r == 0)
        r = store_sync_directory(top) ?: store_sync_directory(renamed);
    if (r < 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "Cannot move the restored data from %.200s to %.200s: %s.", converted,
                           directory, strerror(-r));
    data_directory_unmark_restore(settings);
    r = remove_separate_wal(wal);
    if (r < 0)
        return cannot("remove etcd's log from", wal, r, failure);
    r = store_remove_tree(renamed) ?: store_sync_directory(top);
    return r < 0 ? cannot("remove", renamed, r, failure) : 0;
}

int restored_member_resume(struct restored_member *restored, const struct settings *settings,
                           struct failure *failure) {
    _cleanup_free_ char *top = translate_data_dir(settings);

    restored->lock = open(top, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (restored->lock < 0 || (store_is_missing(top, "member") && store_is_missing(top, RENAMED)))
        return 0;
    if (flock(restored->lock, LOCK_EX | LOCK_NB) < 0 && errno == EWOULDBLOCK)
        return failure_set(failure, ERROR_BUSY, "Another process is converting the data in %s.",
                           top);
    return store_is_missing(top, RENAMED) ? 0 : finish(settings, failure);
}

/* ---- steps 1 and 2 ---- */

static void warn(void *, const char *sentence) {
    journal(LOG_WARNING, "%s", sentence);
}

static int write_directory(const struct restored_member *restored, const char *member,
                           const char *converted, struct failure *failure) {
    const struct backup_source_options options = {
        .context = {.temporary = environment_value("TMPDIR") ?: member, .warn = warn},
        .etcd_digest = DIGEST_REMOVED,
    };
    _cleanup_(backup_source_close) struct backup_source source = {0};
    char *const *values = restored->translation.values;
    struct initial_members initial = {.name = values[KEY_NAME],
                                      .members = values[KEY_INITIAL_CLUSTER],
                                      .token = values[KEY_INITIAL_CLUSTER_TOKEN]};
    _cleanup_free_ char *origin = NULL;
    struct restored result;
    int r =
        backup_source_open_fd(&source, restored->database, (struct bytes){0}, &options, failure);

    if (r != 0)
        return r;
    origin = origin_describe(origin_of_source(&source));
    journal(
        LOG_NOTICE,
        "%s etcd's restore keeps neither; `raftkvctl check` shows both for a snapshot of raftkv.",
        origin);
    initial.revision_step = source.etcd_contents.bump;
    r = offline_restore_initial(source.keys.fd, converted, &initial, clock_us(CLOCK_REALTIME),
                                &result, failure);
    if (r != 0)
        return r;
    journal(
        LOG_NOTICE, "Converted %" PRIu64 " keys and %" PRIu64 " leases of revision %" PRIu64 ".",
        result.backup.records, source.etcd_contents.leases, result.backup.header.snapshot.index);
    data_directory_warn_of_overlap(&result.start, &source.context);
    backup_summary_deinit(&result.backup);
    return 0;
}

int restored_member_convert(const struct restored_member *restored, const struct settings *settings,
                            struct failure *failure) {
    _cleanup_free_ char *member = path_of(settings, "member");
    _cleanup_free_ char *converted = path_of(settings, "member/raftkv");
    _cleanup_free_ char *renamed = path_of(settings, RENAMED);
    _cleanup_free_ char *directory = translate_data_directory(settings);
    struct start_timeout timeout;
    int r = store_remove_tree(converted);

    if (r < 0)
        return cannot("remove", converted, r, failure);
    /* Step 3 could not replace a link or a mount point. */
    if (rmdir(directory) < 0 && errno != ENOENT)
        return cannot("replace", directory, -errno, failure);
    journal(LOG_NOTICE, "Converting the restored snapshot in %s, for the members %s.", member,
            restored->translation.values[KEY_INITIAL_CLUSTER]);
    r = start_timeout_begin(&timeout, START_LOOK_MS);
    if (r < 0)
        return cannot("start a thread to convert", member, r, failure);
    r = owner_try_to_become(converted, failure)
            ?: write_directory(restored, member, converted, failure);
    owner_return_to_root();
    start_timeout_end(&timeout);
    if (r != 0)
        return refuse(settings, failure);
    data_directory_keep_etcd_out(directory);
    r = store_sync_directory(member) ?: (rename(member, renamed) < 0 ? -errno : 0);
    return r < 0 ? cannot("rename", member, r, failure) : finish(settings, failure);
}
