/*
 * rights: the one place that decides who may do what. What each kind of request needs stands in
 * the table of kinds (kinds.c); which keys a request is about is worked out here.
 *
 * It is asked
 * - for a read, with the users and roles of the state that answers it (execute_read.c);
 * - for all else, when it is carried out, with those that were applied here last (call_execute()).
 *   A write says which those were, and the state machine refuses it when they have changed before
 *   it: then it is asked again;
 * - for watches and leases, also whenever users or roles change (watches.c, leases.c).
 */
#pragma once

#include "kv/access.h"
#include "service/service.h"

/* 0; or with the failure ERROR_UNAUTHENTICATED, ERROR_PERMISSION_DENIED, or ERROR_UNAVAILABLE when
 * no member vouches for who asks. On any thread. */
int rights_check(const struct kv_access *access, const struct asker *asker,
                 const Raftkv__V1__Request *request, struct failure *failure);
/* The same for reading a range of keys. */
int rights_check_reading(const struct kv_access *access, const struct asker *asker,
                         const struct kv_range *range, struct failure *failure);

/* Whether the request has a password. */
bool rights_has_password(const Raftkv__V1__Request *request);

/* NULL: nobody that there is, or one who has another password by now. */
const struct kv_user *rights_find_user(const struct kv_access *access, const struct asker *asker);
/* Whether he may do everything. */
bool rights_administers(const struct kv_access *access, const struct asker *asker);
/* Whose leases he may use, as Command.user says it. */
uint64_t rights_lease_owner(const struct kv_access *access, const struct asker *asker);
/* What Command.access is for him. */
uint64_t rights_version(const struct kv_access *access, const struct asker *asker);
