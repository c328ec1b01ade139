/*
 * The archiver polls for changes, and finishes a file about once a second, always between two
 * revisions. While the cluster is idle, it finishes one a minute, and in between overwrites
 * latest.idle without a sync, to spare an SD card. A child process takes bases, combines small
 * files, and removes expired files. A file's age is the length of time that the newer files cover,
 * so a wrong wall clock expires nothing early.
 *
 * A crash must not leave a base backup that is newer than the archived changes. So the archiver
 * stores changes first, and only then takes a base, under a temporary name. It gives the base its
 * final name once the stored changes have reached the base's revision, and a further request has
 * confirmed that they still match the cluster's history.
 *
 * The archiver reports to the cluster the latest time to which the archive can really be restored.
 * A restore needs an intact base backup and all changes after it, so the reported time stops
 * advancing while any of these is missing.
 *
 * An archive can be copied while the archiver runs, because it has no index file that could
 * disagree with the copied files. Each file's name says which revisions and times it covers, so a
 * directory listing shows what can be restored.
 */
#include "raftkvctl/backup/archiver.h"

#include <inttypes.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "backup/archive/read.h"
#include "base/limits.h"
#include "base/moment.h"
#include "base/released_phrases.h"
#include "library/internal.h"
#include "raftkvctl/backup/archive_retention.h"
#include "raftkvctl/output/notice.h"

typedef Raftkv__V1__ChangePosition Position;

enum {
    /* Recent changes are in the node's memory, so short pauses make reading them cheaper. */
    BUSY_PAUSE_MS = 200,
    STORE_MS = 900,
    /* The timeout of a poll unless --timeout= is given. Stopping the archiver can take this
     * long. */
    POLL_TIMEOUT_MS = 5000,
    SECOND_MS = 1000,
    /* How far the cluster's time may deviate before its clock counts as having been set. The time
     * in a response is rounded down, and up to half a second old. */
    CLOCK_TOLERANCE_SEC = 4,
    SKEW_SEC = 2, /* clocks that differ by no more than this agree */
    COMPARE_CLOCKS_MS = 60 * SECOND_MS,
};

/* ---- spans ---- */

/* Finds the revision of the span's last change, or 0. Returns false if a file is damaged. */
static bool find_last_change(struct archive *archive, const struct archive_span *span,
                             uint64_t *ret) {
    *ret = 0;
    for (size_t i = archive->count; i-- > 0 && *ret == 0;) {
        struct archive_file *file = &archive->files[i];
        struct failure failure;

        if (file->kind != ARCHIVE_CHANGES || file->health == ARCHIVE_DAMAGED ||
            !archive_same_timeline(file, span->base) ||
            file->through.revision > span->last.revision ||
            file->through.revision <= MAX(file->after.revision, span->first.revision))
            continue;
        if (archive_verify_file(archive, file, &failure) != 0) {
            service_log(LOG_WARNING, MESSAGE_ARCHIVE_FAILING, "%s", failure.message);
            return file->health != ARCHIVE_DAMAGED;
        }
        *ret = file->last_change;
    }
    return true;
}

static void begin_span(struct archiver *archiver, const Position *position, uint64_t timeline,
                       const struct archive_file *base) {
    archiver->received = archiver->stored = *position;
    archiver->writer =
        archive_writer_new(&archiver->archive, position->cluster_id, timeline,
                           (struct archive_position){position->revision, position->time});
    archiver->store_due = archiver->compare_due = 0;
    upkeep_begin_span(&archiver->upkeep, position->cluster_id, timeline, position->revision, base);
    service_log(LOG_INFO, NULL,
                "Archiving the changes of cluster %016" PRIx64 " after revision %" PRIu64 " in %s.",
                position->cluster_id, position->revision, archiver->archive.path);
}

static int begin_timeline(struct archiver *archiver, const Position *position,
                          struct failure *failure) {
    int r = archive_list(&archiver->archive, failure);

    if (r == 0)
        begin_span(archiver, position, archive_next_timeline(&archiver->archive, position->time),
                   NULL);
    return r;
}

