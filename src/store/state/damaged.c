#include "store/state/damaged.h"

#include <endian.h>
#include <sys/param.h>

#include "backup/format/shared_name.h"
#include "store/fs/files.h"
#include "store/lsm/cursor.h"
#include "store/lsm/file/rescue.h"
#include "store/lsm/manifest.h"
#include "store/state/current.h"
#include "store/state/state_internal.h"

struct damaged_state {
    struct state *state;
    struct raw_pages raw;
    struct layout *readable; /* its runs skip the gaps */
    bool has_key_gaps, has_value_gaps;
    /* Gaps that may hide rows of older runs hold only changes after this revision. */
    uint64_t hidden_after;
};

/* ---- finding the manifest ---- */

struct search {
    const char *directory;
    char *path;
    struct layout *layout;
};

static int try_directory(void *data, const char *name) {
    struct search *search = data;
    _cleanup_free_ char *path = xasprintf("%s/%s", search->directory, name);
    struct layout *layout;

    if (manifest_read(path, &layout) < 0)
        return 0;
    if (search->layout && search->layout->header.applied_index >= layout->header.applied_index) {
        layout_unref(layout);
        return 0;
    }
    layout_unref(search->layout);
    free(search->path);
    search->layout = layout;
    search->path = TAKE(path);
    return 0;
}

static int find_manifest(struct search *search, struct failure *failure) {
    _cleanup_free_ char *name = NULL;
    int r = state_read_current(search->directory, &name, failure)
                ?: state_check_release(search->directory, name, failure);

    if (r == ERROR_UNSUPPORTED || r == ERROR_INVALID_ARGUMENT)
        return r;
    if (r == 0)
        (void)try_directory(search, name);
    if (!search->layout)
        (void)store_each_entry(search->directory, try_directory, search);
    if (!search->layout)
        return failure_set(failure, ERROR_INTERNAL, "%s has no readable manifest.",
                           search->directory);
    return 0;
}

/* ---- finding the gaps ---- */

struct survey {
    struct damaged_state *damaged;
    struct gaps *gaps;
    const struct row_key *start; /* of the run */
    char *path;                  /* of the file */
    bool found, found_shared;    /* in this run */
};

static void note_key_gap(void *data, const struct row_key *from, bool at_start,
                         const struct row_key *to) {
    const struct bytes none = {0};
    struct survey *survey = data;

    if (row_key_compare(to, survey->start) < 0)
        return;
    if (row_key_compare(from, survey->start) < 0) {
        from = survey->start;
        at_start = true;
    }
    survey->found = survey->damaged->has_key_gaps = true;
    survey->found_shared |= to->space == SPACE_SHARED;
    for (int space = from->space; space <= MIN(to->space, SPACE_SHARED); space++)
        gaps_add(survey->gaps, survey->path, space == SPACE_SHARED,
                 space == from->space ? from->bytes : none, at_start,
                 space == to->space ? to->bytes : none, true);
}

static void note_value_gap(void *data, const struct row_key *from, bool, const struct row_key *) {
    struct damaged_state *damaged = data;

    damaged->has_value_gaps |= from->space == SPACE_VALUES;
}

static void survey_run(struct survey *survey, const struct sorted_run *run,
                       struct file_list *readable) {
    struct damaged_state *damaged = survey->damaged;

    file_list_deinit(readable);
    survey->start = &run->start.key;
    for (size_t i = 0; i < run->files.count; i++) {
        struct file *file = run->files.items[i].file;
        _cleanup_free_ char *path = file_path(file, damaged->state->path);

        survey->path = path;
        file = file_rescue(&damaged->raw, damaged->state->path, file, note_key_gap, survey);
        if (file)
            file_list_append(readable, file);
        file_unref(file);
    }
}

/* Returns the revision at which the row was written, or 0 if the row does not record that. */
static uint64_t revision_of(const struct row *row) {
    uint64_t revision;

    if (row->key.space == SPACE_KEYS || row->key.bytes.data[0] != SHARED_ACCESS ||
        row->record.value_size != sizeof revision)
        return row->record.modify_revision;
    memcpy(&revision, row->record.value, sizeof revision);
    return le64toh(revision);
}

/*
 * Returns the newest revision in the runs before the index `end`. Later runs hold only changes
 * after that revision. Returns 0 if a range delete was in progress, because such a delete continues
 * to end versions at its own, earlier revision.
 */
static uint64_t newest_revision(struct damaged_state *damaged, size_t end) {
    _cleanup_(lsm_cursor_deinit) struct lsm_cursor cursor = {
        &damaged->state->reader, .high.space = SPACE_CHANGES, .reads_once = true};
    const struct row *row = &cursor.row;
    uint64_t newest = 0;

    for (size_t i = end; i-- > 0;)
        /* Skip the output of an unfinished merge, which has rows of later runs. */
        if (damaged->readable->runs[i].inputs == 0)
            lsm_cursor_add_run(&cursor, &damaged->readable->runs[i]);
    for (int r = lsm_cursor_seek(&cursor, &cursor.low); r == 0; r = lsm_cursor_next(&cursor)) {
        if (row->key.space == SPACE_SHARED && row->key.bytes.data[0] == SHARED_DELETE)
            return 0;
        newest = MAX(newest, revision_of(row));
    }
    return newest;
}

