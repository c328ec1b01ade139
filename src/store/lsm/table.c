#include "store/lsm/table.h"

#include <stdatomic.h>
#include <sys/param.h>

#include "base/arena.h"
#include "base/check.h"
#include "base/prefetch.h"

enum {
    LEVELS_MAX = 12,
    SLOTS_MIN = 64,
    /* A node that finds no free slot within this distance is only in the skip list. So keys that
     * were crafted to have equal hashes cost little more than others. */
    PROBES_MAX = 8,
    /* New nodes join the skip list in batches, so that the list stays in the CPU's cache
     * meanwhile. */
    UNSORTED_MAX = 2048,
    /* A value file repeats the key, so a value counts as large only if it is at least this many
     * times the size of its key. */
    LARGE_VALUE_KEYS = 8,
};

struct version {
    struct state_record record;
    uint64_t value_id;
    uint64_t since;    /* the end of the previous version; never decreases within a node */
    uint32_t sequence; /* the table's savepoint just before this version was added */
    bool deleted, inherited;
};

typedef struct version *_Atomic version_pointer;

/* When the array of versions is full, it is copied. The old array stays valid for concurrent
 * readers. */
struct table_node {
    version_pointer *_Atomic versions; /* oldest first */
    _Atomic uint32_t count;
    uint32_t capacity;
    struct row_key key;
    uint8_t levels;
    struct table_node *_Atomic next[]; /* one for each level; the key's bytes follow this array */
};

/* Stores with release ordering, so that other lanes see all earlier writes. This is cheaper than a
 * plain assignment to an atomic. */
#define PUBLISH(place, value) atomic_store_explicit(&(place), value, memory_order_release)

/* gcc 12 does not load an atomic pointer atomically if it is subscripted directly. */
static version_pointer *versions_of(const struct table_node *node) {
    return atomic_load_explicit(&node->versions, memory_order_acquire);
}

struct slot {
    struct table_node *node;
    uint32_t hash;
};

struct version_place {
    const struct table_node *node;
    uint32_t index;
};

struct undo {
    struct table_node *node;
    size_t ended_size;
};

struct table {
    atomic_uint references;
    struct arena node_memory, version_memory; /* separate, so that a search touches few pages */
    size_t keys, bytes, inherited_bytes;
    struct table_node *head; /* before all nodes, on all levels */
    struct buffer unsorted;  /* struct table_node *: the nodes not yet in the skip list */
    uint64_t random;
    struct slot *slots;
    size_t slot_count; /* a power of two, at least twice the keys */
    uint32_t sequence;
    uint64_t first_value_id;
    size_t large_value;
    struct buffer own_values, inherited_values; /* struct version_place */
    struct buffer ended;                        /* struct ended_version */
    struct buffer undo_log;                     /* struct undo */
};

struct table *table_create(uint64_t first_value_id, size_t large_value) {
    struct table *table = xcalloc(1, sizeof *table);

    table->head = xcalloc(1, sizeof *table->head + LEVELS_MAX * sizeof(struct table_node *));
    table->slot_count = SLOTS_MIN;
    table->slots = xcalloc(SLOTS_MIN, sizeof *table->slots);
    table->first_value_id = first_value_id;
    table->large_value = large_value;
    return table_ref(table);
}

struct table *table_ref(struct table *table) {
    table->references++;
    return table;
}

struct table *table_unref(struct table *table) {
    if (!table || --table->references > 0)
        return NULL;
    arena_deinit(&table->node_memory);
    arena_deinit(&table->version_memory);
    buffer_deinit(&table->unsorted);
    buffer_deinit(&table->own_values);
    buffer_deinit(&table->inherited_values);
    buffer_deinit(&table->ended);
    buffer_deinit(&table->undo_log);
    free(table->slots);
    free(table->head);
    free(table);
    return NULL;
}

size_t table_keys(const struct table *table) {
    return table->keys;
}

size_t table_bytes(const struct table *table) {
    return table->bytes + 2 * table->keys * sizeof *table->slots;
}

size_t table_inherited_bytes(const struct table *table) {
    return table->inherited_bytes;
}

/* ---- finding nodes ---- */

/* Returns the last node before the key, or the head if there is none. If `ret_path` is set, it
 * receives the last such node on each level. */
static struct table_node *descend(const struct table *table, const struct row_key *key,
                                  struct table_node **ret_path) {
    struct table_node *node = table->head, *after = NULL;

    for (int level = LEVELS_MAX - 1; level >= 0; level--) {
        struct table_node *next;

        while ((next = node->next[level]) != after && row_key_compare(&next->key, key) < 0)
            node = next;
        after = next;
        if (ret_path)
            ret_path[level] = node;
    }
    return node;
}

/* Returns the first node at or after the key. Other nodes may have been inserted since descend()
 * returned `before`. */
