#include "kv/access/access.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/memory.h"
#include "base/persistent_tree.h"
#include "base/without_const.h"
#include "kv/access/access_write.h"
#include "kv/core/order.h"
#include "proto/bytes.h"
#include "proto/copy.h"
#include "proto/user_certificates.h"

struct kv_role {
    atomic_uint references;
    Raftkv__V1__AccessRole *stored;
    struct kv_span *spans; /* the key ranges of its permissions */
    uint8_t **memory;      /* the memory that range_end() allocated for the ends of `spans` */
};

/* Records that a user has been given a role. The role need not exist. */
struct kv_grant {
    atomic_uint references;
    char *role, *user;
};

/* Only the indexes ROLES and USERS own references to the roles and users. */
enum index {
    ROLES,
    USERS,
    USERS_BY_ID,
    USERS_WITH_ACCOUNT,
    USERS_WITH_REVOCATIONS,
    ADMINISTRATORS, /* only the administrators who can log in */
    GRANTS,
    INDEXES,
};

struct kv_access {
    atomic_uint references;
    uint64_t version;          /* the last revision that changed users or roles */
    size_t bytes;              /* the encoded size of all users and roles */
    size_t duplicate_accounts; /* users whose Unix account already belonged to another user */
    bool disabled;
    struct persistent_tree *indexes[INDEXES];
};

/* ---- the indexes ---- */

static const char *name_of_user(const struct kv_user *user) {
    return user->stored->user->name;
}

static uint32_t account_of(const struct kv_user *user) {
    return user->stored->user->account;
}

static uint64_t id_of(const struct kv_user *user) {
    return user->stored->id;
}

static int compare_role(const void *name, const void *role) {
    return strcmp(name, kv_role_name(role));
}

static int compare_user(const void *name, const void *user) {
    return strcmp(name, name_of_user(user));
}

static int compare_account(const void *account, const void *user) {
    return order_of(*(const uint32_t *)account, account_of(user));
}

static int compare_grant(const void *role, const void *grant) {
    return strcmp(role, ((const struct kv_grant *)grant)->role);
}

static int order_roles(const void *a, const void *b) {
    return compare_role(kv_role_name(a), b);
}

static int order_by_name(const void *a, const void *b) {
    return compare_user(name_of_user(a), b);
}

static int order_by_id(const void *a, const void *b) {
    return order_of(id_of(a), id_of(b)) ?: order_by_name(a, b);
}

static int order_by_account(const void *a, const void *b) {
    return order_of(account_of(a), account_of(b)) ?: order_by_name(a, b);
}

static int order_grants(const void *left, const void *right) {
    const struct kv_grant *a = left, *b = right;

    return compare_grant(a->role, b) ?: strcmp(a->user, b->user);
}

static void ref_role(void *role) {
    atomic_fetch_add(&((struct kv_role *)role)->references, 1);
}

static void unref_role(void *item) {
    struct kv_role *role = item;

    if (atomic_fetch_sub(&role->references, 1) > 1)
        return;
    for (size_t i = 0; i < role->stored->n_permissions; i++)
        free(role->memory[i]);
    free(role->memory);
    free(role->spans);
    raftkv__v1__access_role__free_unpacked(role->stored, NULL);
    free(role);
}

static void ref_user(void *user) {
    atomic_fetch_add(&((struct kv_user *)user)->references, 1);
}

static void unref_user(void *item) {
    struct kv_user *user = item;

    if (atomic_fetch_sub(&user->references, 1) > 1)
        return;
    free(user->roles);
    raftkv__v1__stored_user__free_unpacked(user->stored, NULL);
    free(user);
}

static void ref_grant(void *grant) {
    atomic_fetch_add(&((struct kv_grant *)grant)->references, 1);
}

static void unref_grant(void *item) {
    struct kv_grant *grant = item;

    if (atomic_fetch_sub(&grant->references, 1) > 1)
        return;
    free(grant->role);
    free(grant->user);
    free(grant);
}

