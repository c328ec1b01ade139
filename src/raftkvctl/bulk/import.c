/*
 * import: writes the keys of an export (input/export.h), a backup or an archive, in transactions of
 * many puts. Keys with a lease, such as those of locks, are skipped, because their leases are not
 * imported, and the keys would never expire.
 *
 * The keys that hold the modes of files (compare/file_modes.h) are not imported one by one. Each
 * mode is written or deleted with its file, so a file never has the mode of another version. If an
 * export gives no mode, the key keeps the one that it has, as after a put.
 *
 * The input of --dry-run may be in any order, so it cannot be compared as in compare/comparison.c.
 * That command sends each batch to the node, which compares it with the stored keys.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/backup_source.h"
#include "raftkvctl/bulk/batch.h"
#include "raftkvctl/bulk/bulk.h"
#include "raftkvctl/bulk/interruption.h"
#include "raftkvctl/bulk/lock_keys.h"
#include "raftkvctl/compare/file_modes.h"
#include "raftkvctl/core/point.h"
#include "raftkvctl/input/export.h"
#include "raftkvctl/output/output_changes.h"

struct import {
    struct invocation *invocation;
    struct source source;
    uint64_t size;    /* the size of the input; 0: not known */
    uint64_t total;   /* how many keys the validation of the input has counted */
    bool is_typed;    /* the input is a terminal */
    bool only_checks; /* this pass only validates the input */
    uint64_t skip;    /* how many keys to skip at the start of the input */
    uint64_t written; /* how many input keys are written or skipped so far */
    uint64_t batched; /* how many input keys the current batch covers */
    int status;       /* the exit status of a failed request */
    /* If the input is an archive, the revision that is imported from it. Otherwise 0. */
    uint64_t archived_revision;
    struct file_modes saved_modes; /* empty if the input is an export */
    uint64_t mode_keys;            /* how many items of an export only held a mode */
    struct batch *batch;
    struct output_changes changes;
    /* The number of keys for each action. Only a dry run distinguishes between created and
     * overwritten keys. */
    struct action_counts counts;
};

static void show_progress(const struct import *import) {
    if (import->only_checks)
        progress_count("checking the input", import->source.offset, import->size, "bytes");
    else if (!import->is_typed)
        progress_count(import->changes.dry_run ? "comparing" : "importing",
                       import->written - import->skip, import->total, "keys");
}

/* ---- batches ---- */

/* Updates the message that is printed if the import is interrupted. The message says that the first
 * import->written keys were imported, and that the next `in_flight` keys may have been imported. */
static void note_progress(const struct import *import, uint64_t in_flight) {
    uint64_t written = import->changes.dry_run ? 0 : import->written;
    char unknown[80] = "", until[48] = "";

    /* When importing an archive, the advice for resuming must name the revision with --until=.
     * Otherwise the resumed import could read a later revision with other keys, and --skip= would
     * skip the wrong ones. */
    if (import->archived_revision > 0)
        snprintf(until, sizeof until, "--until=%" PRIu64 " ", import->archived_revision);
    if (in_flight > 0)
        snprintf(unknown, sizeof unknown, " the next %" PRIu64 " may have been,", in_flight);
    if (written > 0)
        interruption_set("raftkvctl: The first %" PRIu64 " keys were written,%s and the rest were "
                         "not. Use %s--skip=%" PRIu64 " to resume.\n",
                         written, unknown, until, written);
    else if (in_flight > 0)
        interruption_set("raftkvctl: The first %" PRIu64 " keys may have been written, and the "
                         "rest were not. Run the import again without --skip.\n",
                         in_flight);
    else
        interruption_set("raftkvctl: No key was written.\n");
}

static enum key_action action_for(const struct import *import, const struct batch_item *item) {
    if (item->state == BATCH_MISSING)
        return ACTION_CREATE;
    if (import->invocation->arguments->keep_existing)
        return ACTION_KEEP;
    return item->state == BATCH_SAME ? ACTION_REWRITE : ACTION_OVERWRITE;
}

static int preview_batch(struct import *import) {
    struct batch *batch = import->batch;
    int status = batch_compare(batch);

    for (size_t i = 0; status == 0 && i < batch->count; i++) {
        const struct batch_item *item = &batch->items[i];
        enum key_action action = action_for(import, item);

        import->counts.of[action]++;
        if (action == ACTION_CREATE || action == ACTION_OVERWRITE)
            output_action(&import->changes, action, item->key);
    }
    return status;
}

/* For --keep-existing, counts the keys of the batch that were skipped because they already existed.
 * If the batch was sent twice, the second attempt also skips the keys that the first has created.
 * So in that case, a key that has the imported value counts as written. */
