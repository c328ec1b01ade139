#include "kv/salvage.h"

#include <endian.h>

#include "backup/format/shared_name.h"
#include "base/without_const.h"
#include "kv/backup.h"
#include "kv/command.h"
#include "kv/kv.h"

/* ---- lists of records ---- */

static void add(struct salvaged_records *records, struct bytes name, struct bytes data) {
    uint8_t *both = xmalloc(name.size + data.size);
    size_t count = records->count++;

    if ((count & (count - 1)) == 0)
        records->items = xrealloc(records->items, (2 * count + 1) * sizeof *records->items);
    memcpy(both, name.data, name.size);
    if (data.size > 0)
        memcpy(both + name.size, data.data, data.size);
    records->items[count] =
        (struct snapshot_shared){{both, name.size}, {both + name.size, data.size}};
}

static void add_number(struct salvaged_records *records, enum shared_kind kind, uint64_t lease,
                       struct bytes rest, uint64_t number) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    uint64_t data = htole64(number);

    add(records, shared_name(kind, lease, rest, &memory),
        (struct bytes){(const uint8_t *)&data, sizeof data});
}

static void add_message(struct salvaged_records *records, enum shared_kind kind, uint64_t lease,
                        struct bytes rest, const ProtobufCMessage *message) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    size_t size;
    _cleanup_free_ uint8_t *data = pack(message, 0, &size);

    add(records, shared_name(kind, lease, rest, &memory), (struct bytes){data, size});
}

static int compare_names(const void *a, const void *b) {
    return bytes_compare(((const struct snapshot_shared *)a)->name,
                         ((const struct snapshot_shared *)b)->name);
}

static void sort(struct salvaged_records *records) {
    if (records->count > 0)
        qsort(records->items, records->count, sizeof *records->items, compare_names);
}

static void records_deinit(struct salvaged_records *records) {
    for (size_t i = 0; i < records->count; i++)
        free(without_const(records->items[i].name.data));
    free(records->items);
    *records = (struct salvaged_records){0};
}

/* ---- what is read ---- */

static Raftkv__V1__StoredDelete **deletes_of(const struct kv_salvage *salvage, size_t *ret_count) {
    *ret_count = salvage->deletes.size / sizeof(Raftkv__V1__StoredDelete *);
    return (Raftkv__V1__StoredDelete **)salvage->deletes.data;
}

static void add_delete(struct kv_salvage *salvage, struct bytes data) {
    Raftkv__V1__StoredDelete *stored =
        raftkv__v1__stored_delete__unpack(NULL, data.size, data.data);

    if (stored)
        buffer_append(&salvage->deletes, &stored, sizeof(Raftkv__V1__StoredDelete *));
}

bool kv_salvage_changes_access(const struct log_entry *entry) {
    ARENA_ON_STACK(arena, 1024);
    const Raftkv__V1__Command *command =
        entry->type == ENTRY_COMMAND ? command_decode(&arena, entry->data, entry->size) : NULL;

    switch (command ? command->body_case : RAFTKV__V1__COMMAND__BODY__NOT_SET) {
    case RAFTKV__V1__COMMAND__BODY_SET_ROLE:
    case RAFTKV__V1__COMMAND__BODY_REMOVE_ROLE:
    case RAFTKV__V1__COMMAND__BODY_SET_USER:
    case RAFTKV__V1__COMMAND__BODY_REMOVE_USER:
    case RAFTKV__V1__COMMAND__BODY_EDIT_ACCESS:
        return true;
    case RAFTKV__V1__COMMAND__BODY_INVITATION: /* may create a user, or replace its roles */
        return command->invitation->change_case == RAFTKV__V1__INVITATION_COMMAND__CHANGE_CREATE;
    default:
        return false;
    }
}

bool kv_salvage_add_shared(struct kv_salvage *salvage, struct bytes name, struct bytes data,
                           bool current) {
    switch (name.data[0]) {
    case SHARED_DELETE: /* safe even if outdated: it covers only deleted versions */
        add_delete(salvage, data);
        return true;
    case SHARED_LEASE: /* safe even if outdated: TTL and owner never change, and it expires */
        add(&salvage->leases, name, data);
        return true;
    case SHARED_ACCESS: /* safe even if outdated: the version only has to differ after a change */
        add(&salvage->records, name, data);
        return true;
    case SHARED_COUNT:
    case SHARED_KEY:
    case SHARED_PUT:
        return true;
    default:
        if (current && !kv_backup_omits(name))
            add(&salvage->records, name, data);
        return current || (name.data[0] != SHARED_ROLE && name.data[0] != SHARED_USER);
    }
}

