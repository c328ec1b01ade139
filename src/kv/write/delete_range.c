#include "kv/write/delete_range.h"

#include "base/memory.h"
#include "kv/mvcc/deletes.h"
#include "kv/mvcc/keys.h"
#include "kv/write/session.h"

/* Deletes the key as of `revision`, and detaches it from its lease. */
static int remove_key(const struct writer *writer, struct lease_dropping *dropping,
                      struct bytes key, const struct state_record *record, uint64_t revision) {
    int r = record->lease ? lease_drop_key(writer, dropping, record->lease, key,
                                           key.size + record->value_size)
                          : 0;

    return r != 0 ? r : keys_delete(writer->state, key, record->modify_revision, revision);
}

/* Returns a scan over the range `keys`. It may point into *memory, which the caller frees. */
static struct state_scan scan_of(const Raftkv__V1__KeyRange *keys, bool with_values,
                                 uint8_t **memory) {
    struct kv_range range = kv_range_of(keys);

    return (struct state_scan){
        .from = range_first(&range),
        .before = range_end(&range, memory),
        .headers_only = !with_values,
    };
}

/* Records the remaining keys of the delete as one change. */
static void record_rest(const struct writer *writer, Raftkv__V1__StoredDelete *stored) {
    _cleanup_free_ uint8_t *memory = NULL;
    struct state_scan rest = scan_of(stored->range, false, &memory);
    const struct kv_change change = {
        .revision = writer->revision,
        .deleted = true,
        .is_range = true,
        .key = rest.from,
        .range_end = rest.before,
    };

    stored->whole_range = true;
    state_set_protocol(writer->state, PROTOCOL_V5);
    recorder_add(writer->recorder, &change, (struct bytes){0}, NULL);
}

/* ---- steps ---- */

/* The part of a range delete that one entry performs. */
struct step {
    const struct writer *writer;
    Raftkv__V1__StoredDelete *stored;
    uint64_t keys, bytes; /* the remaining budget */
    bool keys_left;       /* keys remain, starting at `at` */
    bool at_later_put;    /* the key `at` was put after the delete, and is kept */
    struct buffer at;
    struct lease_dropping dropping;
    int result;
};

/* Removes one key of the range, or stops the scan if the budget is used up or the key was put after
 * the delete. Such a later key uses the budget too, because skipping it takes time. */
static bool take(void *data, const uint8_t *key, size_t key_size,
                 const struct state_record *record) {
    uint64_t bytes = key_size + record->value_size;
    struct step *step = data;

    step->keys_left = step->keys == 0 || step->bytes == 0;
    step->at_later_put = !step->keys_left && record->modify_revision >= step->stored->revision;
    if (step->keys_left || step->at_later_put) {
        step->at.size = 0;
        buffer_append(&step->at, key, key_size);
    }
    if (step->keys_left)
        return false;
    step->keys--;
    step->bytes -= bytes < step->bytes ? bytes : step->bytes;
    if (step->at_later_put)
        return false;
    step->stored->deleted++;
    if (!step->stored->whole_range)
        write_record_delete(step->writer, (struct bytes){key, key_size}, record, 0);
    step->result = remove_key(step->writer, &step->dropping, (struct bytes){key, key_size}, record,
                              step->stored->revision);
    return step->result == 0;
}

/* Removes keys until the step's budget is used up. The scan restarts after each key that was put
 * after the delete. */
static int remove_keys(struct step *step) {
    struct state *state = step->writer->state;
    bool with_values =
        !step->stored->whole_range && recorder_wants_previous(step->writer->recorder);
    _cleanup_free_ uint8_t *memory = NULL;
    struct state_scan scan = scan_of(step->stored->range, with_values, &memory);
    int r;

    do {
        step->at_later_put = false;
        r = keys_scan(state, &scan, step->stored->revision, take, step);
        if (r == 0)
            r = step->result;
        if (r != 0 || !step->at_later_put)
            break;
        r = deletes_pass(state, step->stored, (struct bytes){step->at.data, step->at.size});
        buffer_append(&step->at, "", 1);
        scan.from = buffer_bytes(&step->at);
    } while (r == 0);
    return r;
}

/* Removes the next keys of the range, within a budget of `keys` and `bytes`. A budget of 0 is
 * raised to 1, so that each entry handles at least one key. */
