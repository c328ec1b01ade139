#include "daemon/tools/tools.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#include "backup/origin.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/temporary.h"
#include "daemon/tools/later_revocations.h"
#include "daemon/tools/original.h"
#include "store/fs/owner.h"
#include "base/user_name.h"
#include "offline/offline.h"
#include "store/fs/sync.h"

/* ---- what they share ---- */

/* Returns the exit status. */
static int refuse(int r, const struct failure *failure) {
    fprintf(stderr, "raftkvd: %s\n",
            r > 0 || failure->message[0] ? failure->message : strerror(-r));
    return EXIT_FAILURE;
}

/* Switches to the owner of the data directory, or prints why that failed. */
static bool become_owner(const struct tool_options *options) {
    struct failure failure = {0};
    int r = owner_become(options->data_directory, &failure);

    if (r != 0)
        refuse(r, &failure);
    return r == 0;
}

/* ---- progress, for a person who waits ---- */

enum { PROGRESS_MS = 200 };

struct progress {
    bool watched; /* standard error is a terminal */
    uint64_t shown_at;
};

static struct progress progress_begin(void) {
    return (struct progress){.watched = isatty(STDERR_FILENO) == 1};
}

static void progress_show(void *data, uint64_t done, uint64_t total) {
    struct progress *progress = data;
    uint64_t now = clock_ms(CLOCK_MONOTONIC);

    if (!progress->watched || now < progress->shown_at + PROGRESS_MS)
        return;
    progress->shown_at = now;
    if (total > 0)
        fprintf(stderr, "\r%.0f %%\033[K", (double)done * 100 / (double)total);
    else
        fprintf(stderr, "\r%.1f MiB\033[K", (double)done / 1048576);
}

static void progress_end(const struct progress *progress) {
    if (progress->watched)
        fputs("\r\033[K", stderr);
}

static void say(void *data, bool wrong, const char *sentence) {
    progress_end(data);
    fprintf(wrong ? stderr : stdout, "%s%s\n", wrong ? "raftkvd: " : "", sentence);
}

static void warn_of_differing_data(void) {
    fflush(stdout);
    fputs("raftkvd: warning: " DATA_DIFFERS_WARNING "\n", stderr);
}

static void show_origin(struct origin origin) {
    _cleanup_free_ char *sentence = origin_describe(origin);

    fflush(stdout);
    if (!origin_was_shown(origin))
        fprintf(stderr, "raftkvd: %s\n", sentence);
}

static uint64_t random_id(void) {
    uint64_t id = 0;

    while (id == 0) {
        ssize_t n = getrandom(&id, sizeof id, 0);

        check(n == sizeof id || errno == EINTR);
    }
    return id;
}

/* This node as a member of a new cluster. */
static struct identity new_identity(const struct tool_options *options) {
    struct identity identity = {.cluster_id = random_id(), .member_id = random_id()};

    strcpy(identity.name, options->name);
    strcpy(identity.peer_address, options->advertise_peers);
    strcpy(identity.client_address, options->advertise_clients);
    return identity;
}

static struct revision_options revision_options_now(const struct tool_options *options) {
    return (struct revision_options){
        .now_us = clock_us(CLOCK_REALTIME),
        .minimum = options->min_revision,
        .continues = options->continues_revisions,
    };
}

static void report_start(const struct revision_choice *start, const struct tool_options *options) {
    static const char *const reasons[] = {
        [REVISION_CLOCK_OUT_OF_RANGE] = "the system clock is not within the years 2025 to 2095",
        [REVISION_CLOCK_BEFORE_BACKUP] = "the system clock is earlier than the time of the backup",
        [REVISION_DATA_AHEAD_OF_CLOCK] = "the revisions of this data are ahead of the system clock",
    };

    printf("New revisions continue after %" PRIu64 ".\n", start->revision);
    if (start->doubt != REVISION_NO_DOUBT && options->min_revision == 0)
        fprintf(stderr,
                "raftkvd: warning: %s. Revisions and fencing tokens may overlap with those of "
                "another restore or recovery of this cluster. See --min-revision= in raftkvd(8).\n",
                reasons[start->doubt]);
}

