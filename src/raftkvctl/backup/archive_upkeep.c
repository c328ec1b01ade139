#include "raftkvctl/backup/archive_upkeep.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "backup/archive/read.h"
#include "backup/archive/write.h"
#include "base/check.h"
#include "raftkvctl/backup/archive_retention.h"
#include "raftkvctl/backup/backup.h"
#include "raftkvctl/output/notice.h"

#define NEW_BASE ARCHIVE_INCOMPLETE "-base"

enum {
    SECOND_MS = 1000,
    COMBINE_MS = 60 * SECOND_MS,
    EXPIRE_MAX_MS = 60 * SECOND_MS,
    RETRY_MIN_MS = SECOND_MS,
    RETRY_DOUBLINGS = 9,
    /* How many damaged files are remembered. Any others are found and logged again. */
    DAMAGED_MAX = 1024,
};

struct upkeep_result {
    uint64_t cluster_id, revision; /* of a new base */
    bool base_verified;
    uint64_t restorable_time;
    struct failure base_fault; /* why a new base is needed; the code is 0 if none is */
    struct failure failure;
    /* Once `checked` is set, `damaged` holds the damaged files, in the order of the archive's list
     * of files. */
    bool checked;
    size_t damaged_count;
    struct archive_file damaged[DAMAGED_MAX];
};

void upkeep_init(struct upkeep *upkeep, const struct arguments *arguments,
                 const struct route *route, const struct backup_rotation *directory,
                 struct archive *archive) {
    *upkeep = (struct upkeep){
        .arguments = arguments,
        .route = route,
        .directory = directory,
        .archive = archive,
        .advanced_at = transport_now(),
        .result = mmap(NULL, sizeof *upkeep->result, PROT_READ | PROT_WRITE,
                       MAP_SHARED | MAP_ANONYMOUS, -1, 0),
    };
    check(upkeep->result != MAP_FAILED);
}

void upkeep_cancel(struct upkeep *upkeep) {
    if (upkeep->child > 0) {
        kill(upkeep->child, SIGKILL);
        waitpid(upkeep->child, NULL, 0);
    }
    upkeep->child = 0;
    upkeep->phase = UPKEEP_IDLE;
    (void)backup_rotation_remove_incomplete(upkeep->directory, "*");
}

void upkeep_deinit(struct upkeep *upkeep) {
    upkeep_cancel(upkeep);
    buffer_deinit(&upkeep->positions);
    munmap(upkeep->result, sizeof *upkeep->result);
}

void upkeep_begin_span(struct upkeep *upkeep, uint64_t cluster_id, uint64_t timeline,
                       uint64_t revision, const struct archive_file *base) {
    uint64_t interval = upkeep->arguments->base_interval_ms, age = interval;
    uint64_t now = (uint64_t)time(NULL);

    if (base)
        age = (now - MIN(now, base->through.time)) * SECOND_MS;
    upkeep->cluster_id = cluster_id;
    upkeep->timeline = timeline;
    upkeep->base_state = base ? BASE_UNVERIFIED : BASE_NONE;
    if (base) {
        upkeep->base = *base;
        (void)fstatat(upkeep->archive->fd, archive_name_of(base).text, &upkeep->base_status, 0);
    }
    upkeep->stored_revision = revision;
    upkeep->restorable_time = 0;
    upkeep->base_due = transport_now() + interval - MIN(age, interval);
    upkeep->base_failures = 0;
}

static bool is_same_file(const struct archive_file *a, const struct archive_file *b) {
    return a->kind == b->kind && archive_same_timeline(a, b) &&
           archive_position_compare(a->after, b->after) == 0 &&
           archive_position_compare(a->through, b->through) == 0;
}

/* ---- in the child ---- */

static int take_base(const struct upkeep *upkeep) {
    _cleanup_free_ char *path = xasprintf("%s/" NEW_BASE, upkeep->archive->path);
    struct invocation invocation = {
        .arguments = upkeep->arguments,
        .route = upkeep->route,
        .transport = route_connect(upkeep->route, upkeep->arguments->timeout_ms)};
    struct upkeep_result *result = upkeep->result;
    int status = backup_save_verified(&invocation, path, &result->cluster_id, &result->revision);

    progress_end();
    transport_free(invocation.transport);
    if (status != 0)
        failure_set(&result->failure, ERROR_UNAVAILABLE, "%s", invocation.failure.message);
    return status;
}

