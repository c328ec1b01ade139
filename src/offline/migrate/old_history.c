/*
 * Two passes, with a temporary B-tree between them so that memory is bounded:
 *
 * 1. The changes are read in order. Each put creates a version of a key, which is stored in the
 *    tree under (0, key). When the next change of that key ends the version, the version is stored
 *    under (its own revision, key) instead.
 * 2. The ended versions are read in the order of their revisions, so their values can be read from
 *    the log sequentially.
 */
#include "offline/migrate/old_history.h"

#include <endian.h>
#include <errno.h>
#include <inttypes.h>

#include "kv/mvcc/changes.h"
#include "offline/migrate/old_records.h"
#include "proto/unpack.h"

enum {
    CACHE_SIZE = 8 * 1024 * 1024,
    READ_ENTRIES = 4096,
    READ_BYTES = 1024 * 1024,
    FIRST_OTHERWISE = 128, /* the number of the first operation in the `otherwise` branch */
};

struct version {
    uint64_t create_revision, modify_revision, version, lease, operation, end;
};

struct rebuild {
    struct old_state *old;
    struct log_store *log;
    struct loader *loader;
    DB *versions;
    struct buffer name;

    struct log_entry *entries; /* the part of the log that was read last */
    uint64_t first_index;
    size_t count;
    Raftkv__V1__Command *command; /* the entry that was decoded last */
    uint64_t command_index;
};

static DBT name_of(struct rebuild *rebuild, uint64_t revision, struct bytes key) {
    revision = htobe64(revision);
    rebuild->name.size = 0;
    buffer_append(&rebuild->name, &revision, sizeof revision);
    buffer_append(&rebuild->name, key.data, key.size);
    return (DBT){.data = rebuild->name.data, .size = (uint32_t)rebuild->name.size};
}

static DBT value_of(struct version *version) {
    return (DBT){
        .data = version, .size = sizeof *version, .ulen = sizeof *version, .flags = DB_DBT_USERMEM};
}

/* ---- the first pass ---- */

static int store(struct rebuild *rebuild, struct bytes key, struct version *version) {
    DBT name = name_of(rebuild, version->end ? version->modify_revision : 0, key);
    DBT value = value_of(version);

    return old_errno(rebuild->versions->put(rebuild->versions, NULL, &name, &value, 0));
}

static int end_version(struct rebuild *rebuild, const struct kv_change *change) {
    struct version version;
    DBT name = name_of(rebuild, 0, change->key), value = value_of(&version);
    int r = rebuild->versions->get(rebuild->versions, NULL, &name, &value, 0);

    if (r == 0 && change->deleted)
        r = rebuild->versions->del(rebuild->versions, NULL, &name, 0);
    if (r != 0)
        return r == DB_NOTFOUND ? 0 : old_errno(r);
    version.end = change->revision;
    return store(rebuild, change->key, &version);
}

static int note_change(struct rebuild *rebuild, const struct kv_change *change) {
    struct version version = {
        .create_revision = change->create_revision,
        .modify_revision = change->revision,
        .version = change->version,
        .lease = change->lease,
        .operation = change->operation,
    };
    int r = end_version(rebuild, change);

    return r != 0 || change->deleted ? r : store(rebuild, change->key, &version);
}

static int load_changes(void *data, struct change_place last, struct bytes changes) {
    struct rebuild *rebuild = data;
    struct kv_change change;
    int r = loader_add_changes(rebuild->loader, last, changes);

    while (r == 0 && changes.size > 0) {
        if (!kv_next_change(&changes, &change))
            return old_state_damaged(rebuild->old, old_tree_name(OLD_META), "a change is invalid");
        if (change.revision > rebuild->old->summary.floor)
            r = note_change(rebuild, &change);
    }
    return r;
}

/* ---- the second pass ---- */

static void forget_command(struct rebuild *rebuild) {
    if (rebuild->command)
        raftkv__v1__command__free_unpacked(TAKE(rebuild->command), NULL);
}

