/* Reading changes out of the state, and their values out of entries of the log. */
#include "base/limits.h"
#include "kv/kv.h"

struct reading {
    struct buffer *changes;
    size_t enough;
    uint64_t last_revision;
};

static bool add_piece(void *data, struct change_place last, const uint8_t *changes, size_t size) {
    struct reading *reading = data;
    struct bytes rest = {changes, size};
    struct kv_change first;

    /* It ends with a revision: what one transaction has changed stays together. */
    if (reading->changes->size >= reading->enough &&
        (!kv_next_change(&rest, &first) || first.revision != reading->last_revision))
        return false;
    buffer_append(reading->changes, changes, size);
    reading->last_revision = last.revision;
    return true;
}

int kv_read_changes(struct state *state, struct change_place from, size_t enough,
                    struct buffer *ret_changes, uint64_t *ret_revision) {
    struct reading reading = {.changes = ret_changes, .enough = enough};
    uint64_t applied_index, term;
    int r = state_walk_changes(state, from, add_piece, &reading);

    if (r == ERROR_COMPACTED)
        *ret_revision = state_floor(state) + 1;
    if (r != 0)
        return r;
    state_applied(state, &applied_index, &term);
    *ret_revision = ret_changes->size >= enough ? reading.last_revision : applied_index;
    return 0;
}
