#include "upgrade/old_records.h"

#include <endian.h>

#include "base/without_const.h"

enum { OLD_FORMAT_MAX = 4, SAMPLES = 1024 };
#define HAS_LEASE (UINT64_C(1) << 63) /* in the version: the lease follows */

static bool take(struct bytes *data, void *ret, size_t size) {
    if (data->size < size)
        return false;
    memcpy(ret, data->data, size);
    data->data += size;
    data->size -= size;
    return true;
}

static bool take_number(struct bytes *data, uint64_t *ret) {
    if (!take(data, ret, sizeof *ret))
        return false;
    *ret = le64toh(*ret);
    return true;
}

static int damaged(const struct old_state *old, enum old_tree tree, const char *reason) {
    return old_state_damaged(old, old_tree_name(tree), reason);
}

static int check_read(const struct old_state *old, enum old_tree tree, int result) {
    if (overlay_error() < 0)
        return damaged(old, tree, strerror(-overlay_error()));
    return result == 0 || result == DB_NOTFOUND ? 0 : damaged(old, tree, "a page is invalid");
}

/* ---- the summary ---- */

/* A record of one or two numbers, and perhaps further bytes. A missing one changes nothing. */
struct meta_record {
    const char *name;
    uint64_t *first, *second;
    struct buffer *rest;
};

static int read_meta(struct old_state *old, const struct meta_record *record) {
    DBT key = {.data = without_const(record->name), .size = (uint32_t)strlen(record->name)};
    DB *tree = old->trees[OLD_META];
    DBT value = {0};
    int r = tree->get(tree, NULL, &key, &value, 0);
    struct bytes data = {value.data, value.size};

    if (r != 0)
        return check_read(old, OLD_META, r);
    if (!take_number(&data, record->first) ||
        (record->second && !take_number(&data, record->second)))
        return damaged(old, OLD_META, "a record is too short");
    if (record->rest)
        buffer_append(record->rest, data.data, data.size);
    return 0;
}

int old_records_read_summary(struct old_state *old) {
    uint64_t format = 0, protocol = 0, history_first = 0, history_last = 0;
    struct loader_summary *summary = &old->summary;
    const struct meta_record records[] = {
        {"format", &format, NULL, NULL},
        {"applied", &summary->applied_index, &summary->applied_term, NULL},
        {"installed", &summary->installed_index, NULL, NULL},
        {"configuration", &summary->configuration_index, NULL, &old->configuration},
        {"keys", &old->keys, NULL, NULL},
        {"protocol", &protocol, NULL, NULL},
        {"history", &history_first, &history_last, NULL},
    };

    for (size_t i = 0; i < sizeof records / sizeof *records; i++) {
        int r = read_meta(old, &records[i]);

        if (r != 0)
            return r;
    }
    if (format == 0 || format > OLD_FORMAT_MAX)
        return damaged(old, OLD_META, "its format record is missing or invalid");
    if (summary->installed_index > summary->applied_index ||
        summary->configuration_index > summary->applied_index)
        return damaged(old, OLD_META, "it refers to an entry that was not applied");
    summary->configuration = buffer_bytes(&old->configuration);
    summary->protocol = (uint32_t)protocol;
    summary->floor = summary->complete_from = summary->applied_index;
    /* A history that ends earlier has a gap: a release without watches has used the state. */
    if (history_first <= history_last && history_last == summary->applied_index)
        summary->floor = history_first > 0 ? history_first - 1 : 0;
    return 0;
}

/* ---- walks ---- */

struct walk {
    struct old_state *old;
    const struct old_visitor *visitor;
    uint64_t keys;
    struct buffer last_key;
};

static bool decode_record(struct bytes data, uint64_t applied_index, struct state_record *record) {
    if (!take_number(&data, &record->create_revision) ||
        !take_number(&data, &record->modify_revision) || !take_number(&data, &record->version))
        return false;
    if ((record->version & HAS_LEASE) && !take_number(&data, &record->lease))
        return false;
    record->version &= ~HAS_LEASE;
    record->value = data.data;
    record->value_size = data.size;
    return record->create_revision > 0 && record->create_revision <= record->modify_revision &&
           record->modify_revision <= applied_index && record->version > 0 &&
           record->lease < record->modify_revision && data.size <= VALUE_SIZE_MAX;
}

