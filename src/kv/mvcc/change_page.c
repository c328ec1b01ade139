#include "kv/mvcc/change_page.h"

#include <errno.h>
#include <sys/param.h>

#include "base/varint.h"
#include "kv/mvcc/changes.h"
#include "kv/mvcc/times.h"
#include "proto/wire.h"

#define KIND(name) RAFTKV__V1__CHANGE_KIND__CHANGE_KIND_##name

enum { CHANGE_WORK = 64 }; /* the work of one change, in addition to its bytes */

/* ---- checking the position ---- */

/* Checks that the reader's position is part of this history. It may not be after a rollback of all
 * members, because the same revision numbers are then used again for other changes, with later
 * times. */
static int check_position(struct state *state, const Raftkv__V1__ChangePosition *after,
                          struct kv_change_page *page) {
    uint64_t expected = after->last_change > page->oldest ? after->last_change : 0;
    struct kv_moment last = {0}, next = {0};
    int r = 0;

    if (after->last_change == 0) {
        r = kv_moment_until(state, after->revision, &last);
        expected = last.revision;
    } else if (expected > 0) {
        r = kv_moment_after(state, expected - 1, &last);
    }
    if (r == 0)
        r = kv_moment_after(state, expected, &next);
    if (last.revision != expected || last.time > after->time ||
        (next.revision > 0 && next.revision <= after->revision))
        page->outcome = KV_PAGE_ROLLED_BACK;
    page->through.last_change = after->last_change ?: last.revision;
    page->through.time = last.time;
    return r;
}

/* ---- encoding ---- */

/* A value that has yet to be read from a value file. The offsets refer to the page. */
struct pending_value {
    size_t key_offset, offset;
    struct state_value value;
};

struct reading {
    struct state *state;
    struct kv_change_page *page;
    struct change_place from;
    struct buffer pending; /* of struct pending_value */
    size_t count, work_max;
    struct kv_change last; /* the last change; its pointers do not stay valid */
    size_t whole_size;     /* the page's size up to the last complete revision */
    int result;
};

static Raftkv__V1__ChangeKind kind_of(const struct kv_change *change) {
    if (change->is_record)
        return change->removes_record ? KIND(REMOVE_RECORD) : KIND(SET_RECORD);
    if (change->is_range)
        return KIND(DELETE_RANGE);
    return change->deleted ? KIND(DELETE) : KIND(PUT);
}

/* Appends one change to the page, encoded as an element of the message Changes. `tail` is the
 * value, or the end of a deleted range. If `value_id` is not 0, this only leaves a gap for the
 * value, which is read later. The encoding is done by hand, because protobuf-c cannot leave such a
 * gap, and is slower. */
static void encode(struct reading *reading, const struct kv_change *change, struct bytes tail,
                   uint64_t value_id) {
    enum { CHANGE = 1 };
    enum { REVISION = 1, TIME, KIND, KEY, VALUE, CREATE_REVISION, VERSION, LEASE, RANGE_END };
    uint8_t start[1 + VARINT_SIZE_MAX], head[7 * sizeof start], middle[sizeof start], *to = head;
    struct buffer *page = &reading->page->changes;
    struct pending_value pending = {.value = {change->key, value_id, tail.size, NULL}};
    size_t head_size, middle_size, size;

    to = wire_put_number(to, REVISION, change->revision);
    to = wire_put_number(to, TIME, change->time);
    to = wire_put_number(to, KIND, kind_of(change));
    if (kind_of(change) == KIND(PUT)) {
        to = wire_put_number(to, CREATE_REVISION, change->create_revision);
        to = wire_put_number(to, VERSION, change->version);
        to = wire_put_number(to, LEASE, change->lease);
    }
    head_size = (size_t)(wire_put_size(to, KEY, change->key.size) - head);
    to = tail.size > 0 ? wire_put_size(middle, change->is_range ? RANGE_END : VALUE, tail.size)
                       : middle;
    middle_size = (size_t)(to - middle);
    size = head_size + change->key.size + middle_size + tail.size;
    buffer_append(page, start, (size_t)(wire_put_size(start, CHANGE, size) - start));
    buffer_append(page, head, head_size);
    pending.key_offset = page->size;
    buffer_append(page, change->key.data, change->key.size);
    buffer_append(page, middle, middle_size);
    if (value_id == 0) {
        buffer_append(page, tail.data, tail.size);
        return;
    }
    pending.offset = page->size;
    buffer_reserve(page, tail.size);
    page->size += tail.size;
    buffer_append(&reading->pending, &pending, sizeof pending);
}

static int add_change(struct reading *reading, const struct kv_change *change) {
    struct state_record record;
    uint64_t id;
    int r;

    if (kind_of(change) != KIND(PUT)) {
        encode(reading, change, change->is_range ? change->range_end : change->record, 0);
        return 0;
    }
    r = state_locate_at(reading->state, change->key, change->revision, &record, &id);
    if (r != 0 || record.modify_revision != change->revision)
        return r < 0 ? r : -EIO;
    encode(reading, change, (struct bytes){record.value, record.value_size}, id);
    return 0;
}