static bool expiry_is_due(const struct upkeep *upkeep) {
    return upkeep->answered_at > 0 && transport_now() >= upkeep->expire_due;
}

static size_t count_damaged(const struct archive *archive) {
    size_t count = 0;

    for (size_t i = 0; i < archive->count; i++)
        count += archive->files[i].health == ARCHIVE_DAMAGED;
    return count;
}

static void log_damage(const struct failure *failure) {
    service_log(LOG_ERR, MESSAGE_ARCHIVE_FAILING, "%s", failure->message);
}

/* Verifies the last base backup, and the files of changes that a restore of the archive's end would
 * need. If the base is already known to be good, only files with an invalid trailer are read. */
static int verify_since_base(const struct upkeep *upkeep) {
    const bool reads_all = upkeep->base_state == BASE_UNVERIFIED;
    struct archive_position reached = upkeep->base.through;
    const struct archive *archive = upkeep->archive;

    for (size_t i = 0; i < archive->count; i++) {
        struct archive_file *file = &archive->files[i];
        const bool is_needed = file->kind == ARCHIVE_CHANGES &&
                               archive_same_timeline(file, &upkeep->base) &&
                               archive_position_compare(file->through, reached) > 0;
        struct failure failure;

        if (file->health == ARCHIVE_DAMAGED ||
            (!is_needed && !(reads_all && is_same_file(file, &upkeep->base))))
            continue;
        if ((reads_all || !archive_has_trailer(archive, *file)) &&
            archive_verify_file(archive, file, &failure) != 0) {
            if (file->health != ARCHIVE_DAMAGED) {
                upkeep->result->failure = failure;
                return failure.code;
            }
            log_damage(&failure);
        } else if (is_needed) {
            reached = file->through;
        }
    }
    return 0;
}

static int expire(const struct upkeep *upkeep) {
    const uint64_t retention = upkeep->arguments->retention_ms;
    const uint64_t idle = upkeep->answered_at - MIN(upkeep->answered_at, upkeep->advanced_at);

    return archive_expire(upkeep->archive, (retention - MIN(retention, idle)) / SECOND_MS,
                          &upkeep->result->failure);
}

/* Combines files of changes. An attempt fails at the first damaged file, so it is repeated for as
 * long as it finds new damage. */
static int combine(const struct upkeep *upkeep) {
    for (;;) {
        const size_t known = count_damaged(upkeep->archive);
        int r = archive_combine(upkeep->archive, (uint64_t)time(NULL), &upkeep->result->failure);

        if (r == 0 || count_damaged(upkeep->archive) <= known)
            return r;
        log_damage(&upkeep->result->failure);
    }
}

/* Records in upkeep->result how far the stored changes can be restored. It reads no file, but
 * relies on the files' names and on the known damage. */
static void check_archive(const struct upkeep *upkeep) {
    const struct archive *archive = upkeep->archive;
    const struct archive_file *base = &upkeep->base;
    struct upkeep_result *result = upkeep->result;
    size_t count;
    _cleanup_free_ struct archive_span *spans = archive_spans(archive, &count);
    const struct archive_span *last = count > 0 ? &spans[count - 1] : NULL;

    if (!last || !archive_same_timeline(last->base, base) ||
        last->last.revision < MAX(upkeep->stored_revision, base->through.revision))
        failure_set(&result->base_fault, ERROR_NOT_FOUND,
                    "Changes after the last base are missing or damaged.");
    for (size_t i = 0; i < archive->count; i++) {
        if (archive->files[i].health != ARCHIVE_DAMAGED)
            continue;
        if (is_same_file(&archive->files[i], base))
            failure_set(&result->base_fault, ERROR_INVALID_ARGUMENT, "The last base is damaged.");
        if (result->damaged_count < DAMAGED_MAX)
            result->damaged[result->damaged_count++] = archive->files[i];
    }
    result->restorable_time = last ? last->last.time : 0;
    result->checked = true;
}

/* Verifies, expires and combines the archive's files. Expiry comes before combining, because it
 * needs no free space. Each step may find damage. */
static int tidy(const struct upkeep *upkeep) {
    int r = archive_list(upkeep->archive, &upkeep->result->failure);

    if (r != 0)
        return r;
    if (upkeep->base_state != BASE_NONE) {
        r = verify_since_base(upkeep);
        upkeep->result->base_verified = r == 0 && upkeep->base_state == BASE_UNVERIFIED;
    }
    if (r == 0 && expiry_is_due(upkeep))
        r = expire(upkeep);
    if (r == 0 && transport_now() >= upkeep->combine_due)
        r = combine(upkeep);
    check_archive(upkeep);
    return r;
}

