#include "kv/keys.h"

#include "base/memory.h"
#include "kv/deletes.h"

typedef int (*getter)(struct state *state, const void *key, size_t key_size,
                      struct state_record *ret);
typedef int (*walker)(struct state *state, const void *from, size_t from_size, state_visit visit,
                      void *data);

static int get(struct state *state, getter get_record, struct bytes key, struct state_record *ret) {
    struct state_record record;
    struct deletes *deletes;
    int r = deletes_get(state, &deletes);

    if (r == 0)
        r = get_record(state, key.data, key.size, &record);
    if (r != 0)
        return r;
    if (deletes_find(deletes, key, record.modify_revision, UINT64_MAX))
        return ERROR_NOT_FOUND;
    *ret = record;
    return 0;
}

int keys_get(struct state *state, const void *key, size_t key_size, struct state_record *ret) {
    return get(state, state_get, (struct bytes){key, key_size}, ret);
}

int keys_get_header(struct state *state, const void *key, size_t key_size,
                    struct state_record *ret) {
    return get(state, state_get_header, (struct bytes){key, key_size}, ret);
}

/* ---- walks ---- */

struct walk {
    struct state *state;
    const struct deletes *deletes;
    uint64_t revision; /* of the deletes only those below count */
    bool removes;      /* what was visited */
    bool backwards;
    state_visit visit;
    void *data;
    int result;

    /* It has come to a key that this one has deleted. */
    const Raftkv__V1__StoredDelete *deleted_by;
    struct buffer at;
};

static bool visit_and_delete(void *data, const uint8_t *key, size_t key_size,
                             const struct state_record *record) {
    struct walk *walk = data;

    if (!walk->visit(walk->data, key, key_size, record))
        return false;
    walk->result = state_delete(walk->state, key, key_size, 0);
    return walk->result == 0;
}

static int walk_deleting(struct state *state, const void *from, size_t from_size, state_visit visit,
                         void *data) {
    struct walk walk = {.state = state, .visit = visit, .data = data};
    int r = state_walk(state, from, from_size, visit_and_delete, &walk);

    return r != 0 ? r : walk.result;
}

static bool pass(void *data, const uint8_t *key, size_t key_size,
                 const struct state_record *record) {
    uint64_t modify_revision = record->modify_revision;
    struct walk *walk = data;

    walk->deleted_by =
        deletes_find(walk->deletes, (struct bytes){key, key_size}, modify_revision, walk->revision);
    if (walk->deleted_by) {
        walk->at.size = 0;
        buffer_append(&walk->at, key, key_size);
        return false;
    }
    if (!walk->visit(walk->data, key, key_size, record))
        return false;
    if (walk->removes)
        walk->result = deletes_note_removal(walk->state, walk->deletes,
                                            (struct bytes){key, key_size}, modify_revision);
    return walk->result == 0;
}

/* To the next key that may be there. ERROR_NOT_FOUND: there is none. */
static int leap_forwards(struct walk *walk, struct buffer *next) {
    struct kv_range range = kv_range_of(walk->deleted_by->range);
    _cleanup_free_ uint8_t *memory = NULL;
    struct bytes end;
    int r = deletes_next_put(walk->state, walk->deleted_by,
                             (struct bytes){walk->at.data, walk->at.size}, next);

    if (r != ERROR_NOT_FOUND)
        return r;
    end = range_end(&range, &memory);
    next->size = 0;
    buffer_append(next, end.data, end.size);
    return end.size > 0 ? 0 : ERROR_NOT_FOUND;
}

/* To right behind the last key before that may be there. */
static int leap_backwards(struct walk *walk, struct buffer *next) {
    struct kv_range range = kv_range_of(walk->deleted_by->range);
    struct bytes first = range_first(&range);
    int r = deletes_last_put(walk->state, walk->deleted_by,
                             (struct bytes){walk->at.data, walk->at.size}, next);

    if (r == 0)
        buffer_append(next, "", 1);
    if (r != ERROR_NOT_FOUND)
        return r;
    next->size = 0;
    buffer_append(next, first.data, first.size);
    return first.size > 0 ? 0 : ERROR_NOT_FOUND;
}

static int walk_on(struct walk *walk, walker go, const void *from, size_t from_size) {
    struct buffer next = BUFFER_NULL;
    int r;

    do {
        walk->deleted_by = NULL;
        r = go(walk->state, from, from_size, pass, walk);
        if (r == 0)
            r = walk->result;
        if (r != 0 || !walk->deleted_by)
            break;
        r = (walk->backwards ? leap_backwards : leap_forwards)(walk, &next);
        from = next.data;
        from_size = next.size;
    } while (r == 0);
    buffer_deinit(&next);
    buffer_deinit(&walk->at);
    return r == ERROR_NOT_FOUND ? 0 : r;
}

