#include "offline/migrate/old_records.h"

#include <endian.h>
#include <stdcountof.h>
#include <sys/param.h>

#include "base/without_const.h"
#include "offline/migrate/old_leaves.h"

enum { OLD_FORMAT_MAX = 4 };
constexpr uint64_t HAS_LEASE = UINT64_C(1)
                               << 63; /* set in a record's version field if a lease ID follows */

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

/* Where to store the contents of the record `name`, which has one or two numbers and perhaps
 * further bytes. If the record is missing, `first`, `second` and `rest` are not written to. */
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

    for (size_t i = 0; i < countof(records); i++) {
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
    /* Keep the history only if it reaches the applied index. Otherwise it has a gap, because a
     * release without watches has used the state. */
    if (history_first <= history_last && history_last == summary->applied_index)
        summary->floor = history_first > 0 ? history_first - 1 : 0;
    return 0;
}

/* ---- walks ---- */

struct walk {
    struct old_state *old;
    const struct old_visitor *visitor;
    uint64_t keys;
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

/* The records of one tree whose keys start with a prefix. */
struct section {
    enum old_tree tree;
    const char *prefix;
    /* Called for each record; `key` does not include the prefix. */
    int (*visit)(struct walk *walk, struct bytes key, struct bytes value);

    struct walk *walk;
    struct buffer last_key; /* the last key that was visited */
    bool in_gap;            /* records after `last_key` may be lost */
};

/* Returns a negative number for a key before the section, and a positive number for a key after it.
 * Otherwise removes the section's prefix from the key, and returns 0. */
static int locate(const struct section *section, struct bytes *key) {
    const struct bytes prefix = {(const uint8_t *)section->prefix, strlen(section->prefix)};
    int order = bytes_compare((struct bytes){key->data, MIN(key->size, prefix.size)}, prefix);

    if (order == 0)
        *key = (struct bytes){key->data + prefix.size, key->size - prefix.size};
    return order;
}

static void end_gap(struct section *section, struct bytes before) {
    const struct old_visitor *visitor = section->walk->visitor;

    if (section->in_gap)
        visitor->gap(visitor->data, section->tree, buffer_bytes(&section->last_key), before);
    section->in_gap = false;
}

static int visit_record(struct section *section, struct bytes key, struct bytes value) {
    int r;

    /* Check the order of the keys. Page checksums do not reveal an outdated or misplaced page. */
    if (bytes_compare(buffer_bytes(&section->last_key), key) >= 0)
        return damaged(section->walk->old, section->tree, "its records are out of order");
    r = section->visit(section->walk, key, value);
    if (r != 0)
        return r;
    end_gap(section, key);
    buffer_set(&section->last_key, key);
    return 0;
}

static int read_section(struct section *section) {
    DBT key = {.data = without_const(section->prefix), .size = (uint32_t)strlen(section->prefix)};
    DB *tree = section->walk->old->trees[section->tree];
    DBT value = {0};
    DBC *cursor;
    int r = 0, result = tree->cursor(tree, NULL, &cursor, 0);

    if (result != 0)
        return check_read(section->walk->old, section->tree, result);
    for (uint32_t how = DB_SET_RANGE; r == 0; how = DB_NEXT) {
        struct bytes rest;

        result = cursor->get(cursor, &key, &value, how);
        rest = (struct bytes){key.data, key.size};
        if (result != 0 || locate(section, &rest) != 0)
            break;
        r = visit_record(section, rest, (struct bytes){value.data, value.size});
    }
    cursor->close(cursor);
    return r != 0 ? r : check_read(section->walk->old, section->tree, result);
}

static void begin_gap(void *data) {
    ((struct section *)data)->in_gap = true;
}

/* Returns a positive number at the end of the section. */
static int salvage_record(void *data, struct bytes key, struct bytes value) {
    struct section *section = data;
    int order = locate(section, &key), r;

    if (order < 0)
        section->in_gap = false;
    if (order != 0)
        return order > 0;
    r = visit_record(section, key, value);
    section->in_gap |= r > 0;
    return MIN(r, 0);
}

static int salvage_section(struct section *section) {
    int r = old_leaves_walk(section->walk->old->trees[section->tree],
                            &(struct leaf_visitor){salvage_record, begin_gap, section});

    end_gap(section, (struct bytes){0});
    return MIN(r, 0);
}

static int walk_section(struct walk *walk, struct section section) {
    int r;

    section.walk = walk;
    r = walk->visitor->gap ? salvage_section(&section) : read_section(&section);
    buffer_deinit(&section.last_key);
    return r;
}

int old_records_walk(struct old_state *old, const struct old_visitor *visitor) {
    struct walk walk = {.old = old, .visitor = visitor};
    int r = 0;

    if (visitor->key) {
        r = walk_section(&walk, (struct section){OLD_KEYS, "", .visit = visit_key});
        if (r == 0 && walk.keys != old->keys && !visitor->gap)
            r = damaged(old, OLD_KEYS, "the number of its keys differs from the recorded one");
    }
    if (r == 0 && visitor->shared)
        r = walk_section(&walk, (struct section){OLD_META, "shared", .visit = visit_shared});
    if (r == 0 && visitor->changes)
        r = walk_section(&walk, (struct section){OLD_META, "record", .visit = visit_changes});
    return r;
}
