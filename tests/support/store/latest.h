/* Reads the latest revision in a single slice. */
#pragma once

#include "kv/kv.h"

static inline int latest_get(struct state *state, const uint8_t *key, size_t key_size,
                             struct kv_item *ret, uint64_t *ret_revision) {
    struct kv_slice slice = kv_slice_latest(state);

    *ret_revision = slice.revision;
    return kv_get(&slice, (struct bytes){key, key_size}, ret);
}

static inline int latest_list(struct state *state, const struct kv_list_options *options,
                              struct kv_list *list) {
    struct kv_slice slice = kv_slice_latest(state);

    return kv_list(&slice, options, list);
}
