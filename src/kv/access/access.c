#include "kv/access/access.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/memory.h"
#include "base/without_const.h"
#include "kv/access/access_write.h"
#include "proto/user_certificates.h"

struct kv_role {
    atomic_uint references;
    Raftkv__V1__AccessRole *stored;
    struct kv_span *spans; /* of its permissions */
    uint8_t **memory;      /* the ends that range_end() allocated for them */
};

struct kv_access {
    atomic_uint references;
    uint64_t version; /* the last revision that changed it */
    size_t bytes;     /* of the messages, encoded */
    bool disabled;
    bool has_revocations; /* or had; false spares each request a lookup */
    struct kv_role **roles;
    size_t role_count;
    struct kv_user **users; /* in the order of their names */
    struct kv_user **by_id, **by_account;
    size_t user_count;
};

/* ---- creating and freeing ---- */

struct kv_access *access_new(uint64_t version) {
    struct kv_access *access = xcalloc(1, sizeof *access);

    access->references = 1;
    access->version = version;
    return access;
}

void access_disable(struct kv_access *access) {
    access->disabled = true;
}

uint64_t kv_access_version(const struct kv_access *access) {
    return access ? access->version : 0;
}

/* Doubles the array when it is full, which is when `count` is a power of two. */
static void *grow(void *pointers, size_t count) {
    return (count & (count - 1)) == 0 ? xrealloc(pointers, (count ? 2 * count : 1) * sizeof(void *))
                                      : pointers;
}

static struct kv_role *new_role(struct kv_access *access, Raftkv__V1__AccessRole *stored) {
    struct kv_role *role = xcalloc(1, sizeof *role);

    role->references = 1;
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
    access->bytes += raftkv__v1__access_role__get_packed_size(stored);
    return role;
}

void access_add_role(struct kv_access *access, Raftkv__V1__AccessRole *stored) {
    access->roles = grow(access->roles, access->role_count);
    access->roles[access->role_count++] = new_role(access, stored);
}

static int compare_role(const void *name, const void *role) {
    return strcmp(name, (*(struct kv_role *const *)role)->stored->name);
}

static struct kv_role *find_role(const struct kv_access *access, const char *name) {
    struct kv_role **found = NULL;

    if (access->role_count > 0)
        found =
            bsearch(name, access->roles, access->role_count, sizeof *access->roles, compare_role);
    return found ? *found : NULL;
}

static struct kv_user *new_user(struct kv_access *access, Raftkv__V1__StoredUser *stored) {
    struct kv_user *user = xcalloc(1, sizeof *user);

    user->references = 1;
    user->stored = stored;
    user->roles = xcalloc(stored->user->n_roles, sizeof *user->roles);
    for (size_t i = 0; i < stored->user->n_roles; i++) {
        struct kv_role *role = find_role(access, stored->user->roles[i]);

        if (!role)
            continue;
        user->roles[user->role_count++] = role;
        user->administers |= role->stored->administer;
    }
    access->bytes += raftkv__v1__stored_user__get_packed_size(stored);
    access->has_revocations |= user_has_revocations(stored->user);
    return user;
}

void access_add_user(struct kv_access *access, Raftkv__V1__StoredUser *stored) {
    access->users = grow(access->users, access->user_count);
    access->users[access->user_count++] = new_user(access, stored);
}

static uint32_t account_of(const struct kv_user *user) {
    return user->stored->user->account;
}

static const struct kv_user *user_in(const void *element) {
    return *(void *const *)element;
}

static int order_by_name(const void *a, const void *b) {
    return strcmp(user_in(a)->stored->user->name, user_in(b)->stored->user->name);
}

static int order_by_id(const void *a, const void *b) {
    uint64_t left = user_in(a)->stored->id;
    uint64_t right = user_in(b)->stored->id;

    return ((left > right) - (left < right)) ?: order_by_name(a, b);
}

static int order_by_account(const void *a, const void *b) {
    uint32_t left = account_of(user_in(a));
    uint32_t right = account_of(user_in(b));

    return ((left > right) - (left < right)) ?: order_by_name(a, b);
}

static struct kv_user **sort_users(const struct kv_access *access,
                                   int (*order)(const void *a, const void *b)) {
    struct kv_user **sorted = xcalloc(access->user_count, sizeof *sorted);

    for (size_t i = 0; i < access->user_count; i++)
        sorted[i] = access->users[i];
    qsort(sorted, access->user_count, sizeof *sorted, order);
    return sorted;
}

