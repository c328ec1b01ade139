#include "store/fs/directory_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "cluster/repair.h"
#include "base/data_files.h"
#include "base/memory.h"
#include "store/fs/ballast.h"
#include "store/fs/files.h"
#include "store/fs/space.h"
#include "store/fs/sync.h"

/* As `identity` says it: indexes are enum directory_work. */
static const char *const works[] = {NULL, "restore", "recover"};

int directory_refused(struct failure *failure, const char *path, const char *what, int error) {
    return failure_set(failure, ERROR_INTERNAL, "The data directory %s %s: %s.", path, what,
                       store_strerror(error));
}

/* Without an identity there must be nothing else either. */
static int check_empty(const struct directory *directory, struct failure *failure) {
    struct data_survey survey;
    int r = data_files_survey(directory->path, &survey);

    if (r < 0)
        return directory_refused(failure, directory->path, "can't be read", r);
    if (!survey.has_data)
        return 0;
    return failure_damage(
        failure, DAMAGE_MEMBER,
        failure_set(failure, ERROR_INVALID_ARGUMENT,
                    "%s is not empty and has no file `identity`, so it is not a valid raftkvd data "
                    "directory. %s",
                    directory->path, survey.is_of_node ? DAMAGE_ADVICE : "Check DataDirectory=."));
}

/* Which work was interrupted: an identity that says nothing of it knows of none. */
static int parse_unfinished(const char *text, enum directory_work *ret) {
    char work[16];

    *ret = DIRECTORY_FINISHED;
    if (store_text_get(text, "unfinished", work, sizeof work) < 0)
        return 0;
    for (size_t i = 1; i < sizeof works / sizeof *works; i++)
        if (strcmp(work, works[i]) == 0)
            *ret = (enum directory_work)i;
    return *ret == DIRECTORY_FINISHED ? -EBADMSG : 0;
}

/* A key that is missing has the value 0. */
static int parse_optional(const char *text, const char *key, uint64_t *ret) {
    char number[24];

    *ret = 0;
    if (store_text_get(text, key, number, sizeof number) < 0)
        return 0;
    return store_text_get_number(text, key, ret);
}

/* One that an older version has written has none. */
static int parse_runs(const char *text, uint64_t *ret) {
    char numbers[RUNS_KEPT * 17 + 1], *next = numbers, *end;

    memset(ret, 0, RUNS_KEPT * sizeof *ret);
    if (store_text_get(text, "runs", numbers, sizeof numbers) < 0)
        return 0;
    for (size_t i = 0; i < RUNS_KEPT && *next; i++) {
        ret[i] = strtoull(next, &end, 16);
        if (end == next || (*end != '\0' && *end != ' '))
            return -EBADMSG;
        next = *end ? end + 1 : end;
    }
    return *next ? -EBADMSG : 0;
}

static int parse_copy(const char *text, bool *ret) {
    char value[2];

    *ret = store_text_get(text, "copy", value, sizeof value) == 0;
    return *ret && strcmp(value, "1") != 0 ? -EBADMSG : 0;
}

static int parse_identity(const char *text, struct directory *directory) {
    uint64_t bootstrapping;

    if (store_text_get(text, "name", directory->name, sizeof directory->name) < 0 ||
        store_text_get_number(text, "member", &directory->member_id) < 0 ||
        store_text_get_cluster_id(text, &directory->cluster_id) < 0 ||
        store_text_get_number(text, "incarnation", &directory->incarnation) < 0 ||
        store_text_get_number(text, "bootstrapping", &bootstrapping) < 0 ||
        parse_optional(text, "removed", &directory->removed_index) < 0 ||
        parse_optional(text, "second_to", &directory->second_to) < 0 ||
        parse_runs(text, directory->runs) < 0 || parse_copy(text, &directory->copy) < 0)
        return -EBADMSG;
    if (directory->member_id == 0 || directory->incarnation == 0 ||
        directory->incarnation == UINT64_MAX || bootstrapping > 1)
        return -EBADMSG;
    directory->bootstrapping = bootstrapping;
    directory->replaces = cluster_ids_find_replaced(text);
    return parse_unfinished(text, &directory->unfinished);
}