static struct table_node *successor(const struct table_node *before, const struct row_key *key) {
    struct table_node *node = before->next[0];

    while (node && row_key_compare(&node->key, key) < 0)
        node = node->next[0];
    return node;
}

static bool directly_follows(const struct table_node *node, const struct row_key *key) {
    const struct table_node *next = node->next[0];

    return row_key_compare(&node->key, key) < 0 && (!next || row_key_compare(key, &next->key) < 0);
}

/* Inserts the unsorted nodes into the skip list. Adjacent keys, such as those of a deleted range,
 * reuse the search path of the previous key. */
void table_sort(struct table *table) {
    struct table_node **nodes = (struct table_node **)table->unsorted.data, *path[LEVELS_MAX];

    /* Write nothing to a sorted table, because other lanes may be reading it. */
    if (table->unsorted.size == 0)
        return;
    for (size_t i = 0; i < table->unsorted.size / sizeof *nodes; i++) {
        if (i == 0 || !directly_follows(nodes[i - 1], &nodes[i]->key))
            descend(table, &nodes[i]->key, path);
        for (size_t level = 0; level < nodes[i]->levels; level++) {
            PUBLISH(nodes[i]->next[level], path[level]->next[level]);
            PUBLISH(path[level]->next[level], nodes[i]);
            path[level] = nodes[i];
        }
    }
    table->unsorted.size = 0;
}

/* Returns the key's slot, or the empty slot that it would get, or NULL if all probed slots are
 * taken. */
static struct slot *probe(const struct table *table, const struct row_key *key, uint32_t hash) {
    for (size_t i = 0; i < PROBES_MAX; i++) {
        struct slot *slot = &table->slots[(hash + i) & (table->slot_count - 1)];

        if (!slot->node || (slot->hash == hash && row_key_compare(&slot->node->key, key) == 0))
            return slot;
    }
    return NULL;
}

static bool give_slot(struct table *table, struct table_node *node, uint32_t hash) {
    struct slot *slot = probe(table, &node->key, hash);

    if (slot)
        *slot = (struct slot){node, hash};
    return slot;
}

static void grow_slots(struct table *table) {
    table_sort(table);
    free(table->slots);
    table->slot_count *= 4;
    table->slots = xcalloc(table->slot_count, sizeof *table->slots);
    for (struct table_node *node = table->head->next[0]; node; node = node->next[0])
        give_slot(table, node, row_key_hash(&node->key));
}

static struct table_node *find_sorted(const struct table *table, const struct row_key *key) {
    struct table_node *node = successor(descend(table, key, NULL), key);

    return node && row_key_compare(&node->key, key) == 0 ? node : NULL;
}

static struct table_node *find_node(const struct table *table, const struct row_key *key,
                                    uint32_t hash) {
    const struct slot *slot = probe(table, key, hash);

    return slot ? slot->node : find_sorted(table, key);
}

void table_prefetch(const struct table *table, uint32_t hash, unsigned depth) {
    const struct slot *slot = &table->slots[hash & (table->slot_count - 1)];

    if (depth == 0)
        prefetch_bytes(slot, sizeof *slot);
    else if (!slot->node)
        return;
    else if (depth == 1)
        prefetch_bytes(slot->node, 2 * sizeof *slot->node);
    else if (slot->hash == hash && slot->node->count > 0)
        prefetch_bytes(versions_of(slot->node)[slot->node->count - 1], sizeof(struct version));
}

/* ---- changes ---- */

static void *take(struct table *table, struct arena *memory, size_t size) {
    table->bytes += size;
    return arena_take(memory, size);
}

/* Each level has a quarter of the nodes of the one below. */
static uint8_t choose_levels(struct table *table) {
    uint8_t levels = 1;

    table->random = table->random * 6364136223846793005ULL + 1442695040888963407ULL;
    for (uint64_t bits = table->random; levels < LEVELS_MAX && bits >> 62 == 0; bits <<= 2)
        levels++;
    return levels;
}

struct table_node *table_node_for(struct table *table, const struct row_key *key, uint32_t hash) {
    struct table_node *node = find_node(table, key, hash);
    uint8_t levels, *memory;
    size_t size;

    if (node)
        return node;
    levels = choose_levels(table);
    size = sizeof *node + levels * sizeof(struct table_node *);
    node = take(table, &table->node_memory, size + key->bytes.size);
    *node = (struct table_node){.key = *key, .levels = levels};
    node->key.bytes.data = memory = (uint8_t *)node + size;
    if (key->bytes.size > 0)
        memcpy(memory, key->bytes.data, key->bytes.size);
    buffer_append(&table->unsorted, &node, sizeof node);
    if (++table->keys > table->slot_count / 2)
        grow_slots(table);
    else if (!give_slot(table, node, hash) || table->unsorted.size == UNSORTED_MAX * sizeof node)
        table_sort(table);
    return node;
}