void access_complete(struct kv_access *access) {
    access->by_id = sort_users(access, order_by_id);
    access->by_account = sort_users(access, order_by_account);
}

struct kv_access *kv_access_ref(struct kv_access *access) {
    if (access)
        atomic_fetch_add(&access->references, 1);
    return access;
}

static void unref_role(struct kv_role *role) {
    if (atomic_fetch_sub(&role->references, 1) > 1)
        return;
    for (size_t i = 0; i < role->stored->n_permissions; i++)
        free(role->memory[i]);
    free(role->memory);
    free(role->spans);
    raftkv__v1__access_role__free_unpacked(role->stored, NULL);
    free(role);
}

static void unref_user(struct kv_user *user) {
    if (atomic_fetch_sub(&user->references, 1) > 1)
        return;
    free(user->roles);
    raftkv__v1__stored_user__free_unpacked(user->stored, NULL);
    free(user);
}

struct kv_access *kv_access_unref(struct kv_access *access) {
    if (!access || atomic_fetch_sub(&access->references, 1) > 1)
        return NULL;
    for (size_t i = 0; i < access->user_count; i++)
        unref_user(access->users[i]);
    for (size_t i = 0; i < access->role_count; i++)
        unref_role(access->roles[i]);
    free(access->by_account);
    free(access->by_id);
    free(access->users);
    free(access->roles);
    free(access);
    return NULL;
}

/* ---- changing a copy ---- */

struct kv_access *access_copy(const struct kv_access *access, uint64_t version) {
    size_t users_size = access->user_count * sizeof *access->users;
    struct kv_access *copy = access_new(version);

    copy->bytes = access->bytes;
    copy->has_revocations = access->has_revocations;
    copy->role_count = access->role_count;
    copy->user_count = access->user_count;
    copy->roles = xmemdup(access->roles, access->role_count * sizeof *access->roles);
    copy->users = xmemdup(access->users, users_size);
    copy->by_id = xmemdup(access->by_id, users_size);
    copy->by_account = xmemdup(access->by_account, users_size);
    for (size_t i = 0; i < access->role_count; i++)
        atomic_fetch_add(&access->roles[i]->references, 1);
    for (size_t i = 0; i < access->user_count; i++)
        atomic_fetch_add(&access->users[i]->references, 1);
    return copy;
}

typedef int (*pointer_order)(const void *a, const void *b);

static size_t count_before(void *const *sorted, size_t count, const void *item,
                           pointer_order order) {
    size_t low = 0;

    while (low < count) {
        size_t middle = low + (count - low) / 2;

        if (order(&sorted[middle], &item) < 0)
            low = middle + 1;
        else
            count = middle;
    }
    return low;
}

/* Replaces an item of a sorted array of pointers, and returns the array. Either item may be NULL.
 */
static void *replace(void *pointers, size_t count, void *old, void *item, pointer_order order) {
    void **sorted = pointers;
    size_t at = old ? count_before(sorted, count, old, order) : 0;

    check(!old || sorted[at] == old);
    if (old && item && order(&old, &item) == 0) {
        sorted[at] = item;
        return sorted;
    }
    if (old)
        memmove(&sorted[at], &sorted[at + 1], (--count - at) * sizeof *sorted);
    if (!item)
        return sorted;
    sorted = xrealloc(sorted, (count + 1) * sizeof *sorted);
    at = count_before(sorted, count, item, order);
    memmove(&sorted[at + 1], &sorted[at], (count - at) * sizeof *sorted);
    sorted[at] = item;
    return sorted;
}

void access_replace_user(struct kv_access *access, const char *name,
                         Raftkv__V1__StoredUser *stored) {
    struct kv_user *old = without_const(kv_find_user(access, name));
    struct kv_user *user = stored ? new_user(access, stored) : NULL;

    access->users = replace(access->users, access->user_count, old, user, order_by_name);
    access->by_id = replace(access->by_id, access->user_count, old, user, order_by_id);
    access->by_account =
        replace(access->by_account, access->user_count, old, user, order_by_account);
    access->user_count += user != NULL;
    if (!old)
        return;
    access->user_count--;
    access->bytes -= raftkv__v1__stored_user__get_packed_size(old->stored);
    unref_user(old);
}