/* Without the keys that deletes below this revision have deleted. */
static int walk(struct state *state, walker go, uint64_t revision, struct bytes from,
                state_visit visit, void *data) {
    struct walk walk = {
        .state = state,
        .revision = revision,
        .removes = go == walk_deleting,
        .backwards = go == state_walk_back || go == state_walk_back_headers,
        .visit = visit,
        .data = data,
    };
    struct deletes *deletes;
    int r = deletes_get(state, &deletes);

    if (r != 0)
        return r;
    if (deletes->count == 0)
        return go(state, from.data, from.size, visit, data);
    walk.deletes = deletes;
    return walk_on(&walk, go, from.data, from.size);
}

int keys_walk(struct state *state, const void *from, size_t from_size, state_visit visit,
              void *data) {
    return walk(state, state_walk, UINT64_MAX, (struct bytes){from, from_size}, visit, data);
}

int keys_walk_headers(struct state *state, const void *from, size_t from_size, state_visit visit,
                      void *data) {
    return walk(state, state_walk_headers, UINT64_MAX, (struct bytes){from, from_size}, visit,
                data);
}

int keys_walk_deleting(struct state *state, const void *from, size_t from_size, state_visit visit,
                       void *data) {
    return walk(state, walk_deleting, UINT64_MAX, (struct bytes){from, from_size}, visit, data);
}

int keys_walk_deleting_at(struct state *state, uint64_t revision, const void *from,
                          size_t from_size, state_visit visit, void *data) {
    return walk(state, walk_deleting, revision, (struct bytes){from, from_size}, visit, data);
}

int keys_walk_back(struct state *state, const void *before, size_t before_size, state_visit visit,
                   void *data) {
    return walk(state, state_walk_back, UINT64_MAX, (struct bytes){before, before_size}, visit,
                data);
}

int keys_walk_back_headers(struct state *state, const void *before, size_t before_size,
                           state_visit visit, void *data) {
    return walk(state, state_walk_back_headers, UINT64_MAX, (struct bytes){before, before_size},
                visit, data);
}

/* ---- writes ---- */

/* The record that there is, whoever may read it, and which delete has deleted it. */
static int get_any(struct state *state, const struct deletes *deletes, getter get_record,
                   struct bytes key, struct state_record *ret,
                   Raftkv__V1__StoredDelete **ret_deleted_by) {
    int r = get_record(state, key.data, key.size, ret);

    if (r == 0)
        *ret_deleted_by = deletes_find(deletes, key, ret->modify_revision, UINT64_MAX);
    return r;
}

int keys_get_deleted(struct state *state, const void *key, size_t key_size,
                     struct state_record *ret) {
    Raftkv__V1__StoredDelete *deleted_by = NULL;
    struct state_record record;
    struct deletes *deletes;
    int r = deletes_get(state, &deletes);

    if (r == 0 && deletes->count == 0)
        return ERROR_NOT_FOUND;
    if (r == 0)
        r = get_any(state, deletes, state_get, (struct bytes){key, key_size}, &record, &deleted_by);
    if (r != 0)
        return r;
    if (!deleted_by)
        return ERROR_NOT_FOUND;
    *ret = record;
    return 0;
}

int keys_remove_deleted(struct state *state, const void *key, size_t key_size) {
    struct bytes whole = {key, key_size};
    Raftkv__V1__StoredDelete *deleted_by;
    struct state_record record;
    struct deletes *deletes;
    int r = deletes_get(state, &deletes);

    if (r == 0)
        r = get_any(state, deletes, state_get_header, whole, &record, &deleted_by);
    if (r == 0)
        r = deletes_note_removal(state, deletes, whole, record.modify_revision);
    if (r != 0)
        return r;
    deleted_by->deleted++;
    r = deletes_write(state, deleted_by);
    return r != 0 ? r : state_delete(state, key, key_size, 0);
}

int keys_put(struct state *state, const void *key, size_t key_size,
             const struct state_record *record) {
    struct state_record old = {0};
    struct deletes *deletes;
    int r = deletes_get(state, &deletes);

    if (r == 0 && deletes->count > 0) {
        r = state_get_header(state, key, key_size, &old);
        if (r >= 0)
            r = deletes_note_put(state, deletes, (struct bytes){key, key_size},
                                 old.modify_revision);
    }
    return r != 0 ? r : state_put(state, key, key_size, record);
}

int keys_delete(struct state *state, const void *key, size_t key_size) {
    struct state_record record;
    struct deletes *deletes;
    int r = deletes_get(state, &deletes);

    if (r == 0 && deletes->count > 0) {
        r = state_get_header(state, key, key_size, &record);
        if (r == 0)
            r = deletes_note_removal(state, deletes, (struct bytes){key, key_size},
                                     record.modify_revision);
    }
    return r != 0 ? r : state_delete(state, key, key_size, 0);
}
