#include "backup/archive/merge.h"

#include <inttypes.h>

#include "backup/archive/file.h"
#include "backup/format/backup_builder.h"
#include "backup/format/stored_lease.h"
#include "base/check.h"
#include "base/varint.h"
#include "proto/bytes.h"

enum {
    SMALL_SORT_MEMORY = 4 * 1024 * 1024,
    /* The deepest nesting of range deletes around one key, each within an earlier delete. */
    NESTED_RANGES_MAX = 65536,
};

void merge_init(struct merge *merge, const struct backup_context *context) {
    *merge = (struct merge){
        .context = context,
        .keys = sorter_new(context->temporary, SORTER_MEMORY_DEFAULT),
        .ranges = sorter_new(context->temporary, SMALL_SORT_MEMORY),
        .records = sorter_new(context->temporary, SMALL_SORT_MEMORY),
    };
}

void merge_deinit(struct merge *merge) {
    sorter_free(merge->keys);
    sorter_free(merge->ranges);
    sorter_free(merge->records);
    buffer_deinit(&merge->item);
}

/* ---- collecting ---- */

/* An item of a sorter consists of some numbers and a value. An empty item removes its key or
 * record. */
static int add_item(struct merge *merge, struct sorter *sorter, struct bytes key,
                    const uint64_t *numbers, size_t count, struct bytes value,
                    struct failure *failure) {
    uint8_t *start = buffer_reserve(&merge->item, count * VARINT_SIZE_MAX + value.size);
    uint8_t *end = start;

    for (size_t i = 0; i < count; i++)
        end = varint_put(end, numbers[i]);
    if (value.size > 0)
        memcpy(end, value.data, value.size);
    return sorter_add(sorter, key, (struct bytes){start, (size_t)(end - start) + value.size},
                      failure);
}

static uint64_t take_number(struct bytes *item) {
    uint64_t number = 0;

    check(varint_take(item, &number));
    return number;
}

int merge_add_shared(void *data, const struct snapshot_shared *record, struct failure *failure) {
    static const uint64_t exists = 1;
    struct merge *merge = data;

    switch (record->name.data[0]) {
    case SHARED_ANSWER: /* sessions do not survive the replay */
    case SHARED_COUNT:  /* these two are derived from the keys */
    case SHARED_KEY:
    case SHARED_DELETE: /* these two are applied to the keys */
    case SHARED_PUT:
        return 0;
    default:
        if (merge->context->keys_only && record->name.data[0] != SHARED_LEASE)
            return 0;
        return add_item(merge, merge->records, record->name, &exists, 1, record->data, failure);
    }
}

int merge_add_change(void *data, const Raftkv__V1__Change *change, struct failure *failure) {
    const uint64_t numbers[] = {change->revision, change->create_revision, change->version,
                                change->lease};
    const struct bytes key = bytes_in(change->key), value = bytes_in(change->value), none = {0};
    struct merge *merge = data;

    switch (change->kind) {
    case RAFTKV__V1__CHANGE_KIND__CHANGE_KIND_SET_RECORD:
        return merge_add_shared(merge, &(struct snapshot_shared){key, value}, failure);
    case RAFTKV__V1__CHANGE_KIND__CHANGE_KIND_REMOVE_RECORD:
        return sorter_add(merge->records, key, none, failure);
    case RAFTKV__V1__CHANGE_KIND__CHANGE_KIND_DELETE_RANGE:
        return add_item(merge, merge->ranges, key, numbers, 1, bytes_in(change->range_end),
                        failure);
    default:
        if (!backup_wants(merge->context, key))
            return 0;
        if (change->kind == RAFTKV__V1__CHANGE_KIND__CHANGE_KIND_DELETE)
            return sorter_add(merge->keys, key, none, failure);
        return add_item(merge, merge->keys, key, numbers, 4, value, failure);
    }
}

/* ---- the last item of each key ---- */

struct latest {
    struct sorter *sorter;
    bool started, has_ahead, has_item;
    struct bytes ahead_key, ahead_item; /* owned by the sorter */
    struct buffer key, item;
};

static void latest_deinit(struct latest *latest) {
    buffer_deinit(&latest->key);
    buffer_deinit(&latest->item);
}