static int read_command(struct rebuild *rebuild, uint64_t index) {
    const struct log_entry *entry;

    if (rebuild->command && index == rebuild->command_index)
        return 0;
    if (!rebuild->entries || index >= rebuild->first_index + rebuild->count) {
        int r;

        free(TAKE(rebuild->entries));
        rebuild->first_index = index;
        r = log_store_read(rebuild->log, index, READ_ENTRIES, READ_BYTES, &rebuild->entries,
                           &rebuild->count);
        if (r != 0)
            return r;
    }
    entry = &rebuild->entries[index - rebuild->first_index];
    forget_command(rebuild);
    rebuild->command = raftkv__v1__command__unpack(NULL, entry->size, entry->data);
    rebuild->command_index = index;
    return rebuild->command ? 0 : -EBADMSG;
}

static const ProtobufCBinaryData *find_value(const Raftkv__V1__Command *command, uint64_t number) {
    const Raftkv__V1__TransactionOperation *operation;
    const Raftkv__V1__TransactionRequest *transaction;
    bool otherwise = number >= FIRST_OTHERWISE;

    if (command->body_case == RAFTKV__V1__COMMAND__BODY_PUT)
        return &command->put->value;
    if (command->body_case != RAFTKV__V1__COMMAND__BODY_TRANSACTION)
        return NULL;
    transaction = command->transaction;
    number %= FIRST_OTHERWISE;
    if (number >= (otherwise ? transaction->n_otherwise : transaction->n_operations))
        return NULL;
    operation = (otherwise ? transaction->otherwise : transaction->operations)[number];
    if (operation->body_case != RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT)
        return NULL;
    return &operation->put->value;
}

static int load_version(struct rebuild *rebuild, struct bytes key, const struct version *version) {
    int r = read_command(rebuild, version->modify_revision);
    const ProtobufCBinaryData *value =
        r == 0 ? find_value(rebuild->command, version->operation) : NULL;
    struct state_record record = {
        .create_revision = version->create_revision,
        .modify_revision = version->modify_revision,
        .version = version->version,
        .lease = version->lease,
    };

    if (!value)
        return failure_set(rebuild->old->failure, ERROR_INTERNAL,
                           "Cannot read the value of log entry %" PRIu64
                           ", to which %s refers: %s. " DAMAGE_ADVICE,
                           version->modify_revision, rebuild->old->path,
                           r < 0 ? strerror(-r) : "the entry has no such put");
    record.value = value->data;
    record.value_size = value->len;
    return loader_add_version(rebuild->loader, key, &record, version->end);
}

static int load_versions(struct rebuild *rebuild) {
    struct version version;
    DBT name = name_of(rebuild, 1, (struct bytes){0}), value = value_of(&version);
    DBC *cursor;
    int r = 0, result = rebuild->versions->cursor(rebuild->versions, NULL, &cursor, 0);

    if (result != 0)
        return old_errno(result);
    result = cursor->get(cursor, &name, &value, DB_SET_RANGE);
    while (r == 0 && result == 0) {
        struct bytes key = {(uint8_t *)name.data + sizeof(uint64_t), name.size - sizeof(uint64_t)};

        r = load_version(rebuild, key, &version);
        result = cursor->get(cursor, &name, &value, DB_NEXT);
    }
    cursor->close(cursor);
    return r != 0 || result == DB_NOTFOUND ? r : old_errno(result);
}

/* ---- both ---- */

static int open_versions(DB *tree, const char *scratch) {
    _cleanup_free_ char *path = xasprintf("%s/versions", scratch);
    int r = tree->set_cachesize(tree, 0, CACHE_SIZE, 1);

    tree->set_errfile(tree, NULL);
    if (r == 0)
        r = tree->open(tree, NULL, path, NULL, DB_BTREE, DB_CREATE | DB_EXCL, 0600);
    return old_errno(r);
}

int old_history_load(struct old_state *old, struct log_store *log, struct loader *loader) {
    struct rebuild rebuild = {.old = old, .log = log, .loader = loader};
    int r = db_create(&rebuild.versions, NULL, 0);

    if (r != 0)
        return old_errno(r);
    r = open_versions(rebuild.versions, old->scratch);
    if (r == 0)
        r = old_records_walk(old, &(struct old_visitor){.changes = load_changes, .data = &rebuild});
    if (r == 0)
        r = load_versions(&rebuild);
    rebuild.versions->close(rebuild.versions, DB_NOSYNC);
    forget_command(&rebuild);
    free(rebuild.entries);
    buffer_deinit(&rebuild.name);
    return r;
}
