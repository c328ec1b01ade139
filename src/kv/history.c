#include "kv/history.h"

#include <errno.h>
#include <sys/param.h>

#include "kv/shared.h"

static const uint8_t name_bytes[1 + sizeof(uint64_t)] = {SHARED_HISTORY};
static const struct bytes name = {name_bytes, sizeof name_bytes};

int kv_read_stored_history(struct state *state, Raftkv__V1__StoredHistory **ret) {
    struct bytes data;
    int r = state_get_shared(state, name, &data);

    if (r < 0)
        return r;
    *ret = r == 0 ? raftkv__v1__stored_history__unpack(NULL, data.size, data.data) : NULL;
    return r == 0 && !*ret ? -EIO : 0;
}

void kv_stored_history_free(Raftkv__V1__StoredHistory **stored) {
    raftkv__v1__stored_history__free_unpacked(TAKE(*stored), NULL);
}

/* ---- reading ---- */

uint64_t kv_compacted_revision(const struct state *state) {
    return MAX(state_floor(state) + 1, state_complete_from(state));
}

struct kv_history kv_get_history(const struct state *state) {
    return (struct kv_history){
        .floor = state_floor(state),
        .compacted_revision = kv_compacted_revision(state),
        .bytes = state_history_bytes(state),
    };
}

/* The floor itself stays readable after an automatic compaction: in an idle cluster, it was the
 * current revision until that command, and a client may be in the middle of a list. */
int kv_check_revision(struct state *state, uint64_t revision, bool logged) {
    _cleanup_(kv_stored_history_free) Raftkv__V1__StoredHistory *stored = NULL;
    bool retained = revision >= MAX(state_floor(state), state_complete_from(state));
    int r;

    if (!logged && revision != state_floor(state))
        return retained ? 0 : ERROR_COMPACTED;
    r = kv_read_stored_history(state, &stored);
    if (r != 0)
        return r;
    if (stored && revision < stored->requested_revision)
        return ERROR_COMPACTED;
    if (!logged)
        return retained ? 0 : ERROR_COMPACTED;
    if (!stored || revision < MAX(stored->common_revision, stored->compacted_revision - 1))
        return ERROR_COMPACTED;
    /* Stopping is better than applying the command differently from the other members. */
    return retained ? 0 : -ENODATA;
}

static bool note_piece(void *data, struct change_place last, const uint8_t *changes, size_t size) {
    (void)last, (void)changes, (void)size;
    *(bool *)data = true;
    return false;
}

int kv_changed_since(struct state *state, uint64_t revision, bool *ret) {
    int r;

    *ret = false;
    r = state_walk_changes(state, (struct change_place){revision + 1, 0}, note_piece, ret);
    *ret |= r == -ENODATA; /* a damaged history file has later changes */
    return r == -ENODATA ? 0 : r;
}

/* ---- compacting ---- */

int kv_trim_history(struct state *state, uint64_t floor) {
    struct bytes data;
    int r = state_get_shared(state, name, &data);

    return r == ERROR_NOT_FOUND ? state_set_floor(state, floor) : r;
}

int kv_restart_history(struct state *state, uint64_t revision) {
    int r = state_delete_shared(state, name);

    return r < 0 ? r : state_set_floor(state, revision);
}

static void update(Raftkv__V1__StoredHistory *stored, const Raftkv__V1__CompactCommand *command) {
    stored->compacted_revision = MAX(stored->compacted_revision, command->revision);
    if (command->requested)
        stored->requested_revision = command->revision;
    if (command->common_revision > 0)
        stored->common_revision = MIN(stored->common_revision, command->common_revision);
    if (command->common_revision > 0 || stored->compacted_revision > stored->common_revision)
        stored->agreed = true;
    if (command->ages)
        stored->ages = command->ages;
}

int kv_apply_compact(struct state *state, const Raftkv__V1__CompactCommand *command,
                     struct kv_result *result) {
    _cleanup_(kv_stored_history_free) Raftkv__V1__StoredHistory *old = NULL;
    Raftkv__V1__StoredHistory stored = RAFTKV__V1__STORED_HISTORY__INIT;
    _cleanup_free_ uint8_t *data = NULL;
    size_t size;
    int r = kv_read_stored_history(state, &old);

    if (r != 0)
        return r;
    stored.compacted_revision = 1;
    stored.common_revision = result->revision - 1;
    if (old)
        stored = *old;
    if (command->revision > result->revision - (command->requested ? 1 : 0))
        return ERROR_INVALID_ARGUMENT;
    if (command->requested && command->revision <= stored.requested_revision)
        return ERROR_COMPACTED;
    update(&stored, command);
    result->compacted = true;
    result->history_agreed = stored.agreed;
    data = pack(&stored.base, 0, &size);
    r = state_put_shared(state, name, (struct bytes){data, size});
    return r != 0 ? r : state_set_floor(state, stored.compacted_revision - 1);
}