static int look_ahead(struct latest *latest, struct failure *failure) {
    int r = sorter_next(latest->sorter, &latest->ahead_key, &latest->ahead_item, failure);

    latest->started = true;
    latest->has_ahead = r == 0;
    return r == ERROR_NOT_FOUND ? 0 : r;
}

static int latest_next(struct latest *latest, struct failure *failure) {
    int r = latest->started ? 0 : look_ahead(latest, failure);

    latest->has_item = latest->has_ahead;
    if (!latest->has_item)
        return r;
    buffer_set(&latest->key, latest->ahead_key);
    do {
        buffer_set(&latest->item, latest->ahead_item);
        r = look_ahead(latest, failure);
    } while (latest->has_ahead &&
             bytes_compare(latest->ahead_key, buffer_bytes(&latest->key)) == 0);
    return r;
}

/* ---- range deletes ---- */

struct range {
    uint64_t revision;
    struct buffer end; /* exclusive; empty: none */
};

/* The range deletes that cover the current key. A delete is dropped if a newer one reaches at least
 * as far, because it then has no effect. So towards the top of the stack, the revisions ascend and
 * the end keys descend. */
struct ranges {
    struct latest source; /* only its look-ahead is used */
    struct range *stack;
    size_t count, capacity;
};

static void ranges_deinit(struct ranges *ranges) {
    for (size_t i = 0; i < ranges->count; i++)
        buffer_deinit(&ranges->stack[i].end);
    free(ranges->stack);
}

static bool ends_no_later(struct bytes end, struct bytes other) {
    return other.size == 0 || (end.size > 0 && bytes_compare(end, other) <= 0);
}

static int ranges_add(struct ranges *ranges, uint64_t revision, struct bytes end,
                      struct failure *failure) {
    struct range *stack = ranges->stack;
    size_t newer = ranges->count, older;

    while (newer > 0 && stack[newer - 1].revision >= revision)
        newer--;
    if (newer < ranges->count && ends_no_later(end, buffer_bytes(&stack[newer].end)))
        return 0;
    if (ranges->count == NESTED_RANGES_MAX)
        return failure_set(failure, ERROR_TOO_LARGE,
                           "More than %d range deletes since the base are nested in each other.",
                           NESTED_RANGES_MAX);
    if (ranges->count == ranges->capacity) {
        ranges->capacity = 2 * ranges->capacity + 8;
        stack = ranges->stack = xrealloc(stack, ranges->capacity * sizeof *stack);
    }
    for (older = newer; older > 0 && ends_no_later(buffer_bytes(&stack[older - 1].end), end);)
        buffer_deinit(&stack[--older].end);
    memmove(&stack[older + 1], &stack[newer], (ranges->count - newer) * sizeof *stack);
    ranges->count = older + 1 + ranges->count - newer;
    stack[older] = (struct range){.revision = revision};
    buffer_set(&stack[older].end, end);
    return 0;
}

static bool is_past(struct bytes key, struct bytes end) {
    return end.size > 0 && bytes_compare(key, end) >= 0;
}

/* Sets *ret to the revision of the last range delete that covers `key`, or to 0. Successive calls
 * must pass the keys in ascending order. */
static int ranges_find(struct ranges *ranges, struct bytes key, uint64_t *ret,
                       struct failure *failure) {
    struct latest *source = &ranges->source;
    int r = source->started ? 0 : look_ahead(source, failure);

    while (ranges->count > 0 && is_past(key, buffer_bytes(&ranges->stack[ranges->count - 1].end)))
        buffer_deinit(&ranges->stack[--ranges->count].end);
    while (r == 0 && source->has_ahead && bytes_compare(source->ahead_key, key) <= 0) {
        struct bytes end = source->ahead_item;
        uint64_t revision = take_number(&end);

        if (!is_past(key, end))
            r = ranges_add(ranges, revision, end, failure);
        if (r == 0)
            r = look_ahead(source, failure);
    }
    *ret = ranges->count > 0 ? ranges->stack[ranges->count - 1].revision : 0;
    return r;
}

/* ---- writing ---- */

