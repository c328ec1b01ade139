/* Reads keys, versions and shared records in order. */
#include "store/state/state_internal.h"

#include <sys/param.h>

#include "store/lsm/cursor.h"
#include "store/lsm/value_batch.h"

enum {
    VERSIONS_PER_SEEK = 8, /* stepping over this many rows costs about one seek in one source */
};

struct scanner {
    struct state *state;
    const struct state_scan *scan;
    struct lsm_cursor cursor;
    bool with_old;
    struct saved_key low, high; /* copies, because callbacks may overwrite the originals */
    struct saved_key key;
    struct file_cursor value;
    struct value_batch requested;
    uint64_t read_before, visited_bytes;
    uint64_t visited_rows, skipped_in_tables, skipped_in_files;

    struct deleted_ranges *deleted; /* NULL: the scan neither uses nor adds deleted ranges */
    uint64_t generation;            /* the generation of `deleted` when the scan started */
    struct saved_key skip_to;
    bool in_stretch;
    struct deleted_range stretch; /* the tombstones since the last key that exists */
};

static void scanner_init(struct scanner *scanner, struct state *state, uint8_t space,
                         const struct state_scan *scan) {
    struct file_reader *reader = &state->reader;

    *scanner = (struct scanner){
        .state = state,
        .scan = scan,
        .cursor = {reader, .backwards = scan->backwards, .reads_once = state->reads_once},
        .value = {reader, .reads_once = state->reads_once},
    };
    saved_key_set(&scanner->low, &(struct row_key){space, scan->from, 0});
    saved_key_set(&scanner->high,
                  &(struct row_key){space + (scan->before.size == 0), scan->before, 0});
    if (scan->budget)
        scan->budget->exhausted = false;
}

static void add_current(struct scanner *scanner, bool with_old) {
    const struct state *state = scanner->state;

    scanner->with_old = with_old;
    for (size_t i = 0; i < STATE_TABLES && state->tables[i]; i++)
        lsm_cursor_add_table(&scanner->cursor, state->tables[i], state_visible_in(state, i),
                             with_old);
    for (size_t i = state->layout->run_count; !scanner->scan->old_only && i-- > 0;)
        lsm_cursor_add_run(&scanner->cursor, &state->layout->runs[i]);
}

/* Adds the files that may have a version that is visible between two revisions. */
static void add_history(struct scanner *scanner, uint64_t first, uint64_t last) {
    const struct file_list *history = &scanner->state->layout->history;

    for (size_t i = history->count; i-- > 0;)
        if (history->items[i].file->last_end > first &&
            history->items[i].file->first_modify <= last)
            lsm_cursor_add_file(&scanner->cursor, &history->items[i]);
}

/* The first seek does not count against the budget. With many files, it could use up every budget
 * by itself. */
static int scanner_start(struct scanner *scanner) {
    struct lsm_cursor *cursor = &scanner->cursor;
    int r;

    cursor->low = scanner->low.key;
    cursor->high = scanner->high.key;
    r = lsm_cursor_seek(cursor, cursor->backwards ? &cursor->high : &cursor->low);
    scanner->read_before = cursor->reader->bytes_read;
    return r;
}

static uint64_t time_of(const struct state *state) {
    return state->commits + state->in_transaction;
}

/* The stretch is recorded only if no key was created during the scan: the cursor may have missed a
 * key that a callback created ahead of it. */
static void end_stretch(struct scanner *scanner) {
    if (!scanner->in_stretch)
        return;
    scanner->stretch.since = time_of(scanner->state);
    if (scanner->deleted->generation == scanner->generation)
        deleted_ranges_add(scanner->deleted, &scanner->stretch);
    scanner->in_stretch = false;
    scanner->stretch.tombstones = 0;
}

static void extend_stretch(struct scanner *scanner, const struct row_key *key) {
    if (!scanner->in_stretch || scanner->cursor.backwards)
        saved_key_set(&scanner->stretch.low, &(struct row_key){key->space, key->bytes, 0});
    if (!scanner->in_stretch || !scanner->cursor.backwards)
        saved_key_set_after(&scanner->stretch.high, key);
    scanner->in_stretch = true;
}

