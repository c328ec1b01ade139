/*
 * Makes a backup from what is still readable in a damaged data directory, in four steps:
 *
 * 1. Find the gaps, which are the unreadable parts of the state's files. The pages are read without
 *    Berkeley DB. Where an index block is lost, the rows are parsed one after another.
 * 2. Apply the raft log to the damaged state, in memory, up to the first entry that is lost or
 *    needs unreadable data. If the log is readable from entry 1 up to the last entry that the state
 *    has applied, the damaged state is ignored, and the data is rebuilt from the log alone.
 * 3. Drop the rows that may be out of date. A gap may have held a newer version of a key that is
 *    readable in an older file. The older row is kept only with evidence that it is current: either
 *    the damaged file's Bloom filter excludes the key, or the history shows that the row was not
 *    replaced.
 * 4. Make the other records consistent with the rescued keys: rebuild leases from their keys, and
 *    complete unfinished range deletes. Losing all roles would turn access control off. So if roles
 *    may have been lost, add a role that no user has.
 *
 * For a state of formats 1 to 4, the intact leaves of its B-trees are first copied into a state of
 * the current format. The raft log is applied only if that copy is complete.
 */
#include "offline/salvage.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "backup/format/shared_name.h"
#include "backup/format/snapshot_write.h"
#include "base/version.h"
#include "kv/backup.h"
#include "kv/mvcc/times.h"
#include "kv/salvage.h"
#include "offline/members.h"
#include "store/fs/sync.h"
#include "store/state/snapshot.h"

/* The combined size in bytes of three record names: the access revision, one role and one user. */
enum { ACCESS_NAMES_MIN = 9 + 10 + 10 };

struct salvage {
    struct salvage_report report;
    struct salvage_source source;
    struct kv_salvage shared;
    struct failure *failure;

    /* The total size in bytes of the names of the shared records that are known to exist. */
    uint64_t shared_names;
    bool has_access;       /* a readable shared record is about users or roles */
    struct buffer omitted; /* the text that names the doubtful users and roles */
    bool lacks_shared, ends_sessions;
    uint64_t keys, doubtful_keys, lost_values; /* `keys` includes `lost_values` */

    struct backup_writer backup;
    struct snapshot_writer chunks;
    struct buffer chunk, output;
    uint64_t size; /* of the file */
};

/* ---- the file ---- */

static int write_output(struct salvage *salvage) {
    const struct salvage_options *options = salvage->report.options;
    struct buffer *output = &salvage->output;
    int r = store_write_if_free(options->backup, output->data, output->size, (off_t)salvage->size);

    salvage->size += output->size;
    output->size = 0;
    options->progress(options->data, salvage->size, 0);
    return r;
}

static int end_chunk(struct salvage *salvage, bool last) {
    struct buffer *chunk = &salvage->chunk;
    int r;

    snapshot_end_chunk(&salvage->chunks, last, chunk);
    r = backup_writer_chunk(&salvage->backup, chunk->data, chunk->size, &salvage->output,
                            salvage->failure);
    chunk->size = 0;
    if (r == 0 && last)
        r = backup_writer_end(&salvage->backup, &salvage->output, salvage->failure);
    return r < 0 ? ERROR_INVALID_ARGUMENT : write_output(salvage);
}

static int end_chunk_if_full(struct salvage *salvage) {
    return snapshot_chunk_is_full(&salvage->chunks, SNAPSHOT_CHUNK_BYTES)
               ? end_chunk(salvage, false)
               : 0;
}

/* The backup has no configuration, because a restore replaces the configuration. */
static void begin_backup(struct salvage *salvage, const struct directory *directory) {
    struct state *state = damaged_state_get(salvage->source.state);
    struct backup_header header = {
        .cluster_id = directory->cluster_id,
        .replaces = directory->replaces,
        .snapshot.records_estimate = damaged_state_total(salvage->source.state, false),
        .snapshot.protocol = state_protocol(state),
        .taken = salvage->report.options->now,
        .stale = true,
    };

    if (salvage->lacks_shared && header.snapshot.protocol < PROTOCOL_V5)
        /* The records that replace the lost shared records need protocol 5. */
        header.snapshot.protocol = PROTOCOL_V5;
    snprintf(header.version, sizeof header.version, "%s", raftkv_version);
    state_applied(state, &header.snapshot.index, &header.snapshot.term);
    (void)kv_current_time(state, &header.last_write);
    backup_writer_begin(&salvage->backup, &header, &salvage->output);
    salvage->chunks = (struct snapshot_writer){.index = header.snapshot.index,
                                               .protocol = header.snapshot.protocol};
}