int directory_read_identity(struct directory *directory, const char *name,
                            struct failure *failure) {
    _cleanup_free_ char *text = NULL;
    uint64_t format;
    int r = store_read_file(directory->path, DIRECTORY_IDENTITY, &text);

    directory->fresh = r == -ENOENT;
    if (directory->fresh)
        return check_empty(directory, failure);
    if (r < 0 && r != -EBADMSG)
        return failure_damage(
            failure, store_damage_of(r, DAMAGE_MEMBER),
            directory_refused(failure, directory->path, "has an unreadable identity file", r));
    if (r == 0)
        r = store_text_get_number(text, "format", &format);
    if (r == 0 && format > FORMAT_VERSION)
        return failure_set(
            failure, ERROR_INVALID_ARGUMENT,
            "%s has format %" PRIu64
            ", written by a newer version of raftkvd; this version reads formats up to %d.",
            directory->path, format, FORMAT_VERSION);
    if (r == 0)
        r = parse_identity(text, directory);
    if (r < 0)
        return failure_set_damage(
            failure, ERROR_INVALID_ARGUMENT, DAMAGE_MEMBER, DAMAGE_ADVICE,
            "%s/" DIRECTORY_IDENTITY " is damaged",
            directory->path);
    if (name && strcmp(directory->name, name) != 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%s is the data directory of node %s, not of %s.", directory->path,
                           directory->name, name);
    return 0;
}

/* "runs=..." up to the last number that is known. */
static char *format_runs(const struct directory *directory) {
    char numbers[RUNS_KEPT * 17 + 1] = "";
    size_t count = RUNS_KEPT;

    while (count > 0 && directory->runs[count - 1] == 0)
        count--;
    for (size_t i = 0; i < count; i++)
        sprintf(numbers + strlen(numbers), "%s%" PRIx64, i > 0 ? " " : "", directory->runs[i]);
    return count > 0 ? xasprintf("runs=%s\n", numbers) : xstrdup("");
}

static char *format_optional(const char *key, uint64_t value) {
    return value ? xasprintf("%s=%" PRIu64 "\n", key, value) : xstrdup("");
}

static char *format_replaces(const struct cluster_ids *list) {
    return list->count > 0 ? xasprintf("replaces=%s\n", cluster_ids_format(list).text) : xstrdup("");
}

int directory_write_identity(const struct directory *directory) {
    bool finished = directory->unfinished == DIRECTORY_FINISHED;
    _cleanup_free_ char *removed = format_optional("removed", directory->removed_index);
    _cleanup_free_ char *second_to = format_optional("second_to", directory->second_to);
    _cleanup_free_ char *runs = format_runs(directory);
    _cleanup_free_ char *replaces = format_replaces(&directory->replaces);
    _cleanup_free_ char *text =
        xasprintf("format=%d\nname=%s\nmember=%" PRIu64 "\ncluster=%" PRIu64
                  "\nincarnation=%" PRIu64 "\nbootstrapping=%d\n%s%s%s%s%s%s%s%s",
                  FORMAT_VERSION, directory->name, directory->member_id, directory->cluster_id,
                  directory->incarnation, directory->bootstrapping, removed, second_to, runs,
                  replaces, directory->copy ? "copy=1\n" : "",
                  finished ? "" : "unfinished=", finished ? "" : works[directory->unfinished],
                  finished ? "" : "\n");

    return store_replace_file(directory->path, DIRECTORY_IDENTITY, text);
}

void directory_begin_run(struct directory *directory, uint64_t run) {
    memmove(&directory->runs[1], &directory->runs[0], (RUNS_KEPT - 1) * sizeof directory->runs[0]);
    directory->runs[0] = run;
    directory->incarnation++;
}

int directory_lock(const struct directory *directory, struct failure *failure) {
    if (flock(directory->lock_fd, LOCK_EX | LOCK_NB) == 0)
        return 0;
    if (errno == EWOULDBLOCK)
        return failure_set(failure, ERROR_BUSY, "%s is in use by another process.",
                           directory->path);
    return directory_refused(failure, directory->path, "can't be locked", -errno);
}

