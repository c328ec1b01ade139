/* archive: keeps every change of a cluster in a directory. See
 * docs/internals/history.md#the-archive. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdcountof.h>
#include <string.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>
#include <time.h>
#include <unistd.h>

#include "base/moment.h"
#include "base/store_text.h"
#include "library/internal.h"
#include "raftkvctl/backup/archiver.h"
#include "raftkvctl/backup/backup.h"
#include "raftkvctl/backup/backup_target.h"
#include "raftkvctl/output/notice.h"
#include "raftkvctl/transport/outage.h"

enum {
    LAST_POLL_MS = 2000,
    /* How long to wait for the directory's lock, which a killed archiver's child may still hold. */
    LOCK_WAIT_MS = 1000,
    LOCK_RETRY_MS = 20,
    REPEAT_ERROR_MS = 10 * 60 * 1000,
    OUTAGE_MS = 60 * 1000, /* after this time, a missing node or leader is logged as an error */
};

/* Reads the password file again, and reconnects if the password has changed. The old password stays
 * in use until it is refused, so the user may change the file before the password. */
static void reload_password(struct archiver *archiver) {
    struct login *login = &archiver->route.login;
    char *password = login->user ? password_read_again(archiver->route.password_file) : NULL;

    if (!password || strcmp(password, login->password) == 0) {
        password_free(password);
        return;
    }
    password_free(login->password);
    login->password = password;
    archiver_reconnect(archiver);
    service_log(LOG_INFO, NULL, "Using the new password from %s.", archiver->route.password_file);
}

static void report(struct archiver *archiver, int r, const struct failure *failure) {
    const Raftkv__V1__ChangePosition *stored = &archiver->stored;
    uint64_t now = transport_now();

    if (archiver->error == 0)
        archiver->failing_since = now;
    if (r != 0 && (r != archiver->error || now >= archiver->log_again_at)) {
        bool is_brief = is_outage(r) && now < archiver->failing_since + OUTAGE_MS;

        service_log(is_brief ? LOG_WARNING : LOG_ERR, MESSAGE_ARCHIVE_FAILING,
                    "Cannot archive changes, trying again: %s%s", failure->message,
                    r == ERROR_NO_SPACE ? " Files are removed as they expire. To continue sooner, "
                                          "add space or shorten the retention."
                                        : "");
        sd_notifyf(0, "STATUS=Cannot archive changes (%s).",
                   r < 0 ? "no node can be reached" : error_name(r));
        archiver->log_again_at =
            is_brief ? archiver->failing_since + OUTAGE_MS : now + REPEAT_ERROR_MS;
    }
    if (r == 0 && archiver->error != 0)
        service_log(LOG_NOTICE, NULL, "Archiving changes again.");
    if (r == 0 && archiver->upkeep.base_state == BASE_GOOD)
        sd_notifyf(0, "STATUS=Complete through revision %" PRIu64 ", %s.", stored->revision,
                   moment_format((int64_t)stored->time).text);
    else if (r == 0)
        sd_notifyf(0, "STATUS=%s a base.",
                   archiver->upkeep.base_state == BASE_NONE ? "Taking" : "Verifying");
    archiver->error = r;
}

/* Returns false when the archiver is to stop. */
static bool pause_for(const sigset_t *signals, unsigned milliseconds) {
    const struct timespec pause = {.tv_nsec = milliseconds * 1000000L};
    int number = sigtimedwait(signals, NULL, &pause);

    return number < 0 || number == SIGCHLD;
}

/* Fetches and stores the last changes. Returns an exit status. */
static int finish(struct archiver *archiver) {
    uint64_t deadline = transport_now() + LAST_POLL_MS;
    struct failure failure;
    int r;

    sd_notify(0, "STOPPING=1");
    do
        r = archiver_poll(archiver, deadline, &failure);
    while (r == 0 && archiver->more && transport_left(deadline) > 0);
    if (!archiver->writer)
        return 0;
    if (archiver_store(archiver, &failure) != 0) {
        service_log(LOG_ERR, MESSAGE_ARCHIVE_FAILING, "Cannot store the last changes: %s",
                    failure.message);
        return EXIT_STATUS_LOCAL;
    }
    (void)unlinkat(archiver->archive.fd, ARCHIVE_IDLE, 0);
    if (archiver->upkeep.base_state == BASE_GOOD)
        service_log(LOG_INFO, NULL,
                    "Stopped. The archive is complete through revision %" PRIu64 ".",
                    archiver->stored.revision);
    else
        service_log(LOG_WARNING, NULL, "Stopped before a base was %s.",
                    archiver->upkeep.base_state == BASE_NONE ? "saved" : "verified");
    return 0;
}

/* Whether an error, if it occurs at the start, is a mistake in the setup that no retry cures. */
static bool is_permanent(int error) {
    return error == ERROR_UNAUTHENTICATED || error == ERROR_PERMISSION_DENIED;
}

