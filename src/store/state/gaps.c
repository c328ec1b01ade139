#include "store/state/gaps.h"

static void set_bound(struct gap_bound *bound, struct bytes key, bool included) {
    buffer_set(&bound->key, key);
    bound->included = included;
}

void gaps_add(struct gaps *gaps, const char *file, bool shared, struct bytes low, bool low_included,
              struct bytes high, bool high_included) {
    struct gap *gap = gaps->count > 0 ? &gaps->items[gaps->count - 1] : NULL;

    if (!gap || gap->shared != shared || strcmp(gap->file, file) != 0 || !gap->high.included ||
        bytes_compare(buffer_bytes(&gap->high.key), low) != 0) {
        gaps->items = xrealloc(gaps->items, ++gaps->count * sizeof *gap);
        gap = &gaps->items[gaps->count - 1];
        *gap = (struct gap){.shared = shared, .file = xstrdup(file)};
        set_bound(&gap->low, low, low_included);
    }
    set_bound(&gap->high, high, high_included);
}

bool gaps_touch_shared(const struct gaps *gaps, uint8_t kind) {
    for (size_t i = 0; i < gaps->count; i++) {
        const struct gap *gap = &gaps->items[i];

        if (!gap->shared)
            continue;
        if (gap->low.key.size > 0 && gap->low.key.data[0] > kind)
            continue; /* the gap starts after the records of this kind */
        if (gap->high.key.size > 0 && gap->high.key.data[0] < kind)
            continue; /* the gap ends before them */
        return true;
    }
    return false;
}

void gaps_deinit(struct gaps *gaps) {
    for (size_t i = 0; i < gaps->count; i++) {
        buffer_deinit(&gaps->items[i].low.key);
        buffer_deinit(&gaps->items[i].high.key);
        free(gaps->items[i].file);
    }
    free(gaps->items);
    *gaps = (struct gaps){0};
}
