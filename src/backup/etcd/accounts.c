/*
 * Converts etcd's roles and users. What raftkv cannot represent is left out with a warning, so that
 * nobody gains a right. Authentication stays on even if no administrator is left.
 */
#include <endian.h>

#include "backup/etcd/schema.h"
#include "backup/format/bcrypt_password.h"
#include "backup/format/etcd_range.h"
#include "base/escape.h"
#include "base/user_name.h"
#include "base/without_const.h"
#include "proto/bytes.h"

#define ROOT "root"
#define NAME_RULE "raftkv's names have 1 to 64 letters, digits and the characters . _ - @ +"

/* Imported users get IDs from FIRST_USER_ID on. A user who is created later gets the revision as
 * its ID. The IDs cannot collide, because a restored cluster starts at a higher revision. */
enum { FIRST_USER_ID = 1, PASSWORD_REVISION = 1 };

struct accounts {
    struct backup_builder *builder;
    const struct backup_context *context;
    struct etcd_contents *contents;
    size_t bytes; /* of the records so far */
    bool has_root_role, needs_root_role, has_administrator;
};

struct account_name {
    char text[USER_NAME_MAX + 1];
};

static bool parse_name(struct bytes name, struct account_name *ret) {
    *ret = (struct account_name){0};
    if (name.size == 0 || name.size > USER_NAME_MAX)
        return false;
    memcpy(ret->text, name.data, name.size);
    return strlen(ret->text) == name.size && user_name_valid(ret->text);
}

/* Parses the name of a user or role. If raftkv cannot use the name, warns that the user or role is
 * left out, and returns false. */
static bool take_name(const struct accounts *accounts, const char *what, struct bytes name,
                      struct account_name *ret) {
    _cleanup_free_ char *excerpt = NULL;

    if (parse_name(name, ret))
        return true;
    excerpt = escape_excerpt(name);
    backup_warn_of_loss(accounts->context, "The %s %s is left out: " NAME_RULE, what, excerpt);
    return false;
}

static int add_record(struct accounts *accounts, enum shared_kind kind, const char *name,
                      struct bytes data, struct failure *failure) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    const struct bytes rest = {(const uint8_t *)name, strlen(name)};

    return backup_builder_add_shared(accounts->builder, shared_name(kind, 0, rest, &memory), data,
                                     failure);
}

static int add_number(struct accounts *accounts, enum shared_kind kind, uint64_t number,
                      struct failure *failure) {
    const uint64_t encoded = htole64(number);

    return add_record(accounts, kind, "", (struct bytes){(const uint8_t *)&encoded, sizeof encoded},
                      failure);
}

static int add_message(struct accounts *accounts, enum shared_kind kind, const char *name,
                       const ProtobufCMessage *message, struct failure *failure) {
    size_t size;
    _cleanup_free_ uint8_t *encoded = pack(message, 0, &size);

    accounts->bytes += size;
    accounts->contents->roles += kind == SHARED_ROLE;
    accounts->contents->users += kind == SHARED_USER;
    if (accounts->contents->roles > ROLES_MAX || accounts->contents->users > USERS_MAX ||
        accounts->bytes > ACCESS_BYTES_MAX)
        return failure_set(failure, ERROR_TOO_LARGE,
                           "etcd exceeds the limits of %d roles, %d users, and %d bytes for both.",
                           ROLES_MAX, USERS_MAX, ACCESS_BYTES_MAX);
    return add_record(accounts, kind, name, (struct bytes){encoded, size}, failure);
}

/* ---- roles ---- */

struct role {
    Raftkv__V1__AccessRole message;
    Raftkv__V1__Permission *list[PERMISSIONS_MAX], permissions[PERMISSIONS_MAX];
    Raftkv__V1__KeyRange ranges[PERMISSIONS_MAX];
    uint8_t ends[PERMISSIONS_MAX][KEY_SIZE_MAX + 1];
};

