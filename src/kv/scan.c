#include "kv/scan.h"

#include <sys/param.h>

#include "base/limits.h"
#include "kv/keys.h"

enum { BYTES_PER_WORK = 256, LOOKUP_WORK = 16 };

struct kv_slice kv_slice_latest(struct state *state) {
    struct kv_slice slice = {.state = state, .latest = true, .work = UINT64_MAX};
    uint64_t term;

    state_applied(state, &slice.revision, &term);
    return slice;
}

int kv_slice_rewind(struct kv_slice *slice, uint64_t revision, bool logged) {
    if (revision > slice->revision - logged)
        return KV_FUTURE_REVISION;
    return revision == slice->revision ? 0 : ERROR_COMPACTED;
}

/* The state has no old versions, so a read that is interrupted by a write starts again. */
void kv_pin(struct state *state, uint64_t revision) {
    (void)state, (void)revision;
}

uint64_t kv_generation(const struct state *state) {
    uint64_t index, term;

    state_applied(state, &index, &term);
    return index;
}

static void spend(struct kv_slice *slice, uint64_t work) {
    (void)slice, (void)work;
}

static int count_key(struct kv_slice *slice, size_t bytes) {
    if (!slice->limited)
        return 0;
    slice->bytes += bytes;
    if (++slice->keys > TRANSACTION_SCAN_KEYS_MAX)
        return KV_LIMIT_SCANNED_KEYS;
    return slice->bytes > TRANSACTION_SCAN_BYTES_MAX ? KV_LIMIT_SCANNED_BYTES : 0;
}

int kv_lookup(struct kv_slice *slice, struct bytes key, bool headers_only,
              struct state_record *ret) {
    int r = keys_get(slice->state, key.data, key.size, ret);
    size_t bytes = key.size + (r != 0 || headers_only ? 0 : ret->value_size);

    spend(slice, LOOKUP_WORK + bytes / BYTES_PER_WORK);
    return r != 0 ? r : count_key(slice, bytes);
}

void kv_scan_skip(struct kv_scan *scan, struct bytes key) {
    scan->resume.size = 0;
    buffer_append(&scan->resume, key.data, key.size);
    if (!scan->reverse)
        buffer_append(&scan->resume, "", 1);
}

struct walk {
    struct kv_slice *slice;
    struct kv_scan *scan;
    state_visit visit;
    void *data;
    int result;
};

static size_t bytes_read(const struct walk *walk, size_t key_size,
                         const struct state_record *record) {
    return key_size + (walk->scan->headers_only ? 0 : record->value_size);
}

static bool deliver(struct walk *walk, struct bytes key, const struct state_record *record) {
    walk->result = count_key(walk->slice, bytes_read(walk, key.size, record));
    return walk->result == 0 && walk->visit(walk->data, key.data, key.size, record);
}

static bool visit_leaping(void *data, const uint8_t *key_data, size_t key_size,
                          const struct state_record *record) {
    const struct bytes key = {key_data, key_size};
    struct walk *walk = data;

    if (!range_holds(&walk->scan->range, key) || !deliver(walk, key, record))
        return false;
    spend(walk->slice, 1 + bytes_read(walk, key_size, record) / BYTES_PER_WORK);
    if (walk->slice->work > 0)
        return true;
    kv_scan_skip(walk->scan, key);
    walk->result = KV_AGAIN;
    return false;
}

/* Skips deleted ranges without reading their keys, which is possible at the latest revision. */
static int scan_leaping(struct walk *walk, struct bytes from, struct bytes before) {
    const struct state_scan scan = {
        .from = from,
        .before = before,
        .backwards = walk->scan->reverse,
        .headers_only = walk->scan->headers_only,
    };

    return keys_scan(walk->slice->state, &scan, UINT64_MAX, visit_leaping, walk);
}

int kv_scan(struct kv_slice *slice, struct kv_scan *scan, state_visit visit, void *data) {
    struct walk walk = {.slice = slice, .scan = scan, .visit = visit, .data = data};
    _cleanup_(buffer_deinit) struct buffer position = scan->resume;
    _cleanup_free_ uint8_t *memory = NULL;
    struct bytes from = range_first(&scan->range), before = range_end(&scan->range, &memory);
    struct bytes resume = buffer_bytes(&position);
    int r;

    scan->resume = BUFFER_NULL;
    if (!scan->reverse && bytes_compare(resume, from) > 0)
        from = resume;
    if (scan->reverse && resume.size > 0 && (before.size == 0 || bytes_compare(resume, before) < 0))
        before = resume;
    if (before.size > 0 && bytes_compare(from, before) >= 0)
        return 0;
    spend(slice, LOOKUP_WORK);
    r = scan_leaping(&walk, from, before);
    return r != 0 ? r : walk.result;
}