static void say_what_next(const struct tool_options *options, const struct identity *identity) {
    if (!options->replaces && identity->replaces.count > 0)
        fputs("raftkvd: No majority of the old members answers, so clients will refuse their "
              "cluster. For a copy, start again with --replaces=none.\n",
              stderr);
    printf("%s is the only member of the new cluster %016" PRIx64 ".\n"
           "Start it, then add the others, each with an empty data directory:\n"
           "  raftkvctl --endpoints=%s member add NAME ADDRESS\n",
           options->name, identity->cluster_id, options->advertise_clients);
    if (options->initial_cluster)
        fprintf(stderr,
                "raftkvd: warning: start the others only once %s is ready. With InitialCluster=, "
                "empty nodes that do not find it form a second cluster.\n",
                options->name);
}

/* ---- --verify ---- */

int tools_verify(const struct tool_options *options) {
    struct progress progress = progress_begin();
    int r;

    if (!become_owner(options))
        return EXIT_FAILURE;
    r = offline_verify(options->data_directory, options->name, say, progress_show, &progress);
    progress_end(&progress);
    if (r != 0)
        return EXIT_FAILURE;
    printf("%s is sound.\n", options->data_directory);
    return EXIT_SUCCESS;
}

/* ---- --restore= ---- */

static int refuse_restore(const struct tool_options *options, int r,
                          const struct failure *failure) {
    fprintf(stderr, "raftkvd: %s can't be restored to %s.\n", options->backup,
            options->data_directory);
    return refuse(r, failure);
}

static void report_point(const struct archive_point *point) {
    printf("That is the state of %s.\n", moment_format((int64_t)point->position.time).text);
    if (point->last_revision > point->position.revision)
        printf("The archive goes on to revision %" PRIu64 "; later changes were left out.\n",
               point->last_revision);
}

static void report_restored(const struct backup_source *source,
                            const struct backup_summary *backup) {
    const struct etcd_contents *etcd = &source->etcd_contents;

    printf("Restored %" PRIu64 " keys, %" PRIu64 " bytes of keys and values, of revision %" PRIu64,
           backup->records, backup->bytes, backup->header.snapshot.index);
    if (source->kind == BACKUP_SOURCE_ETCD)
        printf(" of etcd, with %" PRIu64 " leases, %" PRIu64 " users and %" PRIu64
               " roles. Authentication is %s.\n",
               etcd->leases, etcd->users, etcd->roles, etcd->auth_enabled ? "on" : "off");
    else
        printf(" of cluster %016" PRIx64 ".\n", backup->header.cluster_id);
    if (source->kind == BACKUP_SOURCE_ARCHIVE)
        report_point(&source->point);
    else if (source->kind == BACKUP_SOURCE_BACKUP && backup->header.taken != 0)
        printf("That is the state of %s.\n", moment_format_utc((int64_t)backup->header.taken).text);
}

/* This goes to standard error, which "raftkvctl init" passes on. */
static void report_securing(const struct kv_securing *securing) {
    if (securing->has_added)
        fputs("raftkvd: Added the administrator " ADMINISTRATOR ".\n", stderr);
    if (securing->has_replaced)
        fputs("raftkvd: warning: The restored user " ADMINISTRATOR " was no administrator, and has "
              "been replaced by one. Programs that logged in as that user need another.\n",
              stderr);
    if (securing->has_enabled)
        fputs("raftkvd: Turned access control on, which was off in the restored data. Each "
              "application now needs a user with a role.\n",
              stderr);
}