bool kv_salvage_is_deleted(const struct kv_salvage *salvage, struct bytes key,
                           const struct state_record *record) {
    size_t count;
    Raftkv__V1__StoredDelete **deletes = deletes_of(salvage, &count);

    for (size_t i = 0; i < count; i++) {
        struct kv_range range;

        if (!deletes[i]->range || record->modify_revision >= deletes[i]->revision)
            continue;
        range = kv_range_of(deletes[i]->range);
        if (range_holds(&range, key))
            return true;
    }
    return false;
}

void kv_salvage_add_key(struct kv_salvage *salvage, struct bytes key,
                        const struct state_record *record) {
    if (record->lease != 0)
        add_number(&salvage->lease_keys, SHARED_KEY, record->lease, key,
                   key.size + record->value_size);
}

/* ---- what is made ---- */

static bool has_kind(const struct salvaged_records *records, enum shared_kind kind) {
    for (size_t i = 0; i < records->count; i++)
        if (records->items[i].name.data[0] == kind)
            return true;
    return false;
}

void kv_salvage_add_role(struct kv_salvage *salvage, const char *name, uint64_t revision) {
    Raftkv__V1__AccessRole role;

    raftkv__v1__access_role__init(&role);
    role.name = without_const(name);
    role.administer = true;
    add_message(&salvage->records, SHARED_ROLE, 0,
                (struct bytes){(const uint8_t *)name, strlen(name)}, &role.base);
    if (!has_kind(&salvage->records, SHARED_ACCESS))
        add_number(&salvage->records, SHARED_ACCESS, 0, (struct bytes){0}, revision);
}

/* Adds a lease with its keys, which start at *next. `record` is NULL if the lease's record is
 * lost. */
static void add_lease(struct kv_salvage *salvage, uint64_t id, const struct snapshot_shared *record,
                      size_t *next, bool ends_session) {
    const struct salvaged_records *keys = &salvage->lease_keys;
    Raftkv__V1__StoredLease made = RAFTKV__V1__STORED_LEASE__INIT;
    Raftkv__V1__StoredLease *stored =
        record ? raftkv__v1__stored_lease__unpack(NULL, record->data.size, record->data.data)
               : NULL;
    Raftkv__V1__StoredLease *lease = stored ?: &made;

    made.ttl_ms = SALVAGED_LEASE_TTL_MS;
    salvage->recreated_leases += !stored;
    lease->chosen |= ends_session; /* a lease with a chosen ID cannot be a session */
    lease->keys = lease->bytes = 0;
    for (; *next < keys->count && shared_lease_of(keys->items[*next].name) == id; ++*next) {
        const struct snapshot_shared *key = &keys->items[*next];
        uint64_t bytes;

        memcpy(&bytes, key->data.data, sizeof bytes);
        lease->keys++;
        lease->bytes += le64toh(bytes);
        add(&salvage->records, key->name, key->data);
    }
    add_message(&salvage->records, SHARED_LEASE, id, (struct bytes){0}, &lease->base);
    if (stored)
        raftkv__v1__stored_lease__free_unpacked(stored, NULL);
}

static void drop_answers(struct salvaged_records *records) {
    size_t kept = 0;

    for (size_t i = 0; i < records->count; i++)
        if (records->items[i].name.data[0] == SHARED_ANSWER)
            free(without_const(records->items[i].name.data));
        else
            records->items[kept++] = records->items[i];
    records->count = kept;
}

void kv_salvage_finish(struct kv_salvage *salvage, bool ends_sessions) {
    const struct salvaged_records *leases = &salvage->leases, *keys = &salvage->lease_keys;
    size_t next_lease = 0, next_key = 0;
    uint64_t count = 0;

    sort(&salvage->lease_keys);
    for (; next_lease < leases->count || next_key < keys->count; count++) {
        const struct snapshot_shared *record =
            next_lease < leases->count ? &leases->items[next_lease] : NULL;
        uint64_t id = shared_lease_of(record ? record->name : keys->items[next_key].name);

        if (next_key < keys->count && shared_lease_of(keys->items[next_key].name) < id) {
            id = shared_lease_of(keys->items[next_key].name);
            record = NULL;
        }
        next_lease += record != NULL;
        add_lease(salvage, id, record, &next_key, ends_sessions);
    }
    if (count > 0)
        add_number(&salvage->records, SHARED_COUNT, 0, (struct bytes){0}, count);
    if (ends_sessions)
        drop_answers(&salvage->records);
    sort(&salvage->records);
}

void kv_salvage_deinit(struct kv_salvage *salvage) {
    size_t count;
    Raftkv__V1__StoredDelete **deletes = deletes_of(salvage, &count);

    for (size_t i = 0; i < count; i++)
        raftkv__v1__stored_delete__free_unpacked(deletes[i], NULL);
    buffer_deinit(&salvage->deletes);
    records_deinit(&salvage->records);
    records_deinit(&salvage->leases);
    records_deinit(&salvage->lease_keys);
}