static int take_step(const struct writer *writer, Raftkv__V1__StoredDelete *stored, uint32_t keys,
                     uint64_t bytes, bool *ret_keys_left) {
    struct step step = {
        .writer = writer,
        .stored = stored,
        .keys = keys > 0 ? keys : 1,
        .bytes = bytes > 0 ? bytes : 1,
    };
    int r = remove_keys(&step);

    if (r == 0)
        r = lease_drop_end(writer, &step.dropping);
    if (r == 0 && step.keys_left)
        deletes_advance(stored, (struct bytes){step.at.data, step.at.size});
    buffer_deinit(&step.at);
    *ret_keys_left = step.keys_left;
    return r;
}

/* The revision of the next unfinished delete, round-robin; 0 if there is none. */
static uint64_t next_after(const struct deletes *deletes, uint64_t revision) {
    for (size_t i = 0; i < deletes->count; i++)
        if (deletes->items[i]->revision > revision)
            return deletes->items[i]->revision;
    return deletes->count > 0 ? deletes->items[0]->revision : 0;
}

int kv_next_range_delete(struct state *state, uint64_t *ret_revision) {
    struct deletes *deletes;
    int r = deletes_get(state, &deletes);

    if (r == 0)
        *ret_revision = next_after(deletes, 0);
    return r;
}

static Raftkv__V1__StoredDelete *new_stored(uint64_t revision, const Raftkv__V1__KeyRange *range) {
    Raftkv__V1__StoredDelete *stored = xmalloc(sizeof *stored);
    size_t size = raftkv__v1__key_range__get_packed_size(range);
    _cleanup_free_ uint8_t *data = xmalloc(size);

    raftkv__v1__key_range__pack(range, data);
    raftkv__v1__stored_delete__init(stored);
    stored->revision = revision;
    stored->range = raftkv__v1__key_range__unpack(NULL, size, data);
    return stored;
}

static void tell(const struct deletes *deletes, uint64_t revision, uint64_t deleted, bool keys_left,
                 struct kv_result *result) {
    result->range_delete = revision;
    result->deleted = deleted;
    result->existed = deleted > 0;
    result->keys_left = keys_left;
    result->next_range_delete = next_after(deletes, revision);
}

int delete_range_find(struct state *state, struct kv_result *result) {
    const Raftkv__V1__StoredDelete *stored;
    struct deletes *deletes;
    int r = deletes_get(state, &deletes);

    if (r != 0)
        return r;
    stored = deletes_of_revision(deletes, result->revision);
    if (stored)
        tell(deletes, stored->revision, stored->deleted, true, result);
    return 0;
}

int delete_range_begin(const struct writer *writer, const Raftkv__V1__Command *command,
                       struct kv_result *result) {
    const Raftkv__V1__DeleteRangeCommand *delete = command->delete_range;
    Raftkv__V1__StoredDelete *stored;
    struct deletes *deletes;
    uint64_t deleted;
    bool keys_left;
    int r = deletes_get(writer->state, &deletes);

    if (r != 0)
        return r;
    if (!delete->range)
        return ERROR_INTERNAL;
    if (deletes->count == RANGE_DELETES_MAX)
        return ERROR_BUSY;
    stored = new_stored(writer->revision, delete->range);
    stored->session = command->session;
    stored->number = command->number;
    r = take_step(writer, stored, delete->keys, delete->bytes, &keys_left);
    deleted = stored->deleted;
    if (r == 0 && keys_left && command->whole_ranges)
        record_rest(writer, stored);
    if (r == 0 && keys_left)
        r = deletes_add(writer->state, deletes, TAKE(stored));
    if (stored)
        raftkv__v1__stored_delete__free_unpacked(stored, NULL);
    tell(deletes, writer->revision, deleted, keys_left, result);
    return r;
}

/* Ends a range delete. Puts the final count into the session's stored answer, which the client may
 * still request. */
static int end(const struct writer *writer, struct deletes *deletes,
               Raftkv__V1__StoredDelete *stored) {
    struct kv_session_write write = {.session = stored->session, .number = stored->number};
    int r = write.session ? session_correct_answer(writer->state, &write, stored->deleted) : 0;

    return r != 0 ? r : deletes_end(writer->state, deletes, stored);
}