static bool names_role(const Raftkv__V1__User *user, const char *role) {
    for (size_t i = 0; i < user->n_roles; i++)
        if (strcmp(user->roles[i], role) == 0)
            return true;
    return false;
}

/* Users point to their roles, so those of a changed role cannot be shared. */
static void rebuild_users_of(struct kv_access *access, const char *role) {
    for (size_t i = 0; i < access->user_count; i++) {
        Raftkv__V1__StoredUser *stored = access->users[i]->stored;
        _cleanup_free_ uint8_t *encoded = NULL;
        size_t size;

        if (!names_role(stored->user, role))
            continue;
        encoded = pack(&stored->base, 0, &size);
        stored = raftkv__v1__stored_user__unpack(NULL, size, encoded);
        check(stored);
        access_replace_user(access, stored->user->name, stored);
    }
}

static int order_roles(const void *a, const void *b) {
    return compare_role((*(struct kv_role *const *)a)->stored->name, b);
}

void access_replace_role(struct kv_access *access, const char *name,
                         Raftkv__V1__AccessRole *stored) {
    struct kv_role *old = find_role(access, name), *role = stored ? new_role(access, stored) : NULL;

    access->roles = replace(access->roles, access->role_count, old, role, order_roles);
    access->role_count += role != NULL;
    if (old) {
        access->role_count--;
        access->bytes -= raftkv__v1__access_role__get_packed_size(old->stored);
        unref_role(old);
    }
    rebuild_users_of(access, name);
}

/* ---- invariants ---- */

/* Certificates do not count, because the state does not know whether the nodes accept them. */
static bool can_enter(const struct kv_user *user) {
    return user->stored->password || account_of(user) > 0;
}

static bool has_administrator(const struct kv_access *access) {
    for (size_t i = 0; i < access->user_count; i++)
        if (access->users[i]->administers && can_enter(access->users[i]))
            return true;
    return false;
}

struct kv_access_limits kv_access_limits(bool has_protocol_8) {
    return has_protocol_8 ? (struct kv_access_limits){ROLES_MAX, ACCESS_BYTES_MAX}
                          : (struct kv_access_limits){ROLES_V7_MAX, ACCESS_BYTES_V7_MAX};
}

bool access_is_within(const struct kv_access *access, struct kv_access_limits limits) {
    return access->role_count <= limits.roles && access->user_count <= USERS_MAX &&
           access->bytes <= limits.bytes;
}

int access_check(const struct kv_access *access, struct kv_access_limits limits) {
    if (!access_is_within(access, limits))
        return ERROR_TOO_LARGE;
    /* Most users have no account, and those come first. */
    for (size_t i = access->user_count; i > 1 && account_of(access->by_account[i - 1]) > 0; i--)
        if (account_of(access->by_account[i - 1]) == account_of(access->by_account[i - 2]))
            return ERROR_ALREADY_EXISTS;
    return kv_access_is_open(access) || has_administrator(access) ? 0 : ERROR_COMPARE_FAILED;
}

/* ---- lookups ---- */

bool kv_access_is_open(const struct kv_access *access) {
    return !access || access->role_count == 0 || access->disabled;
}

bool kv_access_is_disabled(const struct kv_access *access) {
    return access && access->role_count > 0 && access->disabled;
}

const Raftkv__V1__AccessRole *kv_find_role(const struct kv_access *access, const char *name) {
    const struct kv_role *role = access ? find_role(access, name) : NULL;

    return role ? role->stored : NULL;
}

const Raftkv__V1__AccessRole *kv_role_at(const struct kv_access *access, size_t index) {
    return access && index < access->role_count ? access->roles[index]->stored : NULL;
}

const Raftkv__V1__StoredUser *kv_user_at(const struct kv_access *access, size_t index) {
    return access && index < access->user_count ? access->users[index]->stored : NULL;
}

static int compare_user(const void *name, const void *user) {
    return strcmp(name, (*(struct kv_user *const *)user)->stored->user->name);
}

static int compare_account(const void *account, const void *user) {
    uint32_t wanted = *(const uint32_t *)account, has = account_of(*(struct kv_user *const *)user);

    return (wanted > has) - (wanted < has);
}

static int compare_id(const void *id, const void *user) {
    uint64_t wanted = *(const uint64_t *)id, has = (*(struct kv_user *const *)user)->stored->id;

    return (wanted > has) - (wanted < has);
}