static const struct persistent_tree_type types[INDEXES] = {
    [ROLES] = {order_roles, ref_role, unref_role},
    [USERS] = {order_by_name, ref_user, unref_user},
    [USERS_BY_ID] = {.order = order_by_id},
    [USERS_WITH_ACCOUNT] = {.order = order_by_account},
    [USERS_WITH_REVOCATIONS] = {.order = order_by_name},
    [ADMINISTRATORS] = {.order = order_by_name},
    [GRANTS] = {order_grants, ref_grant, unref_grant},
};

static const struct persistent_tree *tree_of(const struct kv_access *access, enum index index) {
    return access ? access->indexes[index] : NULL;
}

static size_t count_of(const struct kv_access *access, enum index index) {
    return persistent_tree_count(tree_of(access, index));
}

static struct kv_role *find_role(const struct kv_access *access, const char *name) {
    return persistent_tree_find(tree_of(access, ROLES), name, compare_role);
}

/* ---- creating and freeing ---- */

struct kv_access *access_new(uint64_t version) {
    struct kv_access *access = xcalloc(1, sizeof *access);

    access->references = 1;
    access->version = version;
    return access;
}

struct kv_access *access_copy(const struct kv_access *access, uint64_t version) {
    struct kv_access *copy = access_new(version);

    copy->bytes = access->bytes;
    copy->duplicate_accounts = access->duplicate_accounts;
    for (enum index i = 0; i < INDEXES; i++)
        copy->indexes[i] = persistent_tree_ref(access->indexes[i]);
    return copy;
}

struct kv_access *kv_access_ref(struct kv_access *access) {
    if (access)
        atomic_fetch_add(&access->references, 1);
    return access;
}

struct kv_access *kv_access_unref(struct kv_access *access) {
    if (!access || atomic_fetch_sub(&access->references, 1) > 1)
        return NULL;
    for (enum index i = 0; i < INDEXES; i++)
        persistent_tree_unref(access->indexes[i], &types[i]);
    free(access);
    return NULL;
}

/* ---- changing a kv_access that is not shared yet ---- */

void access_disable(struct kv_access *access) {
    access->disabled = true;
}

static void add_to(struct kv_access *access, enum index index, void *item) {
    persistent_tree_put(&access->indexes[index], &types[index], item);
}

static void remove_from(struct kv_access *access, enum index index, void *item) {
    persistent_tree_remove(&access->indexes[index], &types[index], item);
}

static struct kv_user *new_user(const struct kv_access *access, Raftkv__V1__StoredUser *stored) {
    struct kv_user *user = xcalloc(1, sizeof *user);

    user->stored = stored;
    user->roles = xcalloc(stored->user->n_roles, sizeof *user->roles);
    for (size_t i = 0; i < stored->user->n_roles; i++) {
        struct kv_role *role = find_role(access, stored->user->roles[i]);

        if (!role)
            continue;
        user->roles[user->role_count++] = role;
        user->administers |= role->stored->administer;
        user->inspects |= role->stored->inspect;
    }
    return user;
}

/* Whether the user can log in. Certificates do not count, because the state does not know whether
 * the nodes accept them. */
static bool can_enter(const struct kv_user *user) {
    return user->stored->password || account_of(user) > 0;
}

/* Calls update() for each index that the user belongs in. USERS comes last, because updating it may
 * free the user that is removed or replaced. */
static void update_indexes(struct kv_access *access, struct kv_user *user,
                           void (*update)(struct kv_access *access, enum index index, void *item)) {
    if (account_of(user) > 0)
        update(access, USERS_WITH_ACCOUNT, user);
    if (user_has_revocations(user->stored->user))
        update(access, USERS_WITH_REVOCATIONS, user);
    if (user->administers && can_enter(user))
        update(access, ADMINISTRATORS, user);
    update(access, USERS_BY_ID, user);
    update(access, USERS, user);
}

static void add_grants(struct kv_access *access, const Raftkv__V1__User *user) {
    for (size_t i = 0; i < user->n_roles; i++) {
        struct kv_grant *grant = xmalloc(sizeof *grant);

        *grant = (struct kv_grant){.role = xstrdup(user->roles[i]), .user = xstrdup(user->name)};
        add_to(access, GRANTS, grant);
    }
}

static void remove_grants(struct kv_access *access, const Raftkv__V1__User *user) {
    for (size_t i = 0; i < user->n_roles; i++)
        remove_from(access, GRANTS, &(struct kv_grant){.role = user->roles[i], .user = user->name});
}

