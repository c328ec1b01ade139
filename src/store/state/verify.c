/* Verifies a state that is not in use: every record, then every page. */
#include "store/state/state_internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/limits.h"
#include "store/lsm/cursor.h"
#include "store/lsm/file/raw_pages.h"
#include "store/lsm/manifest.h"
#include "store/state/current.h"
#include "store/state/hash.h"

enum {
    CACHE_SIZE = 4 * 1024 * 1024,
    BYTES_BETWEEN = 4 * 1024 * 1024, /* bytes between two progress reports */
};

struct verification {
    struct state *state;
    state_progress progress;
    void *data;
    struct state_summary summary;
    uint64_t told;    /* the bytes reported so far */
    char reason[160]; /* what is wrong with a record */
};

static const char *wrong_with(const struct verification *verification, size_t key_size,
                              const struct state_record *record) {
    if (key_size == 0 || key_size > KEY_SIZE_MAX)
        return "its key has an invalid size";
    if (record->value_size > VALUE_SIZE_MAX)
        return "its value is too large";
    if (record->create_revision == 0 || record->create_revision > record->modify_revision)
        return "its revisions are invalid";
    if (record->modify_revision > verification->summary.applied_index)
        return "its revision is above the applied index";
    if (record->version == 0)
        return "its version is 0";
    return NULL;
}

static bool check_record(void *data, const uint8_t *key, size_t key_size,
                         const struct state_record *record) {
    struct verification *verification = data;
    struct state_summary *summary = &verification->summary;
    const char *wrong = wrong_with(verification, key_size, record);

    if (wrong) {
        snprintf(verification->reason, sizeof verification->reason,
                 "record %" PRIu64 " (in key order) is invalid: %s", summary->records + 1, wrong);
        return false;
    }
    summary->records++;
    summary->bytes += key_size + record->value_size;
    summary->hash = state_hash_add(summary->hash, key, key_size, record);
    if (verification->progress && summary->bytes - verification->told >= BYTES_BETWEEN) {
        verification->told = summary->bytes;
        verification->progress(verification->data, summary->bytes, 0);
    }
    return true;
}

static bool check_shared(void *data, struct bytes name, struct bytes content) {
    struct verification *verification = data;
    struct state_summary *summary = &verification->summary;

    if (name.size > SHARED_NAME_MAX || content.size > SHARED_DATA_MAX) {
        snprintf(verification->reason, sizeof verification->reason,
                 "shared record %" PRIu64 " (in name order) is too large",
                 summary->shared_records + 1);
        return false;
    }
    summary->shared_records++;
    summary->hash = state_hash_add_shared(summary->hash, name, content);
    return true;
}

static int check_records(struct verification *verification) {
    struct state *state = verification->state;
    struct state_summary *summary = &verification->summary;
    int r;

    *summary = (struct state_summary){
        .applied_index = state->header.applied_index,
        .applied_term = state->header.applied_term,
        .installed_index = state->header.installed_index,
        .configuration_index = state->header.configuration_index,
        .configuration = state->header.configuration_index
                             ? xmemdup(state->configuration.data, state->configuration.size)
                             : NULL,
        .configuration_size = state->header.configuration_index ? state->configuration.size : 0,
        .hash = state_hash_begin(state->header.applied_index),
    };
    r = state_walk(state, NULL, 0, check_record, verification);
    if (r != 0 || verification->reason[0])
        return r;
    return state_walk_shared(state, (struct bytes){0}, check_shared, verification);
}

/* Reads every block, and so every page, including those that hold only garbage. */
static int check_file(struct file_reader *reader, const struct file *file) {
    _cleanup_(file_cursor_deinit) struct file_cursor cursor = {reader, file, .reads_once = true};
    _cleanup_(saved_key_deinit) struct saved_key last = {0};
    uint64_t rows = 0;
    int r;

    for (r = file_cursor_seek(&cursor, &last.key, false); r == 0;
         r = file_cursor_step(&cursor, false)) {
        struct row_key key = file_cursor_key(&cursor);

        if (rows++ > 0 && row_key_compare(&last.key, &key) >= 0)
            return pages_damaged(reader->pages, file, "its keys are out of order");
        r = key.space <= SPACE_SHARED ? file_may_have(reader, file, row_key_hash(&key)) : 0;
        if (r != 0)
            return r < 0 ? r : pages_damaged(reader->pages, file, "its filter lacks a key");
        saved_key_set(&last, &key);
    }
    if (r >= 0)
        r = file_may_have(reader, file, UINT32_MAX); /* the last page */
    if (r < 0)
        return r;
    if (rows != file->rows || row_key_compare(&last.key, &file->last.key) > 0)
        return pages_damaged(reader->pages, file, "its rows differ from the manifest");
    return 0;
}

/* Berkeley DB ignores parts of a page's header, but a running node's scan does not. */
static int check_pages(struct state *state, const struct file *file) {
    _cleanup_free_ char *path = file_path(file, state->path);
    uint64_t offset = 0;

    while (offset < file->size) {
        ssize_t r = raw_pages_check(path, file, &offset, BYTES_BETWEEN);

        if (r == -EBADMSG)
            return pages_damaged(state->reader.pages, file, "a page has a wrong header");
        if (r < 0)
            return pages_read_failed(state->reader.pages, file, (int)-r);
    }
    return 0;
}