static int pass_tombstone(struct scanner *scanner) {
    struct lsm_cursor *cursor = &scanner->cursor;
    const struct state *state = scanner->state;
    uint64_t time = time_of(state);
    bool known = scanner->deleted && deleted_ranges_find(scanner->deleted, &cursor->row.key, time,
                                                         cursor->backwards, &scanner->skip_to);

    /* Keys may have been created since a view was opened, so only the owner adds ranges. */
    if (scanner->deleted && state == state->owner) {
        extend_stretch(scanner, &cursor->row.key);
        scanner->stretch.tombstones += !known;
    }
    /* Seek past a known deleted range. Do not do that in a table if old versions are wanted,
     * because a table keeps them between its tombstones. */
    if (known && !(scanner->with_old && cursor->from_table))
        return lsm_cursor_skip_current(cursor, &scanner->skip_to.key);
    if (cursor->from_table)
        scanner->skipped_in_tables++;
    else
        scanner->skipped_in_files++;
    return lsm_cursor_next(cursor);
}

static int scanner_next(struct scanner *scanner) {
    if (scanner->cursor.row.deleted)
        return pass_tombstone(scanner);
    if (scanner->in_stretch && scanner->cursor.row.key.number == ROW_CURRENT)
        end_stretch(scanner);
    return lsm_cursor_next(&scanner->cursor);
}

static uint64_t work_done(const struct scanner *scanner) {
    uint64_t read = scanner->cursor.reader->bytes_read - scanner->read_before;

    return scanner->cursor.examined + MAX(read, scanner->visited_bytes) / BYTES_PER_WORK;
}

/* Returns whether the budget is used up. If so, records the cursor's row as the place to resume
 * at. */
static bool pauses(const struct scanner *scanner) {
    struct state_budget *budget = scanner->scan->budget;
    const struct row_key *key = &scanner->cursor.row.key;

    if (!budget || work_done(scanner) < budget->work)
        return false;
    budget->exhausted = true;
    buffer_set(&budget->resume, key->bytes);
    budget->resume_end = key->number;
    return true;
}

static int scanner_end(struct scanner *scanner, int result) {
    struct state_budget *budget = scanner->scan->budget;

    if (result >= 0)
        result = value_batch_read(&scanner->requested, scanner->cursor.reader,
                                  scanner->state->layout, scanner->scan->backwards);
    if (budget)
        budget->work -= MIN(budget->work, work_done(scanner));
    end_stretch(scanner);
    /* Discount one tombstone for each visited row. Tombstones that at most double the work of a
     * scan are not worth a merge. */
    scanner->skipped_in_files -= MIN(scanner->skipped_in_files, scanner->visited_rows);
    if (!scanner->state->reads_once)
        state_count_skipped(scanner->state, scanner->skipped_in_tables, scanner->skipped_in_files);
    deleted_range_deinit(&scanner->stretch);
    lsm_cursor_deinit(&scanner->cursor);
    file_cursor_deinit(&scanner->value);
    value_batch_deinit(&scanner->requested);
    saved_key_deinit(&scanner->low);
    saved_key_deinit(&scanner->high);
    saved_key_deinit(&scanner->key);
    saved_key_deinit(&scanner->skip_to);
    return result < 0 ? result : 0;
}

static int complete_row(struct scanner *scanner, struct row *row) {
    scanner->visited_rows++;
    if (!scanner->scan->headers_only)
        scanner->visited_bytes += row->record.value_size;
    return state_complete_row(scanner->state, &scanner->value, scanner->scan->headers_only, row);
}

/* ---- one revision; these return ERROR_NOT_FOUND to end the scan ---- */

static int visit_row(struct scanner *scanner, struct row *row, state_visit visit, void *data) {
    uint8_t **value_to = scanner->scan->value_to;
    bool is_on_request = value_to && state_value_is_in_file(scanner->state, row), goes_on;
    int r = is_on_request ? 0 : complete_row(scanner, row);

    if (r != 0)
        return r;
    goes_on = visit(data, row->key.bytes.data, row->key.bytes.size, &row->record);
    scanner->visited_rows += is_on_request;
    if (is_on_request && *value_to) {
        value_batch_add(&scanner->requested, row, TAKE(*value_to));
        scanner->visited_bytes += row->record.value_size;
    }
    return goes_on ? 0 : ERROR_NOT_FOUND;
}

static int pass_current_key(struct scanner *scanner, state_visit visit, void *data) {
    struct row row = scanner->cursor.row;
    int r;

    scanner->state->visited = scanner->state->in_transaction ? &scanner->cursor.row : NULL;
    r = row.deleted ? 0 : visit_row(scanner, &row, visit, data);
    scanner->state->visited = NULL;
    return r != 0 ? r : scanner_next(scanner);
}

