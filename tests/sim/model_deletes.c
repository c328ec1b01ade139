#include "model_deletes.h"

#include <stddef.h>

#include "base/limits.h"
#include "model.h"
#include "model_times.h"
#include "world.h"

struct range_delete {
    uint64_t revision;
    uint64_t rest; /* the keys of the range that the delete has not reached yet */
};

static struct {
    struct range_delete under_way[RANGE_DELETES_MAX];
    size_t count;
    /* For each key, the revision of the range delete that has yet to remove it; 0: none. */
    uint64_t deleted_by[MODEL_KEYS_MAX];
    uint64_t reported; /* keys whose last range delete had whole_ranges */
} deletes;

/* The version of a key that the nodes store, even if a range delete has made it unreadable. */
static const struct version *stored(unsigned key) {
    uint64_t deleted_by = deletes.deleted_by[key];

    return model_at(key, deleted_by ? deleted_by - 1 : UINT64_MAX);
}

/* Whether this delete has to visit the key. A key that an earlier delete has yet to remove belongs
 * to that earlier delete. */
static bool is_for(const struct range_delete *delete, unsigned key) {
    uint64_t deleted_by = deletes.deleted_by[key];

    return stored(key)->exists && (deleted_by == 0 || deleted_by >= delete->revision);
}

static uint64_t remove_some(struct range_delete *delete, struct removal_limits limits) {
    uint64_t removed = 0;

    for (unsigned key = 0; key < MODEL_KEYS_MAX; key++) {
        uint64_t bit = (uint64_t)1 << key, bytes;

        if (!(delete->rest & bit))
            continue;
        if (is_for(delete, key)) {
            if (limits.keys == 0 || limits.bytes == 0)
                return removed;
            bytes = 3 + stored(key)->value.len;
            limits.keys--;
            limits.bytes -= bytes < limits.bytes ? bytes : limits.bytes;
            if (deletes.deleted_by[key] == delete->revision && model_deletes_remove(key))
                removed |= bit;
        }
        delete->rest &= ~bit;
    }
    *delete = deletes.under_way[--deletes.count];
    return removed;
}

uint64_t model_deletes_begin(uint64_t revision, uint64_t range, uint64_t deleted, bool whole,
                             struct removal_limits limits) {
    struct range_delete *delete = &deletes.under_way[deletes.count];

    must(deletes.count < RANGE_DELETES_MAX, "more deletes of ranges than the model knows");
    deletes.count++;
    *delete = (struct range_delete){revision, range};
    for (unsigned key = 0; key < MODEL_KEYS_MAX; key++)
        if (deleted >> key & 1)
            deletes.deleted_by[key] = revision;
    deletes.reported = whole ? deletes.reported | deleted : deletes.reported & ~deleted;
    return remove_some(delete, limits) | (whole ? deleted : 0);
}

uint64_t model_deletes_continue(uint64_t revision, struct removal_limits limits) {
    for (size_t i = 0; i < deletes.count; i++)
        if (deletes.under_way[i].revision == revision)
            return remove_some(&deletes.under_way[i], limits);
    return 0;
}

bool model_deletes_remove(unsigned key) {
    bool left = deletes.deleted_by[key] > 0;

    deletes.deleted_by[key] = 0;
    return left && !(deletes.reported >> key & 1);
}

uint64_t model_deletes_of_lease(uint64_t lease) {
    uint64_t keys = 0;

    for (unsigned key = 0; key < MODEL_KEYS_MAX; key++)
        if (deletes.deleted_by[key] > 0 && stored(key)->lease == lease)
            keys |= (uint64_t)1 << key;
    return keys;
}

void __real_kv_encode_whole_ranges(uint8_t **data, size_t *size);
void __wrap_kv_encode_whole_ranges(uint8_t **data, size_t *size);

/* In a cluster that is being upgraded, half of the commands lack the field whole_ranges. */
void __wrap_kv_encode_whole_ranges(uint8_t **data, size_t *size) {
    if (model_times_enabled() || chance_one_in(2))
        __real_kv_encode_whole_ranges(data, size);
}