static int check_files(struct verification *verification) {
    _cleanup_(file_list_deinit) struct file_list files = layout_files(verification->state->layout);
    struct state *state = verification->state;
    struct state_summary *summary = &verification->summary;
    int r = 0;

    for (size_t i = 0; r == 0 && i < files.count; i++) {
        const struct file *file = files.items[i].file;

        r = pages_check_size(state->reader.pages, file) ?: check_file(&state->reader, file) ?: check_pages(state, file);
        /* check_records() has read all values, so this damage is in a part that is not needed. */
        if (file->damaged && file->kind != FILE_KEYS) {
            state_last_message(state, summary->spare_damage, sizeof summary->spare_damage);
            r = 0;
        }
        if (verification->progress)
            verification->progress(verification->data, 100 * (i + 1) / files.count, 100);
    }
    return r;
}

/* Totals that are counted from the rows, for comparison with those in the manifest. */
struct recount {
    struct lsm_header header;
    uint64_t value_weight;
};

/* Counts the rows of one history file, or of all runs if `history` is NULL. */
static int count_rows(struct state *state, struct file_entry *history, struct recount *recount) {
    _cleanup_(lsm_cursor_deinit) struct lsm_cursor cursor = {
        &state->reader, .high.space = SPACE_CHANGES, .reads_once = true};
    const struct row *row = &cursor.row;
    int r;

    if (history)
        lsm_cursor_add_file(&cursor, history);
    for (size_t i = state->layout->run_count; !history && i-- > 0;)
        lsm_cursor_add_run(&cursor, &state->layout->runs[i]);
    for (r = lsm_cursor_seek(&cursor, &cursor.low); r == 0; r = lsm_cursor_next(&cursor)) {
        if (row->value_id)
            recount->value_weight += value_weight(row);
        if (history && row->key.number > state->header.floor)
            recount->header.history_bytes +=
                version_bytes(row->key.bytes.size, row->record.value_size);
        if (!history && !row->deleted)
            lsm_header_count(&recount->header, row, 1);
    }
    return r < 0 ? r : 0;
}

static bool is_counted(const struct file_list *values) {
    for (size_t i = 0; i < values->count; i++)
        if (values->items[i].uncounted)
            return false;
    return true;
}

static const char *wrong_with_manifest(const struct layout *layout, const struct recount *recount) {
    struct file_totals values = layout_totals(layout, FILE_VALUES);
    const struct lsm_header *header = &layout->header;

    if (header->installed_index > header->applied_index ||
        header->configuration_index > header->applied_index)
        return "it refers to an entry that was not applied";
    if (header->keys != recount->header.keys || header->live_bytes != recount->header.live_bytes ||
        header->live_weight != recount->header.live_weight)
        return "its totals differ from the keys";
    if (header->history_bytes != recount->header.history_bytes)
        return "its totals differ from the history";
    if (values.weight - values.dead < recount->value_weight ||
        (values.weight - values.dead > recount->value_weight && is_counted(&layout->values)))
        return "its totals differ from the values in use";
    return NULL;
}

static int check_all(struct verification *verification, struct failure *failure) {
    struct state *state = verification->state;
    struct recount recount = {0};
    int r = check_records(verification);
    const char *wrong;

    if (verification->reason[0])
        return failure_set(failure, ERROR_INTERNAL, "%s is damaged: %s. " DAMAGE_ADVICE,
                           state->path, verification->reason);
    if (r == 0)
        r = check_files(verification);
    if (r == 0 && verification->summary.spare_damage[0])
        return 0;
    if (r == 0)
        r = count_rows(state, NULL, &recount);
    for (size_t i = 0; r == 0 && i < state->layout->history.count; i++)
        r = count_rows(state, &state->layout->history.items[i], &recount);
    if (r != 0 && state->error.message[0])
        return failure_set(failure, ERROR_INTERNAL, "%s. " DAMAGE_ADVICE, state->error.message);
    wrong = r != 0 ? "it lacks a file of values" : wrong_with_manifest(state->layout, &recount);
    if (wrong)
        return failure_set(failure, ERROR_INTERNAL,
                           "%s/" MANIFEST_NAME " is damaged: %s. " DAMAGE_ADVICE, state->path,
                           wrong);
    return 0;
}

int state_verify(const char *directory, state_progress progress, void *data,
                 struct state_summary *ret, struct failure *failure) {
    struct verification verification = {.progress = progress, .data = data};
    struct state_options options = {.directory = directory, .cache_size = CACHE_SIZE};
    _cleanup_free_ char *name = NULL;
    int r;

    r = state_read_current(directory, &name, failure);
    if (r == -ENOENT)
        return failure_set(failure, ERROR_NOT_FOUND, "There is no state in %s.", directory);
    if (r != 0)
        return r;
    r = state_open(&verification.state, &options, failure);
    if (r != 0)
        return r;
    r = check_all(&verification, failure);
    if (r == 0)
        *ret = verification.summary;
    else
        state_summary_deinit(&verification.summary);
    state_close(verification.state);
    return r;
}

void state_summary_deinit(struct state_summary *summary) {
    free(TAKE(summary->configuration));
}
