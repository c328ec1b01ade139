#include "client/commands/archive_upkeep.h"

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

#include "archive/read.h"
#include "archive/write.h"
#include "base/check.h"
#include "client/commands/archive_retention.h"
#include "client/commands/commands.h"
#include "client/commands/new_transport.h"
#include "client/output/service_log.h"

#define NEW_BASE ARCHIVE_INCOMPLETE "-base"

enum {
    SECOND_MS = 1000,
    COMBINE_MS = 60 * SECOND_MS,
    EXPIRE_MAX_MS = 60 * SECOND_MS,
    EXPIRE_DAMAGED_MS = 3600 * SECOND_MS, /* each attempt reads the damaged base again */
    RETRY_MIN_MS = SECOND_MS,
    RETRY_DOUBLINGS = 9,
};

struct upkeep_result {
    uint64_t cluster_id, revision; /* of a new base */
    bool base_verified, found_damage;
    struct failure base_fault; /* why a new base is needed; the code is 0 if none is */
    struct failure failure;
};

void upkeep_init(struct upkeep *upkeep, const struct invocation *invocation,
                 const struct rotation *directory, struct archive *archive) {
    *upkeep = (struct upkeep){
        .invocation = invocation,
        .directory = directory,
        .archive = archive,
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
    (void)rotation_remove_incomplete(upkeep->directory, "*");
}

void upkeep_deinit(struct upkeep *upkeep) {
    upkeep_cancel(upkeep);
    buffer_deinit(&upkeep->positions);
    munmap(upkeep->result, sizeof *upkeep->result);
}

void upkeep_begin_span(struct upkeep *upkeep, uint64_t cluster_id, uint64_t timeline,
                       const struct archive_file *base) {
    uint64_t interval = upkeep->invocation->arguments->base_interval_ms, age = interval;
    uint64_t now = (uint64_t)time(NULL);

    if (base)
        age = (now - MIN(now, base->through.time)) * SECOND_MS;
    upkeep->cluster_id = cluster_id;
    upkeep->timeline = timeline;
    upkeep->base_state = base ? BASE_UNVERIFIED : BASE_NONE;
    if (base)
        upkeep->base = *base;
    upkeep->stored_revision = 0;
    upkeep->base_due = transport_now() + interval - MIN(age, interval);
    upkeep->base_failures = 0;
}

/* ---- in the child ---- */

/* The first line of what a command has printed, without the program's name. */
static int fail_with_output(const char *output, struct failure *failure) {
    const char *program = "raftkvctl: ";

    if (strncmp(output, program, strlen(program)) == 0)
        output += strlen(program);
    return failure_set(failure, ERROR_UNAVAILABLE, "%.*s", (int)strcspn(output, "\n"), output);
}

static int take_base(const struct upkeep *upkeep) {
    _cleanup_free_ char *path = xasprintf("%s/" NEW_BASE, upkeep->archive->path), *output = NULL;
    struct invocation invocation = *upkeep->invocation;
    struct upkeep_result *result = upkeep->result;
    size_t size;
    int status;

    invocation.errors = open_memstream(&output, &size);
    check(invocation.errors);
    invocation.transport = new_transport(invocation.arguments);
    status = backup_save_verified(&invocation, path, &result->cluster_id, &result->revision);
    progress_end();
    transport_free(invocation.transport);
    fclose(invocation.errors);
    return status != 0 ? fail_with_output(output, &result->failure) : 0;
}

static bool expiry_is_due(const struct upkeep *upkeep) {
    return upkeep->cluster_time > 0 && transport_now() >= upkeep->expire_due;
}

/* Whether the stored changes can be restored, by the names of the files and the known damage. */
static bool is_restorable(const struct upkeep *upkeep) {
    size_t count;
    _cleanup_free_ struct archive_span *spans = archive_spans(upkeep->archive, &count);

    for (size_t i = 0; i < count; i++)
        if (archive_same_timeline(spans[i].base, &upkeep->base) &&
            spans[i].first.revision <= upkeep->base.through.revision &&
            spans[i].last.revision >= MAX(upkeep->stored_revision, upkeep->base.through.revision))
            return true;
    return false;
}

static void check_base(const struct upkeep *upkeep) {
    struct upkeep_result *result = upkeep->result;
    struct archive_file base = upkeep->base;
    struct failure failure;

    if (upkeep->base_state == BASE_UNVERIFIED &&
        archive_verify_file(upkeep->archive, &base, &failure) != 0)
        result->base_fault = failure;
    else if (!is_restorable(upkeep))
        failure_set(&result->base_fault, ERROR_NOT_FOUND,
                    "Changes after the last base are missing.");
    else
        result->base_verified = true;
}

static int expire(const struct upkeep *upkeep, uint64_t horizon) {
    struct upkeep_result *result = upkeep->result;
    struct archive *archive = upkeep->archive;
    bool needs_base = false;
    int r = archive_expire(archive, horizon, &needs_base, &result->failure);

    if (needs_base)
        failure_set(&result->base_fault, ERROR_INVALID_ARGUMENT, "The last base is damaged.");
    for (size_t i = 0; i < archive->count; i++)
        result->found_damage |=
            archive->files[i].kind == ARCHIVE_BASE && archive->files[i].health == ARCHIVE_DAMAGED;
    return r;
}

/* Files expire only if both clocks agree. That comes first, because it needs no space. */
static int tidy(const struct upkeep *upkeep) {
    uint64_t now = (uint64_t)time(NULL), earlier = MIN(now, upkeep->cluster_time);
    uint64_t retention = upkeep->invocation->arguments->retention_ms / SECOND_MS;
    struct upkeep_result *result = upkeep->result;
    int r = archive_list(upkeep->archive, &result->failure);

    if (r == 0 && upkeep->base_state != BASE_NONE)
        check_base(upkeep);
    if (r == 0 && expiry_is_due(upkeep))
        r = expire(upkeep, earlier - MIN(earlier, retention));
    if (r == 0 && transport_now() >= upkeep->combine_due)
        r = archive_combine(upkeep->archive, now, &result->failure);
    return r;
}

/* ---- jobs ---- */

static void base_failed(struct upkeep *upkeep, const char *reason) {
    unsigned delay_ms = RETRY_MIN_MS << MIN(upkeep->base_failures, RETRY_DOUBLINGS);

    upkeep->base_failures++;
    upkeep->base_due = transport_now() + delay_ms;
    (void)rotation_remove_incomplete(upkeep->directory, "-base*");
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

static void end_job(struct upkeep *upkeep, bool succeeded) {
    const struct upkeep_result *result = upkeep->result;
    bool was_base = upkeep->phase == UPKEEP_TAKING_BASE;

    upkeep->child = 0;
    upkeep->phase = was_base && succeeded ? UPKEEP_BASE_TAKEN : UPKEEP_IDLE;
    if (result->base_fault.code != 0)
        lose_base(upkeep, result->base_fault.message);
    if (result->base_verified && upkeep->base_state == BASE_UNVERIFIED)
        upkeep->base_state = BASE_GOOD;
    if (result->found_damage)
        upkeep->expire_due = transport_now() + EXPIRE_DAMAGED_MS;
    if (was_base && !succeeded)
        base_failed(upkeep, upkeep->result->failure.message);
    else if (!succeeded)
        service_log(LOG_WARNING, MESSAGE_ARCHIVE_FAILING, "Cannot combine or remove files: %s",
                    upkeep->result->failure.message);
}

static void start_job(struct upkeep *upkeep, int (*job)(const struct upkeep *upkeep)) {
    pid_t parent = getpid(), child;

    *upkeep->result = (struct upkeep_result){0};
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

void upkeep_collect(struct upkeep *upkeep) {
    int status;

    if (upkeep->child > 0 && waitpid(upkeep->child, &status, WNOHANG) == upkeep->child)
        end_job(upkeep, status == 0);
    if (upkeep->base_state != BASE_NONE &&
        faccessat(upkeep->archive->fd, archive_name_of(&upkeep->base).text, F_OK, 0) < 0 &&
        errno == ENOENT)
        lose_base(upkeep, "The last base has been removed.");
}

/* A new base waits for the changes, and meanwhile takes their room and holds up the expiry. */
void upkeep_make_room(struct upkeep *upkeep) {
    if (upkeep->phase != UPKEEP_BASE_TAKEN)
        return;
    upkeep->phase = UPKEEP_IDLE;
    base_failed(upkeep, "It leaves no room for the changes.");
}

void upkeep_tidy(struct upkeep *upkeep) {
    const uint64_t retention = upkeep->invocation->arguments->retention_ms, now = transport_now();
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

/* NULL: no file contains the new base's revision yet. */
static const struct archive_position *find_end_of_file(const struct upkeep *upkeep) {
    const struct archive_position *positions = (const void *)upkeep->positions.data;

    for (size_t i = 0; i < upkeep->positions.size / sizeof *positions; i++)
        if (positions[i].revision >= upkeep->result->revision)
            return &positions[i];
    return NULL;
}

/* A base gets its name once the changes have reached it, so that it never starts a new span. */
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
    if (renameat(fd, NEW_BASE, fd, archive_name_of(&base).text) < 0 || fsync(fd) < 0) {
        base_failed(upkeep, strerror(errno));
        return;
    }
    upkeep->base_state = BASE_GOOD;
    upkeep->base = base;
    upkeep->base_failures = 0;
    upkeep->base_due = transport_now() + upkeep->invocation->arguments->base_interval_ms;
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