/* Adds the permission to the role and returns NULL, or returns the reason why it is left out. */
static const char *add_permission(struct role *role, const Etcd__Permission *given) {
    const size_t i = role->message.n_permissions;
    const bool both = given->permtype == ETCD__PERMISSION__TYPE__READWRITE;
    Raftkv__V1__Permission permission = RAFTKV__V1__PERMISSION__INIT;

    permission.read = both || given->permtype == ETCD__PERMISSION__TYPE__READ;
    permission.write = both || given->permtype == ETCD__PERMISSION__TYPE__WRITE;
    if (i == PERMISSIONS_MAX)
        return "the role has more than 64 permissions";
    if (given->key.len > KEY_SIZE_MAX || given->range_end.len > KEY_SIZE_MAX)
        return "its key is too long";
    /* A permission with an empty key allows nothing: etcd treats that key as the highest one. */
    if ((!permission.read && !permission.write) || given->key.len == 0 ||
        !range_from_etcd(bytes_in(given->key), bytes_in(given->range_end), role->ends[i],
                         &role->ranges[i]))
        return "it allows nothing";
    permission.range = &role->ranges[i];
    role->permissions[i] = permission;
    role->list[role->message.n_permissions++] = &role->permissions[i];
    return NULL;
}

static int add_role(struct accounts *accounts, const char *name, const Etcd__StoredRole *stored,
                    struct failure *failure) {
    _cleanup_free_ struct role *role = xmalloc(sizeof *role);

    raftkv__v1__access_role__init(&role->message);
    role->message.name = without_const(name);
    role->message.permissions = role->list;
    role->message.administer = strcmp(name, ROOT) == 0;
    accounts->has_root_role |= role->message.administer;
    for (size_t i = 0; i < stored->n_permissions && !role->message.administer; i++) {
        const char *reason = add_permission(role, stored->permissions[i]);
        _cleanup_free_ char *key = escape_excerpt(bytes_in(stored->permissions[i]->key));

        if (reason)
            backup_warn_of_loss(accounts->context, "The role %s loses its permission for %s: %s.",
                                name, key, reason);
    }
    return add_message(accounts, SHARED_ROLE, name, &role->message.base, failure);
}

static int convert_role(void *data, const struct bolt_item *item, struct failure *failure) {
    _cleanup_(schema_free) Etcd__StoredRole *stored = NULL;
    struct account_name name;
    int r =
        schema_decode(&etcd__stored_role__descriptor, item->value, item->offset, &stored, failure);

    if (r != 0 || !take_name(data, "role", item->key, &name))
        return r;
    return add_role(data, name.text, stored, failure);
}

/* ---- users ---- */

struct user {
    Raftkv__V1__User message;
    struct account_name name, roles[ROLES_OF_USER_MAX];
    char *list[ROLES_OF_USER_MAX];
    bool is_root;
    struct bcrypt_record password;
};

static void add_user_role(const struct accounts *accounts, struct user *user, struct bytes role) {
    const size_t i = user->message.n_roles;
    _cleanup_free_ char *excerpt = escape_excerpt(role);

    if (i == ROLES_OF_USER_MAX || !parse_name(role, &user->roles[i])) {
        backup_warn_of_loss(
            accounts->context, "The user %s loses the role %s: %s.", user->name.text, excerpt,
            i == ROLES_OF_USER_MAX ? "the user has more than 32 roles" : "its name is not valid");
        return;
    }
    user->list[user->message.n_roles++] = user->roles[i].text;
}

/* The role root is added first, so that the limit on roles never excludes it. */
static void add_user_roles(const struct accounts *accounts, struct user *user,
                           const Etcd__StoredUser *stored) {
    for (size_t i = 0; i < stored->n_roles; i++)
        user->is_root |= schema_is_named(bytes_in(stored->roles[i]), ROOT);
    if (user->is_root)
        add_user_role(accounts, user, text_bytes(ROOT));
    for (size_t i = 0; i < stored->n_roles; i++)
        if (!schema_is_named(bytes_in(stored->roles[i]), ROOT))
            add_user_role(accounts, user, bytes_in(stored->roles[i]));
}

