#include "backup/backup_access.h"

#include <string.h>

#include "backup/format/shared_name.h"
#include "base/cleanup.h"
#include "proto/user_certificates.h"

typedef Raftkv__V1__StoredUser StoredUser;
typedef Raftkv__V1__AccessRole Role;

/* ---- reading ---- */

const char *access_record_name(const ProtobufCMessage *record) {
    const StoredUser *stored = (const StoredUser *)record;

    if (record->descriptor == &raftkv__v1__access_role__descriptor)
        return ((const Role *)record)->name;
    return stored->user ? stored->user->name : NULL;
}

static int add_record(struct access_records *records, const ProtobufCMessageDescriptor *type,
                      struct bytes data, struct failure *failure) {
    ProtobufCMessage *record;
    const char *reason;

    if (unpack(type, data.data, data.size, &unpack_peer_limits, &record, &reason) < 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The backup has a damaged user or role: %s", reason);
    records->items = xrealloc(records->items, (records->count + 1) * sizeof(ProtobufCMessage *));
    records->items[records->count++] = record;
    if (!access_record_name(record))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The backup has a user without a name.");
    return 0;
}

static int add_user(struct backup_access *access, struct bytes data, struct failure *failure) {
    struct access_records *users = &access->users;
    int r = add_record(users, &raftkv__v1__stored_user__descriptor, data, failure);
    ProtobufCMessage *added;

    if (r != 0)
        return r;
    added = users->items[users->count - 1];
    user_collect_revoked(((const StoredUser *)added)->user, access->serial_of_user,
                         &access->revoked);
    if (strcmp(access_record_name(added), REVOCATION_LIST) == 0)
        protobuf_c_message_free_unpacked(users->items[--users->count], NULL);
    return 0;
}

static int collect(void *data, const struct snapshot_shared *record, struct failure *failure) {
    struct backup_access *access = data;

    switch (record->name.data[0]) {
    case SHARED_USER:
        return add_user(access, record->data, failure);
    case SHARED_ROLE:
        return add_record(&access->roles, &raftkv__v1__access_role__descriptor, record->data,
                          failure);
    case SHARED_OPEN:
        access->is_disabled = true;
        return 0;
    default:
        return 0;
    }
}

int backup_access_read(struct backup_access *access, struct backup_source *source,
                       struct failure *failure) {
    int r;

    access->point = source->point;
    source->keys.shared = collect;
    source->keys.data = access;
    r = backup_keys_verify(&source->keys, failure);
    revoked_set_sort(&access->revoked);
    access->lineage = source->keys.summary.header.replaces;
    cluster_ids_add(&access->lineage, source->keys.summary.header.cluster_id);
    return r;
}

static void free_records(struct access_records *records) {
    for (size_t i = 0; i < records->count; i++)
        protobuf_c_message_free_unpacked(records->items[i], NULL);
    free(records->items);
}

static void end_free(struct backup_access **end) {
    if (*end)
        backup_access_deinit(*end);
    free(TAKE(*end));
}

void backup_access_deinit(struct backup_access *access) {
    free_records(&access->users);
    free_records(&access->roles);
    buffer_deinit(&access->revoked);
    end_free(&access->end);
}

bool backup_access_is_enforced(const struct backup_access *access) {
    return access->roles.count > 0 && !access->is_disabled;
}

/* ---- later revocations ---- */

static bool are_related(const struct backup_access *a, const struct backup_access *b) {
    for (size_t i = 0; i < a->lineage.count; i++)
        if (cluster_ids_have(&b->lineage, a->lineage.ids[i]))
            return true;
    return false;
}

/* Damage is no error, because it may be the reason why the user restores an earlier point. */
static void add_end(struct backup_access *access, const char *path, uint64_t cluster_id) {
    const struct backup_source_options options = {.end_of = cluster_id};
    _cleanup_(backup_source_close) struct backup_source source = {0};
    _cleanup_(end_free) struct backup_access *end = xcalloc(1, sizeof *end);
    struct failure ignored;

    end->serial_of_user = access->serial_of_user;
    if (backup_source_open(&source, path, &options, &ignored) != 0 ||
        backup_access_read(end, &source, &ignored) != 0 || !are_related(access, end))
        return;
    buffer_append(&access->revoked, end->revoked.data, end->revoked.size);
    if (end->point.timeline < access->point.timeline)
        return;
    end_free(&access->end);
    if (end->point.position.revision == end->point.last_revision)
        access->end = TAKE(end);
}

void backup_access_add_later(struct backup_access *access, const char *path) {
    const struct archive_point *point = &access->point;

    /* A replacement from an earlier backup may lack revocations, so each cluster counts. */
    for (size_t i = 0; i < point->clusters.count; i++)
        if (point->clusters.ids[i] != point->cluster_id ||
            point->last_revision > point->position.revision)
            add_end(access, path, point->clusters.ids[i]);
    revoked_set_sort(&access->revoked);
}