static int look_up_and_visit(struct scanner *scanner, state_visit visit, void *data) {
    const struct row_key key = {SPACE_KEYS, scanner->key.key.bytes, ROW_CURRENT};
    _cleanup_(found_row_deinit) struct found_row found = {0};
    int r = state_find(scanner->state, &key, scanner->scan->revision, &found);

    if (r != 0)
        return r < 0 ? r : 0;
    return visit_row(scanner, &found.row, visit, data);
}

/* Steps through the versions of one key. If there are many, seeks past them instead. */
static int pass_old_key(struct scanner *scanner, state_visit visit, void *data) {
    uint64_t revision = scanner->scan->revision;
    struct row *row = &scanner->cursor.row;
    bool visited = false;
    int r = 0;

    saved_key_set(&scanner->key, &(struct row_key){SPACE_KEYS, row->key.bytes, 0});
    for (size_t i = 0; i < VERSIONS_PER_SEEK * scanner->cursor.source_count; i++) {
        if (!row->deleted && row->record.modify_revision <= revision &&
            revision < row->key.number) {
            visited = true;
            r = visit_row(scanner, row, visit, data);
        }
        if (r == 0)
            r = scanner_next(scanner);
        if (r != 0 || bytes_compare(row->key.bytes, scanner->key.key.bytes) != 0)
            return r;
    }
    end_stretch(scanner); /* the seek may pass a current row */
    r = visited ? 0 : look_up_and_visit(scanner, visit, data);
    if (!scanner->cursor.backwards)
        saved_key_set_after(&scanner->key, &row->key);
    return r != 0 ? r : lsm_cursor_seek(&scanner->cursor, &scanner->key.key);
}

static bool is_old(const struct state *state, uint64_t revision) {
    return revision != 0 && revision != STATE_CURRENT &&
           (state->in_transaction || revision < state->header.applied_index);
}

int state_scan_space(struct state *state, enum row_space space, const struct state_scan *scan,
                     state_visit visit, void *data) {
    int r = state_check_revision(state, scan->revision);
    bool old = is_old(state, scan->revision);
    struct scanner scanner;

    if (r == 0 && state->in_transaction)
        r = file_reader_spend(&state->reader, WORK_UNBOUNDED);
    if (r != 0)
        return r;
    scanner_init(&scanner, state, space, scan);
    if (!scan->old_only) {
        scanner.deleted = &state->owner->deleted;
        scanner.generation = state->deleted.generation;
    }
    add_current(&scanner, old);
    if (old)
        add_history(&scanner, scan->revision, scan->revision);
    r = scanner_start(&scanner);
    while (r == 0) {
        r = (old ? pass_old_key : pass_current_key)(&scanner, visit, data);
        if (r == 0 && pauses(&scanner)) {
            if (scan->backwards)
                buffer_append(&scan->budget->resume, "", 1);
            break;
        }
    }
    return scanner_end(&scanner, r);
}

int state_scan(struct state *state, const struct state_scan *scan, state_visit visit, void *data) {
    return state_scan_space(state, SPACE_KEYS, scan, visit, data);
}

/* ---- all revisions ---- */

static void start_within_key(struct scanner *scanner, const struct state_scan *scan) {
    if (!scan->backwards)
        scanner->low.key.number = scan->start_end;
    else if (scan->start_end == STATE_CURRENT)
        saved_key_set_after(&scanner->high, &(struct row_key){SPACE_KEYS, scan->before, 0});
    else
        scanner->high.key.number = scan->start_end + 1;
}

int state_scan_versions(struct state *state, const struct state_scan *scan,
                        state_visit_version visit, void *data) {
    struct scanner scanner;
    uint64_t floor =
        scan->with_pinned ? state_lower_to_pin(state, state->header.floor) : state->header.floor;
    struct row *row = &scanner.cursor.row;
    int r = state_check_open(state);

    if (r != 0)
        return r;
    scanner_init(&scanner, state, SPACE_KEYS, scan);
    if (scan->start_end != 0)
        start_within_key(&scanner, scan);
    add_current(&scanner, true);
    add_history(&scanner, floor, STATE_CURRENT - 1);
    r = scanner_start(&scanner);
    while (r == 0) {
        if (!row->deleted && row->key.number > floor &&
            !(scan->old_only && row->key.number == ROW_CURRENT)) {
            r = complete_row(&scanner, row);
            if (r != 0 || !visit(data, row->key.bytes, &row->record, row->key.number))
                break;
        }
        r = scanner_next(&scanner);
        if (r == 0 && pauses(&scanner))
            break;
    }
    return scanner_end(&scanner, r);
}
