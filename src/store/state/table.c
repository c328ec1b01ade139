#include "store/state/table.h"

#include "base/arena.h"
#include "base/check.h"
#include "base/crc32c.h"

enum {
    LEVELS_MAX = 12,
    SLOTS_MIN = 64,
    /* A row whose slot is taken has one of so many from there on, or is in the skip list only. So
     * keys that were chosen for their equal hashes cost little more than others. */
    PROBES_MAX = 8,
    IN_PLACE_MAX =
        4096, /* a larger value is not overwritten: it would have to be copied for undoing */
    UNDO_KEPT_MAX = 512 * 1024,
};

struct slot {
    struct table_row *row;
    uint32_t hash;
};

/* What a row was before a change. In the undo log it follows the bytes that were overwritten. */
struct undo {
    struct table_row *row;
    uint8_t *value;
    uint32_t value_size, capacity, overwritten;
    uint8_t change;
};

struct table {
    struct arena row_memory, value_memory; /* apart, so that a search touches few pages */
    size_t rows, bytes;
    struct table_row *head; /* before all rows, on all levels */
    uint64_t random;
    struct slot *slots;
    size_t slot_count; /* a power of two, at least twice the rows */
    struct buffer undo_log;
};

struct table *table_new(void) {
    struct table *table = xcalloc(1, sizeof *table);

    table->head = xcalloc(1, sizeof *table->head + LEVELS_MAX * sizeof(struct table_row *));
    table->slot_count = SLOTS_MIN;
    table->slots = xcalloc(SLOTS_MIN, sizeof *table->slots);
    return table;
}

struct table *table_free(struct table *table) {
    if (!table)
        return NULL;
    arena_deinit(&table->row_memory);
    arena_deinit(&table->value_memory);
    buffer_deinit(&table->undo_log);
    free(table->slots);
    free(table->head);
    free(table);
    return NULL;
}

size_t table_rows(const struct table *table) {
    return table->rows;
}

size_t table_bytes(const struct table *table) {
    return table->bytes + 2 * table->rows * sizeof *table->slots;
}

/* ---- order ---- */

static struct table_key key_of(const struct table_row *row) {
    return (struct table_key){row->tree, table_row_key(row)};
}

static int compare(const struct table_row *row, struct table_key key) {
    return row->tree != key.tree ? row->tree - key.tree
                                 : bytes_compare(table_row_key(row), key.bytes);
}

/* The last row before the key, or the head; and that of each level, where they are wanted. */
static struct table_row *descend(const struct table *table, struct table_key key,
                                 struct table_row **ret_path) {
    struct table_row *row = table->head, *behind = NULL;

    for (int level = LEVELS_MAX - 1; level >= 0; level--) {
        while (row->next[level] != behind && compare(row->next[level], key) < 0)
            row = row->next[level];
        behind = row->next[level];
        if (ret_path)
            ret_path[level] = row;
    }
    return row;
}

const struct table_row *table_next(const struct table_row *row) {
    do
        row = row->next[0];
    while (row && row->change == TABLE_UNCHANGED);
    return row;
}

const struct table_row *table_first_from(const struct table *table, struct table_key key) {
    return table_next(descend(table, key, NULL));
}

const struct table_row *table_last_before(const struct table *table, struct table_key key) {
    const struct table_row *row = descend(table, key, NULL);

    while (row != table->head && row->change == TABLE_UNCHANGED)
        row = descend(table, key_of(row), NULL);
    return row == table->head ? NULL : row;
}

/* ---- hashes ---- */

static uint32_t hash_of(struct table_key key) {
    return (uint32_t)(crc32c(key.tree, key.bytes.data, key.bytes.size) * 0x9e3779b97f4a7c15ULL >>
                      32);
}

/* The slot of the key, or the empty one that it would get. NULL: all are others'. */
static struct slot *probe(const struct table *table, struct table_key key, uint32_t hash) {
    for (size_t i = 0; i < PROBES_MAX; i++) {
        struct slot *slot = &table->slots[(hash + i) & (table->slot_count - 1)];

        if (!slot->row || (slot->hash == hash && compare(slot->row, key) == 0))
            return slot;
    }
    return NULL;
}

static void give_slot(struct table *table, struct table_row *row) {
    uint32_t hash = hash_of(key_of(row));
    struct slot *slot = probe(table, key_of(row), hash);

    if (slot)
        *slot = (struct slot){row, hash};
}

