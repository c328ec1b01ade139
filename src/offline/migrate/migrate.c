/*
 * 1. Recover the old state on an overlay, and check that its contents fit on the disk.
 * 2. Load the keys, the shared records and the history into a new directory, and sync it.
 * 3. Replace the file `current`. A crash before this step leaves the old state, and a crash after
 *    it leaves the new state.
 *
 * The next state_open() removes the old files.
 */
#include "offline/migrate/upgrade.h"

#include <errno.h>
#include <inttypes.h>

#include "base/journal.h"
#include "offline/migrate/old_files.h"
#include "offline/migrate/old_history.h"
#include "offline/migrate/old_records.h"
#include "store/fs/ballast.h"
#include "store/fs/space.h"

enum {
    MEBIBYTE = 1024 * 1024,
    RECORD_OVERHEAD = 32, /* bytes, in either format */
    /* The space needed for each byte of changes: a change is stored, is sorted in a temporary tree,
     * and turns the key's previous version into an old version. */
    CHANGES_FACTOR = 8,
    WORKING_SPACE = 16 * MEBIBYTE,
    REPORT_BYTES = 8 * MEBIBYTE, /* the minimum of bytes copied between two reports */
};

struct migration {
    const struct directory *directory;
    void (*status)(const char *text);
    struct old_state old;
    struct log_store *log; /* NULL: there is no history */
    struct loader *loader;
    /* The keys copied so far, and the bytes copied since the last report. */
    uint64_t keys, unreported_bytes;
    unsigned percent; /* as reported last */
};

bool upgrade_is_needed(const char *directory) {
    _cleanup_free_ char *environment = NULL;

    return old_files_find(directory, &environment) == 0;
}

static bool has_history(const struct migration *migration) {
    return migration->old.summary.floor < migration->old.summary.applied_index;
}

static void report(const struct migration *migration, const char *step) {
    _cleanup_free_ char *line = xasprintf("migrating the state: %s", step);
    struct journal_event event = JOURNAL_EVENT(MESSAGE_STATE_MIGRATING);

    journal_field(&event, "RAFTKV_PATH=%s", migration->directory->state_path);
    journal_with(LOG_NOTICE, event.fields, "Migrating the state to the current format: %s.", step);
    if (migration->status)
        migration->status(line);
}

/* ---- space ---- */

static int count_shared(void *data, struct bytes name, struct bytes content) {
    *(uint64_t *)data += RECORD_OVERHEAD + name.size + content.size;
    return 0;
}

/* Counts the key twice, because a large value is stored with a copy of its key. */
static int count_key(void *data, struct bytes key, const struct state_record *record) {
    *(uint64_t *)data += key.size;
    return count_shared(data, key, (struct bytes){record->value, record->value_size});
}

static int count_changes(void *data, struct change_place, struct bytes changes) {
    *(uint64_t *)data += CHANGES_FACTOR * changes.size;
    return 0;
}

static uint64_t space_for(uint64_t bytes) {
    return bytes + bytes / 8 + WORKING_SPACE;
}

static int refuse_for_space(const char *path, uint64_t needed, uint64_t available,
                            struct failure *failure) {
    return failure_set(failure, ERROR_NO_SPACE,
                       "Cannot migrate the state in %s: this needs about %" PRIu64
                       " MiB of free disk space, but only %" PRIu64
                       " MiB are free. The state is unchanged. Free some space, or run the "
                       "previous version of raftkvd.",
                       path, (needed + MEBIBYTE - 1) / MEBIBYTE, available / MEBIBYTE);
}

/* Checks that the new state fits on the disk. The first estimate uses the size of the old files,
 * which is too high because they never shrank. If that estimate does not fit, the sizes of the
 * records are added up instead. */
static int check_space(struct migration *migration) {
    const char *path = migration->directory->state_path;
    uint64_t available = 0, files = 0, temporary = 0, bytes = 0;
    struct old_visitor history = {.changes = count_changes, .data = &bytes};
    struct old_visitor records = {.key = count_key, .shared = count_shared, .data = &bytes};
    struct old_state *old = &migration->old;
    int r = store_free_space(path, &available);

    if (r == 0)
        r = old_files_measure(old->path, &files);
    if (r == 0 && has_history(migration))
        r = old_files_measure(migration->directory->log_path, &bytes);
    if (r == 0)
        r = old_records_walk(old, &history);
    if (r != 0 || space_for(bytes + 2 * files) <= available)
        return r;
    r = old_records_walk(old, &records);
    if (r != 0 || space_for(bytes) <= available)
        return r;
    (void)old_files_measure(old->scratch, &temporary);
    return refuse_for_space(path, space_for(bytes) + temporary, available + temporary,
                            old->failure);
}

/* Refuses the migration when the disk is too full even to read the old state. The space needed can
 * then only be estimated from the sizes of the files. */