static int visit_key(struct walk *walk, struct bytes key, struct bytes value) {
    struct state_record record = {0};

    if (key.size > KEY_SIZE_MAX || !decode_record(value, walk->old->summary.applied_index, &record))
        return damaged(walk->old, OLD_KEYS, "a record is invalid");
    walk->keys++;
    return walk->visitor->key(walk->visitor->data, key, &record);
}

static int visit_shared(struct walk *walk, struct bytes name, struct bytes value) {
    if (name.size > SHARED_NAME_MAX || value.size > SHARED_DATA_MAX)
        return damaged(walk->old, OLD_META, "a shared record is too large");
    return walk->visitor->shared(walk->visitor->data, name, value);
}

static int visit_changes(struct walk *walk, struct bytes name, struct bytes value) {
    struct change_place last;

    if (!take(&name, &last.revision, sizeof last.revision) ||
        !take(&name, &last.number, sizeof last.number))
        return damaged(walk->old, OLD_META, "a record of the history is invalid");
    last = (struct change_place){be64toh(last.revision), be32toh(last.number)};
    if (last.revision <= walk->old->summary.floor)
        return 0;
    return walk->visitor->changes(walk->visitor->data, last, value);
}

/* Page checksums do not reveal a page that is outdated or in the wrong place. */
static int check_order(struct walk *walk, enum old_tree tree, struct bytes key) {
    if (bytes_compare(buffer_bytes(&walk->last_key), key) >= 0)
        return damaged(walk->old, tree, "its records are out of order");
    walk->last_key.size = 0;
    buffer_append(&walk->last_key, key.data, key.size);
    return 0;
}

typedef int (*record_visit)(struct walk *walk, struct bytes key, struct bytes value);

/* The records of one tree whose keys start with a prefix. */
struct section {
    enum old_tree tree;
    const char *prefix;
    record_visit visit; /* gets each key without the prefix */
};

/* Sets *rest to the key without the prefix. DB_NOTFOUND also for a key that lacks it. */
static int move(DBC *cursor, const struct section *section, uint32_t how, struct bytes *rest,
                DBT *value) {
    _cleanup_(buffer_deinit) struct buffer wanted = BUFFER_NULL;
    size_t size = strlen(section->prefix);
    DBT key = {0};
    int result;

    if (how == DB_SET_RANGE) {
        buffer_append(&wanted, section->prefix, size);
        buffer_append(&wanted, rest->data, rest->size);
        key = (DBT){.data = wanted.data, .size = (uint32_t)wanted.size};
    }
    result = cursor->get(cursor, &key, value, how);
    if (result != 0)
        return result;
    if (key.size < size || (size > 0 && memcmp(key.data, section->prefix, size) != 0))
        return DB_NOTFOUND;
    *rest = (struct bytes){(uint8_t *)key.data + size, key.size - size};
    return 0;
}

static int walk_from(struct walk *walk, const struct section *section, struct bytes key) {
    DB *tree = walk->old->trees[section->tree];
    DBT value = {0};
    DBC *cursor;
    int r = 0, result = tree->cursor(tree, NULL, &cursor, 0);

    if (result != 0)
        return check_read(walk->old, section->tree, result);
    result = move(cursor, section, DB_SET_RANGE, &key, &value);
    while (result == 0) {
        r = check_order(walk, section->tree, key);
        if (r == 0)
            r = section->visit(walk, key, (struct bytes){value.data, value.size});
        if (r != 0)
            break;
        result = move(cursor, section, DB_NEXT, &key, &value);
    }
    cursor->close(cursor);
    return r != 0 ? r : check_read(walk->old, section->tree, result);
}

/* Tries ever larger keys, until a search avoids the damaged page. */
static int leap(DBC *cursor, const struct section *section, struct bytes after, struct bytes *ret) {
    _cleanup_(buffer_deinit) struct buffer probe = BUFFER_NULL;
    DBT value = {0};
    int result = -1;

    buffer_append(&probe, after.data, after.size);
    buffer_append(&probe, "", 1);
    while (probe.size > 0 && result != 0 && result != DB_NOTFOUND) {
        if (probe.data[probe.size - 1]++ == UINT8_MAX) {
            probe.size--;
            continue;
        }
        *ret = buffer_bytes(&probe);
        result = move(cursor, section, DB_SET_RANGE, ret, &value);
    }
    return result == 0 ? 0 : move(cursor, section, DB_LAST, ret, &value);
}

