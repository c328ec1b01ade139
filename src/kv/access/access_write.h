/* Changing users and roles. Private to src/kv. */
#pragma once

#include "kv/access/access.h"
#include "kv/core/shared.h"
#include "kv/core/writer.h"

/*
 * Applies a command that changes users or roles, and returns a reference to the result. After an
 * error the caller undoes the command. ERROR_NOT_FOUND: the user or role does not exist.
 * ERROR_ALREADY_EXISTS: the name or account is in use. ERROR_TOO_LARGE: a limit is exceeded.
 * ERROR_COMPARE_FAILED: roles would be enforced without an administrator who can authenticate.
 */
[[nodiscard]] int access_write(const struct writer *writer, const Raftkv__V1__Command *command,
                               struct kv_access **ret);

/* Returns ERROR_PERMISSION_DENIED if users or roles have changed since `version` (Command.access).
 * Version 0 skips the check. */
[[nodiscard]] int access_check_unchanged(struct state *state, uint64_t version);

/* ---- the steps of access_write(), for access_edit.c ---- */

[[nodiscard]] int access_put(const struct writer *writer, enum shared_kind kind, const char *name,
                             const ProtobufCMessage *message);
[[nodiscard]] int access_remove(const struct writer *writer, enum shared_kind kind,
                                const char *name);
[[nodiscard]] int access_put_disabled(const struct writer *writer, bool disabled);
/* Reloads users and roles after the changes, and checks them. The result and *ret are as for
 * access_write(). */
[[nodiscard]] int access_finish(const struct writer *writer, struct kv_access **ret);

/* ---- building a kv_access from the stored records ---- */

struct kv_access *access_new(uint64_t version);
void access_disable(struct kv_access *access);
/* These take ownership of the message. It is quickest to add the roles first. */
void access_add_role(struct kv_access *access, Raftkv__V1__AccessRole *role);
void access_add_user(struct kv_access *access, Raftkv__V1__StoredUser *user);
/* Copies all users and roles in constant time. The effect of access_disable() is not copied. */
struct kv_access *access_copy(const struct kv_access *access, uint64_t version);
/* These replace a role or user in a copy that is not shared yet. They take ownership of `stored`.
 * If `stored` is NULL, they remove the role or user. */
void access_replace_role(struct kv_access *access, const char *name,
                         Raftkv__V1__AccessRole *stored);
void access_replace_user(struct kv_access *access, const char *name,
                         Raftkv__V1__StoredUser *stored);
/* Checks the users and roles as a whole. Returns 0, or ERROR_TOO_LARGE, ERROR_ALREADY_EXISTS or
 * ERROR_COMPARE_FAILED, as described at access_write(). */
[[nodiscard]] int access_check(const struct kv_access *access, struct kv_access_limits limits);
bool access_is_within(const struct kv_access *access, struct kv_access_limits limits);
