/* snapshot export: handles the files, the password and the messages. The data itself is converted
 * by offline/export. */
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/format/bcrypt_password.h"
#include "base/clock.h"
#include "base/environment.h"
#include "etcd_command/snapshot.h"
#include "offline/export/export.h"
#include "raftkvctl/backup/backup_target.h"
#include "raftkvctl/input/password.h"
#include "raftkvctl/output/notice.h"
#include "raftkvctl/output/progress.h"

enum { REDRAW_MS = 200 };

static void show_progress(void *data, const char *phase, uint64_t done, uint64_t total) {
    uint64_t *due = data;

    if (!progress_is_enabled() || clock_ms(CLOCK_MONOTONIC) < *due)
        return;
    *due = clock_ms(CLOCK_MONOTONIC) + REDRAW_MS;
    progress_show_bytes(phase, done, total);
}

static int get_root_hash(const void *path, bool is_required, char **ret, struct failure *failure) {
    char *password;
    int r;

    if (!path && !is_required)
        return 0;
    progress_end();
    if (is_required)
        notice("Authentication is on, and passwords cannot be converted, so etcd's user root gets "
               "a new one.");
    password = password_read_new(path, "root", "--root-password-file", failure);
    if (!password)
        return ERROR_INVALID_ARGUMENT;
    r = bcrypt_generate(password, ret, failure);
    password_free(password);
    return r;
}

static bool is_same_file(int fd, const char *path) {
    struct stat a, b;

    return fstat(fd, &a) == 0 && stat(path, &b) == 0 && a.st_dev == b.st_dev &&
           a.st_ino == b.st_ino;
}

static int refuse_target(const char *path, int error, struct failure *failure) {
    return failure_set(failure, ERROR_INTERNAL, "%.300s: %s.", path, target_strerror(error));
}

static int write_snapshot(struct backup_source *source, const struct export_request *request,
                          struct etcd_exported *ret, struct failure *failure) {
    _cleanup_(target_close) struct target target = {0};
    struct etcd_export_options options = {.get_root_hash = get_root_hash,
                                          .data = request->password_file};
    int r = target_open(&target, request->file);

    if (r < 0)
        return refuse_target(request->file, r, failure);
    options.output = target.file.fd;
    r = etcd_export(&source->keys, &options, ret, failure);
    if (r != 0)
        return r < 0 ? ERROR_INTERNAL : r; /* the message says which file it concerns */
    progress_phase("syncing the snapshot");
    r = target_finish(&target);
    return r < 0 ? refuse_target(request->file, r, failure) : 0;
}

static int check_source(const struct backup_source *source, const struct export_request *request,
                        struct failure *failure) {
    if (source->kind == BACKUP_SOURCE_ETCD)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%.300s is a file of etcd already, and needs no export.",
                           request->backup);
    if (is_same_file(source->keys.fd, request->file))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%.300s is the backup itself. Name another file for the snapshot.",
                           request->file);
    return 0;
}

int snapshot_export(const struct export_request *request, const struct backup_context *context,
                    struct failure *failure) {
    _cleanup_free_ char *path = xstrdup(request->file);
    _cleanup_(backup_source_close) struct backup_source source = {0};
    struct backup_source_options options = {.context = *context, .keep_etcd_file = true};
    struct etcd_exported exported = {0};
    bool replaces = access(request->file, F_OK) == 0;
    uint64_t progress_due = 0;
    int r;

    notice_program = "raftkv-etcd";
    progress_init();
    /* Put temporary files beside the output by default, because a container may have no other place
     * to write to. */
    options.context.temporary = environment_value("TMPDIR") ?: dirname(path);
    options.context.progress = show_progress;
    options.context.data = &progress_due;
    r = backup_source_open(&source, request->backup, &options, failure);
    if (r == 0)
        r = check_source(&source, request, failure);
    if (r == 0 && source.etcd.appendix)
        r = backup_source_convert(&source, failure);
    if (r == 0)
        r = write_snapshot(&source, request, &exported, failure);
    progress_end();
    if (r != 0)
        return r;
    backup_source_warn_if_stale(&source, &source.keys.summary.header);
    if (replaces)
        notice("Replaced the existing file %s.", request->file);
    printf("Exported revision %" PRIu64 " to %s: %" PRIu64 " keys, %" PRIu64 " leases, %" PRIu64
           " users, %" PRIu64 " roles.\nAuthentication is %s, as in the backup.\n",
           exported.revision, request->file, exported.keys, exported.leases, exported.users,
           exported.roles, exported.auth_enabled ? "on" : "off");
    return 0;
}