static int restore(const struct tool_options *options, const struct backup_source *source) {
    struct revision_options revision = revision_options_now(options);
    struct identity identity = new_identity(options);
    struct restored restored;
    struct kv_securing securing = {0};
    struct progress progress = progress_begin();
    struct failure failure = {0};
    int r;

    identity.replaces = options->replaces ? *options->replaces : original_of_restore(source);
    /* Clients have seen the revisions that are left out. */
    revision.later_revision = source->point.newest.revision;
    revision.later_time = source->point.newest.time;
    r = offline_restore(source->keys.fd, options->data_directory, &identity, &revision,
                        options->secures ? &securing : NULL, progress_show, &progress, &restored,
                        &failure);
    progress_end(&progress);
    if (r != 0)
        return refuse_restore(options, r, &failure);
    report_restored(source, &restored.backup);
    report_securing(&securing);
    printf("Any later removals of users and password changes are undone, and so are revocations that "
           "this machine does not know.\n");
    backup_source_warn_if_stale(source, &restored.backup.header);
    backup_summary_deinit(&restored.backup);
    report_start(&restored.start, options);
    say_what_next(options, &identity);
    return EXIT_SUCCESS;
}

static void warn(void *progress, const char *sentence) {
    progress_end(progress);
    fprintf(stderr, "raftkvd: warning: %s\n", sentence);
}

static void show_phase(void *progress, const char *phase, uint64_t done, uint64_t total) {
    (void)phase;
    progress_show(progress, done, total);
}

/* The source is opened first, because the owner of the directory may not be allowed to read it. */
int tools_restore(const struct tool_options *options) {
    struct progress progress = progress_begin();
    bool has_left_out = false;
    const struct backup_source_options source_options = {
        .context = {.warn = warn, .has_left_out = &has_left_out, .progress = show_phase, .data = &progress},
        .until = options->until,
    };
    _cleanup_(backup_source_close) struct backup_source source = {0};
    struct failure failure = {0};
    int r = directory_check_restorable(options->data_directory, &failure);

    if (r == 0)
        r = backup_source_open(&source, options->backup, &source_options, &failure);
    progress_end(&progress);
    if (r != 0)
        return refuse_restore(options, r, &failure);
    show_origin(origin_of_source(&source));
    has_left_out |= !later_revocations_keep(options, &source);
    r = become_owner(options) ? restore(options, &source) : EXIT_FAILURE;
    return r == EXIT_SUCCESS && has_left_out ? EXIT_STATUS_INCOMPLETE : r;
}

/* ---- --recover ---- */

static void say_what_recovery_does(const struct offline *offline) {
    const struct configuration *configuration = &offline->configuration;

    printf("\n%s will become the only member of a new cluster, with the data above. Writes "
           "of\ncluster %016" PRIx64 " that this node does not have will be lost. Continue only "
           "if\na majority of the voters is permanently lost.\n",
           offline->directory.name, offline->directory.cluster_id);
    for (size_t i = 0; i < configuration->count; i++) {
        const struct server *server = &configuration->servers[i];

        if (server->id != offline->directory.member_id)
            printf("Member %s at %s will be removed and cannot rejoin with its data.\n",
                   server->name, server->peer_address);
    }
    if (offline->differs)
        warn_of_differing_data();
}

static bool is_confirmed(void) {
    char answer[8] = "";

    printf("Type yes to go on: ");
    fflush(stdout);
    return fgets(answer, sizeof answer, stdin) && strcmp(answer, "yes\n") == 0;
}

static int recover_opened(const struct tool_options *options, struct offline *offline) {
    struct revision_options revision;
    struct revision_choice start;
    struct identity identity = new_identity(options);
    struct failure failure = {0};
    int r;

    show_origin(
        (struct origin){offline->directory.cluster_id, offline->last_write, ORIGIN_LAST_WRITE});
    say_what_recovery_does(offline);
    if (!options->yes && !isatty(STDIN_FILENO)) {
        fputs("raftkvd: Nothing was changed: --recover requires --yes when standard input is not a "
              "terminal.\n",
              stderr);
        return EXIT_FAILURE;
    }
    if (!options->yes && !is_confirmed()) {
        fputs("raftkvd: Nothing was changed.\n", stderr);
        return EXIT_FAILURE;
    }
    revision = revision_options_now(options);
    identity.replaces =
        options->replaces ? *options->replaces : original_of_recovery(offline);
    r = offline_recover(offline, &identity, &revision, &start, &failure);
    if (r != 0)
        return refuse(r, &failure);
    report_start(&start, options);
    say_what_next(options, &identity);
    return EXIT_SUCCESS;
}

