/* Reports the state's sizes and counters, without any I/O. */
#include "store/state/state_internal.h"

#include <sys/param.h>

uint64_t state_weight(const struct state *state) {
    return state->layout ? table_bytes(state->tables[STATE_ACTIVE]) : 0;
}

uint64_t state_live_bytes(const struct state *state) {
    return state->header.live_bytes;
}

void state_measure_tables(struct state *state) {
    const struct table *frozen = state->tables[STATE_FROZEN];

    state->shared_names = state->header.shared_names;
    state->live_bytes = state->header.live_bytes;
    state->history_bytes = state->header.history_bytes;
    state->table_bytes = state_weight(state) + (frozen ? table_bytes(frozen) : 0);
}

void state_measure_files(struct state *state) {
    const struct layout *layout = state->layout;
    struct file_totals keys = layout_totals(layout, FILE_KEYS);
    struct file_totals history = layout_totals(layout, FILE_HISTORY);
    struct file_totals values = layout_totals(layout, FILE_VALUES);
    uint64_t bytes = keys.size + history.size + values.size;
    uint64_t garbage = keys.weight - layout->header.live_weight + values.dead;

    for (size_t i = 0; i < layout->history.count; i++)
        garbage += layout->history.items[i].file->version_bytes;
    garbage -= layout->header.history_bytes;
    state->stats.files = keys.files + history.files + values.files;
    state->stats.runs = layout->run_count;
    state->maintenance.rows_in_runs = keys.rows;
    state->file_bytes = bytes;
    state->key_bytes = keys.size;
    state->garbage_bytes = MIN(garbage, bytes);
    state_measure_tables(state);
}

int state_get_stats(struct state *state, struct state_stats *ret) {
    int r = state_check_open(state);

    if (r != 0)
        return r;
    *ret = state->stats;
    ret->keys = state->header.keys;
    ret->live_bytes = state->header.live_bytes;
    ret->history_bytes = state->header.history_bytes;
    if (state != state->owner)
        return 0;
    ret->bytes = state->file_bytes;
    ret->garbage_bytes = state->garbage_bytes;
    ret->flushes = state->flushes;
    block_cache_count(&state->cache, &ret->cache_hits, &ret->cache_misses);
    return 0;
}

struct state_room state_get_room(const struct state *state) {
    uint64_t unwritten = state->table_bytes;

    return (struct state_room){
        state->file_bytes + unwritten, unwritten,        state->garbage_bytes,
        state->shared_names,           state->key_bytes, state->live_bytes,
        state->history_bytes};
}
