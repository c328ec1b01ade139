#include "kv/mvcc/gaps.h"

#include "kv/mvcc/compacted_deletes.h"
#include "kv/mvcc/history.h"

enum {
    WORK_MAX = 128 * 1024, /* the limit for one gap; roughly a number of keys */
    REBUILT_MAX = 256,
    REBUILT_BYTES_MAX = 2 * 1024 * 1024,
    BYTES_PER_WORK = 16, /* so that the events of one call take a few MiB at most */
};

struct check {
    struct kv_gap *gap;
    struct kv_slice slice; /* reads the state at the floor */
    const Raftkv__V1__CompactedDeletes *deletes;
    bool exists; /* a key exists in the interest that was checked last */
};

/* Accounts for the last change of a key. */
static void note_change(struct kv_gap *gap, const struct kv_change *change) {
    if (change->revision < gap->from)
        return;
    if (change->revision == gap->from && gap->rebuilds_first && gap->events.count < REBUILT_MAX)
        kv_changes_add(&gap->events, change);
    else
        gap->empty = false;
}

static bool note_key(void *data, const uint8_t *key, size_t key_size,
                     const struct state_record *record) {
    struct check *check = data;
    const struct kv_change change = {
        .revision = record->modify_revision,
        .key = {key, key_size},
        .create_revision = record->create_revision,
        .version = record->version,
        .lease = record->lease,
    };

    check->exists = true;
    note_change(check->gap, &change);
    return check->gap->empty;
}

static void check_puts(struct check *check, const struct kv_interest *interest) {
    struct kv_scan scan = {.range = {.from = interest->first, .to = interest->end},
                           .headers_only = true};

    check->exists = false;
    if (check->slice.work == 0 || kv_scan(&check->slice, &scan, note_key, check) != 0)
        check->gap->empty = false;
    buffer_deinit(&scan.resume);
}

static void check_deletes(struct check *check, const struct kv_interest *interest) {
    for (size_t i = 0; i < check->deletes->n_ranges; i++) {
        const Raftkv__V1__DeletedRange *range = check->deletes->ranges[i];
        const struct kv_change change = {
            .revision = range->revision, .deleted = true, .key = bytes_in(range->first)};

        if (!key_is_below(change.key, interest->end) ||
            !key_is_below(interest->first, bytes_in(range->end)))
            continue;
        if (range->one_key)
            note_change(check->gap, &change);
        else if (range->revision >= check->gap->from)
            check->gap->empty = false;
    }
}

static void load_values(struct check *check) {
    struct kv_changes *events = &check->gap->events;

    for (size_t i = 0; i < events->count && check->gap->empty; i++) {
        struct kv_event *event = &events->events[i];
        struct state_record record;

        if (event->change.deleted)
            continue;
        check->gap->empty = events->bytes < REBUILT_BYTES_MAX &&
                            kv_lookup(&check->slice, event->change.key, false, &record) == 0;
        if (check->gap->empty)
            kv_event_set_value(events, event, (struct bytes){record.value, record.value_size});
    }
}

static void check_gap(struct check *check) {
    struct kv_gap *gap = check->gap;

    gap->empty = true;
    for (size_t i = 0; i < gap->count && gap->empty; i++) {
        check_puts(check, &gap->interests[i]);
        /* Look for deletes, unless the interest is a single key that exists. check_puts() has
         * already seen the last change of such a key, so it does not matter if the summary of
         * deletes covers it. */
        if (!(check->exists && is_one_key(gap->interests[i].first, gap->interests[i].end)))
            check_deletes(check, &gap->interests[i]);
    }
    load_values(check);
}

struct kv_gap_result kv_check_gaps(struct state *state, struct kv_gap *gaps, size_t count) {
    _cleanup_(kv_stored_history_free) Raftkv__V1__StoredHistory *stored = NULL;
    struct kv_gap_result result = {.floor = state_floor(state)};
    const Raftkv__V1__CompactedDeletes *deletes = NULL;
    uint64_t work = 0, term;

    state_applied(state, &result.applied, &term);
    if (kv_read_stored_history(state, &stored) == 0)
        deletes = kv_compacted_deletes(state, stored);
    while (result.checked < count && work < WORK_MAX) {
        struct check check = {
            .gap = &gaps[result.checked++],
            .slice = {.state = state, .revision = result.floor, .work = WORK_MAX},
            .deletes = deletes,
        };

        check.gap->empty = check.gap->from > result.floor;
        if (check.gap->empty || !deletes || check.gap->from <= deletes->after ||
            check.gap->from < stored->requested_revision)
            continue;
        check_gap(&check);
        work += WORK_MAX - check.slice.work + check.gap->events.bytes / BYTES_PER_WORK;
    }
    return result;
}