/* ---- shared records ---- */

static bool is_about_access(uint8_t kind) {
    return kind == SHARED_ACCESS || kind == SHARED_OPEN || kind == SHARED_ROLE ||
           kind == SHARED_USER;
}

/* Whether a record of this name is never deleted, and so still exists even if the readable version
 * is outdated. */
static bool is_permanent(struct bytes name) {
    return kv_backup_omits(name) || name.data[0] == SHARED_ACCESS || name.data[0] == SHARED_CLOCK ||
           name.data[0] == SHARED_COUNT;
}

static int take_shared(void *data, struct bytes name, const struct state_record *record,
                       enum certainty certainty) {
    const struct bytes content = {record->value, record->value_size};
    struct salvage *salvage = data;
    uint8_t kind = name.data[0];
    bool current =
        certainty == RECORD_CURRENT || (is_about_access(kind) && salvage->source.has_all_access);

    if (current || is_permanent(name))
        salvage->shared_names += name.size;
    salvage->has_access |= is_about_access(kind);
    if (!kv_salvage_add_shared(&salvage->shared, name, content, current)) {
        _cleanup_free_ char *quoted = salvage_quote(shared_key_of(name));
        _cleanup_free_ char *item = xasprintf("%s%s %s", salvage->omitted.size > 0 ? ", " : "",
                                              kind == SHARED_ROLE ? "role" : "user", quoted);

        buffer_append_text(&salvage->omitted, item);
    }
    return 0;
}

/* Returns the total size in bytes of the names of the shared records that were lost in gaps, or
 * UINT64_MAX if that is unknown. It is computed from the total in the manifest. */
static uint64_t lost_name_bytes(const struct salvage *salvage) {
    const struct salvage_source *source = &salvage->source;

    for (size_t i = 0; source->lacks_rows && i < source->gaps.count; i++)
        if (source->gaps.items[i].shared)
            return UINT64_MAX;
    return damaged_state_total(source->state, true) - salvage->shared_names;
}

static bool may_lack_access(const struct salvage *salvage, uint64_t lost_bytes) {
    const struct gaps *gaps = &salvage->source.gaps;

    if (salvage->source.has_all_access)
        return false;
    if (state_protocol(damaged_state_get(salvage->source.state)) < PROTOCOL_V3)
        return false; /* the state has never had a user */
    if (!salvage->has_access &&
        (lost_bytes < ACCESS_NAMES_MIN || !gaps_touch_shared(gaps, SHARED_ACCESS)))
        return false; /* no record of access control was found, and none can have been lost */
    return gaps_touch_shared(gaps, SHARED_OPEN) || gaps_touch_shared(gaps, SHARED_ROLE) ||
           gaps_touch_shared(gaps, SHARED_USER);
}

static void keep_access_closed(struct salvage *salvage) {
    _cleanup_free_ char *role = NULL;
    uint64_t index, term;

    state_applied(damaged_state_get(salvage->source.state), &index, &term);
    role = xasprintf("salvage-%" PRIu64, index);
    kv_salvage_add_role(&salvage->shared, role, index);
    salvage_missing(&salvage->report,
                    "users and roles: some or all. The added role %s keeps access control on. If "
                    "no administrator is left, give it to one, as root over D-Bus.",
                    role);
    if (salvage->omitted.size > 0)
        salvage_missing(&salvage->report, "because the readable version may be outdated: %.*s.",
                        (int)salvage->omitted.size, (const char *)salvage->omitted.data);
}

static int read_shared(struct salvage *salvage) {
    const struct gaps *gaps = &salvage->source.gaps;
    int r = damaged_state_walk(salvage->source.state, true, take_shared, salvage);
    uint64_t lost_bytes = lost_name_bytes(salvage);

    if (r != 0 || lost_bytes == 0)
        return r;
    salvage->lacks_shared = true;
    salvage->ends_sessions =
        gaps_touch_shared(gaps, SHARED_ANSWER) || gaps_touch_shared(gaps, SHARED_LEASE);
    if (salvage->ends_sessions)
        salvage_missing(&salvage->report, "leases and sessions: possibly some. All sessions end.");
    if (gaps_touch_shared(gaps, SHARED_DELETE))
        salvage_missing(&salvage->report,
                        "range deletes: any that were in progress. Their keys may be back.");
    if (may_lack_access(salvage, lost_bytes))
        keep_access_closed(salvage);
    return 0;
}

