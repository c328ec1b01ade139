#include "kv/mvcc/scan.h"

#include "base/limits.h"
#include "kv/mvcc/deletes.h"
#include "kv/mvcc/history.h"
#include "kv/mvcc/keys.h"

struct kv_slice kv_slice_latest(struct state *state) {
    struct kv_slice slice = {.state = state, .latest = true, .work = UINT64_MAX};
    uint64_t term;

    state_applied(state, &slice.revision, &term);
    return slice;
}

int kv_slice_rewind(struct kv_slice *slice, uint64_t revision, bool logged) {
    int r;

    if (revision > slice->revision - logged)
        return KV_FUTURE_REVISION;
    if (revision == slice->revision)
        return 0;
    /* For a pinned slice, the store itself refuses a revision that the pin does not cover. */
    if (slice->pinned)
        r = revision >= state_complete_from(slice->state) ? 0 : ERROR_COMPACTED;
    else
        r = kv_check_revision(slice->state, revision, logged);
    if (r != 0)
        return r;
    slice->revision = revision;
    slice->latest = false;
    return 0;
}

void kv_retain_from(struct state *state, uint64_t revision) {
    state_pin(state, revision);
}

uint64_t kv_generation(const struct state *state) {
    return state_installed_index(state);
}

static int count_key(struct kv_slice *slice, size_t bytes) {
    if (!slice->limited)
        return 0;
    slice->bytes += bytes;
    if (++slice->keys > TRANSACTION_SCAN_KEYS_MAX)
        return KV_LIMIT_SCANNED_KEYS;
    return slice->bytes > TRANSACTION_SCAN_BYTES_MAX ? KV_LIMIT_SCANNED_BYTES : 0;
}

static int lookup(struct kv_slice *slice, struct bytes key, bool headers_only, bool counts_value,
                  struct state_record *ret) {
    struct state_record record;
    struct deletes *deletes;
    size_t bytes;
    int r = deletes_get(slice->state, &deletes);

    kv_slice_spend(slice, KV_KEY_WORK);
    /* A slice at revision 0 has no keys. state_get_at() would read 0 as the latest revision. */
    if (r == 0 && slice->revision == 0)
        return ERROR_NOT_FOUND;
    if (r == 0)
        r = state_get_at(slice->state, key, slice->latest ? 0 : slice->revision, headers_only,
                         &record);
    if (r != 0)
        return r;
    if (deletes_find(deletes, key, record.modify_revision, slice->revision + 1))
        return ERROR_NOT_FOUND;
    bytes = key.size + (counts_value ? record.value_size : 0);
    kv_slice_spend(slice, bytes / KV_BYTES_PER_WORK);
    *ret = record;
    return count_key(slice, bytes);
}

int kv_lookup(struct kv_slice *slice, struct bytes key, bool headers_only,
              struct state_record *ret) {
    return lookup(slice, key, headers_only, !headers_only, ret);
}

int kv_lookup_size(struct kv_slice *slice, struct bytes key, struct state_record *ret) {
    return lookup(slice, key, true, true, ret);
}

void kv_scan_skip(struct kv_scan *scan, struct bytes key) {
    buffer_set(&scan->resume, key);
    if (!scan->reverse)
        buffer_append(&scan->resume, "", 1);
}

struct walk {
    struct kv_slice *slice;
    bool headers_only;
    struct deletes *deletes; /* the deletes to apply; NULL if keys_scan() applies them */
    state_visit visit;
    void *data;
    int result;
};

static bool visit_visible(void *data, const uint8_t *key, size_t key_size,
                          const struct state_record *record) {
    struct walk *walk = data;

    if (walk->deletes && deletes_find(walk->deletes, (struct bytes){key, key_size},
                                      record->modify_revision, walk->slice->revision + 1))
        return true;
    walk->result = count_key(walk->slice, key_size + (walk->headers_only ? 0 : record->value_size));
    return walk->result == 0 && walk->visit(walk->data, key, key_size, record);
}

/* At the latest revision, keys_scan() skips deleted ranges without reading their keys. At an
 * earlier one that is not possible, so each key is checked against the range deletes. */
static int scan_state(struct walk *walk, struct state_scan *scan) {
    struct state *state = walk->slice->state;
    int r;

    if (walk->slice->latest)
        return keys_scan(state, scan, UINT64_MAX, visit_visible, walk);
    scan->revision = walk->slice->revision;
    r = deletes_get(state, &walk->deletes);
    return r != 0 ? r : state_scan(state, scan, visit_visible, walk);
}

int kv_scan(struct kv_slice *slice, struct kv_scan *scan, state_visit visit, void *data) {
    struct walk walk = {slice, scan->headers_only, .visit = visit, .data = data};
    struct state_budget budget = {.work = slice->work};
    struct bytes resume = buffer_bytes(&scan->resume);
    _cleanup_free_ uint8_t *memory = NULL;
    struct state_scan rest = {
        .from = range_first(&scan->range),
        .before = range_end(&scan->range, &memory),
        .backwards = scan->reverse,
        .headers_only = scan->headers_only,
        .budget = &budget,
        .value_to = scan->value_to,
    };
    int r;

    if (!scan->reverse && bytes_compare(resume, rest.from) > 0)
        rest.from = resume;
    if (scan->reverse && resume.size > 0 &&
        (rest.before.size == 0 || bytes_compare(resume, rest.before) < 0))
        rest.before = resume;
    if (slice->revision == 0 ||
        (rest.before.size > 0 && bytes_compare(rest.from, rest.before) >= 0))
        return 0;
    r = scan_state(&walk, &rest) ?: walk.result;
    slice->work = budget.work;
    kv_slice_spend(slice, KV_KEY_WORK);
    buffer_deinit(&scan->resume);
    scan->resume = budget.resume;
    return r == 0 && budget.exhausted ? KV_AGAIN : r;
}