void archiver_resume(struct archiver *archiver) {
    const struct archive *archive = &archiver->archive;
    Position position = RAFTKV__V1__CHANGE_POSITION__INIT;
    struct archive_span span;

    do {
        size_t count;
        _cleanup_free_ struct archive_span *spans = archive_spans(archive, &count);

        if (archive->count > 0 &&
            (count == 0 ||
             !archive_same_timeline(spans[count - 1].base, &archive->files[archive->count - 1]))) {
            service_log(LOG_WARNING, MESSAGE_ARCHIVE_FAILING,
                        "The newest changes in %s have no base. They stay until they expire, and a "
                        "new timeline begins.",
                        archive->path);
            return;
        }
        if (count == 0 || spans[count - 1].gap)
            return;
        span = spans[count - 1];
    } while (!find_last_change(&archiver->archive, &span, &position.last_change));
    position.cluster_id = span.cluster_id;
    position.revision = span.last.revision;
    position.time = span.last.time;
    begin_span(archiver, &position, span.timeline,
               archive_base_by(&archiver->archive, &span, UINT64_MAX));
}

static struct archive_position position_of(const Position *position) {
    return (struct archive_position){position->revision, position->time};
}

static void note_stored(struct archiver *archiver) {
    archiver->stored = archiver->received;
    archiver->store_due = transport_now() + STORE_MS;
}

int archiver_store(struct archiver *archiver, struct failure *failure) {
    const uint64_t before = archive_writer_position(archiver->writer).time;
    const Position *position = &archiver->received;
    int r;

    if (position->partial_revision > 0)
        return 0;
    r = archive_writer_commit(archiver->writer, position_of(position), failure);
    if (r != 0) {
        archiver->received = archiver->stored; /* the writer has discarded what it had not stored */
        return r;
    }
    if (position->time > before)
        archiver->upkeep.advanced_at = transport_now();
    note_stored(archiver);
    return 0;
}

static int end_span(struct archiver *archiver, const char *reason, struct failure *failure) {
    struct archive_position last;
    int r = archiver_store(archiver, failure);

    if (r != 0)
        return r;
    last = archive_writer_position(archiver->writer);
    if (archiver->upkeep.base_state != BASE_NONE)
        r = archive_write_gap(&archiver->archive, archiver->stored.cluster_id,
                              archiver->upkeep.timeline, last, reason, failure);
    if (r != 0)
        return r;
    archiver->writer = archive_writer_free(archiver->writer);
    upkeep_cancel(&archiver->upkeep);
    archiver->upkeep.base_state = BASE_NONE;
    archiver->pause_ms = 0;
    service_log(LOG_WARNING, MESSAGE_ARCHIVE_GAP,
                "The archive has a gap after revision %" PRIu64 " (%s), and needs a new base: %s",
                last.revision, moment_format((int64_t)last.time).text, reason);
    return 0;
}

/* ---- the cluster's clock ---- */

/*
 * Returns a sentence if the `time` in a response shows that the cluster's clock was set, and
 * otherwise NULL. The leader reports such a step itself, unless it was
 * restarted meanwhile. A backward step can be detected only if `is_current` is true. Otherwise
 * `time` is that of the changes in the response, which may be earlier than the current time.
 */
static const char *find_clock_step(const struct archiver *archiver, uint64_t time,
                                   bool is_current) {
    const uint64_t elapsed = (transport_now() - archiver->clock_read_at) / SECOND_MS;

    if (time > archiver->clock_time + elapsed + CLOCK_TOLERANCE_SEC)
        return CLOCK_WAS_SET " forward.";
    if (is_current && time + CLOCK_TOLERANCE_SEC < archiver->received.time)
        return CLOCK_WAS_SET " back.";
    return NULL;
}

/* Compares the cluster's clock with this machine's, and records a changed difference in the
 * archive. `cluster_time` is the current time from a response that has just arrived. */
static int compare_clocks(struct archiver *archiver, uint64_t cluster_time, uint64_t requested_at,
                          struct failure *failure) {
    const uint64_t timeline = archiver->upkeep.timeline;
    const int64_t waited = (int64_t)((transport_now() - requested_at) / SECOND_MS);
    /* The cluster's clock is between `least` and `most` seconds ahead of this machine's. Both
     * clocks are rounded down, and the cluster's was read up to `waited` seconds earlier. */
    const int64_t least = (int64_t)cluster_time - time(NULL), most = least + waited + 1;
    struct archive_skew skew;
    int r = 0;

    if (archiver->skew.timeline != timeline)
        r = archive_find_skew(&archiver->archive, timeline, UINT64_MAX, &archiver->skew, failure);
    if (r != 0)
        return r;
    skew = archiver->skew;
    if (skew.seconds < least - SKEW_SEC || skew.seconds > most + SKEW_SEC) {
        skew.after = MAX(archiver->stored.time, skew.after + 1);
        skew.seconds = least > SKEW_SEC || most < -SKEW_SEC ? least + (waited + 1) / 2 : 0;
        r = archive_write_skew(&archiver->archive, skew, failure);
        if (r != 0)
            return r;
        archiver->skew = skew;
        if (skew.seconds != 0)
            service_log(LOG_WARNING, NULL,
                        "The leader's clock is %jd s %s this machine's. Times that select "
                        "different data by the two clocks cannot be restored; revisions can.",
                        imaxabs(skew.seconds), skew.seconds > 0 ? "ahead of" : "behind");
    }
    archiver->compare_due = transport_now() + COMPARE_CLOCKS_MS;
    return 0;
}