static int count_kept(struct import *import) {
    struct batch *batch = import->batch;
    bool was_repeated = batch->writes.was_repeated;
    int status = was_repeated ? batch_compare(batch) : 0;

    for (size_t i = 0; status == 0 && i < batch->count; i++) {
        const struct batch_item *item = &batch->items[i];
        bool is_own = was_repeated && item->state == BATCH_SAME;

        import->counts.of[ACTION_KEEP] += item->outcome == BATCH_CONFLICT && !is_own;
    }
    return status;
}

static int write_batch(struct import *import) {
    struct batch *batch = import->batch;
    int status;

    note_progress(import, batch->count > 0 ? import->batched : 0);
    status = batch_write(batch);
    if (status != 0 && !batch->outcome_unknown)
        note_progress(import, 0);
    return status == 0 && batch->conditional ? count_kept(import) : status;
}

/* Writes or previews the batch. Returns 0, or -ECANCELED with `status` set if the request has
 * failed. */
static int finish_batch(struct import *import) {
    import->status = import->changes.dry_run ? preview_batch(import) : write_batch(import);
    if (import->status != 0)
        return -ECANCELED;
    import->written += import->batched;
    import->batched = 0;
    note_progress(import, 0);
    batch_reset(import->batch);
    show_progress(import);
    return 0;
}

/* ---- input ---- */

static int take_key(struct import *import, const struct batch_item *item, bool has_lease) {
    /* Nothing would release the turn either. */
    const bool leased = has_lease || is_turn_key(item->key);
    int r = leased || batch_can_take(import->batch, item) ? 0 : finish_batch(import);

    if (r != 0)
        return r;
    if (!leased)
        batch_append(import->batch, item);
    import->counts.of[ACTION_SKIP_LEASE] += leased;
    import->batched++;
    return 0;
}

static int take_item(void *data, const struct export_item *item, struct failure *) {
    struct import *import = data;
    struct batch_item write = {.key = bytes_in(item->key), .value = bytes_in(item->value)};

    if (import->only_checks) {
        import->total++;
        show_progress(import);
        return 0;
    }
    if (item->is_mode) {
        import->mode_keys++;
        import->batched++;
        return 0;
    }
    if (item->has_mode)
        batch_item_set_mode(&write, item->mode);
    return take_key(import, &write, item->leased);
}

static int read_export(struct import *import, struct failure *failure) {
    show_progress(import);
    return export_read(&import->source, import->skip, take_item, import, failure);
}

/* Imports the output of "export". If the input is a regular file, a first pass validates all of it
 * before any key is written. */
static int import_export(struct import *import, off_t start, struct failure *failure) {
    int fd = import->source.fd, r;

    if (import->only_checks) {
        r = read_export(import, failure);
        if (r != 0)
            return r;
        if (lseek(fd, start, SEEK_SET) < 0)
            return -errno;
        import->only_checks = false;
        source_deinit(&import->source);
        /* Read the input again without warnings, because the first pass has printed them. */
        source_init(&import->source, fd, NULL);
    }
    return read_export(import, failure);
}

static void show_backup_progress(void *, const char *phase, uint64_t done, uint64_t total) {
    progress_count(phase, done, total, "bytes");
}

static int import_keys(struct import *import, struct backup_keys *keys, struct failure *failure) {
    const struct snapshot_record *record;
    uint64_t visible = 0, not_counted;
    int r;

    import->only_checks = false;
    r = file_modes_read_saved(&import->saved_modes, keys, &record, failure);
    /* Set the total for the progress line if it is known. It is unknown if the backup has
     * tombstones (unfinished range deletes), because they hide some of the stored keys. */
    not_counted = import->skip + file_modes_count(&import->saved_modes);
    if (keys->tombstones_count == 0 && keys->stored > not_counted)
        import->total = keys->stored - not_counted;
    for (; r == 0; r = backup_keys_next(keys, &record, failure)) {
        struct batch_item write = {.key = {record->key, record->key_size},
                                   .value = {record->record.value, record->record.value_size}};

        if (is_mode_of_other_key(write.key, keys->context->prefix) || ++visible <= import->skip)
            continue;
        batch_item_set_mode(&write, file_modes_find(&import->saved_modes, write.key));
        r = take_key(import, &write, record->record.lease != 0);
        if (r != 0)
            return r;
    }
    if (r != ERROR_NOT_FOUND)
        return r;
    if (visible == 0 && keys->context->prefix.size > 0)
        shortfall("%s", import->archived_revision > 0
                            ? "The archive has no keys with this prefix at that point."
                            : "The backup has no keys with this prefix.");
    else if (visible < import->skip)
        shortfall("--skip exceeds the number of keys in the input.");
    return 0;
}