int delete_range_continue(const struct writer *writer,
                          const Raftkv__V1__ContinueDeleteCommand *command,
                          struct kv_result *result) {
    Raftkv__V1__StoredDelete *stored;
    struct deletes *deletes;
    uint64_t deleted;
    bool keys_left;
    int r = deletes_get(writer->state, &deletes);

    if (r != 0)
        return r;
    stored = deletes_of_revision(deletes, command->revision);
    if (!stored) { /* a former leader's entry has finished the delete */
        tell(deletes, command->revision, 0, false, result);
        return 0;
    }
    r = take_step(writer, stored, command->keys, command->bytes, &keys_left);
    deleted = stored->deleted;
    if (r == 0)
        r = keys_left ? deletes_write(writer->state, stored) : end(writer, deletes, stored);
    tell(deletes, command->revision, deleted, keys_left, result);
    return r;
}

/* ---- in transactions ---- */

struct removal {
    const struct writer *writer;
    struct allowance left;
    Raftkv__V1__DeleteResponse *response;
    struct lease_dropping dropping;
    int exceeded;     /* the kv_limit that was exceeded */
    struct buffer at; /* the first key beyond that limit */
    int result;
};

static bool take_allowed(void *data, const uint8_t *key_data, size_t key_size,
                         const struct state_record *record) {
    const struct bytes key = {key_data, key_size};
    uint64_t bytes = key.size + record->value_size;
    struct removal *removal = data;
    const struct writer *writer = removal->writer;

    if (removal->left.keys == 0 || removal->left.bytes < bytes) {
        removal->exceeded =
            removal->left.keys == 0 ? KV_LIMIT_DELETED_KEYS : KV_LIMIT_DELETED_BYTES;
        buffer_append(&removal->at, key.data, key.size);
        return false;
    }
    removal->left.keys--;
    removal->left.bytes -= bytes;
    removal->response->deleted++;
    write_record_delete(writer, key, record, 0);
    removal->result = remove_key(writer, &removal->dropping, key, record, writer->revision);
    return removal->result == 0;
}

static bool count_key(void *data, const uint8_t *, size_t, const struct state_record *) {
    Raftkv__V1__DeleteResponse *response = data;

    response->at_least = response->deleted == COUNT_KEYS_MAX;
    response->deleted += !response->at_least;
    return !response->at_least;
}

/* Leaves the rest of the range to later entries. That is refused if this revision already has an
 * unfinished range delete, or has already changed a key in the rest. A revision must not report a
 * key twice. */
static int leave_rest(const struct removal *removal, const Raftkv__V1__KeyRange *range,
                      struct bytes end) {
    const struct writer *writer = removal->writer;
    const struct state_scan rest = {
        .from = buffer_bytes(&removal->at), .before = end, .headers_only = true};
    Raftkv__V1__StoredDelete *stored;
    struct deletes *deletes;
    bool overlaps;
    int r = deletes_get(writer->state, &deletes);

    if (r == 0)
        r = recorder_has_changed(writer->recorder, writer->revision,
                                 &(struct kv_range){.from = rest.from, .to = end}, &overlaps);
    if (r != 0)
        return r;
    if (overlaps || deletes_of_revision(deletes, writer->revision))
        return removal->exceeded;
    if (deletes->count == RANGE_DELETES_MAX)
        return ERROR_BUSY;
    r = keys_scan(writer->state, &rest, UINT64_MAX, count_key, removal->response);
    if (r != 0)
        return r;
    stored = new_stored(writer->revision, range);
    deletes_advance(stored, rest.from);
    record_rest(writer, stored);
    return deletes_add(writer->state, deletes, stored);
}

int delete_range_in_transaction(const struct writer *writer, const Raftkv__V1__KeyRange *range,
                                struct allowance *allowance, Raftkv__V1__DeleteResponse *response) {
    struct removal removal = {.writer = writer, .left = *allowance, .response = response};
    _cleanup_free_ uint8_t *memory = NULL;
    struct state_scan scan = scan_of(range, recorder_wants_previous(writer->recorder), &memory);
    int r = keys_scan(writer->state, &scan, UINT64_MAX, take_allowed, &removal);

    if (r == 0)
        r = removal.result;
    if (r == 0)
        r = lease_drop_end(writer, &removal.dropping);
    if (r == 0 && removal.exceeded)
        r = writer->extended ? leave_rest(&removal, range, scan.before) : removal.exceeded;
    else
        *allowance = removal.left;
    buffer_deinit(&removal.at);
    return r;
}