static void find_gaps(struct damaged_state *damaged, struct gaps *gaps) {
    const struct layout *layout = damaged->state->layout;
    bool hides = false, may_lack_deletes = false;

    for (size_t i = 0; i < layout->run_count; i++) {
        struct survey survey = {.damaged = damaged, .gaps = gaps};

        survey_run(&survey, &layout->runs[i], &damaged->readable->runs[i].files);
        if (survey.found && i > 0 && !hides && !may_lack_deletes)
            damaged->hidden_after = newest_revision(damaged, i);
        hides |= survey.found && i > 0;
        may_lack_deletes |= survey.found_shared;
    }
    for (size_t i = 0; i < layout->values.count; i++)
        file_unref(file_rescue(&damaged->raw, damaged->state->path, layout->values.items[i].file,
                               note_value_gap, damaged));
}

/* ---- opening ---- */

static struct damaged_state *open_layout(const char *path, struct layout *layout) {
    struct damaged_state *damaged = xcalloc(1, sizeof *damaged);

    damaged->readable = layout_copy(layout);
    damaged->state = state_open_unchecked(path, layout);
    pages_use_raw(damaged->state->reader.pages, &damaged->raw);
    return damaged;
}

int damaged_state_open(struct damaged_state **ret, const char *directory, struct gaps *gaps,
                       struct failure *failure) {
    struct search search = {.directory = directory};
    int r = find_manifest(&search, failure);

    if (r != 0)
        return r;
    *ret = open_layout(search.path, search.layout);
    free(search.path);
    find_gaps(*ret, gaps);
    return 0;
}

struct damaged_state *damaged_state_new(void) {
    return open_layout("", layout_new());
}

struct damaged_state *damaged_state_close(struct damaged_state *damaged) {
    if (!damaged)
        return NULL;
    state_abandon(damaged->state);
    layout_unref(damaged->readable);
    raw_pages_deinit(&damaged->raw);
    free(damaged);
    return NULL;
}

struct state *damaged_state_get(const struct damaged_state *damaged) {
    return damaged->state;
}

bool damaged_state_is_whole(const struct damaged_state *damaged) {
    return !damaged->has_key_gaps && !damaged->has_value_gaps;
}

uint64_t damaged_state_hidden_after(const struct damaged_state *damaged) {
    return damaged->hidden_after;
}

uint64_t damaged_state_total(const struct damaged_state *damaged, bool shared) {
    return shared ? damaged->state->header.shared_names : damaged->state->header.keys;
}

/* ---- walking ---- */

/* Whether the row is certain to be current. That is so if a lookup reaches it without meeting a
 * gap. If the lookup meets a gap, two things must hold: the history covers the revisions that the
 * gaps may hide, and the history does not have the row as an old version. */
static bool is_current(struct damaged_state *damaged, const struct row *row) {
    _cleanup_(found_row_deinit) struct found_row found = {0};
    struct file_reader *reader = &damaged->state->reader;
    const struct layout *layout = damaged->state->layout;
    uint64_t revision = row->record.modify_revision;

    if (!damaged->has_key_gaps ||
        lookup_current(reader, layout, &row->key, row_key_hash(&row->key), &found) == 0)
        return true;
    return row->key.space == SPACE_KEYS &&
           MAX(layout->header.floor, layout->header.complete_from) <=
               MAX(revision, damaged->hidden_after) &&
           lookup_old(reader, layout, row->key.bytes, revision, &found) == ERROR_NOT_FOUND;
}

int damaged_state_walk(struct damaged_state *damaged, bool shared, damaged_visit visit,
                       void *data) {
    struct state *state = damaged->state;
    const uint8_t space = shared ? SPACE_SHARED : SPACE_KEYS;
    _cleanup_(lsm_cursor_deinit) struct lsm_cursor cursor = {
        &state->reader, .low.space = space, .high.space = space + 1, .reads_once = true};
    _cleanup_(file_cursor_deinit) struct file_cursor value = {&state->reader, .reads_once = true};
    int r;

    lsm_cursor_add_table(&cursor, state->tables[STATE_ACTIVE], TABLE_LATEST, false);
    for (size_t i = damaged->readable->run_count; i-- > 0;)
        lsm_cursor_add_run(&cursor, &damaged->readable->runs[i]);
    for (r = lsm_cursor_seek(&cursor, &cursor.low); r == 0; r = lsm_cursor_next(&cursor)) {
        struct row row = cursor.row;
        enum certainty certainty = RECORD_CURRENT;

        if (row.deleted)
            continue;
        if (!cursor.from_table && !is_current(damaged, &row))
            certainty = RECORD_DOUBTFUL;
        else if (row.value_id != 0 && state_complete_row(state, &value, false, &row) != 0)
            certainty = RECORD_WITHOUT_VALUE;
        r = visit(data, row.key.bytes, &row.record, certainty);
        if (r != 0)
            return r;
    }
    return r < 0 ? r : 0;
}
