/*
 * What was changed lately, for watches: pieces of an encoding that is kv's, in the B-tree `meta`,
 * ordered by the place of their last change. They reach as far back as somebody needs them; older
 * ones are removed a few at a time by the merges that add new ones.
 */
#include "store/state/state_internal.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#include "base/check.h"
#include "store/state/state_cursor.h"

enum {
    NAME_SIZE = sizeof STATE_META_CHANGES - 1,
    KEY_SIZE = NAME_SIZE + 8 + 4,
    REMOVED_AT_ONCE = 64, /* and twice as many as the merge adds */
};

/* Big-endian, so that they are in order. */
static void encode_key(struct change_place place, uint8_t ret[static KEY_SIZE]) {
    uint64_t revision = htobe64(place.revision);
    uint32_t number = htobe32(place.number);

    memcpy(ret, STATE_META_CHANGES, NAME_SIZE);
    memcpy(ret + NAME_SIZE, &revision, sizeof revision);
    memcpy(ret + NAME_SIZE + 8, &number, sizeof number);
}

/* False: it is none of the history. */
static bool decode_key(struct bytes key, struct change_place *ret) {
    uint64_t revision;
    uint32_t number;

    if (key.size != KEY_SIZE || memcmp(key.data, STATE_META_CHANGES, NAME_SIZE) != 0)
        return false;
    memcpy(&revision, key.data + NAME_SIZE, sizeof revision);
    memcpy(&number, key.data + NAME_SIZE + 8, sizeof number);
    *ret = (struct change_place){be64toh(revision), be32toh(number)};
    return true;
}

void state_add_changes(struct state *state, struct change_place last, const void *data,
                       size_t size) {
    uint8_t key[KEY_SIZE];

    check(state->in_transaction);
    state->active.history_added++;
    encode_key(last, key);
    table_put(state->tables[STATE_ACTIVE], (struct table_key){STATE_TREE_META, {key, sizeof key}},
              (struct bytes){data, size});
}

void state_end_changes(struct state *state, uint64_t last_revision) {
    uint64_t reach[2] = {state->history_first, last_revision};

    state->pending_history_first = state->history_first;
    state_write_meta(state, STATE_META_HISTORY, reach, 2, NULL);
}

size_t state_history_share(const struct state *state) {
    return REMOVED_AT_ONCE + 2 * state->frozen.history_added;
}

/* ERROR_NOT_FOUND: there are no more. Old is what the frozen table says, for that is what a start
 * will find. */
static int remove_old(struct state *state, DBC *cursor, size_t count) {
    uint8_t from[KEY_SIZE];
    int r;

    encode_key((struct change_place){0, 0}, from);
    r = state_move(cursor, DB_SET_RANGE, (struct bytes){from, sizeof from}, 0, &state->key,
                   &state->value);
    for (; r == 0; count--) {
        struct change_place place;

        if (!decode_key(buffer_bytes(&state->key), &place) ||
            place.revision >= state->frozen.history_first)
            return ERROR_NOT_FOUND;
        if (count == 0)
            break;
        r = state_page_error(cursor->del(cursor, 0));
        if (r == 0)
            r = state_move(cursor, DB_NEXT, (struct bytes){0}, 0, &state->key, &state->value);
    }
    return r;
}

int state_remove_history(struct state *state, DB_TXN *step, size_t count, size_t *share) {
    int r, close_result;
    DBC *cursor;

    if (count > *share)
        count = *share;
    r = state_page_error(state->meta->cursor(state->meta, step, &cursor, 0));
    if (r != 0)
        return r;
    r = remove_old(state, cursor, count);
    close_result = state_page_error(cursor->close(cursor));
    *share = r == ERROR_NOT_FOUND ? 0 : *share - count;
    return r < 0 ? r : close_result;
}

void state_forget_changes(struct state *state, uint64_t first_revision) {
    if (first_revision > state->history_first)
        state->history_first = first_revision;
}

uint64_t state_first_changes(const struct state *state) {
    return state->history_first;
}

int state_walk_changes(struct state *state, struct change_place from, state_visit_changes visit,
                       void *data) {
    uint8_t key[KEY_SIZE];
    struct state_scan scan = {STATE_TREE_META, {key, sizeof key}, .size = UINT32_MAX};
    struct state_cursor cursor;
    struct change_place last;
    int r;

    if (!state_is_open(state))
        return -EIO;
    if (from.revision < state->history_first)
        return ERROR_COMPACTED;
    encode_key(from, key);
    r = state_cursor_open(&cursor, state, &scan);
    while (r == 0 && decode_key(cursor.key, &last) &&
           visit(data, last, cursor.value.data, cursor.value.size))
        r = state_cursor_next(&cursor);
    return state_cursor_close(&cursor, r);
}
