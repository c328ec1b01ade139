/*
 * Users, their roles, and what these allow, as the state has them at one revision. Made on the
 * state lane and never changed after that, so any thread may read it. It goes with its last
 * reference. NULL is what there is before the first user.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "kv/range.h"
#include "proto/unpack.h"

struct state;
struct kv_access;

/* Takes NULL; returns what it was given. */
struct kv_access *kv_access_ref(struct kv_access *access);
/* Takes NULL; returns NULL. */
struct kv_access *kv_access_unref(struct kv_access *access);

/* On the state lane. *ret is a new reference. */
int kv_get_access(struct state *state, struct kv_access **ret);

/* The revision that changed users or roles last; 0: none has. */
uint64_t kv_access_version(const struct kv_access *access);
/* No role exists, or none is enforced, so everyone may do everything. */
bool kv_access_is_open(const struct kv_access *access);
/* Roles exist, but are not enforced. */
bool kv_access_is_disabled(const struct kv_access *access);

/* In the order of their names; NULL after the last. */
const Raftkv__V1__AccessRole *kv_role_at(const struct kv_access *access, size_t index);
const Raftkv__V1__StoredUser *kv_user_at(const struct kv_access *access, size_t index);

struct kv_role;
struct kv_user {
    Raftkv__V1__StoredUser *stored;
    struct kv_role **roles; /* those of his that there are */
    size_t role_count;
    bool administers;
};
/* NULL: there is none. */
const struct kv_user *kv_find_user(const struct kv_access *access, const char *name);
const Raftkv__V1__AccessRole *kv_find_role(const struct kv_access *access, const char *name);
const struct kv_user *kv_find_account(const struct kv_access *access, uint32_t account);
/* By StoredUser.id. */
const struct kv_user *kv_find_user_id(const struct kv_access *access, uint64_t id);
const char *kv_role_name(const struct kv_role *role);
/* Whether setting the role or user of this name would exceed ROLES_MAX or USERS_MAX. */
bool kv_exceeds_role_count(const struct kv_access *access, const char *name);
bool kv_exceeds_user_count(const struct kv_access *access, const char *name);

enum kv_right { KV_READ, KV_WRITE };

/* The keys from `first` on, and before `end`; size 0: there is no end. */
struct kv_span {
    struct bytes first, end;
};

/*
 * Whether the user may do that with all keys of the range. False: *ret_allowed is a part of the
 * range with which he may, if there is one, which *ret_partly says; its bytes are those of the
 * range and the user.
 */
bool kv_user_may(const struct kv_user *user, enum kv_right right, const struct kv_span *wanted,
                 bool *ret_partly, struct kv_span *ret_allowed);

/* Whether the user, as Command.user says it, may write the key. Who is gone may not, and without
 * roles everyone may. */
bool kv_may_write(const struct kv_access *access, uint64_t user, struct bytes key);

/* All of it, for people; free with kv_access_list_deinit(). What the messages point to belongs to
 * the access. */
void kv_access_list(const struct kv_access *access, Raftkv__V1__AccessResponse *ret);
void kv_access_list_deinit(Raftkv__V1__AccessResponse *list);
