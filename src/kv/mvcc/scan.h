/*
 * scan: reads keys at one revision, in slices of bounded work. Entries may be applied between two
 * slices. Keys that a range delete has deleted but not yet removed are hidden. Also works on views.
 */
#pragma once

#include "kv/core/limit.h"
#include "kv/core/range.h"
#include "store/state/state.h"

enum {
    KV_BYTES_PER_WORK = 256,
    KV_KEY_WORK = 16,     /* the work of looking up or writing one key */
    KV_SLICE_WORK = 4096, /* about a millisecond */
};

struct kv_slice {
    struct state *state;
    uint64_t revision;
    bool latest; /* nothing after `revision` has been written, not even in an open transaction */
    bool pinned; /* may go back to a compacted revision that a pin retains */
    /* The remaining work. Each row costs 1, and so does every 256 bytes. Any amount above 0 ensures
     * progress. The cost depends on how a member stores its state, so commands, which must act
     * alike on all members, use UINT64_MAX. */
    uint64_t work;
    /* If `limited` is set, `keys` must stay within TRANSACTION_SCAN_KEYS_MAX, and `bytes` within
     * TRANSACTION_SCAN_BYTES_MAX. These two counts are the same on all members. */
    bool limited;
    uint64_t keys, bytes;
};

static inline void kv_slice_spend(struct kv_slice *slice, uint64_t work) {
    slice->work -= work < slice->work ? work : slice->work;
}

/* An unlimited slice at the applied index. */
struct kv_slice kv_slice_latest(struct state *state);
/*
 * Moves a slice back to `revision`. Returns 0, ERROR_COMPACTED or KV_FUTURE_REVISION. `logged`
 * means that the slice belongs to the command being applied, whose own revision then counts as a
 * future one.
 */
[[nodiscard]] int kv_slice_rewind(struct kv_slice *slice, uint64_t revision, bool logged);

/* Pins `revision`: it and all later revisions stay readable even after history compaction has
 * passed them. Only slices with `pinned` and event reads with `with_pinned` see such revisions. The
 * state has one pin, which each call replaces; 0 releases it. See kv/mvcc/pins.h. */
void kv_retain_from(struct state *state, uint64_t revision);
/* A number that changes when a state from another member replaces this one. Pinned revisions are
 * lost then. */
uint64_t kv_generation(const struct state *state);

/* Reads one key, or returns ERROR_NOT_FOUND if it does not exist. The value is valid until the next
 * read. With `headers_only`, only the size of the value is valid. */
[[nodiscard]] int kv_lookup(struct kv_slice *slice, struct bytes key, bool headers_only,
                            struct state_record *ret);
/* Like kv_lookup(), but does not read the value. It still counts the value against the slice's
 * limits. */
[[nodiscard]] int kv_lookup_size(struct kv_slice *slice, struct bytes key,
                                 struct state_record *ret);

struct kv_scan {
    struct kv_range range;
    bool reverse;
    bool headers_only;  /* as for kv_lookup() */
    uint8_t **value_to; /* as in struct state_scan */
    /* If not empty, a forward scan continues at this key, and a reverse scan just before it. The
     * caller frees this buffer. */
    struct buffer resume;
};

/* Makes the scan continue with the key that follows `key` in its direction. */
void kv_scan_skip(struct kv_scan *scan, struct bytes key);
/* Calls visit() for each key. Returns 0 once the range has ended or visit() has returned false, and
 * KV_AGAIN if the slice's work is used up first. May also return ERROR_COMPACTED, or a kv_limit if
 * the slice is limited. */
[[nodiscard]] int kv_scan(struct kv_slice *slice, struct kv_scan *scan, state_visit visit,
                          void *data);
