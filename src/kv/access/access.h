/*
 * kv/access: users and roles. It never decides which permissions a request needs; the service does
 * that. May use kv/core.
 *
 * A kv_access has the users, roles and permissions of one revision. It is created on the state lane
 * and is immutable, so any thread may read it. It is reference-counted. NULL means that there are
 * no users or roles. Successive versions share the users and roles that have not changed.
 */
#pragma once

#include <stdint.h>

#include "cluster/certificate_id.h"
#include "kv/core/range.h"
#include "proto/unpack.h"

struct state;
struct kv_access;

/* Adds a reference, and returns `access`, which may be NULL. */
struct kv_access *kv_access_ref(struct kv_access *access);
/* Drops a reference, and returns NULL. `access` may be NULL. */
struct kv_access *kv_access_unref(struct kv_access *access);

/* Returns a new reference to the state's users and roles. Also works on a view. */
[[nodiscard]] int kv_get_access(struct state *state, struct kv_access **ret);

/* The last revision that changed users or roles, or 0. */
uint64_t kv_access_version(const struct kv_access *access);
/* Whether everyone may do everything, because no role exists or none is enforced. */
bool kv_access_is_open(const struct kv_access *access);
/* Whether roles exist, but are not enforced. */
bool kv_access_is_disabled(const struct kv_access *access);

/* These return the role or user at `index`, in the order of their names, or NULL after the last.
 * The last user may be REVOCATION_LIST. */
const Raftkv__V1__AccessRole *kv_role_at(const struct kv_access *access, size_t index);
const Raftkv__V1__StoredUser *kv_user_at(const struct kv_access *access, size_t index);
/* Like kv_user_at(), among the users with this role. The role need not exist. */
const Raftkv__V1__StoredUser *kv_user_with_role_at(const struct kv_access *access, const char *role,
                                                   size_t index);
const Raftkv__V1__StoredUser *kv_user_with_revocations_at(const struct kv_access *access,
                                                          size_t index);

struct kv_role;
struct kv_user {
    Raftkv__V1__StoredUser *stored;
    struct kv_role **roles; /* omits the roles that no longer exist */
    size_t role_count;
    bool administers;
    bool inspects;
    _Atomic unsigned references; /* private */
};
/* These return NULL if there is no match. */
const struct kv_user *kv_find_user(const struct kv_access *access, const char *name);
const Raftkv__V1__AccessRole *kv_find_role(const struct kv_access *access, const char *name);
const struct kv_user *kv_find_account(const struct kv_access *access, uint32_t account);
/* Finds a user by StoredUser.id. */
const struct kv_user *kv_find_user_id(const struct kv_access *access, uint64_t id);
/* Whether access control is on, and no other administrator can log in. */
bool kv_is_last_administrator(const struct kv_access *access, const char *name);
const char *kv_role_name(const struct kv_role *role);
/* Whether the certificate is revoked. A revocation also holds while access control is off. */
bool kv_certificate_is_revoked(const struct kv_access *access, const struct certificate_id *id);

/* The limits on the number of roles, and on the total size of users and roles. They depend on the
 * protocol version that all members speak. */
struct kv_access_limits {
    size_t roles, bytes;
};
struct kv_access_limits kv_access_limits(bool has_protocol_8);
/* Whether setting the role `name` would create more than `limit` roles, and whether setting the
 * user `name` would create more than USERS_MAX users. */
bool kv_exceeds_role_count(const struct kv_access *access, const char *name, size_t limit);
bool kv_exceeds_user_count(const struct kv_access *access, const char *name);

enum kv_right { KV_READ, KV_WRITE };

/* The keys with first <= key < end. An empty `end` means that there is no upper bound. */
struct kv_span {
    struct bytes first, end;
};

/*
 * Returns whether the user has `right` for all keys in `wanted`. If the user has it for only some
 * of them, sets *ret_partly, and sets *ret_allowed to the first permitted part. That span points
 * into `wanted` or into the user's roles.
 */
bool kv_user_may(const struct kv_user *user, enum kv_right right, const struct kv_span *wanted,
                 bool *ret_partly, struct kv_span *ret_allowed);

/* Whether the user with this ID (Command.user) may write the key. A removed user may not. Without
 * access control, the result is always true. */
bool kv_may_write(const struct kv_access *access, uint64_t user, struct bytes key);