void access_replace_user(struct kv_access *access, const char *name,
                         Raftkv__V1__StoredUser *stored) {
    struct kv_user *old = without_const(kv_find_user(access, name));

    if (old) {
        uint32_t account = account_of(old);

        access->bytes -= raftkv__v1__stored_user__get_packed_size(old->stored);
        remove_grants(access, old->stored->user);
        update_indexes(access, old, remove_from);
        access->duplicate_accounts -= kv_find_account(access, account) != NULL;
    }
    if (stored) {
        access->bytes += raftkv__v1__stored_user__get_packed_size(stored);
        access->duplicate_accounts += kv_find_account(access, stored->user->account) != NULL;
        add_grants(access, stored->user);
        update_indexes(access, new_user(access, stored), add_to);
    }
}

static struct kv_role *new_role(Raftkv__V1__AccessRole *stored) {
    struct kv_role *role = xcalloc(1, sizeof *role);

    role->stored = stored;
    role->spans = xcalloc(stored->n_permissions, sizeof *role->spans);
    role->memory = xcalloc(stored->n_permissions, sizeof *role->memory);
    for (size_t i = 0; i < stored->n_permissions; i++) {
        Raftkv__V1__KeyRange all = RAFTKV__V1__KEY_RANGE__INIT;
        const Raftkv__V1__KeyRange *given = stored->permissions[i]->range;
        struct kv_range range = kv_range_of(given ? given : &all);

        role->spans[i].first = range_first(&range);
        role->spans[i].end = range_end(&range, &role->memory[i]);
    }
    return role;
}

/* Replaces each user that has `role` with a new copy. This is needed after the role has changed,
 * because users point to their roles. The users' records stay the same, so each copy replaces its
 * original in every index. The exception is a user who is no longer an administrator. */
static void rebuild_users_of(struct kv_access *access, const char *role) {
    const Raftkv__V1__StoredUser *stored;

    for (size_t i = 0; (stored = kv_user_with_role_at(access, role, i)); i++) {
        struct kv_user *copy = new_user(access, message_copy(&stored->base));

        remove_from(access, ADMINISTRATORS, copy);
        update_indexes(access, copy, add_to);
    }
}

void access_replace_role(struct kv_access *access, const char *name,
                         Raftkv__V1__AccessRole *stored) {
    struct kv_role *old = find_role(access, name);

    if (old) {
        access->bytes -= raftkv__v1__access_role__get_packed_size(old->stored);
        remove_from(access, ROLES, old);
    }
    if (stored) {
        access->bytes += raftkv__v1__access_role__get_packed_size(stored);
        add_to(access, ROLES, new_role(stored));
    }
    rebuild_users_of(access, name);
}

void access_add_role(struct kv_access *access, Raftkv__V1__AccessRole *role) {
    access_replace_role(access, role->name, role);
}

void access_add_user(struct kv_access *access, Raftkv__V1__StoredUser *user) {
    access_replace_user(access, user->user->name, user);
}

/* ---- invariants ---- */

struct kv_access_limits kv_access_limits(bool has_protocol_8) {
    return has_protocol_8 ? (struct kv_access_limits){ROLES_MAX, ACCESS_BYTES_MAX}
                          : (struct kv_access_limits){ROLES_V7_MAX, ACCESS_BYTES_V7_MAX};
}

bool access_is_within(const struct kv_access *access, struct kv_access_limits limits) {
    return count_of(access, ROLES) <= limits.roles && count_of(access, USERS) <= USERS_MAX &&
           access->bytes <= limits.bytes;
}

int access_check(const struct kv_access *access, struct kv_access_limits limits) {
    if (!access_is_within(access, limits))
        return ERROR_TOO_LARGE;
    if (access->duplicate_accounts > 0)
        return ERROR_ALREADY_EXISTS;
    if (!kv_access_is_open(access) && count_of(access, ADMINISTRATORS) == 0)
        return ERROR_COMPARE_FAILED;
    return 0;
}

/* ---- lookups ---- */

uint64_t kv_access_version(const struct kv_access *access) {
    return access ? access->version : 0;
}

bool kv_access_is_open(const struct kv_access *access) {
    return !tree_of(access, ROLES) || access->disabled;
}

