#include "kv/mvcc/absence.h"

#include "base/defect.h"
#include "base/limits.h"
#include "kv/mvcc/deletes.h"
#include "store/state/history.h"

struct search {
    const struct deletes *deletes;
    uint64_t first, last; /* revisions */
    bool existed;
};

/* Gets the versions that end after `first`, oldest first. Every member retains those. */
static bool check_version(void *data, struct bytes key, const struct state_record *record,
                          uint64_t end) {
    struct search *search = data;

    if (DEFECT(ABSENCE_MISSES_DELETED_KEY) && end != STATE_CURRENT)
        return true;
    if (deletes_find(search->deletes, key, record->modify_revision, search->first + 1))
        return true;
    search->existed = record->modify_revision <= search->last;
    return false;
}

int kv_absent_since(struct kv_slice *slice, struct bytes key, uint64_t revision, bool logged,
                    bool *ret) {
    uint8_t successor[KEY_SIZE_MAX + 1];
    const struct state_scan versions = {
        .from = key,
        .before = {successor, key.size + 1},
        .start_end = revision + 1,
        .headers_only = true,
        .with_pinned = slice->pinned,
    };
    struct search search = {.first = revision, .last = slice->revision};
    struct kv_slice past = *slice;
    struct deletes *deletes;
    int r = kv_slice_rewind(&past, revision, logged);

    if (r == 0)
        r = deletes_get(slice->state, &deletes);
    if (r != 0)
        return r;
    if (key.size == 0 || key.size > KEY_SIZE_MAX) { /* no such key can exist */
        *ret = true;
        return 0;
    }
    memcpy(successor, key.data, key.size);
    successor[key.size] = 0;
    search.deletes = deletes;
    kv_slice_spend(slice, KV_KEY_WORK);
    r = state_scan_versions(slice->state, &versions, check_version, &search);
    if (r == 0)
        *ret = !search.existed;
    return r;
}
