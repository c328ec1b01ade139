#include "kv/mvcc/times.h"

#include <errno.h>
#include <sys/param.h>

#include "base/varint.h"
#include "kv/mvcc/history.h"
#include "kv/core/shared.h"

/* Before protocol 7, the stored time is set back only if the leader's clock is behind it by more
 * than this. Otherwise the time stands still until that clock catches up. */
enum { RESET_SEC = 3600 };

static const uint8_t name_bytes[1 + sizeof(uint64_t)] = {SHARED_TIME};
static const struct bytes name = {name_bytes, sizeof name_bytes};

/* The shared record, which holds these numbers in this order. */
struct stored_time {
    uint64_t first_revision;  /* the revision of the first command with a time */
    struct kv_moment current; /* when the time last changed */
    /* When the time was last set back; no earlier change counts as newer than that. */
    struct kv_moment reset;
    struct kv_moment step; /* the last Command.clock_step; stored only if there was one */
};

static int read_time(struct state *state, struct stored_time *ret) {
    struct bytes data;
    int r = state_get_shared(state, name, &data);

    *ret = (struct stored_time){0};
    if (r != 0)
        return r == ERROR_NOT_FOUND ? 0 : r;
    if (!varint_take(&data, &ret->first_revision) || !varint_take(&data, &ret->current.revision) ||
        !varint_take(&data, &ret->current.time) || !varint_take(&data, &ret->reset.revision) ||
        !varint_take(&data, &ret->reset.time))
        return -EIO;
    if (data.size > 0 &&
        (!varint_take(&data, &ret->step.revision) || !varint_take(&data, &ret->step.time)))
        return -EIO;
    return 0;
}

static int write_time(struct state *state, const struct stored_time *stored) {
    uint8_t data[7 * VARINT_SIZE_MAX], *end = data;

    end = varint_put(end, stored->first_revision);
    end = varint_put(end, stored->current.revision);
    end = varint_put(end, stored->current.time);
    end = varint_put(end, stored->reset.revision);
    end = varint_put(end, stored->reset.time);
    if (stored->step.revision > 0) {
        end = varint_put(end, stored->step.revision);
        end = varint_put(end, stored->step.time);
    }
    return state_put_shared(state, name, (struct bytes){data, (size_t)(end - data)});
}

/* ---- applying ---- */

int kv_current_time(struct state *state, uint64_t *ret) {
    struct stored_time stored;
    int r = read_time(state, &stored);

    if (r == 0)
        *ret = stored.current.time;
    return r;
}

int kv_first_timed_revision(struct state *state, uint64_t *ret) {
    struct stored_time stored;
    int r = read_time(state, &stored);

    if (r == 0)
        *ret = stored.first_revision;
    return r;
}

int kv_last_clock_step(struct state *state, uint64_t *ret) {
    struct stored_time stored;
    int r = read_time(state, &stored);

    if (r == 0)
        *ret = stored.step.revision;
    return r;
}

/* Decides whether the stored time may be set back. A leader whose clock was far in the future must
 * not freeze the time until that date. A reset is allowed once the revision that set the time has
 * left the history, because no retained change then depends on that time. */
static int may_reset(struct state *state, const struct stored_time *stored, uint64_t time,
                     bool *ret) {
    _cleanup_(kv_stored_history_free) Raftkv__V1__StoredHistory *history = NULL;
    int r = 0;

    if (stored->current.time - time > RESET_SEC)
        r = kv_read_stored_history(state, &history);
    *ret = history && history->compacted_revision > stored->current.revision;
    return r;
}

int kv_advance_time(struct state *state, struct kv_moment command, bool clock_step, uint64_t *ret) {
    const uint64_t time = command.time;
    struct stored_time stored;
    bool reset = false;
    int r = read_time(state, &stored);

    if (r == 0 && time < stored.current.time)
        r = may_reset(state, &stored, time, &reset);
    if (r != 0)
        return r;
    if (time <= stored.current.time && !reset && !clock_step) {
        *ret = stored.current.time;
        return 0;
    }
    stored.first_revision = stored.first_revision ?: command.revision;
    stored.current = command;
    if (reset)
        stored.reset = stored.current;
    if (clock_step)
        stored.step = stored.current;
    state_set_protocol(state, clock_step ? PROTOCOL_V7 : PROTOCOL_V6);
    *ret = time;
    return write_time(state, &stored);
}

int kv_restart_time(struct state *state) {
    int r = state_delete_shared(state, name);

    return r < 0 ? r : 0;
}

/* ---- reading ---- */

static bool take_first(void *data, const struct kv_change *change) {
    *(struct kv_moment *)data = (struct kv_moment){change->revision, change->time};
    return false;
}

static int moment_after(struct state *state, const struct stored_time *stored, uint64_t revision,
                        struct kv_moment *ret) {
    struct kv_moment moment = {0};
    const uint64_t first = MAX(stored->first_revision, stored->step.revision);
    int r = 0;

    if (first > 0)
        r = kv_walk_changes(state, MAX(revision, first - 1), take_first, &moment);
    if (moment.revision < stored->reset.revision)
        moment.time = MIN(moment.time, stored->reset.time);
    if (r == 0)
        *ret = moment;
    return r;
}

