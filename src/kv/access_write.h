/* Changing users and roles: of the kv room only. */
#pragma once

#include "kv/access.h"
#include "kv/shared.h"
#include "kv/write.h"

/*
 * Carries out a command that changes them, and returns in *ret what there is then. ERROR_NOT_FOUND:
 * what was to be removed is not there. ERROR_ALREADY_EXISTS: another user has the account.
 * ERROR_TOO_LARGE: there would be too many. ERROR_COMPARE_FAILED: there would be roles, but nobody
 * who can say who he is could administer the cluster. The caller then undoes all of it.
 */
int access_write(const struct writer *writer, const Raftkv__V1__Command *command,
                 struct kv_access **ret);

/* 0; or ERROR_PERMISSION_DENIED when users or roles have changed since that revision, which is
 * Command.access; 0: that does not matter. */
int access_check_unchanged(struct state *state, uint64_t version);

/* ---- the steps of a change, for access_edit.c ---- */

int access_put(struct state *state, enum shared_kind kind, const char *name,
               const ProtobufCMessage *message);
int access_remove(struct state *state, enum shared_kind kind, const char *name);
int access_put_disabled(struct state *state, bool disabled);
/* Reloads and checks users and roles. Returns what access_write() does. */
int access_finish(const struct writer *writer, struct kv_access **ret);

/* ---- access_write.c gives access.c what it has read ---- */

struct kv_access *access_new(uint64_t version);
void access_disable(struct kv_access *access);
/* Takes the message over. All roles come before the first user, and each of them in the order of
 * their names. */
void access_add_role(struct kv_access *access, Raftkv__V1__AccessRole *role);
void access_add_user(struct kv_access *access, Raftkv__V1__StoredUser *user);
/* All are there. */
void access_complete(struct kv_access *access);
/* ERROR_TOO_LARGE, ERROR_ALREADY_EXISTS or ERROR_COMPARE_FAILED, as access_write() says. */
int access_check(const struct kv_access *access);
