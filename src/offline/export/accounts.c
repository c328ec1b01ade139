/*
 * In raftkv, any role can have administrator rights. In etcd, only the role named "root" has them.
 * So the export gives administrators the role "root". If a raftkv role is named "root" but has no
 * administrator rights, the export renames it.
 */
#include "offline/export/accounts.h"

#include "base/user_name.h"
#include "kv/access/access_write.h"
#include "kv/access/etcd_role.h"
#include "proto/bytes.h"
#include "proto/user_certificates.h"

#define ROOT "root"
#define RENAMED_ROOT "root:limited" /* no role of raftkv has a colon */

/* ---- reading ---- */

/* Returns NULL if the record is invalid. */
static void *decode_record(struct exported_accounts *accounts,
                           const ProtobufCMessageDescriptor *type, struct bytes data) {
    static const struct unpack_limits limits = {
        .size = SHARED_DATA_MAX,
        .repeated = 1024,
        .fields = 4096 + 8 * CERTIFICATES_OF_USER_MAX,
        .depth = 4,
    };
    ProtobufCMessage *message;
    const char *reason;

    accounts->bytes += data.size;
    if (accounts->bytes > ACCESS_BYTES_MAX ||
        unpack(type, data.data, data.size, &limits, &message, &reason) < 0)
        return NULL;
    return message;
}

/* Whether `name` is valid and matches the record's name. Records are sorted, so the names that pass
 * are sorted and unique too. */
static bool is_stored_under(const struct snapshot_shared *record, const char *name) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    const struct bytes expected = shared_name(record->name.data[0], 0, text_bytes(name), &memory);

    return user_name_valid(name) && bytes_compare(record->name, expected) == 0;
}

static int read_role(struct exported_accounts *accounts, const struct snapshot_shared *record,
                     struct failure *failure) {
    _cleanup_(schema_free) Raftkv__V1__AccessRole *role =
        decode_record(accounts, &raftkv__v1__access_role__descriptor, record->data);

    if (!role || !is_stored_under(record, role->name) || role->n_permissions > PERMISSIONS_MAX ||
        kv_exceeds_role_count(accounts->access, role->name, ROLES_MAX))
        return export_refuse_record("role", failure);
    access_add_role(accounts->access, TAKE(role));
    return 0;
}

static int read_user(struct exported_accounts *accounts, const struct snapshot_shared *record,
                     struct failure *failure) {
    _cleanup_(schema_free) Raftkv__V1__StoredUser *stored =
        decode_record(accounts, &raftkv__v1__stored_user__descriptor, record->data);
    const Raftkv__V1__User *user = stored ? stored->user : NULL;

    if (!user || !is_stored_under(record, user->name) || user->n_roles > ROLES_OF_USER_MAX ||
        kv_exceeds_user_count(accounts->access, user->name))
        return export_refuse_record("user", failure);
    if (strcmp(user->name, REVOCATION_LIST) != 0)
        access_add_user(accounts->access, TAKE(stored));
    return 0;
}

int exported_accounts_read(struct exported_accounts *accounts, const struct snapshot_shared *record,
                           struct failure *failure) {
    if (!accounts->access)
        accounts->access = access_new(0);
    switch (record->name.data[0]) {
    case SHARED_OPEN:
        access_disable(accounts->access);
        return 0;
    case SHARED_ROLE:
        return read_role(accounts, record, failure);
    case SHARED_USER:
        return read_user(accounts, record, failure);
    default:
        return 0;
    }
}

void exported_accounts_deinit(struct exported_accounts *accounts) {
    kv_access_unref(accounts->access);
    free(accounts->root_hash);
}

/* ---- roles ---- */

static bool root_role_administers(const struct kv_access *access) {
    const Raftkv__V1__AccessRole *role = kv_find_role(access, ROOT);

    return role && role->administer;
}

static const char *role_name_in_etcd(const struct kv_access *access, const char *name) {
    return strcmp(name, ROOT) == 0 && !root_role_administers(access) ? RENAMED_ROOT : name;
}

static int collect_role(struct sorter *sorter, const char *name, const Raftkv__V1__AccessRole *role,
                        struct failure *failure) {
    ARENA_ON_STACK(arena, 1024);
    Etcd__StoredRole stored;

    etcd__stored_role__init(&stored);
    stored.name = bytes_field_of(name);
    /* etcd stores no permissions for root. */
    if (strcmp(name, ROOT) != 0)
        stored.permissions = kv_role_to_etcd(role, &arena, &stored.n_permissions);
    return sorter_add_message(sorter, text_bytes(name), &stored.base, failure);
}