/* Handles the cluster's first report of its current time. The time since the last stored file may
 * really have passed, or a clock may have been set. So that interval is recorded as a pause, which
 * does not count toward the age at which files expire. */
static int take_first_time(struct archiver *archiver, const Position *now, uint64_t requested_at,
                           struct failure *failure) {
    int r = compare_clocks(archiver, now->time, requested_at, failure);

    if (r == 0 && now->time > archiver->stored.time + CLOCK_TOLERANCE_SEC)
        r = archive_write_pause(&archiver->archive, archiver->upkeep.timeline,
                                archiver->stored.time, now->time, failure);
    if (r != 0)
        return r;
    archiver->clock_time = now->time;
    archiver->clock_read_at = requested_at;
    archiver->more = true;
    archiver->pause_ms = 0;
    return 0;
}

/* ---- pages ---- */

static int invalid_page(const char *reason, struct failure *failure) {
    return failure_set(failure, ERROR_INTERNAL, "The node sent an invalid page of changes: %s",
                       reason);
}

static int decode_page(const Raftkv__V1__ChangesResponse *page, struct arena *arena,
                       const Raftkv__V1__Changes **ret, struct failure *failure) {
    static const struct unpack_limits limits = {
        .size = CLIENT_FRAME_SIZE_MAX, .repeated = SIZE_MAX, .fields = SIZE_MAX, .depth = 2};
    static const Raftkv__V1__Changes none = RAFTKV__V1__CHANGES__INIT;
    const struct bytes bytes = {page->changes.data, page->changes.len};
    ProtobufCMessage *message = NULL;
    const char *reason;

    *ret = &none;
    if (bytes.size == 0)
        return 0;
    if (unpack_into((struct decode_memory){arena, true}, &raftkv__v1__changes__descriptor, bytes,
                    &limits, &message, &reason) < 0)
        return invalid_page(reason, failure);
    *ret = (const Raftkv__V1__Changes *)message;
    return 0;
}

static int take_page(struct archiver *archiver, const Raftkv__V1__ChangesResponse *page,
                     uint64_t requested_at, struct failure *failure) {
    const bool is_current = page->changes.len == 0;
    const char *clock_step = NULL;
    Position through = *page->through;
    _cleanup_(arena_deinit) struct arena arena = {0};
    const Raftkv__V1__Changes *changes;
    int r = decode_page(page, &arena, &changes, failure);

    if (r != 0)
        return r;
    through.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(through.base.descriptor);
    if (through.cluster_id == 0 || through.revision == 0 || through.time == 0)
        return invalid_page("It has no position.", failure);
    if (archiver->writer && archiver->clock_time == 0)
        return take_first_time(archiver, &through, requested_at, failure);
    if (archiver->writer)
        clock_step = find_clock_step(archiver, through.time, is_current);
    if (clock_step)
        return end_span(archiver, clock_step, failure);
    if (is_current) {
        archiver->clock_time = through.time;
        archiver->clock_read_at = requested_at;
    }
    if (!archiver->writer)
        return begin_timeline(archiver, &through, failure)
                   ?: compare_clocks(archiver, through.time, requested_at, failure);
    if (through.cluster_id != archiver->received.cluster_id ||
        through.revision < archiver->received.revision)
        return invalid_page("It does not continue the last one.", failure);
    if (is_current)
        r = compare_clocks(archiver, through.time, requested_at, failure);
    for (size_t i = 0; r == 0 && i < changes->n_changes; i++)
        r = archive_writer_add(archiver->writer, changes->changes[i], failure);
    if (r != 0) {
        archiver->received = archiver->stored;
        return r;
    }
    through.time = MAX(through.time, archiver->received.time);
    archiver->received = through;
    archiver->more = page->more;
    if (changes->n_changes > 0)
        archiver->pause_ms = page->more ? 0 : BUSY_PAUSE_MS;
    return 0;
}

/* Requests the changes that follow the position `after`. If `after` is NULL, the response has only
 * the cluster's current position. */