int directory_take_lock(struct directory *directory, struct failure *failure) {
    _cleanup_free_ char *path = xasprintf("%s/lock", directory->path);
    int r;

    directory->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    /* raftkvd --verify writes nothing, so it also works on a read-only file system. */
    if (directory->lock_fd < 0 && errno == EROFS)
        directory->lock_fd = open(path, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
    if (directory->lock_fd < 0)
        return directory_refused(failure, directory->path, "can't be locked", -errno);
    r = directory_lock(directory, failure);
    if (r == 0)
        directory->ballast = ballast_open(directory->path);
    return r;
}

int directory_make(const char *path) {
    struct stat st;
    int r = store_mkdir(path);

    if (r != -EEXIST)
        return r;
    if (stat(path, &st) < 0)
        return -errno;
    return S_ISDIR(st.st_mode) ? 0 : -ENOTDIR;
}

int directory_make_parts(struct directory *directory, struct failure *failure) {
    _cleanup_free_ char *parent = xasprintf("%s/..", directory->path);
    int r = store_sync_directory(parent);

    if (r == 0)
        r = directory_make(directory->log_path);
    if (r == 0)
        r = directory_make(directory->state_path);
    return r < 0 ? directory_refused(failure, directory->path, "can't be written to", r) : 0;
}

/* The identity comes last: with it the directory counts as made. */
static int create(struct directory *directory, uint64_t member_id, struct failure *failure) {
    directory->member_id = member_id;
    return directory_make_parts(directory, failure);
}

static int check_finished(const struct directory *directory, struct failure *failure) {
    if (directory->unfinished == DIRECTORY_FINISHED)
        return 0;
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "%s: `raftkvd --%s` was interrupted here. Run it again.", directory->path,
                       works[directory->unfinished]);
}

int directory_explain_second_cluster(const char *name, uint64_t original_id,
                                     struct failure *failure) {
    return failure_set(
        failure, ERROR_ALREADY_EXISTS,
        "This node has created a second cluster in place of a member of cluster %016" PRIx64
        ", whose data directory is lost or not mounted. To rejoin, remove Bootstrap=yes if it is "
        "set, move the new data directory away, remove the member, and add it again. To keep the "
        "new cluster instead, run `raftkvd --recover %s`.",
        original_id, name);
}

static int check_original(const struct directory *directory, struct failure *failure) {
    if (directory->second_to != 0)
        return directory_explain_second_cluster(directory->name, directory->second_to, failure);
    if (!directory->copy)
        return 0;
    return failure_set(
        failure, ERROR_ALREADY_EXISTS,
        "%s is out of date: node %s has since run on another copy of it. To add this machine to "
        "the cluster, move this directory away; if %s does not run elsewhere, remove that "
        "member first. To use the data in a separate cluster, run `raftkvd --recover %s`.",
        directory->path, directory->name, directory->name, directory->name);
}

int directory_check_parts(const struct directory *directory, struct failure *failure) {
    const char *const paths[] = {directory->log_path, directory->state_path};

    for (size_t i = 0; i < 2; i++) {
        struct stat st;
        int r = stat(paths[i], &st) < 0 ? -errno : 0;

        if (r < 0 && r != -ENOENT)
            return directory_refused(failure, paths[i], "can't be read", r);
        if (r < 0 || !S_ISDIR(st.st_mode))
            return failure_set_damage(
                failure, ERROR_INVALID_ARGUMENT, i == 0 ? DAMAGE_MEMBER : DAMAGE_STATE, DAMAGE_ADVICE,
                "%s is missing or not a directory, though the data directory has "
                "an identity",
                paths[i]);
    }
    return 0;
}

int directory_check_available(const char *path, struct failure *failure) {
    _cleanup_(directory_deinit) struct directory directory = directory_at(path);
    _cleanup_free_ char *lock = xasprintf("%s/lock", path);
    int r = 0;

    directory.lock_fd = open(lock, O_RDONLY | O_CLOEXEC);
    if (directory.lock_fd >= 0)
        r = directory_lock(&directory, failure);
    if (r != 0 || directory_read_identity(&directory, NULL, NULL) != 0)
        return r;
    return check_original(&directory, failure);
}

static int check_written(const struct directory *directory, int r, struct failure *failure) {
    return r < 0 ? directory_refused(failure, directory->path, "can't be written to", r) : 0;
}