bool kv_access_is_disabled(const struct kv_access *access) {
    return tree_of(access, ROLES) && access->disabled;
}

const Raftkv__V1__AccessRole *kv_find_role(const struct kv_access *access, const char *name) {
    const struct kv_role *role = find_role(access, name);

    return role ? role->stored : NULL;
}

const Raftkv__V1__AccessRole *kv_role_at(const struct kv_access *access, size_t index) {
    const struct kv_role *role = persistent_tree_at(tree_of(access, ROLES), index);

    return role ? role->stored : NULL;
}

const Raftkv__V1__StoredUser *kv_user_at(const struct kv_access *access, size_t index) {
    const struct kv_user *user = persistent_tree_at(tree_of(access, USERS), index);

    return user ? user->stored : NULL;
}

const Raftkv__V1__StoredUser *kv_user_with_role_at(const struct kv_access *access, const char *role,
                                                   size_t index) {
    const struct persistent_tree *grants = tree_of(access, GRANTS);
    size_t first = persistent_tree_count_before(grants, role, compare_grant);
    const struct kv_grant *grant = persistent_tree_at(grants, first + index);

    if (!grant || compare_grant(role, grant) != 0)
        return NULL;
    return kv_find_user(access, grant->user)->stored;
}

const Raftkv__V1__StoredUser *kv_user_with_revocations_at(const struct kv_access *access,
                                                          size_t index) {
    const struct kv_user *user = persistent_tree_at(tree_of(access, USERS_WITH_REVOCATIONS), index);

    return user ? user->stored : NULL;
}

const struct kv_user *kv_find_user(const struct kv_access *access, const char *name) {
    return persistent_tree_find(tree_of(access, USERS), name, compare_user);
}

const struct kv_user *kv_find_account(const struct kv_access *access, uint32_t account) {
    return persistent_tree_find(tree_of(access, USERS_WITH_ACCOUNT), &account, compare_account);
}

/* Two users can have the same ID: one that was imported from etcd, and one that was created later.
 * All members must then find the same user, whatever shape their trees have. So this function does
 * a binary search by position in the index, as earlier releases do. */
const struct kv_user *kv_find_user_id(const struct kv_access *access, uint64_t id) {
    size_t low = 0, high = count_of(access, USERS_BY_ID);

    while (low < high) {
        size_t middle = (low + high) / 2;
        const struct kv_user *user = persistent_tree_at(tree_of(access, USERS_BY_ID), middle);

        if (id == id_of(user))
            return user;
        if (id < id_of(user))
            high = middle;
        else
            low = middle + 1;
    }
    return NULL;
}

/* Returns the date of the serial number in REVOCATION_LIST, or 0. */
static uint64_t listed_date(const struct kv_access *access,
                            const uint8_t serial[static CERTIFICATE_SERIAL_SIZE]) {
    const struct kv_user *list = kv_find_user(access, REVOCATION_LIST);
    Raftkv__V1__UserCertificate wanted, *listed;

    if (!list)
        return 0;
    raftkv__v1__user_certificate__init(&wanted);
    wanted.serial = bytes_field(serial, CERTIFICATE_SERIAL_SIZE);
    listed = user_certificate_find(list->stored->user, &wanted);
    return listed ? listed->revoked : 0;
}

/* Whether the certificate's user or machine was removed after it had been issued. */
static bool is_of_removed_holder(const struct kv_access *access, const struct certificate_id *id) {
    return (id->first_issued > 0 && id->first_issued <= listed_date(access, id->name_serial)) ||
           (id->machine_serial[0] && id->machine_since <= listed_date(access, id->machine_serial));
}

bool kv_certificate_is_revoked(const struct kv_access *access, const struct certificate_id *id) {
    const struct kv_user *holder =
        persistent_tree_find(tree_of(access, USERS_WITH_REVOCATIONS), id->holder, compare_user);
    Raftkv__V1__UserCertificate certificate;

    if (is_of_removed_holder(access, id))
        return true;
    if (!holder)
        return false;
    certificate = user_certificate_of(id);
    return user_certificate_is_revoked(holder->stored->user, &certificate);
}

