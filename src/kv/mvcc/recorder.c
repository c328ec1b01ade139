#include "kv/mvcc/recorder.h"

/* A piece is one row of the history. It is small because readers decode it from its start. */
enum { PIECE_SIZE = 1900 };

/* Limits on the memory of one batch's events. */
enum {
    VALUES_BYTES_MAX = 8 * 1024 * 1024, /* later events get no values */
    EVENTS_BYTES_MAX = 32 * 1024 * 1024,
};

static void store_piece(struct recorder *recorder) {
    if (recorder->piece.size == 0)
        return;
    if (recorder->before.piece_size > 0 && !recorder->before.stored) {
        recorder->before.piece.size = 0;
        buffer_append(&recorder->before.piece, recorder->piece.data, recorder->before.piece_size);
    }
    recorder->before.stored = true;
    state_add_changes(recorder->state, recorder->last, recorder->piece.data, recorder->piece.size);
    recorder->piece.size = 0;
}

static bool wants(const struct kv_changes *changes, enum kv_event_part part) {
    return changes && (changes->wanted & part) && changes->bytes < VALUES_BYTES_MAX;
}

bool recorder_wants_previous(const struct recorder *recorder) {
    return wants(recorder->wanted, KV_PREVIOUS_VALUE);
}

static void add_event(struct kv_changes *changes, const struct kv_change *change,
                      struct bytes value, const struct state_record *previous) {
    struct kv_event *event;

    changes->too_many = changes->bytes >= EVENTS_BYTES_MAX;
    if (changes->too_many)
        return;
    event = kv_changes_add(changes, change);
    if (wants(changes, KV_VALUE))
        kv_event_set_value(changes, event, value);
    if (change->previous_revision > 0)
        kv_event_set_previous(changes, event, previous,
                              wants(changes, KV_PREVIOUS_VALUE) &&
                                  (previous->value || previous->value_size == 0));
}

void recorder_add(struct recorder *recorder, const struct kv_change *from, struct bytes value,
                  const struct state_record *previous) {
    struct kv_change change = *from;

    change.number = change.revision == recorder->last.revision ? recorder->last.number + 1 : 0;
    change.time = recorder->time;
    if (recorder->wanted)
        add_event(recorder->wanted, &change, value, previous);
    if (recorder->piece.size + CHANGE_OVERHEAD + change.key.size > PIECE_SIZE)
        store_piece(recorder);
    changes_encode(&change, &recorder->piece);
    recorder->last = (struct change_place){change.revision, change.number};
}

int recorder_add_record(struct recorder *recorder, uint64_t revision, struct bytes name) {
    struct kv_change change = {
        .revision = revision,
        .number = revision == recorder->last.revision ? recorder->last.number + 1 : 0,
        .time = recorder->time,
        .is_record = true,
        .key = name,
    };
    int r;

    if (recorder->time == 0)
        return 0;
    if (recorder->piece.size + CHANGE_OVERHEAD + name.size > PIECE_SIZE)
        store_piece(recorder);
    r = state_get_shared(recorder->state, name, &change.record);
    if (r < 0)
        return r;
    change.removes_record = r == ERROR_NOT_FOUND;
    changes_encode_record(&change, &recorder->piece);
    recorder->last = (struct change_place){revision, change.number};
    return 0;
}

struct search {
    uint64_t revision;
    const struct kv_range *range;
    bool found;
};

static bool search_piece(void *data, struct change_place, const uint8_t *changes, size_t size) {
    struct search *search = data;
    struct bytes rest = {changes, size};
    struct kv_change change;

    while (!search->found && kv_next_change(&rest, &change))
        search->found =
            change.revision == search->revision && range_holds(search->range, change.key);
    return !search->found;
}

int recorder_has_changed(struct recorder *recorder, uint64_t revision, const struct kv_range *range,
                         bool *ret) {
    struct search search = {.revision = revision, .range = range};
    int r;

    store_piece(recorder);
    r = state_walk_changes(recorder->state, (struct change_place){revision, 0}, search_piece,
                           &search);
    *ret = search.found;
    return r;
}

void recorder_begin_part(struct recorder *recorder) {
    recorder->before.piece_size = recorder->piece.size;
    recorder->before.wanted_count = recorder->wanted ? recorder->wanted->count : 0;
    recorder->before.last = recorder->last;
    recorder->before.stored = false;
}

/* Ends a part of the transaction. If `keep` is false, resets the recorder to the start of that
 * part. The state itself undoes the pieces that were stored since then. */
void recorder_end_part(struct recorder *recorder, bool keep) {
    if (!keep) {
        if (recorder->before.stored) {
            recorder->piece.size = 0;
            buffer_append(&recorder->piece, recorder->before.piece.data,
                          recorder->before.piece_size);
        }
        recorder->piece.size = recorder->before.piece_size;
        recorder->last = recorder->before.last;
        if (recorder->wanted)
            recorder->wanted->count = recorder->before.wanted_count;
    }
    recorder->before.piece_size = 0;
}

void recorder_end(struct recorder *recorder) {
    store_piece(recorder);
}

void recorder_deinit(struct recorder *recorder) {
    buffer_deinit(&recorder->piece);
    buffer_deinit(&recorder->before.piece);
}