/* ---- jobs ---- */

static void base_failed(struct upkeep *upkeep, const char *reason) {
    unsigned delay_ms = RETRY_MIN_MS << MIN(upkeep->base_failures, RETRY_DOUBLINGS);

    upkeep->base_failures++;
    upkeep->base_due = transport_now() + delay_ms;
    (void)backup_rotation_remove_incomplete(upkeep->directory, "-base*");
    service_log(LOG_ERR, MESSAGE_ARCHIVE_FAILING, "Cannot take a base, trying again in %u s: %s",
                delay_ms / SECOND_MS, reason);
}

static void lose_base(struct upkeep *upkeep, const char *reason) {
    if (upkeep->base_state == BASE_NONE)
        return;
    upkeep->base_state = BASE_NONE;
    upkeep->base_due = 0;
    service_log(LOG_ERR, MESSAGE_ARCHIVE_FAILING, "The archive needs a new base: %s", reason);
}

/* Marks the files that the child has found damaged in the archive's list. The next child inherits
 * that list, and so neither reads nor relies on these files. */
static void remember_damage(struct upkeep *upkeep) {
    const struct upkeep_result *result = upkeep->result;
    struct archive *archive = upkeep->archive;
    struct failure failure;

    if (result->damaged_count > 0 && archive_list(archive, &failure) != 0)
        return;
    for (size_t i = 0; i < archive->count; i++) {
        archive->files[i].health = ARCHIVE_UNREAD;
        for (size_t k = 0; k < result->damaged_count; k++)
            if (is_same_file(&archive->files[i], &result->damaged[k]))
                archive->files[i].health = ARCHIVE_DAMAGED;
    }
}

static void end_job(struct upkeep *upkeep, bool succeeded) {
    const struct upkeep_result *result = upkeep->result;
    bool was_base = upkeep->phase == UPKEEP_TAKING_BASE;

    upkeep->child = 0;
    upkeep->phase = was_base && succeeded ? UPKEEP_BASE_TAKEN : UPKEEP_IDLE;
    if (result->base_fault.code != 0)
        lose_base(upkeep, result->base_fault.message);
    if (result->checked && result->base_verified && upkeep->base_state == BASE_UNVERIFIED)
        upkeep->base_state = BASE_GOOD;
    if (result->checked) {
        upkeep->restorable_time = result->restorable_time;
        remember_damage(upkeep);
    }
    if (was_base && !succeeded)
        base_failed(upkeep, upkeep->result->failure.message);
    else if (!succeeded)
        service_log(LOG_WARNING, MESSAGE_ARCHIVE_FAILING, "Cannot combine or remove files: %s",
                    upkeep->result->failure.message);
}

static void start_job(struct upkeep *upkeep, int (*job)(const struct upkeep *upkeep)) {
    pid_t parent = getpid(), child;

    memset(upkeep->result, 0, offsetof(struct upkeep_result, damaged));
    failure_set(&upkeep->result->failure, ERROR_INTERNAL, "The process was killed.");
    child = fork();
    if (child == 0)
        _exit(prctl(PR_SET_PDEATHSIG, SIGKILL) < 0 || getppid() != parent || job(upkeep) != 0);
    upkeep->child = child;
    if (child > 0)
        return;
    failure_set(&upkeep->result->failure, ERROR_INTERNAL, "Cannot start a process: %s.",
                strerror(errno));
    end_job(upkeep, false);
}

/* Checks that the base backup's file still exists. If its size or modification time has changed,
 * the base must be verified again. */
static void watch_base(struct upkeep *upkeep) {
    const struct stat *known = &upkeep->base_status;
    struct stat status;

    if (fstatat(upkeep->archive->fd, archive_name_of(&upkeep->base).text, &status, 0) < 0) {
        if (errno == ENOENT)
            lose_base(upkeep, "The last base has been removed.");
        return;
    }
    if (upkeep->base_state != BASE_GOOD ||
        (status.st_size == known->st_size && status.st_mtime == known->st_mtime))
        return;
    upkeep->base_status = status;
    upkeep->base_state = BASE_UNVERIFIED;
    upkeep->restorable_time = 0;
    upkeep->combine_due = 0;
}