static struct buffer *values_of(struct table *table, const struct version *version) {
    return version->inherited ? &table->inherited_values : &table->own_values;
}

static void grow_versions(struct table *table, struct table_node *node) {
    version_pointer *versions;

    node->capacity = 2 * node->capacity + 2;
    versions = take(table, &table->node_memory, node->capacity * sizeof(void *));
    for (uint32_t i = 0; i < node->count; i++)
        atomic_init(&versions[i], versions_of(node)[i]);
    PUBLISH(node->versions, versions);
}

static void append(struct table *table, struct table_node *node, const struct version *from) {
    bool copies = !(from->inherited && from->value_id);
    size_t size = copies ? from->record.value_size : 0;
    struct version *version = take(table, &table->version_memory, sizeof *version + size);
    struct version_place place = {node, node->count};
    struct undo undo = {node, table->ended.size};

    *version = *from;
    table->inherited_bytes += from->inherited ? size : 0;
    version->sequence = table->sequence++;
    version->record.value = copies ? (const uint8_t *)(version + 1) : NULL;
    if (size > 0)
        memcpy(version + 1, from->record.value, size);
    if (place.index == node->capacity)
        grow_versions(table, node);
    PUBLISH(versions_of(node)[place.index], version);
    PUBLISH(node->count, place.index + 1);
    if (version->value_id)
        buffer_append(values_of(table, version), &place, sizeof place);
    buffer_append(&table->undo_log, &undo, sizeof undo);
}

void table_inherit(struct table *table, struct table_node *node, const struct row *row) {
    struct version version = {row->record, row->value_id, row->record.modify_revision,
                              .inherited = true};

    check(node->count == 0 && !row->deleted);
    if (node->key.space != SPACE_KEYS)
        version.record.value_size = 0; /* a shared record has no history */
    append(table, node, &version);
}

/* Returns row_key.number for the version at `index` among the node's first `count` versions.
 * Returns 0 for an old version that is not part of the history. */
static uint64_t number_of(const struct table_node *node, uint32_t index, uint32_t count) {
    const struct version *version = versions_of(node)[index];
    uint64_t end;

    if (index + 1 == count)
        return node->key.number;
    end = versions_of(node)[index + 1]->since;
    return version->deleted || version->since == end ? 0 : end;
}

uint64_t table_add_version(struct table *table, struct table_node *node,
                           const struct state_record *record, uint64_t revision) {
    const struct version *previous = node->count > 0 ? versions_of(node)[node->count - 1] : NULL;
    struct version version = {.since = revision, .deleted = !record};
    struct ended_version ended;

    if (record)
        version.record = *record;
    if (previous)
        version.since = MAX(revision, previous->since);
    if (node->key.space == SPACE_KEYS &&
        version.record.value_size >=
            MAX(table->large_value, LARGE_VALUE_KEYS * node->key.bytes.size))
        version.value_id = table_next_value_id(table);
    append(table, node, &version);
    if (!previous)
        return 0;
    ended.end = number_of(node, node->count - 2, node->count);
    ended.bytes = version_bytes(node->key.bytes.size, previous->record.value_size);
    if (ended.end != 0)
        buffer_append(&table->ended, &ended, sizeof ended);
    return ended.end;
}

uint32_t table_savepoint(const struct table *table) {
    return table->sequence;
}

const struct row_key *table_undo_last(struct table *table) {
    const struct version *version;
    struct undo undo;

    check(table->undo_log.size > 0);
    table->undo_log.size -= sizeof undo;
    memcpy(&undo, table->undo_log.data + table->undo_log.size, sizeof undo);
    version = versions_of(undo.node)[--undo.node->count];
    if (version->value_id)
        values_of(table, version)->size -= sizeof(struct version_place);
    table->ended.size = undo.ended_size;
    table->sequence--;
    return &undo.node->key;
}

void table_keep(struct table *table) {
    table->undo_log.size = 0;
}

/* ---- reading ---- */

static void make_row(const struct table_node *node, uint32_t index, uint32_t count,
                     struct row *ret) {
    const struct version *version = versions_of(node)[index];

    *ret = (struct row){node->key, version->record, version->value_id, version->deleted,
                        !versions_of(node)[0]->inherited};
    ret->key.number = number_of(node, index, count);
}

bool table_node_latest(const struct table_node *node, struct row *ret) {
    uint32_t count = node->count;

    if (count > 0)
        make_row(node, count - 1, count, ret);
    return count > 0;
}

/* Moves to a node's first or last version. */
static void enter(struct table_cursor *cursor, const struct table_node *node, bool last) {
    cursor->node = node;
    cursor->count = node->count;
    while (cursor->count > 0 && versions_of(node)[cursor->count - 1]->sequence >= cursor->savepoint)
        cursor->count--;
    cursor->index = cursor->count > 0 && (last || !cursor->with_old) ? cursor->count - 1 : 0;
}