static int write_shared(struct salvage *salvage) {
    const struct salvaged_records *records = &salvage->shared.records;
    int r = 0;

    kv_salvage_finish(&salvage->shared, salvage->ends_sessions);
    if (salvage->shared.recreated_leases > 0)
        salvage_missing(&salvage->report,
                        "leases: %" PRIu64 " that have keys. They are replaced, and expire after "
                        "%d s unless an administrator renews them.",
                        salvage->shared.recreated_leases, SALVAGED_LEASE_TTL_MS / 1000);
    for (size_t i = 0; r == 0 && i < records->count; i++) {
        r = end_chunk_if_full(salvage);
        snapshot_write_shared(&salvage->chunks, &records->items[i], &salvage->chunk);
    }
    return r;
}

/* ---- keys ---- */

static int take_key(void *data, struct bytes key, const struct state_record *record,
                    enum certainty certainty) {
    struct salvage *salvage = data;
    int r;

    salvage->keys += certainty != RECORD_DOUBTFUL;
    if (kv_salvage_is_deleted(&salvage->shared, key, record))
        return 0;
    if (certainty == RECORD_WITHOUT_VALUE) {
        _cleanup_free_ char *quoted = salvage_quote(key);

        salvage_missing(&salvage->report,
                        "key: %s of revision %" PRIu64 ", because its value is unreadable.", quoted,
                        record->modify_revision);
    }
    salvage->lost_values += certainty == RECORD_WITHOUT_VALUE;
    salvage->doubtful_keys += certainty == RECORD_DOUBTFUL;
    if (certainty != RECORD_CURRENT)
        return 0;
    r = end_chunk_if_full(salvage);
    kv_salvage_add_key(&salvage->shared, key, record);
    snapshot_write_record(&salvage->chunks,
                          &(struct snapshot_record){key.data, key.size, *record, 0},
                          &salvage->chunk);
    return r;
}

/* Reports the lost keys. If the number of keys matches the total, the gaps held only old versions
 * and tombstones, and are not reported. */
static void report_keys(struct salvage *salvage) {
    const struct salvage_source *source = &salvage->source;
    uint64_t total = source->lacks_rows ? source->keys : damaged_state_total(source->state, false);
    uint64_t lost = total - salvage->keys + salvage->lost_values;

    for (size_t i = 0; total != salvage->keys && i < source->gaps.count; i++)
        if (!source->gaps.items[i].shared)
            salvage_missing_range(&salvage->report, &source->gaps.items[i]);
    if (total != salvage->keys && salvage->doubtful_keys > 0)
        salvage_note(&salvage->report,
                     "Left out %" PRIu64 " readable keys in these ranges, because they may have "
                     "been changed or deleted since.",
                     salvage->doubtful_keys);
    if (total != UINT64_MAX && lost > 0)
        salvage_missing(&salvage->report, "in total: %" PRIu64 " of %" PRIu64 " keys.", lost,
                        total);
}

/* ---- the steps in order ---- */

static int write_backup(struct salvage *salvage, const struct directory *directory) {
    int r = read_shared(salvage);

    if (r != 0)
        return r;
    begin_backup(salvage, directory);
    r = damaged_state_walk(salvage->source.state, false, take_key, salvage);
    if (r != 0)
        return r;
    report_keys(salvage);
    r = write_shared(salvage);
    return r != 0 ? r : end_chunk(salvage, true);
}

int offline_salvage(const struct salvage_options *options, struct salvaged *ret,
                    struct failure *failure) {
    _cleanup_(directory_deinit) struct directory directory = DIRECTORY_NULL;
    struct salvage salvage = {.report.options = options, .failure = failure};
    int r = directory_open_damaged(&directory, options->path, options->name, failure);

    if (r == 0)
        r = salvage_source_open(&salvage.source, &directory, &salvage.report, failure);
    if (r == 0)
        r = write_backup(&salvage, &directory);
    if (r == 0 && fsync(options->backup) < 0)
        r = -errno;
    if (r == 0)
        r = backup_check(options->backup, NULL, NULL, &ret->backup, failure);
    if (r == 0) {
        ret->complete = !salvage.report.has_loss;
        ret->differs = offline_data_differs(&directory, damaged_state_get(salvage.source.state),
                                            options->name);
    }
    salvage_source_close(&salvage.source);
    kv_salvage_deinit(&salvage.shared);
    backup_writer_deinit(&salvage.backup);
    buffer_deinit(&salvage.omitted);
    buffer_deinit(&salvage.chunk);
    buffer_deinit(&salvage.output);
    return r;
}
