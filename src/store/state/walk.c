/* Walks: scans of the current revision without a budget. */
#include "store/state/state_internal.h"

#include "base/check.h"

struct adapter {
    state_visit_shared visit_shared;
    void *data;
};

int state_walk(struct state *state, const void *from, size_t from_size, state_visit visit,
               void *data) {
    return state_scan(state, &(struct state_scan){.from = {from, from_size}}, visit, data);
}

static bool visit_shared(void *data, const uint8_t *key, size_t key_size,
                         const struct state_record *record) {
    const struct adapter *adapter = data;

    return adapter->visit_shared(adapter->data, (struct bytes){key, key_size},
                                 (struct bytes){record->value, record->value_size});
}

static int scan_shared(struct state *state, const struct state_scan *scan, state_visit_shared visit,
                       void *data) {
    struct adapter adapter = {.visit_shared = visit, .data = data};

    return state_scan_space(state, SPACE_SHARED, scan, visit_shared, &adapter);
}

int state_walk_shared(struct state *state, struct bytes from, state_visit_shared visit,
                      void *data) {
    return scan_shared(state, &(struct state_scan){.from = from}, visit, data);
}

int state_walk_shared_prefix(struct state *state, struct bytes prefix, state_visit_shared visit,
                             void *data) {
    uint8_t end[SHARED_NAME_MAX];
    size_t size = prefix.size;

    check(size <= sizeof end);
    while (size > 0 && prefix.data[size - 1] == UINT8_MAX)
        size--;
    if (size > 0) {
        memcpy(end, prefix.data, size);
        end[size - 1]++;
    }
    return scan_shared(state, &(struct state_scan){.from = prefix, .before = {end, size}}, visit,
                       data);
}

static bool keep_name(void *data, struct bytes name, struct bytes) {
    buffer_append(data, name.data, name.size);
    return false;
}

int state_last_shared(struct state *state, struct bytes before, struct bytes *ret_name) {
    struct state_scan scan = {.before = before, .backwards = true};
    int r;

    state->name.size = 0;
    r = before.size > 0 ? scan_shared(state, &scan, keep_name, &state->name) : 0;
    if (r != 0 || state->name.size == 0)
        return r != 0 ? r : ERROR_NOT_FOUND;
    *ret_name = buffer_bytes(&state->name);
    return 0;
}