/* Moves on to the first version that ends at or after a revision. */
static void skip_versions(struct table_cursor *cursor, uint64_t end) {
    for (uint32_t high = cursor->count; cursor->index + 1 < high;) {
        uint32_t middle = (cursor->index + high) / 2;

        if (versions_of(cursor->node)[middle]->since < end)
            cursor->index = middle;
        else
            high = middle;
    }
}

static bool is_at_row(const struct table_cursor *cursor) {
    return cursor->count > 0 && (cursor->index + 1 == cursor->count ||
                                 number_of(cursor->node, cursor->index, cursor->count) != 0);
}

/* Nodes and versions lie in memory in the order of their writes. Without prefetching, a walk in key
 * order would miss the CPU's cache at each node. */
__attribute__((always_inline)) static inline void prefetch(const struct table_node *node,
                                                           bool with_old) {
    enum { VERSION_BYTES = 384 };
    uint32_t count = node ? node->count : 0;

    if (count == 0)
        return;
    if (node->next[0])
        prefetch_bytes(node->next[0], 2 * sizeof *node);
    __builtin_prefetch(&versions_of(node)[with_old ? count - 1 : 0]->since);
    prefetch_bytes(versions_of(node)[with_old ? 0 : count - 1], VERSION_BYTES);
}

bool table_cursor_step(struct table_cursor *cursor, bool backwards) {
    do {
        const struct table_node *node = cursor->node;

        if (backwards ? cursor->with_old && cursor->index > 0 : cursor->index + 1 < cursor->count) {
            cursor->index += backwards ? -1 : 1;
            continue;
        }
        node = backwards ? descend(cursor->table, &node->key, NULL) : node->next[0];
        if (!node || node == cursor->table->head)
            return false;
        prefetch(node->next[0], cursor->with_old);
        enter(cursor, node, backwards);
    } while (!is_at_row(cursor));
    return true;
}

bool table_cursor_seek(struct table_cursor *cursor, const struct row_key *key, bool backwards) {
    const struct table_node *before = descend(cursor->table, key, NULL);
    const struct table_node *node = successor(before, key);

    if (!node) {
        enter(cursor, before, true);
        return backwards && (is_at_row(cursor) || table_cursor_step(cursor, true));
    }
    enter(cursor, node, false);
    if (node->key.space == key->space && bytes_compare(node->key.bytes, key->bytes) == 0)
        skip_versions(cursor, key->number);
    return (!backwards && is_at_row(cursor)) || table_cursor_step(cursor, backwards);
}

void table_cursor_row(const struct table_cursor *cursor, struct row *ret) {
    make_row(cursor->node, cursor->index, cursor->count, ret);
}

bool table_get(const struct table *table, uint32_t savepoint, const struct row_key *key,
               uint32_t hash, struct row *ret) {
    struct table_cursor cursor = {table, savepoint, .with_old = key->number != ROW_CURRENT};
    const struct row_key current = {key->space, key->bytes, ROW_CURRENT};
    /* Readers at a savepoint use the skip list. The hash table is not safe to read while it
     * changes. */
    const struct table_node *node =
        savepoint == TABLE_LATEST ? find_node(table, &current, hash) : find_sorted(table, &current);

    if (node)
        enter(&cursor, node, false);
    if (cursor.count == 0)
        return false;
    skip_versions(&cursor, key->number);
    while (!is_at_row(&cursor))
        cursor.index++;
    table_cursor_row(&cursor, ret);
    return true;
}

uint64_t table_first_value_id(const struct table *table) {
    return table->first_value_id;
}

uint64_t table_next_value_id(const struct table *table) {
    return table->first_value_id + table->own_values.size / sizeof(struct version_place);
}

static bool row_at(const struct buffer *places, uint64_t index, struct row *ret) {
    const struct version_place *place = (const struct version_place *)places->data;

    if (index >= places->size / sizeof *place)
        return false;
    make_row(place[index].node, place[index].index, place[index].node->count, ret);
    return true;
}

void table_large_value(const struct table *table, uint64_t id, struct row *ret) {
    check(row_at(&table->own_values, id - table->first_value_id, ret));
}

bool table_inherited_value(const struct table *table, size_t index, struct row *ret) {
    return row_at(&table->inherited_values, index, ret);
}

uint64_t table_history_bytes(const struct table *table, uint64_t floor) {
    const struct ended_version *ended = (const struct ended_version *)table->ended.data;
    uint64_t bytes = 0;

    for (size_t i = 0; i < table->ended.size / sizeof *ended; i++)
        bytes += ended[i].end > floor ? ended[i].bytes : 0;
    return bytes;
}
