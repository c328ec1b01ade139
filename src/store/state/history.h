/*
 * history: the state at earlier revisions, and the changes between them.
 *
 * A version of a key is visible from its modify revision until its end: the revision that replaced
 * or deleted it. A version that ends in the revision that wrote it is never visible, and is not
 * kept. Reads see the open transaction, and work on views too.
 */
#pragma once

#include "store/state/state.h"

/* The end of a version that has not ended. */
constexpr uint64_t STATE_CURRENT = UINT64_MAX;

/* ---- retention ---- */

/* The oldest readable revision. Versions that end after it, and changes after it, are retained. */
uint64_t state_floor(const struct state *state);
/* Raises the floor, as part of the open transaction if there is one. Ignores a lower revision. */
[[nodiscard]] int state_set_floor(struct state *state, uint64_t revision);

/* Returns what an old version adds to state_history_bytes(). The key counts twice, because it is
 * also stored in its change. */
uint64_t state_version_bytes(size_t key_size, size_t value_size);
/* The sum of state_version_bytes() over all retained old versions. It is the same on all members.
 * Does no I/O. */
uint64_t state_history_bytes(const struct state *state);
/* Finds the lowest floor at which the history takes at most `bytes`. The result lies between the
 * present floor and the applied index. */
[[nodiscard]] int state_floor_for_bytes(struct state *state, uint64_t bytes, uint64_t *ret_floor);

/* Keeps this revision and the changes after it readable even after the floor has passed it; 0
 * releases the pin. A new pin replaces the previous one, and cannot bring back a revision that is
 * already gone. The pin ends when the state is replaced. Unlike a view, it holds no memory. */
void state_pin(struct state *state, uint64_t revision);

/* A state that was converted from an earlier format lacks some old versions. This returns the
 * revision from which on none are missing. The state only stores the number; callers must not
 * present a lower revision as complete. */
uint64_t state_complete_from(const struct state *state);

/* ---- keys ---- */

/*
 * Gets the key's version that is visible at `revision`, or its current version if `revision` is 0.
 * The result is valid until the next call. With `headers_only`, value is NULL and value_size is
 * still the value's size. Returns ERROR_NOT_FOUND if there is no such version, and ERROR_COMPACTED
 * if the revision is below the floor and below the pin.
 */
[[nodiscard]] int state_get_at(struct state *state, struct bytes key, uint64_t revision,
                               bool headers_only, struct state_record *ret);

/* A value that is in a value file. */
struct state_value {
    struct bytes key;
    uint64_t id;
    size_t size;
    uint8_t *to; /* where state_read_values() copies it */
};

/* Like state_get_at(), but a value in a value file is left for state_read_values(). In that case,
 * ret->value is NULL and *ret_id identifies the value; otherwise *ret_id is 0. */
[[nodiscard]] int state_locate_at(struct state *state, struct bytes key, uint64_t revision,
                                  struct state_record *ret, uint64_t *ret_id);
/* Whether two ids of state_locate_at() are in the same value file. */
bool state_values_share_file(const struct state *state, uint64_t id, uint64_t other);
/* Reads values file by file, which is much quicker than one by one. The state must not have changed
 * since they were located. Reorders `values`. */
[[nodiscard]] int state_read_values(struct state *state, struct state_value *values, size_t count);

/* Limits the work of scans. Rows that a scan skips count too. */
struct state_budget {
    /* Reduced by 1 for each row examined and each 256 bytes read; a unit takes about 0.1 to 0.3
     * microseconds. A scan makes progress even with 0. */
    uint64_t work;
    /* Each scan sets this to whether it stopped because `work` was used up. To continue, pass
     * `resume` as the next scan's `from`, or as its `before` if it runs backwards. That bound may
     * point directly into `resume`. The caller frees `resume`. */
    bool exhausted;
    struct buffer resume;
    uint64_t resume_end; /* state_scan_versions(): the next `start_end` */
};

struct state_scan {
    struct bytes from, before; /* from <= key < before, in both directions; empty: no bound */
    uint64_t revision;         /* state_scan(): as for state_get_at() */
    bool backwards;
    bool headers_only;           /* as for state_get_at() */
    struct state_budget *budget; /* NULL: no limit */

    /* For state_scan(). If this is set, the callback gets NULL for a value that is in a value file.
     * To request the value, the callback points *value_to at memory of the value's size. The scan
     * fills that memory before it returns. */
    uint8_t **value_to;

    /* For state_scan_versions(): */
    bool with_pinned; /* include the versions that only the pin retains */
    bool old_only;    /* omit current versions */
    /* If not 0, the scan starts within a key. Forwards, it starts at the first version of `from`
     * with end >= start_end. Backwards, it starts at the last version of `before` itself with end
     * <= start_end. */
    uint64_t start_end;
};

/* Visits the keys of one revision, as state_walk() does. ERROR_COMPACTED as for state_get_at(). */
[[nodiscard]] int state_scan(struct state *state, const struct state_scan *scan, state_visit visit,
                             void *data);

/* Visits all retained versions, ordered by key and end. If the key's next version has `end` as its
 * modify revision, the key was overwritten at `end`; otherwise it was deleted. To scan a single
 * key, set `before` to that key followed by a zero byte. */
typedef bool (*state_visit_version)(void *data, struct bytes key, const struct state_record *record,
                                    uint64_t end);
[[nodiscard]] int state_scan_versions(struct state *state, const struct state_scan *scan,
                                      state_visit_version visit, void *data);

/* ---- changes ---- */

/* Identifies a change by its revision, and its position within that revision, counted from 0. */
struct change_place {
    uint64_t revision;
    uint32_t number;
};

/* Stores a piece of encoded changes in the open transaction, under the place of the piece's last
 * change. The state does not interpret the data. Places are unique, and may be added in any order.
 * A piece expires when the floor reaches its revision. */
void state_add_changes(struct state *state, struct change_place last, const void *data,
                       size_t size);
/* Visits the pieces with last >= from in order, until the callback returns false. The callback may
 * read the state. Returns ERROR_COMPACTED unless from.revision is above the floor or above the
 * pin. */
typedef bool (*state_visit_changes)(void *data, struct change_place last, const uint8_t *changes,
                                    size_t size);
[[nodiscard]] int state_walk_changes(struct state *state, struct change_place from,
                                     state_visit_changes visit, void *data);
