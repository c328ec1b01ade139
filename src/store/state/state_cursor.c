#include "store/state/state_cursor.h"

#include <errno.h>

#include "base/defect.h"
#include "base/without_const.h"

enum { FIRST_CAPACITY = 512 };

/* ---- Berkeley DB ---- */

/* What Berkeley DB may fill: bytes [0, size) of the data at most, into the buffer. */
static DBT into(struct buffer *buffer, uint32_t size) {
    DBT thing = {.flags = DB_DBT_USERMEM};

    buffer->size = 0;
    thing.data = buffer_reserve(buffer, FIRST_CAPACITY);
    thing.ulen = buffer->capacity < UINT32_MAX ? (uint32_t)buffer->capacity : UINT32_MAX;
    if (size < UINT32_MAX) {
        thing.flags |= DB_DBT_PARTIAL;
        thing.dlen = size;
    }
    return thing;
}

/* It asks for the whole record first, as only so it is told how large that is. */
static int read_tree(DB *tree, struct bytes key, uint32_t size, struct buffer *ret,
                     size_t *ret_whole_size) {
    DBT key_thing = {
        .data = without_const(key.data), .size = (uint32_t)key.size, .flags = DB_DBT_READONLY};
    DBT thing = into(ret, UINT32_MAX);
    int r;

    if (size < FIRST_CAPACITY)
        thing.ulen = FIRST_CAPACITY;
    r = tree->get(tree, NULL, &key_thing, &thing, 0);
    *ret_whole_size = thing.size;
    if (r == DB_BUFFER_SMALL) {
        buffer_reserve(ret, thing.size < size ? thing.size : size);
        thing = into(ret, size);
        r = tree->get(tree, NULL, &key_thing, &thing, 0);
    }
    if (r == 0)
        ret->size = thing.size < size ? thing.size : size;
    return state_page_error(r);
}

int state_move(DBC *cursor, uint32_t how, struct bytes from, uint32_t size, struct buffer *ret_key,
               struct buffer *ret_value) {
    for (;;) {
        DBT key, value = into(ret_value, size);
        int r;

        ret_key->size = 0;
        buffer_append(ret_key, from.data, from.size);
        key = into(ret_key, UINT32_MAX);
        key.size = (uint32_t)from.size;
        r = cursor->get(cursor, &key, &value, how);
        if (r == 0) {
            ret_key->size = key.size;
            ret_value->size = value.size;
        }
        if (r != DB_BUFFER_SMALL)
            return state_page_error(r);
        buffer_reserve(ret_key, key.size);
        buffer_reserve(ret_value, value.size);
    }
}

/* ---- one record ---- */

int state_read(struct state *state, enum state_tree tree, struct bytes key, uint32_t size,
               struct buffer *ret) {
    const struct table_row *row = NULL;
    size_t table = STATE_ACTIVE;

    if (!state_is_open(state))
        return -EIO;
    while (table < STATE_TABLES && state->tables[table] &&
           !(row = table_find(state->tables[table], (struct table_key){tree, key})))
        table++;
    if (!row)
        return read_tree(state_tree_of(state, tree), key, size, ret, &state->last_read_size);
    if (row->change == TABLE_DELETED)
        return ERROR_NOT_FOUND;
    state->last_read_size = table == STATE_ACTIVE ? 0 : row->value_size;
    ret->size = 0;
    buffer_append(ret, row->value, row->value_size < size ? row->value_size : size);
    return 0;
}

/* ---- records in order ---- */

static int move_in_tree(struct state_cursor *cursor, uint32_t how, struct bytes from,
                        uint32_t size) {
    int r;

    state_shrink(&cursor->tree_value);
    r = state_move(cursor->in_tree, how, from, size, &cursor->tree_key, &cursor->tree_value);
    cursor->tree_has_more = r == 0;
    return r == ERROR_NOT_FOUND ? 0 : r;
}

static int start_in_tree(struct state_cursor *cursor) {
    const struct state_scan *scan = &cursor->scan;
    int r = 0;

    if (!scan->backwards)
        return move_in_tree(cursor, scan->from.size > 0 ? DB_SET_RANGE : DB_FIRST, scan->from,
                            scan->size);
    /* One back from the first key that is not before, or the last of all. */
    if (scan->from.size > 0)
        r = move_in_tree(cursor, DB_SET_RANGE, scan->from, 0);
    if (r != 0)
        return r;
    return move_in_tree(cursor, cursor->tree_has_more ? DB_PREV : DB_LAST, (struct bytes){0},
                        scan->size);
}