static void grow_slots(struct table *table) {
    free(table->slots);
    table->slot_count *= 2;
    table->slots = xcalloc(table->slot_count, sizeof *table->slots);
    for (struct table_row *row = table->head->next[0]; row; row = row->next[0])
        give_slot(table, row);
}

static struct table_row *find_row(const struct table *table, struct table_key key) {
    const struct slot *slot = probe(table, key, hash_of(key));
    struct table_row *row;

    if (slot)
        return slot->row;
    row = descend(table, key, NULL)->next[0];
    return row && compare(row, key) == 0 ? row : NULL;
}

const struct table_row *table_find(const struct table *table, struct table_key key) {
    const struct table_row *row = find_row(table, key);

    return row && row->change != TABLE_UNCHANGED ? row : NULL;
}

/* ---- changes ---- */

static void *take(struct table *table, struct arena *memory, size_t size) {
    table->bytes += size;
    return arena_take(memory, size);
}

/* Each level has a fourth of the rows of the one below. */
static uint8_t choose_levels(struct table *table) {
    uint8_t levels = 1;

    table->random = table->random * 6364136223846793005ULL + 1442695040888963407ULL;
    for (uint64_t bits = table->random; levels < LEVELS_MAX && bits >> 62 == 0; bits <<= 2)
        levels++;
    return levels;
}

static struct table_row *add_row(struct table *table, struct table_key key) {
    uint8_t levels = choose_levels(table);
    struct table_row *path[LEVELS_MAX];
    struct table_row *row =
        take(table, &table->row_memory,
             sizeof *row + levels * sizeof(struct table_row *) + key.bytes.size);

    check(key.bytes.size <= UINT32_MAX);
    *row = (struct table_row){
        .key_size = (uint32_t)key.bytes.size, .tree = key.tree, .levels = levels};
    if (key.bytes.size > 0)
        memcpy(&row->next[levels], key.bytes.data, key.bytes.size);
    descend(table, key, path);
    for (size_t level = 0; level < levels; level++) {
        row->next[level] = path[level]->next[level];
        path[level]->next[level] = row;
    }
    if (++table->rows > table->slot_count / 2)
        grow_slots(table);
    else
        give_slot(table, row);
    return row;
}

static void change_row(struct table *table, struct table_key key, enum table_change change,
                       struct bytes value) {
    struct table_row *row = find_row(table, key) ?: add_row(table, key);
    bool in_place = value.size <= row->capacity && value.size <= IN_PLACE_MAX;
    uint32_t size = (uint32_t)value.size;
    struct undo undo = {row,           row->value,          row->value_size,
                        row->capacity, in_place ? size : 0, row->change};

    check(value.size <= UINT32_MAX);
    buffer_append(&table->undo_log, row->value, undo.overwritten);
    buffer_append(&table->undo_log, &undo, sizeof undo);
    if (!in_place) {
        row->value = take(table, &table->value_memory, size);
        row->capacity = size;
    }
    if (size > 0)
        memcpy(row->value, value.data, size);
    row->value_size = size;
    row->change = (uint8_t)change;
}

void table_put(struct table *table, struct table_key key, struct bytes value) {
    change_row(table, key, TABLE_PUT, value);
}

void table_delete(struct table *table, struct table_key key) {
    change_row(table, key, TABLE_DELETED, (struct bytes){0});
}

size_t table_savepoint(const struct table *table) {
    return table->undo_log.size;
}

void table_undo(struct table *table, size_t savepoint) {
    struct buffer *log = &table->undo_log;

    while (log->size > savepoint) {
        struct undo undo;

        memcpy(&undo, log->data + log->size - sizeof undo, sizeof undo);
        log->size -= sizeof undo + undo.overwritten;
        if (undo.overwritten > 0)
            memcpy(undo.value, log->data + log->size, undo.overwritten);
        undo.row->value = undo.value;
        undo.row->value_size = undo.value_size;
        undo.row->capacity = undo.capacity;
        undo.row->change = undo.change;
    }
}

void table_keep(struct table *table) {
    table->undo_log.size = 0;
    if (table->undo_log.capacity > UNDO_KEPT_MAX)
        buffer_deinit(&table->undo_log);
}