bool kv_is_last_administrator(const struct kv_access *access, const char *name) {
    return !kv_access_is_open(access) && count_of(access, ADMINISTRATORS) == 1 &&
           persistent_tree_find(tree_of(access, ADMINISTRATORS), name, compare_user);
}

const char *kv_role_name(const struct kv_role *role) {
    return role->stored->name;
}

bool kv_exceeds_role_count(const struct kv_access *access, const char *name, size_t limit) {
    return count_of(access, ROLES) >= limit && !find_role(access, name);
}

bool kv_exceeds_user_count(const struct kv_access *access, const char *name) {
    return count_of(access, USERS) >= USERS_MAX && !kv_find_user(access, name);
}

/* ---- permissions ---- */

static bool ends_before(struct bytes a, struct bytes b) {
    return a.size > 0 && (b.size == 0 || bytes_compare(a, b) < 0);
}

/* Among the user's permissions that cover `key`, finds the one that reaches furthest, and sets
 * *ret_end to its end. Returns false if no permission covers the key. */
static bool reach(const struct kv_user *user, enum kv_right right, struct bytes key,
                  struct bytes *ret_end) {
    bool found = false;

    for (size_t i = 0; i < user->role_count; i++) {
        const struct kv_role *role = user->roles[i];

        for (size_t j = 0; j < role->stored->n_permissions; j++) {
            const Raftkv__V1__Permission *permission = role->stored->permissions[j];
            const struct kv_span *span = &role->spans[j];

            if (!(right == KV_READ ? permission->read : permission->write) ||
                bytes_compare(span->first, key) > 0 ||
                (span->end.size > 0 && bytes_compare(span->end, key) <= 0))
                continue;
            if (!found || ends_before(*ret_end, span->end))
                *ret_end = span->end;
            found = true;
        }
    }
    return found;
}

/* Returns the end of the permitted range that contains `key`, joining adjacent permissions. `key`
 * must be permitted. */
static struct bytes reach_on(const struct kv_user *user, enum kv_right right, struct bytes key) {
    struct bytes end = {0}, next;

    check(reach(user, right, key, &end));
    while (end.size > 0 && reach(user, right, end, &next))
        end = next;
    return end;
}

/* Finds the first key after `key` at which a permission starts. Returns false if there is none. */
static bool next_beginning(const struct kv_user *user, enum kv_right right, struct bytes key,
                           struct bytes *ret) {
    bool found = false;

    for (size_t i = 0; i < user->role_count; i++) {
        const struct kv_role *role = user->roles[i];

        for (size_t j = 0; j < role->stored->n_permissions; j++) {
            const Raftkv__V1__Permission *permission = role->stored->permissions[j];
            struct bytes first = role->spans[j].first, end = role->spans[j].end;

            if (!(right == KV_READ ? permission->read : permission->write))
                continue; /* the permission is for the other right */
            if (bytes_compare(first, key) <= 0)
                continue; /* the permission does not start after the key */
            if (end.size > 0 && bytes_compare(end, first) <= 0)
                continue; /* the permission's range is empty */
            if (found && bytes_compare(first, *ret) >= 0)
                continue; /* another permission starts sooner */
            *ret = first;
            found = true;
        }
    }
    return found;
}

bool kv_user_may(const struct kv_user *user, enum kv_right right, const struct kv_span *wanted,
                 bool *ret_partly, struct kv_span *ret_allowed) {
    struct bytes first = wanted->first, end;

    *ret_partly = false;
    if (user->administers || (user->inspects && right == KV_READ))
        return true;
    if (!reach(user, right, first, &end)) {
        if (!next_beginning(user, right, first, &first) ||
            (wanted->end.size > 0 && bytes_compare(first, wanted->end) >= 0))
            return false;
    }
    end = reach_on(user, right, first);
    if (!ends_before(end, wanted->end)) {
        end = wanted->end;
        if (bytes_compare(first, wanted->first) == 0)
            return true;
    }
    *ret_partly = true;
    *ret_allowed = (struct kv_span){first, end};
    return false;
}

bool kv_may_write(const struct kv_access *access, uint64_t id, struct bytes key) {
    const struct kv_user *user = kv_find_user_id(access, id);
    struct bytes end;

    return kv_access_is_open(access) ||
           (user && (user->administers || reach(user, KV_WRITE, key, &end)));
}
