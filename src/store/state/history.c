/* Manages the retention of the history, and the pieces that hold its changes. */
#include "store/state/state_internal.h"

#include <sys/param.h>

#include "store/lsm/cursor.h"

uint64_t state_floor(const struct state *state) {
    return state->header.floor;
}

uint64_t state_complete_from(const struct state *state) {
    return state->header.complete_from;
}

uint64_t state_version_bytes(size_t key_size, size_t value_size) {
    return version_bytes(key_size, value_size);
}

uint64_t state_history_bytes(const struct state *state) {
    return state->header.history_bytes;
}

static int bytes_after(struct state *state, uint64_t floor, uint64_t *ret) {
    uint64_t bytes = 0;
    int r = state_check_open(state);

    if (r == 0)
        r = lookup_history_bytes(&state->reader, state->layout, floor, &bytes);
    if (r != 0)
        return r;
    for (size_t i = 0; i < STATE_TABLES && state->tables[i]; i++)
        bytes += table_history_bytes(state->tables[i], floor);
    *ret = bytes;
    return 0;
}

int state_set_floor(struct state *state, uint64_t revision) {
    int r;

    if (revision <= state->header.floor)
        return 0;
    r = bytes_after(state, revision, &state->header.history_bytes);
    if (r != 0)
        return r;
    state->header.floor = revision;
    state->has_commits |= !state->in_transaction;
    return 0;
}

int state_floor_for_bytes(struct state *state, uint64_t bytes, uint64_t *ret_floor) {
    uint64_t low = state->header.floor, high = state->header.applied_index;

    while (low < high && state->header.history_bytes > bytes) {
        uint64_t middle = low + (high - low) / 2, left;
        int r = bytes_after(state, middle, &left);

        if (r != 0)
            return r;
        if (left > bytes)
            low = middle + 1;
        else
            high = middle;
    }
    *ret_floor = low;
    return 0;
}

void state_pin(struct state *state, uint64_t revision) {
    uint64_t readable = state_lower_to_pin(state, state->header.floor);

    state->pinned = revision != 0 ? MAX(revision, readable) : 0;
    if (state_lower_to_pin(state, state->header.floor) > readable)
        state->maintenance.wants_merge = true;
}

/* Returns the lowest last_end among the history files that end at or after `revision`. A walk from
 * `revision` up to the result needs only the few files that overlap that window. */
static uint64_t window_end(const struct file_list *history, uint64_t revision) {
    uint64_t end = UINT64_MAX;

    for (size_t i = 0; i < history->count; i++)
        if (history->items[i].file->last_end >= revision)
            end = MIN(end, history->items[i].file->last_end);
    return end;
}

/* Visits the pieces from `from` up to the revision `end`. Returns ERROR_NOT_FOUND if all of them
 * were visited. */
static int walk_window(struct state *state, struct change_place from, uint64_t end,
                       state_visit_changes visit, void *data) {
    const struct file_list *history = &state->layout->history;
    uint64_t low, high;
    _cleanup_(lsm_cursor_deinit) struct lsm_cursor cursor = {
        .reader = &state->reader,
        .low = row_key_of_changes(from.revision, from.number, &low),
        .high = row_key_of_changes(end, UINT32_MAX, &high),
        .reads_once = state->reads_once,
    };
    int r;

    cursor.high.number++;
    for (size_t i = 0; i < STATE_TABLES && state->tables[i]; i++)
        lsm_cursor_add_table(&cursor, state->tables[i], state_visible_in(state, i), false);
    for (size_t i = history->count; i-- > 0;)
        if (history->items[i].file->last_end >= from.revision &&
            history->items[i].file->first_end <= end)
            lsm_cursor_add_file(&cursor, &history->items[i]);
    for (r = lsm_cursor_seek(&cursor, &cursor.low); r == 0; r = lsm_cursor_next(&cursor)) {
        struct change_place last = {row_end(&cursor.row.key), (uint32_t)cursor.row.key.number};

        if (!visit(data, last, cursor.row.record.value, cursor.row.record.value_size))
            break;
    }
    return r;
}

int state_walk_changes(struct state *state, struct change_place from, state_visit_changes visit,
                       void *data) {
    int r = state_check_open(state);

    if (r != 0)
        return r;
    if (from.revision <= state_lower_to_pin(state, state->header.floor))
        return ERROR_COMPACTED;
    for (;;) {
        uint64_t end = window_end(&state->layout->history, from.revision);

        r = walk_window(state, from, end, visit, data);
        if (r != ERROR_NOT_FOUND || end == UINT64_MAX)
            return r < 0 ? r : 0;
        from = (struct change_place){.revision = end + 1};
    }
}
