/*
 * From the tables to the trees. A merge freezes the active table, and writes its rows in their
 * order, so that a page is visited once for all its keys. It is one transaction of Berkeley DB, so
 * a crash leaves the trees as of one applied index. Each step is a nested one: when the disk is
 * full only that is undone, of which the pages are still in the cache.
 */
#include "store/state/state_internal.h"

#include <errno.h>

#include "base/check.h"
#include "base/defect.h"
#include "base/without_const.h"

enum {
    STEP_BYTES = 256 * 1024, /* of the state's own log, which has the old values too */
    /* To skip so many deleted rows takes about as long as to merge one; and a merge, however small,
       as to merge so many. */
    SKIPS_PER_ROW = 4,
    ROWS_PER_MERGE = 64,
};

static void rewind_merge(struct state *state) {
    state->merge.at = (struct merge_place){
        .row = table_first_from(state->tables[STATE_FROZEN], (struct table_key){0}),
        .history_to_remove = state_history_share(state),
    };
}

static void freeze(struct state *state) {
    state->tables[STATE_FROZEN] = state->tables[STATE_ACTIVE];
    state->tables[STATE_ACTIVE] = table_new();
    state->frozen = state->active;
    state->active = (struct table_notes){0};
    rewind_merge(state);
}

static int write_row(struct state *state, DB_TXN *step, const struct table_row *row) {
    DBT key = {.data = without_const(table_row_key(row).data), .size = row->key_size};
    DBT value = {.data = row->value, .size = row->value_size};
    DB *tree = state_tree_of(state, row->tree);
    int r = row->change == TABLE_PUT ? tree->put(tree, step, &key, &value, 0)
                                     : tree->del(tree, step, &key, 0);

    return r == DB_NOTFOUND ? 0 : state_page_error(r);
}

static int write_rows(struct state *state, DB_TXN *step, size_t rows, struct merge_place *at) {
    uint64_t end = state_logged_now(state) + STEP_BYTES;

    for (; at->row && rows > 0 && state_logged_now(state) < end; rows--) {
        int r = write_row(state, step, at->row);

        if (r != 0)
            return r;
        at->row = table_next(at->row);
        at->rows_done++;
    }
    return at->row ? 0 : state_remove_history(state, step, rows, &at->history_to_remove);
}

static int take_step(struct state *state, size_t rows) {
    DB_ENV *environment = state->environment;
    struct merge_place at = state->merge.at;
    DB_TXN *step;
    int r = 0;

    if (!state->merge.transaction)
        r = environment->txn_begin(environment, NULL, &state->merge.transaction, 0);
    if (r == 0)
        r = environment->txn_begin(
            environment, DEFECT(MERGE_NOT_ATOMIC) ? NULL : state->merge.transaction, &step, 0);
    if (r != 0)
        return state_error(r);
    r = write_rows(state, step, rows, &at);
    if (r != 0) {
        /* When it can't be undone the environment panics, and every later call says so. */
        (void)step->abort(step);
        return r;
    }
    r = state_page_error(step->commit(step, 0));
    if (r == 0)
        state->merge.at = at;
    return r;
}

static int finish(struct state *state) {
    /* The handle is gone in either case: a commit that fails has undone the transaction. */
    DB_TXN *transaction = TAKE(state->merge.transaction);
    int r = state_page_error(transaction->commit(transaction, 0));

    if (r != 0) {
        rewind_merge(state);
        return r;
    }
    state->tables[STATE_FROZEN] = table_free(state->tables[STATE_FROZEN]);
    atomic_store(&state->merged_index, state->frozen.index);
    return 0;
}

static bool has_backlog(const struct state *state) {
    return state->tables[STATE_FROZEN] || state->active.has_commits;
}

int state_merge_step(struct state *state, size_t rows) {
    int r;

    check(!state->in_transaction && rows > 0);
    if (!state_is_open(state))
        return -EIO;
    if (!has_backlog(state))
        return 0;
    if (!state->tables[STATE_FROZEN])
        freeze(state);
    r = take_step(state, rows);
    if (r == 0 && !state->merge.at.row && state->merge.at.history_to_remove == 0)
        r = finish(state);
    state_measure_room(state);
    return r;
}

int state_merge_all(struct state *state) {
    int r = 0;

    while (r == 0 && has_backlog(state))
        r = state_merge_step(state, SIZE_MAX);
    return r;
}

void state_drop_backlog(struct state *state) {
    DB_TXN *transaction = TAKE(state->merge.transaction);

    if (transaction)
        (void)transaction->abort(transaction);
    for (size_t i = 0; i < STATE_TABLES; i++)
        state->tables[i] = table_free(state->tables[i]);
    state->tables[STATE_ACTIVE] = table_new();
    state->active = (struct table_notes){0};
    state_measure_tables(state);
}

uint64_t state_weight(const struct state *state) {
    return table_bytes(state->tables[STATE_ACTIVE]) + state->active.replaced;
}

struct state_backlog state_get_backlog(const struct state *state) {
    const struct table *frozen = state->tables[STATE_FROZEN];
    size_t rows = table_rows(state->tables[STATE_ACTIVE]);

    return (struct state_backlog){
        .merged_index = state->merged_index,
        .weight = state->active.has_commits ? state_weight(state) : 0,
        .slows_walks = state->active.skipped > SKIPS_PER_ROW * (rows + ROWS_PER_MERGE),
        .rows = frozen ? table_rows(frozen) : 0,
        .rows_done = frozen ? state->merge.at.rows_done : 0,
    };
}
