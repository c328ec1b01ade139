/*
 * Removing a million keys at once would block the state lane for seconds. So a large delete, also
 * one in a transaction, removes only the first keys, and records a range tombstone that hides the
 * rest. Later log entries remove the hidden keys, which count as deleted at the revision of the
 * original delete.
 *
 * The tombstone is an ordinary record of the state, so snapshots, backups and hashes need no
 * special case. It does not list the deleted keys. To report them, a watch reads the range as it
 * was just before the delete.
 */
#include "kv/mvcc/deletes.h"

#include <errno.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "kv/core/shared.h"
#include "proto/copy.h"

/* ---- the cached list ---- */

static void free_stored(Raftkv__V1__StoredDelete *stored) {
    raftkv__v1__stored_delete__free_unpacked(stored, NULL);
}

static void free_deletes(void *data) {
    struct deletes *deletes = data;

    for (size_t i = 0; i < deletes->count; i++)
        free_stored(deletes->items[i]);
    free(deletes);
}

static void *copy_deletes(void *data) {
    const struct deletes *deletes = data;
    struct deletes *copy = xmalloc(sizeof *copy);

    copy->count = deletes->count;
    for (size_t i = 0; i < deletes->count; i++)
        copy->items[i] = message_copy(&deletes->items[i]->base);
    return copy;
}

struct loading {
    struct deletes *deletes;
    int result;
};

static bool load_one(void *data, struct bytes name, struct bytes content) {
    struct loading *loading = data;
    struct deletes *deletes = loading->deletes;
    Raftkv__V1__StoredDelete *stored;

    if (name.data[0] != SHARED_DELETE)
        return false;
    stored = raftkv__v1__stored_delete__unpack(NULL, content.size, content.data);
    if (!stored || !stored->range || deletes->count == RANGE_DELETES_MAX) {
        if (stored)
            free_stored(stored);
        loading->result = -EIO;
        return false;
    }
    deletes->items[deletes->count++] = stored;
    return true;
}

static int load(struct state *state) {
    struct loading loading = {.deletes = xcalloc(1, sizeof *loading.deletes)};
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    int r = state_walk_shared(state, shared_name(SHARED_DELETE, 0, (struct bytes){0}, &memory),
                              load_one, &loading);

    if (r == 0)
        r = loading.result;
    if (r == 0)
        *state_memory(state) =
            (struct state_memory){loading.deletes, free_deletes, .copy = copy_deletes};
    else
        free_deletes(loading.deletes);
    return r;
}

int deletes_get(struct state *state, struct deletes **ret) {
    int r = state_memory(state)->data ? 0 : load(state);

    if (r == 0)
        *ret = state_memory(state)->data;
    return r;
}

static bool is_in(const Raftkv__V1__StoredDelete *stored, struct bytes key) {
    struct kv_range range = kv_range_of(stored->range);

    return range_holds(&range, key);
}

Raftkv__V1__StoredDelete *deletes_find(const struct deletes *deletes, struct bytes key,
                                       uint64_t modify_revision, uint64_t before) {
    for (size_t i = 0; i < deletes->count && deletes->items[i]->revision < before; i++)
        if (modify_revision < deletes->items[i]->revision && is_in(deletes->items[i], key))
            return deletes->items[i];
    return NULL;
}

Raftkv__V1__StoredDelete *deletes_of_revision(const struct deletes *deletes, uint64_t revision) {
    for (size_t i = 0; i < deletes->count; i++)
        if (deletes->items[i]->revision == revision)
            return deletes->items[i];
    return NULL;
}

/* ---- the stored deletes ---- */

int deletes_write(struct state *state, const Raftkv__V1__StoredDelete *stored) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;

    return shared_put_message(
        state, shared_name(SHARED_DELETE, stored->revision, (struct bytes){0}, &memory),
        &stored->base);
}

int deletes_add(struct state *state, struct deletes *deletes, Raftkv__V1__StoredDelete *stored) {
    check(deletes->count < RANGE_DELETES_MAX);
    deletes->items[deletes->count++] = stored;
    return deletes_write(state, stored);
}

int deletes_end(struct state *state, struct deletes *deletes, Raftkv__V1__StoredDelete *stored) {
    uint64_t revision = stored->revision;
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    size_t i = 0;

    while (deletes->items[i] != stored)
        i++;
    deletes->count--;
    memmove(&deletes->items[i], &deletes->items[i + 1],
            (deletes->count - i) * sizeof deletes->items[0]);
    free_stored(stored);
    return state_delete_shared(state,
                               shared_name(SHARED_DELETE, revision, (struct bytes){0}, &memory));
}

void deletes_advance(Raftkv__V1__StoredDelete *stored, struct bytes from) {
    free(stored->range->from.data);
    stored->range->from = (ProtobufCBinaryData){from.size, xmemdup(from.data, from.size)};
}

/* ---- markers of keys that were put later ---- */

int deletes_note_put(struct state *state, const struct deletes *deletes, struct bytes key,
                     uint64_t old_revision) {
    int r = 0;

    for (size_t i = 0; i < deletes->count && r == 0; i++) {
        const Raftkv__V1__StoredDelete *stored = deletes->items[i];
        _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;

        if (old_revision < stored->revision && is_in(stored, key))
            r = state_put_shared(state, shared_name(SHARED_PUT, stored->revision, key, &memory),
                                 (struct bytes){0});
    }
    return r;
}

int deletes_pass(struct state *state, const Raftkv__V1__StoredDelete *stored, struct bytes key) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;

    return state_delete_shared(state, shared_name(SHARED_PUT, stored->revision, key, &memory));
}

int deletes_note_removal(struct state *state, const struct deletes *deletes, struct bytes key,
                         uint64_t modify_revision) {
    int r = 0;

    for (size_t i = 0; i < deletes->count && r == 0; i++)
        if (modify_revision >= deletes->items[i]->revision && is_in(deletes->items[i], key))
            r = deletes_pass(state, deletes->items[i], key);
    return r;
}

/* Extracts the key from the name of a shared record. Returns false if that record is not a marker
 * of the range delete `stored`. */
static bool key_of(const Raftkv__V1__StoredDelete *stored, struct bytes name, struct buffer *ret) {
    struct bytes key;

    if (name.data[0] != SHARED_PUT || shared_lease_of(name) != stored->revision)
        return false;
    key = shared_key_of(name);
    buffer_set(ret, key);
    return true;
}

struct search {
    const Raftkv__V1__StoredDelete *stored;
    struct buffer *ret;
    bool found;
};

static bool take_first(void *data, struct bytes name, struct bytes) {
    struct search *search = data;

    search->found = key_of(search->stored, name, search->ret);
    return false;
}

int deletes_next_put(struct state *state, const Raftkv__V1__StoredDelete *stored, struct bytes key,
                     struct buffer *ret) {
    struct search search = {.stored = stored, .ret = ret};
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    int r = state_walk_shared(state, shared_name(SHARED_PUT, stored->revision, key, &memory),
                              take_first, &search);

    if (r != 0)
        return r;
    return search.found ? 0 : ERROR_NOT_FOUND;
}

int deletes_last_put(struct state *state, const Raftkv__V1__StoredDelete *stored, struct bytes key,
                     struct buffer *ret) {
    struct bytes found;
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    int r =
        state_last_shared(state, shared_name(SHARED_PUT, stored->revision, key, &memory), &found);

    if (r != 0)
        return r;
    return key_of(stored, found, ret) ? 0 : ERROR_NOT_FOUND;
}