/* Whether the archive's path no longer leads to the directory that was opened at the start. The
 * lock and the open files belong to that directory. */
static bool is_directory_gone(const struct archive *archive) {
    struct stat named, opened;

    if (stat(archive->path, &named) < 0 || fstat(archive->fd, &opened) < 0)
        return errno == ENOENT || errno == ENOTDIR || errno == ESTALE;
    return named.st_dev != opened.st_dev || named.st_ino != opened.st_ino;
}

static int run(struct archiver *archiver, const sigset_t *signals, struct invocation *invocation) {
    do {
        struct failure failure = {0};
        int r;

        if (is_directory_gone(&archiver->archive)) {
            service_log(LOG_ERR, MESSAGE_ARCHIVE_FAILING,
                        "The directory %s was removed or replaced. Start the archiver again.",
                        archiver->archive.path);
            return EXIT_STATUS_LOCAL;
        }
        upkeep_collect(&archiver->upkeep);
        r = archiver_step(archiver, &failure);
        if (archiver->upkeep.answered_at == 0 && is_permanent(r))
            return fail_with(invocation, &failure);
        report(archiver, r, &failure);
        if (r == ERROR_NO_SPACE)
            upkeep_make_room(&archiver->upkeep);
        if (r == ERROR_UNAUTHENTICATED || archiver->upkeep.base_failures > 0)
            reload_password(archiver);
        upkeep_tidy(&archiver->upkeep);
    } while (pause_for(signals, archiver->error != 0 ? IDLE_PAUSE_MS : archiver->pause_ms));
    return finish(archiver);
}

static int lock_directory(struct backup_rotation *directory, const char *path) {
    uint64_t deadline = transport_now() + LOCK_WAIT_MS;
    int r;

    while ((r = backup_rotation_open(directory, path)) == -EWOULDBLOCK &&
           transport_left(deadline) > 0) {
        backup_rotation_close(directory);
        *directory = BACKUP_ROTATION_NULL;
        usleep(LOCK_RETRY_MS * 1000);
    }
    return r == 0 && access(path, W_OK) < 0 ? -errno : r;
}

static bool is_data_directory(const char *path) {
    _cleanup_free_ char *identity = xasprintf("%s/" DIRECTORY_IDENTITY, path);

    return access(identity, F_OK) == 0;
}

static void block_signals(sigset_t *ret) {
    static const int numbers[] = {SIGTERM, SIGINT, SIGHUP, SIGCHLD};

    sigemptyset(ret);
    for (size_t i = 0; i < countof(numbers); i++)
        if (!signal_is_ignored_hangup(numbers[i]))
            sigaddset(ret, numbers[i]);
    sigprocmask(SIG_BLOCK, ret, NULL);
    signal(SIGCHLD, SIG_DFL);
    signal(SIGXFSZ, SIG_IGN); /* fail as on a full disk */
    signal(SIGPIPE, SIG_IGN);
}

int run_archive(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_(backup_rotation_close) struct backup_rotation directory = BACKUP_ROTATION_NULL;
    struct archiver archiver = {
        .arguments = arguments, .route = *invocation->route, .archive = ARCHIVE_NULL};
    const char *path = arguments->positional[0];
    struct failure failure;
    sigset_t signals;
    int status, r;

    if (is_data_directory(path))
        return fail_usage(invocation,
                          "%s is the data directory of a node. An archive needs a directory of "
                          "its own.",
                          path);
    r = lock_directory(&directory, path);
    if (r < 0)
        return fail_local(invocation, "%s: %s", path,
                          r == -EWOULDBLOCK ? "Another archiver or backup is writing there."
                                            : strerror(-r));
    if (archive_open(&archiver.archive, path, &failure) != 0 ||
        archive_settle_idle(&archiver.archive, &failure) != 0) {
        archive_deinit(&archiver.archive);
        return fail_with(invocation, &failure);
    }
    /* Record replaced clusters in the archive's directory as a last resort, because the archiver's
     * unit may permit no writes elsewhere. */
    login_replaced_memory()->fallback = path;
    block_signals(&signals);
    sd_notify(0, "READY=1");
    if (archiver.route.login.password)
        archiver.route.login.password = xstrdup(archiver.route.login.password);
    archiver.route.endpoints = xstrdup(archiver.route.endpoints ?: "");
    archiver_reconnect(&archiver);
    upkeep_init(&archiver.upkeep, arguments, &archiver.route, &directory, &archiver.archive);
    archiver_resume(&archiver);
    status = run(&archiver, &signals, invocation);
    archive_writer_free(archiver.writer);
    upkeep_deinit(&archiver.upkeep);
    transport_free(archiver.transport);
    password_free(archiver.route.login.password);
    free(archiver.route.endpoints);
    archive_deinit(&archiver.archive);
    return status;
}