static int read_pending_values(const struct reading *reading) {
    const struct pending_value *pending = (const struct pending_value *)reading->pending.data;
    const struct buffer *page = &reading->page->changes;
    size_t most = reading->pending.size / sizeof *pending, count;
    _cleanup_free_ struct state_value *values = xmalloc(most * sizeof *values);

    for (count = 0; count < most && pending[count].offset < page->size; count++) {
        values[count] = pending[count].value;
        values[count].key.data = page->data + pending[count].key_offset;
        values[count].to = page->data + pending[count].offset;
    }
    return state_read_values(reading->state, values, count);
}

/* ---- pages ---- */

static void end_revision(struct reading *reading) {
    Raftkv__V1__ChangePosition *through = &reading->page->through;

    through->revision = through->last_change = reading->last.revision;
    through->time = reading->last.time;
    reading->whole_size = reading->page->changes.size;
}

/* Ends the page when the current revision does not fit. If the page has earlier revisions, the
 * incomplete revision is dropped from it. Otherwise the page ends within that revision. */
static void end_within_revision(struct reading *reading) {
    struct kv_change_page *page = reading->page;

    if (reading->whole_size > 0) {
        page->changes.size = reading->whole_size;
    } else {
        page->through.partial_revision = reading->last.revision;
        page->through.partial_changes = reading->last.number + 1;
    }
}

/* Whether the page ends before this change. */
static bool is_full(struct reading *reading, const struct kv_change *next) {
    size_t work = reading->page->changes.size + reading->count * CHANGE_WORK;

    if (reading->count == 0)
        return false;
    if (next->revision != reading->last.revision) {
        end_revision(reading);
        return work >= reading->work_max;
    }
    if (work < reading->work_max + reading->work_max / 2)
        return false;
    end_within_revision(reading);
    return true;
}

static bool add_piece(void *data, struct change_place, const uint8_t *changes, size_t size) {
    struct reading *reading = data;
    struct bytes rest = {changes, size};
    struct kv_change change;

    while (kv_next_change(&rest, &change)) {
        if (change.revision < reading->from.revision ||
            (change.revision == reading->from.revision && change.number < reading->from.number))
            continue;
        reading->page->more = is_full(reading, &change);
        if (reading->page->more)
            return false;
        reading->result = add_change(reading, &change);
        if (reading->result != 0)
            return false;
        reading->last = change;
        reading->count++;
    }
    reading->result = rest.size > 0 ? -EIO : 0;
    return reading->result == 0;
}

static int read_changes(struct state *state, const Raftkv__V1__ChangePosition *after, size_t work,
                        struct kv_change_page *page) {
    struct reading reading = {
        .state = state,
        .page = page,
        .from = {after->partial_revision ?: after->revision + 1, after->partial_changes},
        .work_max = MIN(work, KV_PAGE_WORK_MAX),
    };
    int r = state_walk_changes(state, reading.from, add_piece, &reading) ?: reading.result;

    if (r == 0 && !page->more && reading.count > 0)
        end_revision(&reading);
    if (r == 0)
        r = read_pending_values(&reading);
    buffer_deinit(&reading.pending);
    return r;
}

int kv_read_change_page(struct state *state, const Raftkv__V1__ChangePosition *after, size_t work,
                        struct kv_change_page *page) {
    Raftkv__V1__ChangePosition now = RAFTKV__V1__CHANGE_POSITION__INIT;
    uint64_t first, term;
    int r = kv_first_timed_revision(state, &first) ?: kv_last_clock_step(state, &page->clock_step);

    if (r != 0)
        return r;
    page->through = now;
    state_applied(state, &now.revision, &term);
    now.time = UINT64_MAX;
    after = after ?: &now;
    page->through.revision = after->revision;
    page->oldest = MAX(state_floor(state) + 1, first) - 1;
    if (first == 0)
        page->outcome = KV_PAGE_NOT_RECORDED;
    else if (MAX(after->revision, after->partial_revision) > now.revision)
        page->outcome = KV_PAGE_ROLLED_BACK;
    else if (after->revision < page->clock_step)
        page->outcome = KV_PAGE_CLOCK_SET;
    else if (after->revision < page->oldest)
        page->outcome = KV_PAGE_TOO_EARLY;
    else
        r = check_position(state, after, page);
    /* If the reader starts at the current revision and the leader's clock has ever been set, give
     * the position the current time. The changes before that clock step have no usable time, but
     * none is later than the current time. */
    if (r == 0 && after == &now && page->clock_step > 0)
        r = kv_current_time(state, &page->through.time);
    if (r != 0 || page->outcome != KV_PAGE_READ)
        return r;
    r = read_changes(state, after, work, page);
    if (!page->more)
        page->through.revision = now.revision;
    return r;
}