/* The eight bytes of a key from `at` on, as a number. */
static uint64_t digits_of(struct bytes key, size_t at) {
    uint64_t digits = 0;

    for (size_t i = at; i < at + sizeof digits; i++)
        digits = digits << 8 | (i < key.size ? key.data[i] : 0);
    return digits;
}

/* Samples the keys between two others, for readable pages between two damaged ones. */
static int sample(DBC *cursor, const struct section *section, struct bytes after,
                  struct bytes before, struct bytes *ret) {
    _cleanup_(buffer_deinit) struct buffer probe = BUFFER_NULL;
    size_t common = 0;
    uint64_t low, step;
    DBT value = {0};

    while (common < after.size && after.data[common] == before.data[common])
        common++;
    low = digits_of(after, common);
    step = (digits_of(before, common) - low) / SAMPLES;
    for (uint64_t i = 1; i < SAMPLES; i++) {
        uint64_t digits = htobe64(low + i * step);

        probe.size = 0;
        buffer_append(&probe, before.data, common);
        buffer_append(&probe, &digits, sizeof digits);
        *ret = buffer_bytes(&probe);
        if (move(cursor, section, DB_SET_RANGE, ret, &value) == 0)
            return 0;
    }
    return DB_NOTFOUND;
}

/* From the cursor's key back to the damage before it. False: that does not lower *lowest. */
static bool walk_back(DBC *cursor, const struct section *section, struct bytes after,
                      struct bytes key, struct buffer *lowest) {
    bool lowered = false;
    DBT value = {0};

    while (bytes_compare(key, after) > 0 &&
           (lowest->size == 0 || bytes_compare(key, buffer_bytes(lowest)) < 0)) {
        lowered = true;
        lowest->size = 0;
        buffer_append(lowest, key.data, key.size);
        if (move(cursor, section, DB_PREV, &key, &value) != 0)
            break;
    }
    return lowered;
}

/* The first readable key after the damage that follows walk->last_key; empty: there is none. */
static void find_resumption(struct walk *walk, const struct section *section, struct buffer *ret) {
    const struct bytes after = buffer_bytes(&walk->last_key);
    DB *tree = walk->old->trees[section->tree];
    struct bytes key = {0};
    DBC *cursor;
    int result;

    ret->size = 0;
    if (tree->cursor(tree, NULL, &cursor, 0) != 0)
        return;
    result = leap(cursor, section, after, &key);
    while (result == 0 && walk_back(cursor, section, after, key, ret))
        result = sample(cursor, section, after, buffer_bytes(ret), &key);
    cursor->close(cursor);
}

static int walk_section(struct walk *walk, const struct section *section) {
    _cleanup_(buffer_deinit) struct buffer next = BUFFER_NULL;
    const struct old_visitor *visitor = walk->visitor;
    int r;

    for (;;) {
        if (visitor->gap)
            overlay_clear_error();
        r = walk_from(walk, section, buffer_bytes(&next));
        if (r <= 0 || !visitor->gap)
            break;
        r = 0;
        if (bytes_compare(buffer_bytes(&walk->last_key), buffer_bytes(&next)) < 0)
            next.size = 0; /* it was found backwards, but cannot be searched for */
        else
            find_resumption(walk, section, &next);
        visitor->gap(visitor->data, section->tree, buffer_bytes(&walk->last_key),
                     buffer_bytes(&next));
        if (next.size == 0)
            break;
    }
    buffer_deinit(&walk->last_key);
    return r;
}

int old_records_walk(struct old_state *old, const struct old_visitor *visitor) {
    struct walk walk = {.old = old, .visitor = visitor};
    int r = 0;

    if (visitor->key) {
        r = walk_section(&walk, &(struct section){OLD_KEYS, "", visit_key});
        if (r == 0 && walk.keys != old->keys && !visitor->gap)
            r = damaged(old, OLD_KEYS, "the number of its keys differs from the recorded one");
    }
    if (r == 0 && visitor->shared)
        r = walk_section(&walk, &(struct section){OLD_META, "shared", visit_shared});
    if (r == 0 && visitor->changes)
        r = walk_section(&walk, &(struct section){OLD_META, "record", visit_changes});
    return r;
}