static const struct kv_user *find(struct kv_user *const *users, size_t count, const void *key,
                                  int (*compare)(const void *key, const void *user)) {
    struct kv_user *const *found =
        count > 0 ? bsearch(key, users, count, sizeof *users, compare) : NULL;

    return found ? *found : NULL;
}

const struct kv_user *kv_find_user(const struct kv_access *access, const char *name) {
    return access ? find(access->users, access->user_count, name, compare_user) : NULL;
}

const struct kv_user *kv_find_account(const struct kv_access *access, uint32_t account) {
    return access && account > 0
               ? find(access->by_account, access->user_count, &account, compare_account)
               : NULL;
}

const struct kv_user *kv_find_user_id(const struct kv_access *access, uint64_t id) {
    return access ? find(access->by_id, access->user_count, &id, compare_id) : NULL;
}

bool kv_certificate_is_revoked(const struct kv_access *access, const struct certificate_id *id) {
    const struct kv_user *holder =
        access && access->has_revocations ? kv_find_user(access, id->holder) : NULL;
    Raftkv__V1__UserCertificate certificate;

    if (!holder)
        return false;
    certificate = user_certificate_of(id);
    return user_certificate_is_revoked(holder->stored->user, &certificate);
}

const char *kv_role_name(const struct kv_role *role) {
    return role->stored->name;
}

bool kv_exceeds_role_count(const struct kv_access *access, const char *name, size_t limit) {
    return access && access->role_count >= limit && !find_role(access, name);
}

bool kv_exceeds_user_count(const struct kv_access *access, const char *name) {
    return access && access->user_count >= USERS_MAX && !kv_find_user(access, name);
}

/* ---- permissions ---- */

static bool ends_before(struct bytes a, struct bytes b) {
    return a.size > 0 && (b.size == 0 || bytes_compare(a, b) < 0);
}

/* Finds the highest end among the user's permissions that cover the key. False if none does. */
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

/* The end of the permitted keys that start at `key`, across adjacent permissions. */
static struct bytes reach_on(const struct kv_user *user, enum kv_right right, struct bytes key) {
    struct bytes end = {0}, next;

    if (!reach(user, right, key, &end))
        return key;
    while (end.size > 0 && reach(user, right, end, &next))
        end = next;
    return end;
}

/* The first key after `key` at which a permission starts. */
static bool next_beginning(const struct kv_user *user, enum kv_right right, struct bytes key,
                           struct bytes *ret) {
    bool found = false;

    for (size_t i = 0; i < user->role_count; i++) {
        const struct kv_role *role = user->roles[i];

        for (size_t j = 0; j < role->stored->n_permissions; j++) {
            const Raftkv__V1__Permission *permission = role->stored->permissions[j];
            struct bytes first = role->spans[j].first, end = role->spans[j].end;

            if (!(right == KV_READ ? permission->read : permission->write) ||
                bytes_compare(first, key) <= 0 ||
                (end.size > 0 && bytes_compare(end, first) <= 0) ||
                (found && bytes_compare(first, *ret) >= 0))
                continue;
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
    if (user->administers)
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

/* ---- listing ---- */

void kv_access_list(const struct kv_access *access, Raftkv__V1__AccessResponse *ret) {
    Raftkv__V1__AccessResponse list = RAFTKV__V1__ACCESS_RESPONSE__INIT;

    if (access) {
        list.disabled = kv_access_is_disabled(access);
        list.revision = access->version;
        list.roles = xcalloc(access->role_count, sizeof *list.roles);
        list.users = xcalloc(access->user_count, sizeof *list.users);
        for (; list.n_roles < access->role_count; list.n_roles++)
            list.roles[list.n_roles] = access->roles[list.n_roles]->stored;
        for (; list.n_users < access->user_count; list.n_users++) {
            Raftkv__V1__User *user = xmalloc(sizeof *user);

            *user = *access->users[list.n_users]->stored->user;
            user->has_password = access->users[list.n_users]->stored->password != NULL;
            list.users[list.n_users] = user;
        }
    }
    *ret = list;
}

void kv_access_list_deinit(Raftkv__V1__AccessResponse *list) {
    for (size_t i = 0; i < list->n_users; i++)
        free(list->users[i]);
    free(list->users);
    free(list->roles);
}
