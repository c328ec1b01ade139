#include "raftkvctl/setup/restored_access.h"

#include "backup/format/shared_name.h"
#include "base/text_join.h"
#include "proto/user_certificates.h"
#include "raftkvctl/core/invocation.h"
#include "tls/certificates/serial.h"

enum { NAMES_SHOWN_MAX = 50 };

typedef Raftkv__V1__StoredUser StoredUser;
typedef Raftkv__V1__AccessRole Role;

/* ---- reading ---- */

static const char *name_of(const ProtobufCMessage *record) {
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
    if (!name_of(record))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The backup has a user without a name.");
    return 0;
}

static int add_user(struct restored_access *access, struct bytes data, struct failure *failure) {
    struct access_records *users = &access->users;
    int r = add_record(users, &raftkv__v1__stored_user__descriptor, data, failure);
    ProtobufCMessage *added;

    if (r != 0)
        return r;
    added = users->items[users->count - 1];
    user_collect_revoked(((const StoredUser *)added)->user, serial_bytes_of_user, &access->revoked);
    if (strcmp(name_of(added), REVOCATION_LIST) == 0)
        protobuf_c_message_free_unpacked(users->items[--users->count], NULL);
    return 0;
}

static int collect(void *data, const struct snapshot_shared *record, struct failure *failure) {
    struct restored_access *access = data;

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

int restored_access_read(struct restored_access *access, struct backup_source *source,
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

static void end_free(struct restored_access **end) {
    if (*end)
        restored_access_deinit(*end);
    free(TAKE(*end));
}

void restored_access_deinit(struct restored_access *access) {
    free_records(&access->users);
    free_records(&access->roles);
    buffer_deinit(&access->revoked);
    end_free(&access->end);
}

bool restored_access_is_enforced(const struct restored_access *access) {
    return access->roles.count > 0 && !access->is_disabled;
}

/* ---- later revocations ---- */

static bool are_related(const struct restored_access *a, const struct restored_access *b) {
    for (size_t i = 0; i < a->lineage.count; i++)
        if (cluster_ids_have(&b->lineage, a->lineage.ids[i]))
            return true;
    return false;
}

/* Damage is no error, because it may be the reason why the user restores an earlier point. */
static void add_end(struct restored_access *access, const char *path, uint64_t cluster_id) {
    const struct backup_source_options options = {.end_of = cluster_id};
    _cleanup_(backup_source_close) struct backup_source source = {0};
    _cleanup_(end_free) struct restored_access *end = xcalloc(1, sizeof *end);
    struct failure ignored;

    if (backup_source_open(&source, path, &options, &ignored) != 0 ||
        restored_access_read(end, &source, &ignored) != 0 || !are_related(access, end))
        return;
    buffer_append(&access->revoked, end->revoked.data, end->revoked.size);
    if (end->point.timeline < access->point.timeline)
        return;
    end_free(&access->end);
    if (end->point.position.revision == end->point.last_revision)
        access->end = TAKE(end);
}

void restored_access_add_later(struct restored_access *access, const char *path) {
    const struct archive_point *point = &access->point;

    /* A replacement from an earlier backup may lack revocations, so each cluster counts. */
    for (size_t i = 0; i < point->clusters.count; i++)
        if (point->clusters.ids[i] != point->cluster_id ||
            point->last_revision > point->position.revision)
            add_end(access, path, point->clusters.ids[i]);
    revoked_set_sort(&access->revoked);
}

/* ---- comparing with the end of the archive ---- */

static int compare_name(const void *name, const void *element) {
    return strcmp(name, name_of(*(ProtobufCMessage *const *)element));
}

static const void *find_namesake(const struct access_records *records,
                                 const ProtobufCMessage *record) {
    ProtobufCMessage **found;

    if (records->count == 0)
        return NULL;
    found = bsearch(name_of(record), records->items, records->count, sizeof(ProtobufCMessage *),
                    compare_name);
    return found ? *found : NULL;
}

static bool has_role(const Raftkv__V1__User *user, const char *role) {
    for (size_t i = 0; i < user->n_roles; i++)
        if (strcmp(user->roles[i], role) == 0)
            return true;
    return false;
}

static void compare_user(const StoredUser *stored, const StoredUser *later) {
    const Raftkv__V1__User *user = stored->user;

    if (!later || later->id != stored->id) {
        warning("The restore undoes the removal of the user %s. Afterwards, run \"raftkvctl user "
                "remove %s\".%s",
                user->name, user->name,
                later ? " That also locks out the later user of that name: invite it again." : "");
        return;
    }
    if (stored->password && later->password_revision != stored->password_revision)
        warning("The restore makes an earlier password of %s valid again.", user->name);
    if (user->account > 0 && later->user->account != user->account)
        warning("The restore gives the account %u back to %s.", user->account, user->name);
    for (size_t i = 0; i < user->n_roles; i++)
        if (!has_role(later->user, user->roles[i]))
            warning("The restore gives the role %s back to %s.", user->roles[i], user->name);
}

static bool are_equal(const ProtobufCMessage *a, const ProtobufCMessage *b) {
    size_t a_size, b_size;
    _cleanup_free_ uint8_t *a_data = pack(a, 0, &a_size), *b_data = pack(b, 0, &b_size);

    return a_size == b_size && memcmp(a_data, b_data, a_size) == 0;
}

static void compare_with_end(const struct restored_access *access) {
    for (size_t i = 0; i < access->users.count; i++)
        compare_user((const StoredUser *)access->users.items[i],
                     find_namesake(&access->end->users, access->users.items[i]));
    for (size_t i = 0; i < access->roles.count; i++) {
        const ProtobufCMessage *role = access->roles.items[i],
                               *later = find_namesake(&access->end->roles, role);

        if (!later || !are_equal(role, later))
            warning("The restore undoes %s of the role %s.", later ? "a change" : "the removal",
                    name_of(role));
    }
}

void restored_access_warn(const struct restored_access *access) {
    _cleanup_free_ char *names = NULL;

    if (access->users.count == 0)
        return;
    if (access->end) {
        compare_with_end(access);
        notice("Any removals of users, revocations and password changes after the end of the "
               "archive are undone too.");
        return;
    }
    for (size_t i = 0; i < access->users.count && i < NAMES_SHOWN_MAX; i++)
        text_join(&names, ", ", name_of(access->users.items[i]));
    warning(
        "Later removals of users, changes of passwords and roles, and revocations that this "
        "machine does not know are undone; repeat them afterwards. The restored users are: %s%s.",
        names, access->users.count > NAMES_SHOWN_MAX ? ", and others" : "");
}