/* Imports the archive in `directory`. If `directory` is NULL, imports the backup file that is open
 * in import->source. */
static int import_backup(struct import *import, const char *directory, struct failure *failure) {
    const struct arguments *arguments = import->invocation->arguments;
    const struct backup_source_options options = {
        .context.prefix = text_bytes(arguments->prefix ?: ""),
        .context.with_file_modes = true,
        .context.keys_only = true,
        .context.warn = report_warning,
        .context.progress = show_backup_progress,
        .only_reads = true,
        .until = arguments->until,
    };
    _cleanup_(backup_source_close) struct backup_source source = {0};
    int r = directory
                ? backup_source_open(&source, directory, &options, failure)
                : backup_source_open_fd(&source, import->source.fd,
                                        buffer_bytes(&import->source.buffer), &options, failure);

    if (r == 0 && source.kind == BACKUP_SOURCE_ARCHIVE) {
        point_show_archived(arguments->until, source.point.position.time,
                            source.point.position.revision);
        import->archived_revision = source.point.position.revision;
    }
    if (r == 0)
        r = backup_keys_verify(&source.keys, failure);
    if (r != 0)
        return r;
    import->status = point_show_origin(import->invocation, &source, true);
    return import->status != 0 ? -ECANCELED : import_keys(import, &source.keys, failure);
}

static void show_result(struct import *import) {
    uint64_t leased = import->counts.of[ACTION_SKIP_LEASE], kept = import->counts.of[ACTION_KEEP];

    if (import->changes.dry_run)
        output_dry_run_end(&import->changes, &import->counts);
    else
        output_import(&import->invocation->output,
                      import->written - import->skip - import->mode_keys - leased - kept, leased,
                      kept, import->batch->revision);
    notice_has_shortfall |= leased > 0 && !import->changes.dry_run;
}

static int import_from(struct import *import, const char *path, int fd) {
    const struct arguments *arguments = import->invocation->arguments;
    off_t start = lseek(fd, 0, SEEK_CUR);
    struct failure failure = {0};
    struct stat found = {0};
    int r;

    if (fstat(fd, &found) == 0 && S_ISREG(found.st_mode)) {
        import->only_checks = true;
        import->size = (uint64_t)found.st_size;
    }
    source_init(&import->source, fd, stderr);
    show_progress(import);
    if (S_ISDIR(found.st_mode) && fd != STDIN_FILENO)
        r = import_backup(import, path, &failure);
    else if (source_peek(&import->source) >= 0 &&
             backup_source_matches(buffer_bytes(&import->source.buffer)))
        r = import_backup(import, NULL, &failure);
    else if (import->source.error)
        r = -import->source.error;
    else if (arguments->given[OPTION_UNTIL])
        r = failure_set(&failure, ERROR_INVALID_ARGUMENT,
                        "--until requires the directory of an archive, and the input is not one.");
    else if (arguments->prefix)
        r = failure_set(&failure, ERROR_INVALID_ARGUMENT,
                        "--prefix requires a raftkv backup, and the input is not one.");
    else
        r = import_export(import, start, &failure);
    if (r == 0)
        r = finish_batch(import);
    notice_has_shortfall |= import->source.is_incomplete;
    source_deinit(&import->source);
    if (r != 0)
        return import->status ?: fail_file(import->invocation, path, r, &failure);
    show_result(import);
    return 0;
}

int run_import(struct invocation *invocation, const struct arguments *arguments) {
    const char *path = arguments->positional[0];
    bool is_standard = strcmp(path, "-") == 0;
    int fd = is_standard ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC), status;
    struct import *import;

    if (fd < 0)
        return fail_local(invocation, "%s: %s", path, strerror(errno));
    import = xcalloc(1, sizeof *import);
    import->invocation = invocation;
    import->is_typed = isatty(fd) == 1;
    import->batch = batch_new(invocation, arguments->keep_existing || arguments->dry_run);
    import->changes =
        (struct output_changes){.output = &invocation->output, .dry_run = arguments->dry_run};
    import->skip = import->written = arguments->skip;
    note_progress(import, 0);
    interruption_catch_signals("import");
    status = import_from(import, is_standard ? "standard input" : path, fd);
    if (status != 0)
        invocation->failure.advice = xstrdup(interruption_text());
    batch_free(import->batch);
    file_modes_deinit(&import->saved_modes);
    free(import);
    if (!is_standard)
        close(fd);
    return status;
}
