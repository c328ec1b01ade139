#include "kv/mvcc/keys.h"

#include "base/memory.h"
#include "kv/mvcc/deletes.h"

int keys_get_header(struct state *state, const void *key, size_t key_size,
                    struct state_record *ret) {
    struct state_record record;
    struct deletes *deletes;
    int r = deletes_get(state, &deletes);

    if (r == 0)
        r = state_get_header(state, key, key_size, &record);
    if (r != 0)
        return r;
    if (deletes_find(deletes, (struct bytes){key, key_size}, record.modify_revision, UINT64_MAX))
        return ERROR_NOT_FOUND;
    *ret = record;
    return 0;
}

/* ---- walks ---- */

struct walk {
    struct state *state;
    const struct deletes *deletes;
    uint64_t revision; /* only deletes below this revision apply */
    state_visit visit;
    void *data;

    /* The delete that hides `at`, the key at which the scan stopped. */
    const Raftkv__V1__StoredDelete *deleted_by;
    struct buffer at;
};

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
    return walk->visit(walk->data, key, key_size, record);
}

/* Finds the next key that may be visible. Returns ERROR_NOT_FOUND if there is none. */
static int leap_forwards(struct walk *walk, struct buffer *next) {
    struct kv_range range = kv_range_of(walk->deleted_by->range);
    _cleanup_free_ uint8_t *memory = NULL;
    struct bytes end;
    int r = deletes_next_put(walk->state, walk->deleted_by,
                             (struct bytes){walk->at.data, walk->at.size}, next);

    if (r != ERROR_NOT_FOUND)
        return r;
    end = range_end(&range, &memory);
    buffer_set(next, end);
    return end.size > 0 ? 0 : ERROR_NOT_FOUND;
}

/* For a reverse scan: finds the previous key that may be visible, and sets `next` to the exclusive
 * bound just after that key. */
static int leap_backwards(struct walk *walk, struct buffer *next) {
    struct kv_range range = kv_range_of(walk->deleted_by->range);
    struct bytes first = range_first(&range);
    int r = deletes_last_put(walk->state, walk->deleted_by,
                             (struct bytes){walk->at.data, walk->at.size}, next);

    if (r == 0)
        buffer_append(next, "", 1);
    if (r != ERROR_NOT_FOUND)
        return r;
    buffer_set(next, first);
    return first.size > 0 ? 0 : ERROR_NOT_FOUND;
}

static int walk_on(struct walk *walk, struct state_scan scan) {
    struct buffer next = BUFFER_NULL;
    int r;

    do {
        walk->deleted_by = NULL;
        r = state_scan(walk->state, &scan, pass, walk);
        if (r != 0 || !walk->deleted_by)
            break;
        r = (scan.backwards ? leap_backwards : leap_forwards)(walk, &next);
        *(scan.backwards ? &scan.before : &scan.from) = buffer_bytes(&next);
    } while (r == 0);
    buffer_deinit(&next);
    buffer_deinit(&walk->at);
    return r == ERROR_NOT_FOUND ? 0 : r;
}

int keys_scan(struct state *state, const struct state_scan *scan, uint64_t deletes_before,
              state_visit visit, void *data) {
    struct walk walk = {.state = state, .revision = deletes_before, .visit = visit, .data = data};
    struct deletes *deletes;
    int r = deletes_get(state, &deletes);

    if (r != 0)
        return r;
    if (deletes->count == 0)
        return state_scan(state, scan, visit, data);
    walk.deletes = deletes;
    return walk_on(&walk, *scan);
}

/* ---- writes ---- */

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

int keys_delete(struct state *state, struct bytes key, uint64_t modify_revision,
                uint64_t revision) {
    struct deletes *deletes;
    int r = deletes_get(state, &deletes);

    if (r == 0)
        r = deletes_note_removal(state, deletes, key, modify_revision);
    return r != 0 ? r : state_delete(state, key.data, key.size, revision);
}