static bool take_password(const struct accounts *accounts, struct user *user,
                          const Etcd__StoredUser *stored) {
    struct bcrypt_hash hash;

    if (stored->password.len == 0 || (stored->options && stored->options->no_password))
        return false;
    if (!bcrypt_parse(bytes_in(stored->password), &hash)) {
        backup_warn_of_loss(
            accounts->context,
            "The user %s loses its password, which is not a bcrypt hash with a cost of at "
            "most %d.",
            user->name.text, BCRYPT_COST_MAX);
        return false;
    }
    bcrypt_store(&hash, &user->password);
    return true;
}

static int convert_user(void *data, const struct bolt_item *item, struct failure *failure) {
    _cleanup_(schema_free) Etcd__StoredUser *stored = NULL;
    Raftkv__V1__StoredUser record = RAFTKV__V1__STORED_USER__INIT;
    struct user user = {0};
    struct accounts *accounts = data;
    bool has_password;
    int r =
        schema_decode(&etcd__stored_user__descriptor, item->value, item->offset, &stored, failure);

    if (r != 0 || !take_name(accounts, "user", item->key, &user.name))
        return r;
    raftkv__v1__user__init(&user.message);
    user.message.name = user.name.text;
    user.message.roles = user.list;
    add_user_roles(accounts, &user, stored);
    record.id = FIRST_USER_ID + accounts->contents->users;
    record.user = &user.message;
    has_password = take_password(accounts, &user, stored);
    /* If an administrator has no password, store a password that no login matches. In etcd a
     * certificate is enough, but raftkv refuses changes of users and roles unless an administrator
     * has a password. */
    if (user.is_root && !has_password)
        bcrypt_store_locked(&user.password);
    if (user.is_root || has_password) {
        record.password = &user.password.message;
        record.password_revision = PASSWORD_REVISION;
    }
    accounts->needs_root_role |= user.is_root;
    accounts->has_administrator |= user.is_root && has_password;
    return add_message(accounts, SHARED_USER, user.name.text, &record.base, failure);
}

/* ---- the whole ---- */

static int read_switch(void *data, const struct bolt_item *item, struct failure *failure) {
    struct etcd_contents *contents = data;

    if (!schema_is_named(item->key, "authEnabled"))
        return 0;
    if (item->value.size != 1 || item->value.data[0] > 1)
        return bolt_damaged(failure, item->offset, "authentication is neither on nor off.");
    contents->auth_enabled = item->value.data[0] == 1;
    return 0;
}

int etcd_accounts_convert(const struct etcd_file *file, uint64_t revision,
                          struct backup_builder *builder, const struct backup_context *context,
                          struct etcd_contents *contents, struct failure *failure) {
    const Etcd__StoredRole no_permissions = ETCD__STORED_ROLE__INIT;
    struct accounts accounts = {.builder = builder, .context = context, .contents = contents};
    int r = bolt_walk(&file->bolt, "auth", read_switch, contents, failure);

    if (r == 0)
        r = bolt_walk(&file->bolt, "authRoles", convert_role, &accounts, failure);
    if (r == 0)
        r = bolt_walk(&file->bolt, "authUsers", convert_user, &accounts, failure);
    /* etcd grants the role root without creating it. The role is also needed if authentication is
     * on, because raftkv without any role is open to all. */
    if (r == 0 && !accounts.has_root_role && (accounts.needs_root_role || contents->auth_enabled))
        r = add_role(&accounts, ROOT, &no_permissions, failure);
    if (r == 0 && contents->roles > 0 && !contents->auth_enabled)
        r = add_number(&accounts, SHARED_OPEN, 1, failure);
    if (r == 0 && contents->roles + contents->users > 0)
        r = add_number(&accounts, SHARED_ACCESS, revision, failure);
    if (r == 0 && contents->auth_enabled && !accounts.has_administrator)
        backup_warn(context, "Authentication is on, but no administrator has a password. To "
                             "administer the cluster, you need a client certificate in the name "
                             "of one (with raftkv-etcd, also --client-cert-auth).");
    return r;
}