void upkeep_collect(struct upkeep *upkeep) {
    int status;

    if (upkeep->child > 0 && waitpid(upkeep->child, &status, WNOHANG) == upkeep->child)
        end_job(upkeep, status == 0);
    if (upkeep->base_state != BASE_NONE)
        watch_base(upkeep);
}

/* Discards a new base backup that is waiting for the changes to reach its revision. While it waits,
 * it takes the disk space that those changes need, and keeps old files from expiring. */
void upkeep_make_room(struct upkeep *upkeep) {
    if (upkeep->phase != UPKEEP_BASE_TAKEN)
        return;
    upkeep->phase = UPKEEP_IDLE;
    base_failed(upkeep, "It leaves no room for the changes.");
}

void upkeep_tidy(struct upkeep *upkeep) {
    const uint64_t retention = upkeep->arguments->retention_ms, now = transport_now();
    const bool combines = now >= upkeep->combine_due, expires = expiry_is_due(upkeep);

    if (upkeep->phase != UPKEEP_IDLE || (!combines && !expires))
        return;
    upkeep->phase = UPKEEP_TIDYING;
    start_job(upkeep, tidy);
    if (combines)
        upkeep->combine_due = now + COMBINE_MS;
    if (expires)
        upkeep->expire_due = now + MIN(MAX(retention / 10, SECOND_MS), EXPIRE_MAX_MS);
}

/* ---- bases ---- */

/* Returns the end of the first file of changes that reaches the new base backup's revision, or NULL
 * if there is no such file yet. */
static const struct archive_position *find_end_of_file(const struct upkeep *upkeep) {
    const struct archive_position *positions = (const void *)upkeep->positions.data;

    for (size_t i = 0; i < upkeep->positions.size / sizeof *positions; i++)
        if (positions[i].revision >= upkeep->result->revision)
            return &positions[i];
    return NULL;
}

/* Renames the new base backup to its final name, but only once the stored changes have reached its
 * revision. Otherwise the base would start a new span. */
static void publish_base(struct upkeep *upkeep) {
    const struct archive_position *end = find_end_of_file(upkeep);
    struct archive_file base = {
        .kind = ARCHIVE_BASE, .cluster_id = upkeep->cluster_id, .timeline = upkeep->timeline};
    int fd = upkeep->archive->fd;

    if (upkeep->result->cluster_id != upkeep->cluster_id) {
        upkeep->phase = UPKEEP_IDLE;
        base_failed(upkeep, "The endpoints belong to different clusters.");
        return;
    }
    if (!end)
        return;
    upkeep->phase = UPKEEP_IDLE;
    base.after = base.through = (struct archive_position){upkeep->result->revision, end->time};
    if (fstatat(fd, NEW_BASE, &upkeep->base_status, 0) < 0 ||
        renameat(fd, NEW_BASE, fd, archive_name_of(&base).text) < 0 || fsync(fd) < 0) {
        base_failed(upkeep, strerror(errno));
        return;
    }
    upkeep->base_state = BASE_GOOD;
    upkeep->base = base;
    upkeep->base_failures = 0;
    upkeep->base_due = transport_now() + upkeep->arguments->base_interval_ms;
    upkeep->expire_due = 0;
    service_log(LOG_INFO, MESSAGE_ARCHIVE_BASE, "Saved a base at revision %" PRIu64 ": %s",
                base.through.revision, archive_name_of(&base).text);
}

static bool base_is_due(const struct upkeep *upkeep) {
    return upkeep->phase == UPKEEP_IDLE && transport_now() >= upkeep->base_due;
}

bool upkeep_wants_file(const struct upkeep *upkeep) {
    return base_is_due(upkeep) || upkeep->phase == UPKEEP_BASE_TAKEN;
}

void upkeep_stored(struct upkeep *upkeep, struct archive_position position) {
    upkeep->stored_revision = position.revision;
    if (base_is_due(upkeep)) {
        upkeep->positions.size = 0;
        upkeep->phase = UPKEEP_TAKING_BASE;
        start_job(upkeep, take_base);
    }
    if (upkeep->phase == UPKEEP_TAKING_BASE || upkeep->phase == UPKEEP_BASE_TAKEN)
        buffer_append(&upkeep->positions, &position, sizeof position);
    if (upkeep->phase == UPKEEP_BASE_TAKEN)
        publish_base(upkeep);
}