static int refuse_unread(const struct migration *migration, uint64_t available) {
    uint64_t files = 0, log = 0;

    (void)old_files_measure(migration->old.path, &files);
    (void)old_files_measure(migration->directory->log_path, &log);
    return refuse_for_space(migration->directory->state_path, space_for(files + log), available,
                            migration->old.failure);
}

/* ---- copying ---- */

static void count_progress(struct migration *migration, size_t bytes) {
    uint64_t total = migration->old.keys;
    _cleanup_free_ char *step = NULL;

    migration->keys++;
    migration->unreported_bytes += bytes;
    if (migration->unreported_bytes < REPORT_BYTES || migration->keys > total ||
        migration->keys * 100 / total == migration->percent)
        return;
    migration->unreported_bytes = 0;
    migration->percent = (unsigned)(migration->keys * 100 / total);
    step = xasprintf("%u%% of %" PRIu64 " keys copied", migration->percent, total);
    report(migration, step);
}

static int copy_key(void *data, struct bytes key, const struct state_record *record) {
    struct migration *migration = data;

    count_progress(migration, RECORD_OVERHEAD + key.size + record->value_size);
    return loader_add_version(migration->loader, key, record, STATE_CURRENT);
}

static int copy_shared(void *data, struct bytes name, struct bytes content) {
    const struct migration *migration = data;

    return loader_add_shared(migration->loader, name, content);
}

/* Opens the log, and raises the history's floor to the log's start. The values of the old history
 * are only in the log. */
static int open_log(struct migration *migration) {
    struct loader_summary *summary = &migration->old.summary;
    const struct log_store_options options = {
        .directory = migration->directory->log_path,
        .member_id = migration->directory->member_id,
        .incarnation = migration->directory->incarnation,
        .applied_index = summary->applied_index,
    };
    struct log_recovery recovery = {0};
    int r = log_store_open(&migration->log, &options, &recovery, migration->old.failure);

    if (r != 0)
        return r;
    if (recovery.cut_message[0])
        journal_with(LOG_WARNING, (const char *const[]){MESSAGE_LOG_CUT_AT_START, NULL}, "%s",
                     recovery.cut_message);
    if (summary->floor < recovery.first_index - 1)
        summary->floor = recovery.first_index - 1;
    log_recovery_deinit(&recovery);
    return 0;
}

static int copy_all(struct migration *migration) {
    const struct old_visitor records = {.key = copy_key, .shared = copy_shared, .data = migration};
    const struct state_options options = {.directory = migration->directory->state_path};
    int r = has_history(migration) ? open_log(migration) : 0;

    if (r == 0)
        r = loader_open(&migration->loader, &options);
    if (r == 0)
        r = old_records_walk(&migration->old, &records);
    if (r == 0 && has_history(migration)) {
        report(migration, "copying the history");
        r = old_history_load(&migration->old, migration->log, migration->loader);
    }
    return r != 0 ? r : loader_finish(migration->loader, &migration->old.summary);
}

static int migrate(struct migration *migration, struct failure *failure) {
    const char *path = migration->directory->state_path;
    uint64_t available = 0;
    bool done;
    int r = store_free_space(path, &available);

    report(migration, "reading the old state");
    if (r == 0)
        r = old_state_open(&migration->old, path, failure);
    if (r == ERROR_NO_SPACE)
        return refuse_unread(migration, available);
    if (r == 0)
        r = old_records_read_summary(&migration->old);
    if (r == 0)
        r = check_space(migration);
    if (r == 0)
        r = copy_all(migration);
    return r != 0 ? r : loader_make_current(migration->loader, &done);
}

int upgrade_migrate(const struct directory *directory, void (*status)(const char *text),
                    struct failure *failure) {
    struct migration migration = {.directory = directory, .status = status};
    struct journal_event event = JOURNAL_EVENT(MESSAGE_STATE_MIGRATED);
    int r;

    /* Keep the whole ballast during the migration. If the migration fails, the previous release
     * needs the ballast. */
    ballast_keep(directory->ballast, UINT64_MAX);
    r = migrate(&migration, failure);
    ballast_keep(directory->ballast, 0);
    loader_free(migration.loader);
    log_store_close(migration.log);
    old_state_close(&migration.old);
    if (r < 0)
        return failure_set(failure, r == -ENOSPC ? ERROR_NO_SPACE : ERROR_INTERNAL,
                           "Cannot migrate the state in %s: %s.", directory->state_path,
                           strerror(-r));
    if (r > 0)
        return r;
    journal_field(&event, "RAFTKV_PATH=%s", directory->state_path);
    journal_with(LOG_NOTICE, event.fields,
                 "Migrated %" PRIu64 " keys. Earlier releases can no longer open %s.",
                 migration.keys, directory->path);
    return 0;
}