static int request_changes(struct archiver *archiver, Position *after, uint64_t deadline,
                           Response **ret, struct failure *failure) {
    Raftkv__V1__ChangesRequest body = RAFTKV__V1__CHANGES_REQUEST__INIT;

    body.after = after;
    body.archived_time = archiver->upkeep.base_state == BASE_GOOD
                             ? archiver->stored.time
                             : archiver->upkeep.restorable_time;
    transport_set_deadline(archiver->transport, deadline);
    return transport_call_checked(archiver->transport, REQUEST_OF(CHANGES, changes, &body), ret,
                                  failure);
}

void archiver_reconnect(struct archiver *archiver) {
    transport_free(archiver->transport);
    archiver->transport = route_connect(&archiver->route, 0);
}

/* Copies the transport's current endpoints into the route. Each base backup opens a new connection
 * with that route. */
static void note_members(struct archiver *archiver) {
    if (archiver->route.bus)
        return;
    free(archiver->route.endpoints);
    archiver->route.endpoints = transport_tcp_endpoints(archiver->transport);
}

static void note_authority(struct archiver *archiver, const Raftkv__V1__ChangesResponse *page) {
    struct archive_authority seen = {.time = page->through->time};

    if (page->authority.len != sizeof seen.fingerprint)
        return;
    memcpy(seen.fingerprint, page->authority.data, sizeof seen.fingerprint);
    archive_note_authority(&archiver->archive, &seen, &archiver->authority);
}

int archiver_poll(struct archiver *archiver, uint64_t deadline, struct failure *failure) {
    _cleanup_(response_free) Response *response = NULL;
    struct failure refusal = {0};
    const uint64_t requested_at = transport_now();
    const bool continues = archiver->writer && archiver->clock_time > 0;
    int r = request_changes(archiver, continues ? &archiver->received : NULL, deadline, &response,
                            &refusal);

    archiver->more = false;
    archiver->pause_ms = IDLE_PAUSE_MS;
    if (r == 0) {
        note_members(archiver);
        note_authority(archiver, response->changes);
        archiver->upkeep.answered_at = transport_now();
        return take_page(archiver, response->changes, requested_at, failure);
    }
    if (continues && (r == ERROR_COMPACTED || r == ERROR_COMPARE_FAILED))
        return end_span(archiver, refusal.message, failure);
    /* Unlike a TCP transport, a D-Bus transport does not reconnect by itself. */
    if (archiver->route.bus && (r < 0 || r == ERROR_UNAVAILABLE))
        archiver_reconnect(archiver);
    *failure = refusal;
    return r;
}

/* Requests the cluster's current time when a comparison of the clocks is due. This needs its own
 * request, because a cluster that is never idle sends no page with its current time. */
static int poll_clock(struct archiver *archiver, uint64_t deadline, struct failure *failure) {
    _cleanup_(response_free) Response *response = NULL;
    const uint64_t requested_at = transport_now();
    const Position *now;

    if (requested_at < archiver->compare_due ||
        request_changes(archiver, NULL, deadline, &response, &(struct failure){0}) != 0)
        return 0;
    now = response->changes->through;
    if (now->cluster_id != archiver->received.cluster_id ||
        find_clock_step(archiver, now->time, true))
        return 0; /* the timeline is about to end */
    return compare_clocks(archiver, now->time, requested_at, failure);
}

int archiver_step(struct archiver *archiver, struct failure *failure) {
    const struct arguments *arguments = archiver->arguments;
    uint32_t timeout_ms = arguments->timeout_given ? arguments->timeout_ms : POLL_TIMEOUT_MS;
    /* False until the cluster has confirmed that a resumed span continues. No base backup must be
     * taken for the span before that. */
    const bool continues = !archiver->writer || archiver->clock_time > 0;
    int r = archiver_poll(archiver, transport_now() + timeout_ms, failure);
    /* After an error, only a new file shows that the disk works. */
    bool force = archiver->error != 0 || (upkeep_wants_file(&archiver->upkeep) && !archiver->more);

    if (!archiver->writer || !continues)
        return r;
    if (r == 0)
        r = poll_clock(archiver, transport_now() + timeout_ms, failure);
    if (r != 0 && archiver->received.revision > archiver->stored.revision)
        return archiver_store(archiver, failure) ?: r;
    if (r != 0 || (!force && transport_now() < archiver->store_due))
        return r;
    if (!force && archiver->received.partial_revision == 0 &&
        archive_writer_note_idle(archiver->writer, position_of(&archiver->received))) {
        note_stored(archiver);
        return 0;
    }
    r = archiver_store(archiver, failure);
    if (r == 0)
        upkeep_stored(&archiver->upkeep, archive_writer_position(archiver->writer));
    return r;
}
