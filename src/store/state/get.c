/* Reads one key or shared record. */
#include "store/state/state_internal.h"

#include "store/lsm/value_batch.h"
#include "store/lsm/value_file.h"

enum { LOOKUP_WORK = 4 };

int state_check_revision(const struct state *state, uint64_t revision) {
    if (state->layout && revision != 0 && revision < state_lower_to_pin(state, state->header.floor))
        return ERROR_COMPACTED;
    return state_check_open(state);
}

static bool find_in_table(const struct state *state, size_t table, const struct row_key *key,
                          uint32_t hash, struct row *ret) {
    if (!state->tables[table])
        return false;
    return table_get(state->tables[table], state_visible_in(state, table), key, hash, ret);
}

static int find_in_runs(struct state *state, const struct row_key *key, uint32_t hash,
                        struct found_row *found) {
    int r;

    if (state != state->owner)
        return lookup_current(&state->reader, state->layout, key, hash, found);
    if (row_cache_find(&state->rows, key, hash, found))
        return 0;
    if (row_key_compare(key, &state->absent.key) == 0)
        return ERROR_NOT_FOUND;
    r = lookup_current(&state->reader, state->layout, key, hash, found);
    if (r == 0)
        row_cache_add(&state->rows, &found->row, hash);
    else if (r == ERROR_NOT_FOUND)
        saved_key_set(&state->absent, key);
    return r;
}

int state_find_below(struct state *state, const struct row_key *key, uint32_t hash,
                     struct found_row *found) {
    int r = 0;

    if (!find_in_table(state, STATE_FROZEN, key, hash, &found->row))
        r = find_in_runs(state, key, hash, found);
    return r == 0 && found->row.deleted ? ERROR_NOT_FOUND : r;
}

static int find_old(struct state *state, struct bytes key, uint32_t hash, uint64_t revision,
                    struct found_row *found) {
    const struct row_key wanted = {SPACE_KEYS, key, revision + 1};

    for (size_t i = 0; i < STATE_TABLES; i++)
        if (find_in_table(state, i, &wanted, hash, &found->row) &&
            found->row.key.number != ROW_CURRENT && found->row.record.modify_revision <= revision)
            return 0;
    return lookup_old(&state->reader, state->layout, key, revision, found);
}

int state_find(struct state *state, const struct row_key *key, uint64_t revision,
               struct found_row *found) {
    uint32_t hash = row_key_hash(key);
    int r = file_reader_spend(&state->reader, LOOKUP_WORK);

    if (r != 0)
        return r;
    if (find_in_table(state, STATE_ACTIVE, key, hash, &found->row))
        r = found->row.deleted ? ERROR_NOT_FOUND : 0;
    else
        r = state_find_below(state, key, hash, found);
    if (r < 0 || revision == 0 || revision == STATE_CURRENT)
        return r;
    if (r == 0 && found->row.record.modify_revision <= revision)
        return 0; /* the current version already existed at that revision */
    return find_old(state, key->bytes, hash, revision, found);
}

int state_complete_row(struct state *state, struct file_cursor *cursor, bool headers_only,
                       struct row *row) {
    struct row owner;

    if (headers_only)
        row->record.value = NULL;
    if (!headers_only &&
        file_reader_spend(&state->reader, row->record.value_size / BYTES_PER_WORK) != 0)
        return -EAGAIN;
    if (headers_only || row->record.value)
        return 0;
    if (state_value_is_in_file(state, row))
        return lookup_value(cursor, state->layout, row);
    /* The active table has inherited this version from the frozen one. */
    table_large_value(state->tables[STATE_FROZEN], row->value_id, &owner);
    row->record.value = owner.record.value;
    return 0;
}

static int get(struct state *state, const struct row_key *key, uint64_t revision, bool headers_only,
               struct state_record *ret) {
    int r = state_check_revision(state, revision);
    struct row row;

    if (r == 0)
        r = state_find(state, key, revision, &state->found);
    if (r != 0)
        return r;
    row = state->found.row;
    if (headers_only)
        found_row_deinit(&state->found); /* so that a put can update the cached row in place */
    r = state_complete_row(state, &state->value, headers_only, &row);
    if (r == 0)
        *ret = row.record;
    return r;
}

int state_get_at(struct state *state, struct bytes key, uint64_t revision, bool headers_only,
                 struct state_record *ret) {
    return get(state, &(struct row_key){SPACE_KEYS, key, ROW_CURRENT}, revision, headers_only, ret);
}

int state_locate_at(struct state *state, struct bytes key, uint64_t revision,
                    struct state_record *ret, uint64_t *ret_id) {
    const struct row_key wanted = {SPACE_KEYS, key, ROW_CURRENT};
    int r = state_check_revision(state, revision)
                ?: state_find(state, &wanted, revision, &state->found);
    struct row row = state->found.row;

    if (r != 0)
        return r;
    *ret_id = state_value_is_in_file(state, &row) ? row.value_id : 0;
    r = state_complete_row(state, &state->value, *ret_id != 0, &row);
    *ret = row.record;
    return r;
}

static int compare_values(const void *left, const void *right) {
    const struct state_value *a = left, *b = right;

    return bytes_compare(a->key, b->key) ?: (a->id > b->id) - (a->id < b->id);
}

int state_read_values(struct state *state, struct state_value *values, size_t count) {
    _cleanup_(value_batch_deinit) struct value_batch batch = {0};

    if (count == 0)
        return 0;
    qsort(values, count, sizeof *values, compare_values);
    for (const struct state_value *value = values; value < values + count; value++) {
        const struct row row = {
            .key.bytes = value->key, .record.value_size = value->size, .value_id = value->id};

        value_batch_add(&batch, &row, value->to);
    }
    return value_batch_read(&batch, &state->reader, state->layout, false);
}

bool state_values_share_file(const struct state *state, uint64_t id, uint64_t other) {
    return lookup_value_file(state->layout, id) == lookup_value_file(state->layout, other);
}

int state_get(struct state *state, const void *key, size_t key_size, struct state_record *ret) {
    return state_get_at(state, (struct bytes){key, key_size}, 0, false, ret);
}

int state_get_header(struct state *state, const void *key, size_t key_size,
                     struct state_record *ret) {
    int r = state_get_at(state, (struct bytes){key, key_size}, 0, true, ret);

    if (r == 0)
        ret->value_size = 0;
    return r;
}

int state_get_shared(struct state *state, struct bytes name, struct bytes *ret) {
    struct state_record record;
    int r = get(state, &(struct row_key){SPACE_SHARED, name, ROW_CURRENT}, 0, false, &record);

    if (r == 0)
        *ret = (struct bytes){record.value, record.value_size};
    return r;
}
