#include "kv/mvcc/sizes.h"

#include "kv/mvcc/deletes.h"

struct walk {
    uint64_t revision;
    struct deletes *deletes;
    kv_visit_size visit;
    void *data;
    struct buffer settled; /* the last key seen with a version that ended after the revision */
};

static bool visit_version(void *data, struct bytes key, const struct state_record *record,
                          uint64_t end) {
    struct walk *walk = data;

    if (end > walk->revision && end != STATE_CURRENT)
        buffer_set(&walk->settled, key);
    if (record->modify_revision > walk->revision)
        return true;
    if (end > walk->revision &&
        !deletes_find(walk->deletes, key, record->modify_revision, walk->revision + 1))
        walk->visit(walk->data, key, true, key.size + record->value_size);
    else
        walk->visit(walk->data, key, false, state_version_bytes(key.size, record->value_size));
    return true;
}

int kv_scan_sizes(struct kv_slice *slice, struct kv_size_scan *scan, kv_visit_size visit,
                  void *data) {
    struct walk walk = {.revision = slice->revision, .visit = visit, .data = data};
    struct state_budget *position = &scan->position;
    _cleanup_free_ uint8_t *memory = NULL;
    const struct state_scan versions = {
        .from = position->exhausted ? buffer_bytes(&position->resume) : range_first(&scan->range),
        .before = range_end(&scan->range, &memory),
        .start_end = position->resume_end,
        .headers_only = true,
        .with_pinned = true,
        .budget = position,
    };
    int r = deletes_get(slice->state, &walk.deletes);

    if (r != 0)
        return r;
    position->work = slice->work;
    r = state_scan_versions(slice->state, &versions, visit_version, &walk);
    slice->work = position->work;
    /* Resume just after the slice's revision. Otherwise a write before the next slice could end the
     * key's current version, which would then sort before the resume position. */
    if (position->resume_end > slice->revision &&
        bytes_compare(buffer_bytes(&position->resume), buffer_bytes(&walk.settled)) != 0)
        position->resume_end = slice->revision + 1;
    buffer_deinit(&walk.settled);
    return r == 0 && position->exhausted ? KV_AGAIN : r;
}