int kv_moment_after(struct state *state, uint64_t revision, struct kv_moment *ret) {
    struct stored_time stored;

    return read_time(state, &stored) ?: moment_after(state, &stored, revision, ret);
}

int kv_add_times(struct state *state, struct kv_changes *changes) {
    struct stored_time stored;
    int r = read_time(state, &stored);

    for (size_t i = 0; r == 0 && i < changes->count; i++) {
        struct kv_change *change = &changes->events[i].change;
        struct kv_moment moment = {0};

        r = moment_after(state, &stored, change->revision - 1, &moment);
        change->time = moment.revision == change->revision ? moment.time : 0;
    }
    return r;
}

/* Finds the last change whose revision and time are both within `limit`. */
static int find_last(struct state *state, struct kv_moment limit, struct kv_moment *ret) {
    uint64_t low = state_floor(state), high, term;
    struct kv_moment found = {0};
    struct stored_time stored;
    int r = read_time(state, &stored);

    state_applied(state, &high, &term);
    high = MIN(high, limit.revision);
    while (r == 0 && low < high) {
        uint64_t middle = low + (high - low) / 2;
        struct kv_moment moment = {0};

        r = moment_after(state, &stored, middle, &moment);
        if (moment.revision > 0 && moment.revision <= limit.revision && moment.time <= limit.time) {
            found = moment;
            low = moment.revision;
        } else {
            high = middle;
        }
    }
    if (r == 0)
        *ret = found;
    return r;
}

int kv_revision_at(struct state *state, uint64_t time, uint64_t *ret) {
    struct kv_moment found;
    int r = find_last(state, (struct kv_moment){UINT64_MAX, time}, &found);

    if (r == 0)
        *ret = found.revision;
    return r;
}

int kv_moment_until(struct state *state, uint64_t revision, struct kv_moment *ret) {
    return find_last(state, (struct kv_moment){revision, UINT64_MAX}, ret);
}

/* Finds the earliest time at which the data is known to have been as at the floor, that is, just
 * before the first retained change. `step` is the revision at which the leader's clock was last
 * set. If that was after the floor, the result is just 1. */
static int time_of_floor(struct state *state, uint64_t step, uint64_t *ret) {
    _cleanup_(kv_stored_history_free) Raftkv__V1__StoredHistory *stored = NULL;
    uint64_t compacted = kv_compacted_revision(state);
    int r = kv_read_stored_history(state, &stored);

    if (compacted == 1 || step >= compacted)
        *ret = 1;
    else if (stored && stored->discarded_time > 0 && stored->compacted_revision == compacted)
        *ret = stored->discarded_time + 1;
    else
        *ret = UINT64_MAX;
    return r;
}

/* Finds the revision for a time that precedes all retained changes with a known time. */
static int find_before_changes(struct state *state, uint64_t time, struct kv_found_moment *ret) {
    struct kv_moment first = {0}, first_timed = {0};
    uint64_t earliest = UINT64_MAX, revision, term;
    int r = kv_walk_changes(state, MAX(ret->step.revision, 1) - 1, take_first, &first)
                ?: kv_moment_after(state, 0, &first_timed);

    state_applied(state, &revision, &term);
    if (first.revision > 0)
        revision = first.revision - 1;
    if (r == 0 && first.revision == first_timed.revision && revision > 0)
        r = kv_check_revision(state, revision, false)
                ?: time_of_floor(state, ret->step.revision, &earliest);
    if (r < 0)
        return r;
    earliest = MAX(earliest, ret->step.time + 1);
    if (time >= earliest && earliest != UINT64_MAX) {
        ret->moment.revision = revision;
        return 0;
    }
    if (first_timed.revision > 0)
        earliest = MIN(earliest, first_timed.time + 1);
    ret->earliest_time = earliest == UINT64_MAX ? 0 : earliest;
    return ERROR_NOT_FOUND;
}

static int describe_history(struct state *state, struct kv_found_moment *ret) {
    struct stored_time stored;
    int r = read_time(state, &stored);

    ret->step = stored.step;
    ret->compacted_revision = kv_compacted_revision(state);
    return r;
}

int kv_find_time(struct state *state, uint64_t time, struct kv_found_moment *ret) {
    int r = describe_history(state, ret)
                ?: find_last(state, (struct kv_moment){UINT64_MAX, time - 1}, &ret->moment);

    return r != 0 || ret->moment.revision > 0 ? r : find_before_changes(state, time, ret);
}

int kv_find_revision(struct state *state, uint64_t revision, struct kv_found_moment *ret) {
    uint64_t applied, term;
    int r;

    state_applied(state, &applied, &term);
    revision = revision ?: applied;
    r = kv_moment_until(state, revision, &ret->moment);
    ret->moment.revision = revision;
    return r ?: describe_history(state, ret);
}