int tools_recover(const struct tool_options *options) {
    struct offline offline;
    struct progress progress = progress_begin();
    int r;

    if (!become_owner(options))
        return EXIT_FAILURE;
    r = offline_open(&offline, options->data_directory, options->name, say, progress_show,
                     &progress);
    progress_end(&progress);
    if (r != 0) {
        fputs("raftkvd: Nothing was changed.\n", stderr);
        return EXIT_FAILURE;
    }
    r = recover_opened(options, &offline);
    offline_close(&offline);
    return r;
}

/* ---- --salvage= ---- */

static bool is_within(const char *path, const char *directory) {
    _cleanup_free_ char *inner = realpath(path, NULL), *outer = realpath(directory, NULL);
    size_t size = outer ? strlen(outer) : 0;

    return inner && outer && strncmp(inner, outer, size) == 0 &&
           (inner[size] == '/' || inner[size] == '\0');
}

/* Returns the descriptor, or -1 with the failure. */
static int create_backup(const char *file, const char *data_directory, struct failure *failure) {
    _cleanup_free_ char *copy = xstrdup(file);
    const char *parent = dirname(copy);
    int fd;

    if (is_within(parent, data_directory)) {
        failure_set(failure, ERROR_INVALID_ARGUMENT, "%s must be outside the data directory.",
                    file);
        return -1;
    }
    fd = open(file, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        failure_set(failure, ERROR_INTERNAL, "Cannot create %s: %s.", file, strerror(errno));
    else
        (void)store_sync_directory(parent);
    return fd;
}

static void report_salvaged(const struct salvaged *salvaged, const char *file) {
    show_origin(origin_of_header(&salvaged->backup.header));
    printf("Saved %" PRIu64 " keys, %" PRIu64 " bytes of keys and values, of revision %" PRIu64
           " to %s.\n",
           salvaged->backup.records, salvaged->backup.bytes, salvaged->backup.header.snapshot.index,
           file);
    if (salvaged->differs)
        warn_of_differing_data();
    else if (salvaged->complete)
        puts("Nothing is missing.");
    fflush(stdout);
    if (!salvaged->complete)
        fputs("raftkvd: warning: the backup may be incomplete; see the lines that start with "
              "\"Missing\".\n",
              stderr);
}

/* The file is created by the caller, since the owner of the directory may not be allowed to. */
int tools_salvage(const struct tool_options *options) {
    const char *file = options->backup;
    struct progress progress = progress_begin();
    struct failure failure = {0};
    _cleanup_close_ int backup = create_backup(file, options->data_directory, &failure);
    const struct salvage_options salvage_options = {
        .path = options->data_directory,
        .name = options->name,
        .backup = backup,
        .temporary = temporary_directory(),
        .now = (uint64_t)time(NULL),
        .say = say,
        .progress = progress_show,
        .data = &progress,
    };
    struct salvaged salvaged;
    int r;

    if (backup < 0)
        return refuse(ERROR_INTERNAL, &failure);
    r = owner_become_reader(options->data_directory, &failure);
    if (r == 0)
        r = offline_salvage(&salvage_options, &salvaged, &failure);
    progress_end(&progress);
    if (r == 0) {
        report_salvaged(&salvaged, file);
        backup_summary_deinit(&salvaged.backup);
        return salvaged.complete && !salvaged.differs ? EXIT_SUCCESS : EXIT_STATUS_INCOMPLETE;
    }
    if (r < 0)
        failure_set(&failure, ERROR_INTERNAL, "Cannot write %s: %s.", file, strerror(-r));
    if (unlink(file) < 0)
        fprintf(stderr, "raftkvd: %s is not a valid backup; remove it.\n", file);
    return refuse(r, &failure);
}