static const struct table_row *start_in_table(const struct table *table,
                                              const struct state_scan *scan) {
    struct table_key key = {scan->tree, scan->from};

    if (!scan->backwards)
        return table_first_from(table, key);
    if (key.bytes.size == 0)
        key.tree++;
    return table_last_before(table, key);
}

static void set_row(struct state_cursor *cursor, size_t table, const struct table_row *row) {
    cursor->rows[table] = row && row->tree == cursor->scan.tree ? row : NULL;
}

/* Moves each layer on that is at the cursor's key; the tree last, as the key may lie in its buffer.
 */
static int leave_key(struct state_cursor *cursor) {
    const struct state_scan *scan = &cursor->scan;
    struct table_key key = {scan->tree, cursor->key};

    for (size_t i = 0; i < STATE_TABLES; i++) {
        const struct table_row *row = cursor->rows[i];

        if (row && bytes_compare(table_row_key(row), key.bytes) == 0)
            set_row(cursor, i,
                    scan->backwards ? table_last_before(cursor->state->tables[i], key)
                                    : table_next(row));
    }
    if (!cursor->tree_has_more || bytes_compare(buffer_bytes(&cursor->tree_key), key.bytes) != 0)
        return 0;
    return move_in_tree(cursor, scan->backwards ? DB_PREV : DB_NEXT, (struct bytes){0}, scan->size);
}

static bool is_further(const struct state_cursor *cursor, struct bytes key) {
    int order = bytes_compare(key, cursor->key);

    return cursor->scan.backwards ? order < 0 : order > 0;
}

/* Takes the nearest key of all layers, as the newest one has it. False: all have ended. */
static bool take_nearest(struct state_cursor *cursor, bool *ret_deleted) {
    bool found = cursor->tree_has_more;

    cursor->key = buffer_bytes(&cursor->tree_key);
    cursor->value = buffer_bytes(&cursor->tree_value);
    *ret_deleted = false;
    for (size_t i = STATE_TABLES; i-- > 0;) {
        const struct table_row *row = cursor->rows[i];

        if (!row || (found && is_further(cursor, table_row_key(row))))
            continue;
        cursor->key = table_row_key(row);
        cursor->value = table_row_value(row);
        *ret_deleted = row->change == TABLE_DELETED;
        found = true;
    }
    return found;
}

static bool is_within(const struct state_scan *scan, struct bytes key) {
    return !scan->is_prefix ||
           (key.size >= scan->from.size &&
            bytes_compare((struct bytes){key.data, scan->from.size}, scan->from) == 0);
}

static int find_record(struct state_cursor *cursor) {
    bool deleted;

    while (take_nearest(cursor, &deleted) && is_within(&cursor->scan, cursor->key)) {
        int r;

        if (!deleted)
            return 0;
        cursor->state->active.skipped++;
        r = leave_key(cursor);
        if (r != 0)
            return r;
    }
    return ERROR_NOT_FOUND;
}

int state_cursor_open(struct state_cursor *cursor, struct state *state,
                      const struct state_scan *scan) {
    DB *tree = state_tree_of(state, scan->tree);
    int r;

    *cursor = (struct state_cursor){.state = state, .scan = *scan};
    if (!state_is_open(state))
        return -EIO;
    for (size_t i = 0; i < STATE_TABLES && state->tables[i]; i++)
        if (i != STATE_FROZEN || !DEFECT(FROZEN_TABLE_NOT_READ))
            set_row(cursor, i, start_in_table(state->tables[i], scan));
    r = state_page_error(tree->cursor(tree, NULL, &cursor->in_tree, 0));
    if (r == 0)
        r = start_in_tree(cursor);
    return r != 0 ? r : find_record(cursor);
}

int state_cursor_next(struct state_cursor *cursor) {
    int r = leave_key(cursor);

    return r != 0 ? r : find_record(cursor);
}

int state_cursor_close(struct state_cursor *cursor, int result) {
    DBC *in_tree = TAKE(cursor->in_tree);
    int r = in_tree ? state_page_error(in_tree->close(in_tree)) : 0;

    buffer_deinit(&cursor->tree_key);
    buffer_deinit(&cursor->tree_value);
    return result != 0 && result != ERROR_NOT_FOUND ? result : r;
}
