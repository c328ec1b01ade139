#include "kv/mvcc/view.h"

#include "store/state/view.h"

struct state *kv_view_open(struct state *state) {
    return state_view_open(state);
}

struct state *kv_view_close(struct state *view) {
    return state_view_close(view);
}

bool kv_view_is_outdated(const struct state *view) {
    return state_view_is_outdated(view);
}

bool kv_enter_views(struct state *owner, const struct state *view) {
    state_enter_views(owner);
    return !view || !state_view_is_stale(view);
}

void kv_leave_views(struct state *owner) {
    state_leave_views(owner);
}

uint64_t kv_flushes(const struct state *state) {
    return state_flushes(state);
}

void kv_refuse_waiting(struct state *state, size_t bytes) {
    state_refuse_waiting(state, bytes);
}