static int write_roles(const struct exported_accounts *accounts, struct bolt_writer *writer,
                       uint64_t *count, struct failure *failure) {
    _cleanup_(sorter_freep) struct sorter *sorter =
        sorter_new(accounts->context->temporary, EXPORT_SORTER_MEMORY);
    const Raftkv__V1__AccessRole *role;
    bool needs_root = accounts->root_hash != NULL;
    int r = 0;

    for (; r == 0 && (role = kv_role_at(accounts->access, *count)); ++*count) {
        const char *name = role_name_in_etcd(accounts->access, role->name);

        if (name != role->name)
            backup_warn(accounts->context,
                        "The role root is renamed to " RENAMED_ROOT
                        ", because in etcd its name would make its users administrators.");
        if (role->administer && strcmp(name, ROOT) != 0)
            backup_warn(accounts->context,
                        "The users of the role %s also get the role root, because no other role "
                        "administers in etcd.",
                        name);
        needs_root |= role->administer;
        r = collect_role(sorter, name, role, failure);
    }
    if (r == 0 && needs_root && !root_role_administers(accounts->access)) {
        r = collect_role(sorter, ROOT, NULL, failure);
        ++*count;
    }
    return r ?: bucket_write_collected(writer, "authRoles", sorter, failure);
}

/* ---- users ---- */

static int compare_names(const void *a, const void *b) {
    return bytes_compare(bytes_in(*(const ProtobufCBinaryData *)a),
                         bytes_in(*(const ProtobufCBinaryData *)b));
}

/* Adds a user in etcd's format. With `hash` NULL, the user cannot log in. The option no_password
 * stays off even then, because it would keep etcd from ever giving the user a password. */
static int collect_user(struct sorter *sorter, const struct kv_access *access,
                        const Raftkv__V1__User *user, bool administers, const char *hash,
                        struct failure *failure) {
    ProtobufCBinaryData roles[ROLES_OF_USER_MAX + 1];
    Etcd__UserAddOptions options = ETCD__USER_ADD_OPTIONS__INIT;
    Etcd__StoredUser stored = ETCD__STORED_USER__INIT;

    for (size_t i = 0; i < user->n_roles; i++) {
        const char *name = role_name_in_etcd(access, user->roles[i]);

        if (strcmp(name, ROOT) != 0)
            roles[stored.n_roles++] = bytes_field_of(name);
    }
    if (administers)
        roles[stored.n_roles++] = bytes_field_of(ROOT);
    qsort(roles, stored.n_roles, sizeof *roles, compare_names); /* etcd uses a binary search */
    stored.name = bytes_field_of(user->name);
    stored.password = bytes_field_of(hash ?: "");
    stored.roles = roles;
    stored.options = &options;
    return sorter_add_message(sorter, text_bytes(user->name), &stored.base, failure);
}

static int convert_user(const struct exported_accounts *accounts, struct sorter *sorter,
                        const Raftkv__V1__StoredUser *stored, struct failure *failure) {
    const Raftkv__V1__User *user = stored->user;
    const char *hash = strcmp(user->name, ROOT) == 0 ? accounts->root_hash : NULL;
    const bool administers = kv_find_user(accounts->access, user->name)->administers;

    if (stored->password && !hash)
        backup_warn_of_loss(
            accounts->context,
            "The password of the user %s cannot be converted. Set a new one with \"etcdctl "
            "user passwd\".",
            user->name);
    if (user->account > 0)
        backup_warn_of_loss(accounts->context,
                            "The user %s loses its Unix account, which etcd cannot hold.",
                            user->name);
    return collect_user(sorter, accounts->access, user, administers || hash, hash, failure);
}

static int write_users(const struct exported_accounts *accounts, struct bolt_writer *writer,
                       uint64_t *count, struct failure *failure) {
    _cleanup_(sorter_freep) struct sorter *sorter =
        sorter_new(accounts->context->temporary, EXPORT_SORTER_MEMORY);
    const struct kv_user *root = kv_find_user(accounts->access, ROOT);
    const Raftkv__V1__StoredUser *stored;
    int r = 0;

    for (; r == 0 && (stored = kv_user_at(accounts->access, *count)); ++*count)
        r = convert_user(accounts, sorter, stored, failure);
    if (accounts->root_hash && !(root && root->administers))
        backup_warn(accounts->context,
                    "The user root %s an administrator, as etcd requires. With --client-cert-auth, "
                    "that includes any certificate with the common name root.",
                    root ? "becomes" : "is added as");
    if (r == 0 && accounts->root_hash && !root) {
        char name[] = ROOT;

        r = collect_user(sorter, accounts->access, &(Raftkv__V1__User){.name = name}, true,
                         accounts->root_hash, failure);
        ++*count;
    }
    return r ?: bucket_write_collected(writer, "authUsers", sorter, failure);
}

/* ---- the whole ---- */

int exported_accounts_write(const struct exported_accounts *accounts, struct bolt_writer *writer,
                            struct etcd_exported *totals, struct failure *failure) {
    const uint8_t enabled = !kv_access_is_open(accounts->access);
    int r =
        bolt_writer_add(writer, text_bytes("authEnabled"), (struct bytes){&enabled, 1}, failure);

    /* etcd refuses JWTs that are older than authRevision, such as those that it issued before the
     * move to raftkv. */
    if (r == 0)
        r = bucket_add_number(writer, "authRevision", totals->revision, failure);
    if (r == 0)
        r = bolt_writer_end_bucket(writer, "auth", failure);
    if (r == 0)
        r = write_roles(accounts, writer, &totals->roles, failure);
    return r ?: write_users(accounts, writer, &totals->users, failure);
}