static int write_key(struct backup_builder *builder, struct ranges *ranges,
                     const struct snapshot_record *record, struct failure *failure) {
    uint64_t deleted;
    int r = ranges_find(ranges, (struct bytes){record->key, record->key_size}, &deleted, failure);

    if (r != 0 || record->record.modify_revision < deleted)
        return r;
    return backup_builder_add_key(builder, record, failure);
}

static int write_changed_key(struct backup_builder *builder, struct ranges *ranges,
                             const struct latest *changed, struct failure *failure) {
    struct snapshot_record record = {.key = changed->key.data, .key_size = changed->key.size};
    struct bytes item = buffer_bytes(&changed->item);

    if (item.size == 0)
        return 0;
    record.record.modify_revision = take_number(&item);
    record.record.create_revision = take_number(&item);
    record.record.version = take_number(&item);
    record.record.lease = take_number(&item);
    record.record.value = item.data;
    record.record.value_size = item.size;
    return write_key(builder, ranges, &record, failure);
}

/* *ret is NULL after the last key. */
static int next_of_base(struct backup_keys *base, const struct snapshot_record **ret,
                        struct failure *failure) {
    int r = backup_keys_next(base, ret, failure);

    if (r != 0)
        *ret = NULL;
    return r == ERROR_NOT_FOUND ? 0 : r;
}

static int write_keys(struct merge *merge, struct backup_keys *base, struct backup_builder *builder,
                      struct failure *failure) {
    _cleanup_(latest_deinit) struct latest changed = {.sorter = merge->keys};
    _cleanup_(ranges_deinit) struct ranges ranges = {.source.sorter = merge->ranges};
    const struct snapshot_record *old = NULL;
    int r = latest_next(&changed, failure) ?: next_of_base(base, &old, failure);

    while (r == 0 && (old || changed.has_item)) {
        int order = old ? -1 : 1;

        if (old && changed.has_item)
            order =
                bytes_compare((struct bytes){old->key, old->key_size}, buffer_bytes(&changed.key));
        if (order < 0)
            r = write_key(builder, &ranges, old, failure);
        else
            r = write_changed_key(builder, &ranges, &changed, failure)
                    ?: latest_next(&changed, failure);
        if (r == 0 && order <= 0)
            r = next_of_base(base, &old, failure);
    }
    return r;
}

static int write_lease(struct backup_builder *builder, struct bytes name, struct bytes data,
                       struct failure *failure) {
    Raftkv__V1__StoredLease lease;

    if (!lease_decode(name, data, &lease))
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "The base has an invalid lease.");
    /* The lease must not serve as a session. A session's stored responses are not archived, so a
     * repeated write would take effect twice. Setting `chosen` prevents that and has no other
     * effect (kv/write/session.c), so it is set even if the cluster has generated the ID. */
    lease.chosen = true;
    return backup_builder_add_lease(builder, shared_lease_of(name), &lease, failure);
}

static int write_records(struct merge *merge, struct backup_builder *builder,
                         struct failure *failure) {
    _cleanup_(latest_deinit) struct latest record = {.sorter = merge->records};
    int r;

    while ((r = latest_next(&record, failure)) == 0 && record.has_item) {
        struct bytes name = buffer_bytes(&record.key), data = buffer_bytes(&record.item);

        if (data.size == 0)
            continue;
        take_number(&data);
        r = name.data[0] == SHARED_LEASE ? write_lease(builder, name, data, failure)
                                         : backup_builder_add_shared(builder, name, data, failure);
        if (r != 0)
            break;
    }
    return r;
}

int merge_write(struct merge *merge, struct backup_keys *base, const struct backup_header *header,
                int fd, struct failure *failure) {
    _cleanup_(backup_builder_freep) struct backup_builder *builder =
        backup_builder_new(fd, header, merge->context);
    struct backup_totals totals;
    int r = write_keys(merge, base, builder, failure);

    if (r == 0)
        r = write_records(merge, builder, failure);
    if (r == 0)
        r = backup_builder_finish(builder, &totals, failure);
    if (r == 0 && totals.ended_leases > 0)
        backup_warn_of_loss(merge->context,
                            "The archive lacks %" PRIu64
                            " leases that keys have. Those keys will expire.",
                            totals.ended_leases);
    return r;
}
