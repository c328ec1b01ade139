/*
 * What the state machine keeps beside the users' keys: records in the B-tree `meta`, whose names
 * there begin with STATE_META_SHARED. Unlike the history beside them, they are the same on all
 * members.
 */
#include "store/state/state_internal.h"

#include <string.h>

#include "base/check.h"
#include "store/state/state_cursor.h"

enum { PREFIX_SIZE = sizeof STATE_META_SHARED - 1 };

void state_encode_shared_name(struct bytes name, struct state_shared_key *ret) {
    check(name.size <= SHARED_NAME_MAX);
    memcpy(ret->data, STATE_META_SHARED, PREFIX_SIZE);
    if (name.size > 0)
        memcpy(ret->data + PREFIX_SIZE, name.data, name.size);
    ret->size = PREFIX_SIZE + name.size;
}

bool state_decode_shared_name(struct bytes key, struct bytes *ret) {
    if (key.size <= PREFIX_SIZE || memcmp(key.data, STATE_META_SHARED, PREFIX_SIZE) != 0)
        return false;
    *ret = (struct bytes){key.data + PREFIX_SIZE, key.size - PREFIX_SIZE};
    return true;
}

static struct bytes key_of(struct bytes name, struct state_shared_key *memory) {
    state_encode_shared_name(name, memory);
    return (struct bytes){memory->data, memory->size};
}

int state_put_shared(struct state *state, struct bytes name, struct bytes data) {
    struct state_shared_key key;

    check(name.size > 0 && data.size <= SHARED_DATA_MAX);
    return state_write(state, STATE_TREE_META, key_of(name, &key), data);
}

int state_delete_shared(struct state *state, struct bytes name) {
    struct state_shared_key key;

    return state_remove_if_there(state, STATE_TREE_META, key_of(name, &key));
}

int state_delete_known_shared(struct state *state, struct bytes name, size_t size) {
    struct state_shared_key key;

    return state_remove(state, STATE_TREE_META, key_of(name, &key), size);
}

int state_get_shared(struct state *state, struct bytes name, struct bytes *ret) {
    struct state_shared_key memory;
    struct bytes key = key_of(name, &memory);
    int r;

    state_shrink(&state->value);
    r = state_read(state, STATE_TREE_META, key, UINT32_MAX, &state->value);
    if (r == 0)
        *ret = buffer_bytes(&state->value);
    return r;
}

static int walk(struct state *state, struct bytes from, bool is_prefix, state_visit_shared visit,
                void *data) {
    struct state_shared_key key;
    struct state_scan scan = {STATE_TREE_META, key_of(from, &key), .is_prefix = is_prefix,
                              .size = UINT32_MAX};
    struct state_cursor cursor;
    struct bytes name;
    int r = state_cursor_open(&cursor, state, &scan);

    while (r == 0 && state_decode_shared_name(cursor.key, &name) && visit(data, name, cursor.value))
        r = state_cursor_next(&cursor);
    return state_cursor_close(&cursor, r);
}

int state_walk_shared(struct state *state, struct bytes from, state_visit_shared visit,
                      void *data) {
    return walk(state, from, false, visit, data);
}

int state_walk_shared_prefix(struct state *state, struct bytes prefix, state_visit_shared visit,
                             void *data) {
    return walk(state, prefix, true, visit, data);
}

int state_last_shared(struct state *state, struct bytes before, struct bytes *ret_name) {
    struct state_shared_key key;
    struct state_scan scan = {STATE_TREE_META, key_of(before, &key), .backwards = true};
    struct state_cursor cursor;
    int r = state_cursor_open(&cursor, state, &scan);

    state->key.size = 0;
    if (r == 0)
        buffer_append(&state->key, cursor.key.data, cursor.key.size);
    r = state_cursor_close(&cursor, r);
    if (r != 0)
        return r;
    return state_decode_shared_name(buffer_bytes(&state->key), ret_name) ? 0 : ERROR_NOT_FOUND;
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
