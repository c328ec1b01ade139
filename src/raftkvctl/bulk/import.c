/*
 * import: writes the keys of a source (compare/key_source.h), in transactions of
 * many puts. Keys with a lease, such as those of locks, are skipped, because their leases are not
 * imported, and the keys would never expire.
 *
 * The keys that hold the modes of files (compare/file_modes.h) are not imported one by one. Each
 * mode is written or deleted with its file, so a file never has the mode of another version. If an
 * export gives no mode, the key keeps the one that it has, as after a put.
 *
 * An export is written in the order of its items, while it is read. The input of --dry-run may thus
 * be in any order, so it cannot be compared as in compare/comparison.c.
 * That command sends each batch to the node, which compares it with the stored keys.
 */
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "raftkvctl/bulk/batch.h"
#include "raftkvctl/bulk/bulk.h"
#include "raftkvctl/bulk/interruption.h"
#include "raftkvctl/bulk/lock_keys.h"
#include "raftkvctl/compare/key_source.h"
#include "raftkvctl/input/export.h"
#include "raftkvctl/output/output_changes.h"

struct import {
    struct invocation *invocation;
    struct key_source source;
    const char *prefix;
    uint64_t seen;    /* how many keys with the prefix this pass has read, including skipped ones */
    uint64_t total;   /* how many keys the validation of the input has counted */
    bool is_typed;    /* the input is a terminal */
    bool only_checks; /* this pass only validates the input */
    uint64_t skip;    /* how many keys to skip at the start of the input */
    uint64_t written; /* how many input keys are written or skipped so far */
    uint64_t batched; /* how many input keys the current batch covers */
    int status;       /* the exit status of a failed request */
    /* If the input is an archive or a cluster, the revision that is imported. Otherwise 0. */
    uint64_t source_revision;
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
        progress_count("checking the input", import->source.input.offset,
                       (uint64_t)import->source.size, "bytes");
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

    /* For an archive or a cluster, the advice for resuming must name the revision with --until=.
     * Otherwise the resumed import could read a later revision with other keys, and --skip= would
     * skip the wrong ones. */
    if (import->source_revision > 0)
        snprintf(until, sizeof until, "--until=%" PRIu64 " ", import->source_revision);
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

    if (*import->prefix && (compare_with_prefix(write.key, text_bytes(import->prefix)) != 0 ||
                            ++import->seen <= import->skip))
        return 0;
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
    return take_key(import, &write, item->lease != 0);
}

/* --skip counts only the keys with the prefix. Without a prefix, the reader can skip items unread,
 * so that an invalid one can be passed over. */
static int read_export(struct import *import, struct failure *failure) {
    import->seen = 0;
    show_progress(import);
    return export_read(&import->source.input, *import->prefix ? 0 : import->skip, take_item, import,
                       failure);
}

/* If the export is a regular file, a first pass validates all of it before any key is written. */
static int check_and_read_export(struct import *import, struct failure *failure) {
    struct source *input = &import->source.input;
    int fd = input->fd, r;

    import->is_typed = isatty(fd) == 1;
    import->only_checks = import->source.is_file;
    if (import->only_checks) {
        r = read_export(import, failure);
        if (r != 0)
            return r;
        if (lseek(fd, import->source.start, SEEK_SET) < 0)
            return -errno;
        import->only_checks = false;
        source_deinit(input);
        /* Read the input again without warnings, because the first pass has printed them. */
        source_init(input, fd, NULL);
    }
    return read_export(import, failure);
}

static void warn_of_missing_keys(const struct import *import) {
    static const char *const no_keys[] = {
        [KEY_SOURCE_BACKUP] = "The backup has no keys with this prefix.",
        [KEY_SOURCE_ARCHIVE] = "The archive has no keys with this prefix at that point.",
        [KEY_SOURCE_EXPORT] = "The export has no keys with this prefix.",
        [KEY_SOURCE_CLUSTER] = "The source cluster has no keys with this prefix.",
    };

    if (import->seen == 0 && *import->prefix)
        shortfall("%s", no_keys[import->source.kind]);
    else if (import->seen < import->skip)
        shortfall("--skip exceeds the number of keys in the input.");
}

/* This function and import_stream() return an exit status. */
static int import_export(struct import *import) {
    struct failure failure = {0};
    int r = check_and_read_export(import, &failure);

    notice_has_shortfall |= import->source.input.is_incomplete;
    if (r != 0)
        return import->status ?: fail_file(import->invocation, import->source.name, r, &failure);
    if (*import->prefix)
        warn_of_missing_keys(import);
    return 0;
}

/* Sets the total for the progress line if it is known. It is unknown for a cluster, and for a
 * backup with tombstones (unfinished range deletes), because they hide some of the stored keys. */
static void estimate_total(struct import *import, const struct backup_keys *keys) {
    const uint64_t not_counted = import->skip + file_modes_count(&import->saved_modes);

    if (keys->tombstones_count == 0 && keys->stored > not_counted)
        import->total = keys->stored - not_counted;
}

static int import_stream(struct import *import) {
    _cleanup_(key_stream_close) struct key_stream stream = {0};
    int status = key_source_read(&import->source, &stream, &import->saved_modes, import->prefix,
                                 import->invocation->arguments->until)
                     ?: key_source_show_origin(&import->source, &stream, true);

    if (status != 0)
        return status;
    import->source_revision = key_source_has_points(&import->source) ? stream.revision : 0;
    estimate_total(import, &stream.source.keys);
    for (; status == 0 && stream.item; status = key_stream_advance(&stream)) {
        struct batch_item write = {.key = bytes_in(stream.item->key),
                                   .value = bytes_in(stream.item->value)};

        if (++import->seen <= import->skip)
            continue;
        batch_item_set_mode(&write, file_modes_find(&import->saved_modes, write.key));
        if (take_key(import, &write, stream.item->lease != 0) != 0)
            return import->status;
        import->source.reader.has_written = import->invocation->has_written;
    }
    if (status == 0)
        warn_of_missing_keys(import);
    return status;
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

static int import_all(struct import *import) {
    int status =
        import->source.kind == KEY_SOURCE_EXPORT ? import_export(import) : import_stream(import);

    if (status == 0 && finish_batch(import) != 0)
        status = import->status;
    if (status == 0)
        show_result(import);
    return status;
}

int run_import(struct invocation *invocation, const struct arguments *arguments) {
    const char *path = arguments->positional[0];
    struct import *import;
    int status;

    if (!path == !arguments->source_cluster)
        return fail_usage(invocation, "import takes either a PATH or --source-cluster=NAME.");
    import = xcalloc(1, sizeof *import);
    import->invocation = invocation;
    import->prefix = arguments->prefix ?: "";
    import->batch = batch_new(invocation, arguments->keep_existing || arguments->dry_run);
    import->changes =
        (struct output_changes){.output = &invocation->output, .dry_run = arguments->dry_run};
    import->skip = import->written = arguments->skip;
    note_progress(import, 0);
    interruption_catch_signals("import");
    status =
        key_source_open(&import->source, invocation, path, arguments->until) ?: import_all(import);
    if (status != 0)
        invocation->failure.advice = xstrdup(interruption_text());
    key_source_close(&import->source);
    batch_free(import->batch);
    file_modes_deinit(&import->saved_modes);
    free(import);
    return status;
}
