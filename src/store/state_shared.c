/*
 * What the state machine keeps beside the users' keys: records in the B-tree `meta`, whose names
 * there begin with STATE_META_SHARED. Unlike the history beside them, they are the same on all
 * members.
 */
#include "base/without_const.h"
#include "store/state_internal.h"

#include <errno.h>
#include <string.h>

#include "base/check.h"

enum { PREFIX_SIZE = sizeof STATE_META_SHARED - 1 };

void state_encode_shared_name(struct bytes name, struct state_shared_key *ret) {
    check(name.size <= SHARED_NAME_MAX);
    memcpy(ret->data, STATE_META_SHARED, PREFIX_SIZE);
    if (name.size > 0)
        memcpy(ret->data + PREFIX_SIZE, name.data, name.size);
    ret->size = PREFIX_SIZE + name.size;
}

bool state_decode_shared_name(const struct buffer *key, struct bytes *ret) {
    if (key->size <= PREFIX_SIZE || memcmp(key->data, STATE_META_SHARED, PREFIX_SIZE) != 0)
        return false;
    *ret = (struct bytes){key->data + PREFIX_SIZE, key->size - PREFIX_SIZE};
    return true;
}

/* Before the record changes: what it is goes to the snapshots that still need it. */
static int begin_change(struct state *state, struct bytes name, struct state_shared_key *ret) {
    check(state->transaction && name.size > 0);
    state_encode_shared_name(name, ret);
    return state_keep_aside(state, state->meta, ret->data, ret->size);
}

int state_put_shared(struct state *state, struct bytes name, struct bytes data) {
    DBT thing = {.data = without_const(data.data), .size = (uint32_t)data.size};
    struct state_shared_key key;
    DBT key_thing = {.data = key.data};
    int r;

    check(data.size <= SHARED_DATA_MAX);
    r = begin_change(state, name, &key);
    if (r < 0)
        return r;
    key_thing.size = (uint32_t)key.size;
    return state_page_error(
        state->meta->put(state->meta, state->transaction, &key_thing, &thing, 0));
}

int state_delete_shared(struct state *state, struct bytes name) {
    struct state_shared_key key;
    DBT key_thing = {.data = key.data};
    int r;

    r = begin_change(state, name, &key);
    if (r < 0)
        return r;
    key_thing.size = (uint32_t)key.size;
    return state_page_error(state->meta->del(state->meta, state->transaction, &key_thing, 0));
}

int state_get_shared(struct state *state, struct bytes name, struct bytes *ret) {
    struct state_shared_key key;
    int r;

    state_encode_shared_name(name, &key);
    state_shrink(&state->value);
    r = state_read(state, state->meta, key.data, key.size, UINT32_MAX, &state->value);
    if (r == 0)
        *ret = (struct bytes){state->value.data, state->value.size};
    return r;
}

static int visit_all(struct state *state, DBC *cursor, const struct state_shared_key *from,
                     state_visit_shared visit, void *data) {
    int r = state_move(cursor, DB_SET_RANGE, from->data, from->size, UINT32_MAX, &state->key,
                       &state->value);

    while (r == 0) {
        struct bytes name;

        if (!state_decode_shared_name(&state->key, &name) ||
            !visit(data, name, (struct bytes){state->value.data, state->value.size}))
            return 0;
        r = state_move(cursor, DB_NEXT, NULL, 0, UINT32_MAX, &state->key, &state->value);
    }
    return r == ERROR_NOT_FOUND ? 0 : r;
}

int state_walk_shared(struct state *state, struct bytes from, state_visit_shared visit,
                      void *data) {
    struct state_shared_key start;
    int r, close_result;
    DBC *cursor;

    if (!state_is_open(state))
        return -EIO;
    state_encode_shared_name(from, &start);
    state->key.size = 0;
    buffer_reserve(&state->key, start.size);
    r = state_page_error(state->meta->cursor(state->meta, state->transaction, &cursor, 0));
    if (r != 0)
        return r;
    r = visit_all(state, cursor, &start, visit, data);
    close_result = state_page_error(cursor->close(cursor));
    state_shrink(&state->value);
    return r != 0 ? r : close_result;
}

static int find_last(struct state *state, DBC *cursor, const struct state_shared_key *before,
                     struct bytes *ret_name) {
    int r =
        state_move(cursor, DB_SET_RANGE, before->data, before->size, 0, &state->key, &state->value);

    if (r < 0)
        return r;
    r = state_move(cursor, r == 0 ? DB_PREV : DB_LAST, NULL, 0, 0, &state->key, &state->value);
    if (r != 0)
        return r;
    return state_decode_shared_name(&state->key, ret_name) ? 0 : ERROR_NOT_FOUND;
}

int state_last_shared(struct state *state, struct bytes before, struct bytes *ret_name) {
    struct state_shared_key key;
    int r, close_result;
    DBC *cursor;

    if (!state_is_open(state))
        return -EIO;
    state_encode_shared_name(before, &key);
    state->key.size = 0;
    buffer_reserve(&state->key, key.size);
    r = state_page_error(state->meta->cursor(state->meta, state->transaction, &cursor, 0));
    if (r != 0)
        return r;
    r = find_last(state, cursor, &key, ret_name);
    close_result = state_page_error(cursor->close(cursor));
    return r != 0 ? r : close_result;
}

struct state_memory *state_memory(struct state *state) {
    return &state->memory;
}

struct state_memory *state_lasting_memory(struct state *state) {
    return &state->lasting_memory;
}

static void free_memory(struct state_memory *memory) {
    struct state_memory old = *memory;

    *memory = (struct state_memory){0};
    if (old.data)
        old.free(old.data);
}

void state_forget(struct state *state) {
    free_memory(&state->memory);
    state->lasting_memory.in_doubt = true;
}

void state_forget_all(struct state *state) {
    free_memory(&state->memory);
    free_memory(&state->lasting_memory);
}
