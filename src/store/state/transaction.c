/* Changes the state, one transaction at a time. Nothing here writes to the disk. */
#include "store/state/state_internal.h"

#include "base/check.h"

static struct state_savepoint savepoint(const struct state *state) {
    return (struct state_savepoint){state->header, table_savepoint(state->tables[STATE_ACTIVE])};
}

static void undo(struct state *state, const struct state_savepoint *to) {
    struct table *table = state->tables[STATE_ACTIVE];

    /* Undoing a delete invalidates the deleted ranges. An attempt on the loop thread can keep the
     * ranges: only scans add ranges, and an attempt does not scan. */
    if (table_savepoint(table) != to->table && !state->reader.attempt.active)
        deleted_ranges_clear(&state->deleted);
    while (table_savepoint(table) > to->table)
        row_cache_remove(&state->rows, table_undo_last(table));
    state->header = to->header;
    state_forget(state);
}

int state_begin(struct state *state) {
    int r = state_check_open(state);

    check(state->owner == state && !state->in_transaction);
    if (r == 0 && !state->merges_later)
        r = state_maintain(state);
    if (r != 0)
        return r;
    state->before_transaction = savepoint(state);
    state->pending_configuration.size = 0;
    state->in_transaction = true;
    return 0;
}

void state_prefetch(struct state *state, const struct bytes *keys, size_t count) {
    uint32_t hashes[STATE_PREFETCH_MAX];

    check(count <= STATE_PREFETCH_MAX);
    for (size_t i = 0; i < count; i++)
        hashes[i] = row_key_hash(&(struct row_key){SPACE_KEYS, keys[i], ROW_CURRENT});
    for (unsigned depth = 0; depth < PREFETCH_DEPTHS; depth++) {
        for (size_t i = 0; i < count; i++)
            table_prefetch(state->tables[STATE_ACTIVE], hashes[i], depth);
        row_cache_prefetch(&state->rows, hashes, count, depth);
    }
}

/* Finds the key's node, and brings its current row into the table if it is not there yet. That row
 * is about to become an old version. Returns ERROR_NOT_FOUND if the node has no current row. */
static int find_node(struct state *state, const struct row_key *key, uint32_t hash,
                     struct table_node **ret, struct row *ret_row) {
    _cleanup_(found_row_deinit) struct found_row found = {0};
    int r = 0;

    *ret = table_node_for(state->tables[STATE_ACTIVE], key, hash);
    if (table_node_latest(*ret, ret_row))
        return ret_row->deleted ? ERROR_NOT_FOUND : 0;
    if (state->visited && row_key_compare(&state->visited->key, key) == 0)
        found.row = *state->visited;
    else
        r = state_find_below(state, key, hash, &found);
    if (r != 0)
        return r;
    table_inherit(state->tables[STATE_ACTIVE], *ret, &found.row);
    *ret_row = found.row; /* only its sizes stay valid */
    return 0;
}

/* Writes a row, or deletes it if `record` is NULL. */
static int write_row(struct state *state, enum row_space space, struct bytes key,
                     const struct state_record *record, uint64_t revision) {
    const struct row_key row_key = {space, key, ROW_CURRENT};
    uint32_t hash = row_key_hash(&row_key);
    struct table_node *node;
    struct row old = {0}, row;
    int r;

    check(state->in_transaction);
    r = find_node(state, &row_key, hash, &node, &old);
    if (r < 0 || (r == ERROR_NOT_FOUND && !record))
        return r;
    if (r == 0)
        lsm_header_count(&state->header, &old, -1);
    else
        deleted_ranges_exclude(&state->deleted, &row_key);
    if (table_add_version(state->tables[STATE_ACTIVE], node, record, revision) >
        state->header.floor)
        state->header.history_bytes += version_bytes(key.size, old.record.value_size);
    check(table_node_latest(node, &row));
    if (r == 0)
        row_cache_update(&state->rows, &row, hash);
    if (record)
        lsm_header_count(&state->header, &row, 1);
    return 0;
}

int state_put(struct state *state, const void *key, size_t key_size,
              const struct state_record *record) {
    return write_row(state, SPACE_KEYS, (struct bytes){key, key_size}, record,
                     record->modify_revision);
}

int state_delete(struct state *state, const void *key, size_t key_size, uint64_t revision) {
    return write_row(state, SPACE_KEYS, (struct bytes){key, key_size}, NULL, revision);
}

int state_put_shared(struct state *state, struct bytes name, struct bytes data) {
    struct state_record record = {.value = data.data, .value_size = data.size};

    check(name.size > 0 && name.size <= SHARED_NAME_MAX && data.size <= SHARED_DATA_MAX);
    return write_row(state, SPACE_SHARED, name, &record, 0);
}

int state_delete_shared(struct state *state, struct bytes name) {
    return write_row(state, SPACE_SHARED, name, NULL, 0);
}

void state_add_changes(struct state *state, struct change_place last, const void *data,
                       size_t size) {
    struct table *table = state->tables[STATE_ACTIVE];
    uint64_t memory;
    struct row_key key = row_key_of_changes(last.revision, last.number, &memory);

    check(state->in_transaction);
    table_add_version(table, table_node_for(table, &key, row_key_hash(&key)),
                      &(struct state_record){.value = data, .value_size = size}, 0);
}

void state_set_configuration(struct state *state, uint64_t index, const void *data, size_t size) {
    check(state->in_transaction && !state->in_part && index > 0);
    state->header.configuration_index = index;
    state->pending_configuration.size = 0;
    buffer_append(&state->pending_configuration, data, size);
}

void state_set_installed(struct state *state, uint64_t index) {
    check(state->in_transaction);
    state->header.installed_index = index;
}

/* Undoing a part of the transaction does not lower the protocol again. */
void state_set_protocol(struct state *state, uint32_t protocol) {
    check(state->in_transaction);
    if (protocol > state->header.protocol)
        state->header.protocol = state->before_part.header.protocol = protocol;
}

void state_begin_part(struct state *state) {
    check(state->in_transaction && !state->in_part);
    state->in_part = true;
    state->before_part = savepoint(state);
}

void state_end_part(struct state *state, bool keep) {
    check(state->in_part);
    state->in_part = false;
    if (!keep)
        undo(state, &state->before_part);
}

static void end_transaction(struct state *state) {
    table_keep(state->tables[STATE_ACTIVE]);
    state->in_transaction = state->in_part = false;
    state_measure_tables(state);
}

int state_commit(struct state *state, uint64_t applied_index, uint64_t applied_term) {
    check(state->in_transaction);
    if (state_attempt_failed(state)) { /* even if the caller has ignored the error */
        state_abort(state);
        return -EAGAIN;
    }
    if (state->pending_configuration.size > 0) {
        buffer_deinit(&state->configuration);
        state->configuration = state->pending_configuration;
        state->pending_configuration = BUFFER_NULL;
    }
    state->header.applied_index = applied_index;
    state->header.applied_term = applied_term;
    state->protocol = (uint32_t)state->header.protocol;
    state->has_commits = true;
    state->commits++;
    end_transaction(state);
    return 0;
}

void state_abort(struct state *state) {
    if (!state->in_transaction)
        return;
    undo(state, &state->before_transaction);
    end_transaction(state);
}