int directory_record_run(const struct directory *directory, struct failure *failure) {
    return directory->fresh ? 0 : check_written(directory, directory_write_identity(directory), failure);
}

static int open_directory(struct directory *directory, const char *name, bool any_name, uint64_t run,
                          struct failure *failure) {
    const char *expected = any_name ? NULL : name;
    int r = directory_make(directory->path);

    if (r < 0)
        return directory_refused(failure, directory->path, "can't be used", r);
    /* Once before the lock, so that nothing is made in a directory that is not ours; and once
     * under it. */
    r = directory_read_identity(directory, expected, failure);
    if (r == 0)
        r = directory_take_lock(directory, failure);
    if (r == 0)
        r = directory_read_identity(directory, expected, failure);
    if (r == 0)
        r = check_finished(directory, failure);
    if (r == 0)
        r = check_original(directory, failure);
    if (r == 0)
        r = directory->fresh ? create(directory, run, failure)
                             : directory_check_parts(directory, failure);
    if (r != 0)
        return r;
    if (directory->fresh || (directory->cluster_id == 0 && !is_successor(directory->member_id)))
        snprintf(directory->name, sizeof directory->name, "%s", name);
    /* An interrupted start may have left it, and the identity may need its space. */
    (void)store_remove_file(directory->log_path, DIRECTORY_LOG_COPY);
    directory_begin_run(directory, run);
    /* The previous process may have ended between a rename and its sync. */
    r = directory->fresh ? directory_write_identity(directory) : store_sync_directory(directory->path);
    return check_written(directory, r, failure);
}

struct directory directory_at(const char *path) {
    struct directory directory = DIRECTORY_NULL;

    directory.path = xstrdup(path);
    directory.log_path = xasprintf("%s/log", path);
    directory.state_path = xasprintf("%s/state", path);
    return directory;
}

static int open_as(struct directory *ret, const char *path, const char *name, bool any_name,
                   uint64_t run, struct failure *failure) {
    struct directory directory = directory_at(path);
    int r;

    check(run != 0 && strlen(name) <= MEMBER_NAME_MAX);
    r = open_directory(&directory, name, any_name, run, failure);
    if (r != 0) {
        directory_deinit(&directory);
        return r;
    }
    *ret = directory;
    return 0;
}

int directory_open(struct directory *ret, const char *path, const char *name, uint64_t run,
                   struct failure *failure) {
    return open_as(ret, path, name, false, run, failure);
}

int directory_open_any(struct directory *ret, const char *path, const char *name, uint64_t run,
                       struct failure *failure) {
    return open_as(ret, path, name, true, run, failure);
}

/* Leaves the members before member_id alone, because other lanes may be reading them. */
int directory_replace_identity(struct directory *directory, const struct directory *changed) {
    const size_t start = offsetof(struct directory, member_id);
    int r = directory_write_identity(changed);

    if (r == 0)
        memcpy((char *)directory + start, (const char *)changed + start, sizeof *changed - start);
    return r;
}

int directory_set_cluster(struct directory *directory, uint64_t cluster_id, bool bootstrapping) {
    struct directory changed = *directory;

    changed.cluster_id = cluster_id;
    changed.bootstrapping = bootstrapping;
    return directory_replace_identity(directory, &changed);
}

int directory_set_removed(struct directory *directory, uint64_t configuration_index) {
    struct directory changed = *directory;

    changed.removed_index = configuration_index;
    return directory_replace_identity(directory, &changed);
}

int directory_set_copy(struct directory *directory) {
    struct directory changed = *directory;

    changed.copy = true;
    return directory_replace_identity(directory, &changed);
}

int directory_set_second_cluster(struct directory *directory, uint64_t original_id) {
    struct directory changed = *directory;

    changed.second_to = original_id;
    return directory_replace_identity(directory, &changed);
}

void directory_deinit(struct directory *directory) {
    free(directory->path);
    free(directory->log_path);
    free(directory->state_path);
    ballast_close(directory->ballast);
    if (directory->lock_fd >= 0)
        close(directory->lock_fd);
    *directory = DIRECTORY_NULL;
}
