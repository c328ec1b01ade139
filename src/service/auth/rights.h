/*
 * rights: the one place that decides who may do what. What each kind of request needs stands in
 * its handler, which also names the keys that the request is about.
 *
 * It is asked
 * - for a read, with the users and roles of the state that answers it (core/read.c);
 * - for all else, when it is carried out, with those that were applied here last (call_execute()).
 *   A write says which those were, and the state machine refuses it when they have changed before
 *   it: then it is asked again;
 * - for watches and leases, also whenever users or roles change (watches.c, leases.c).
 */
#pragma once

#include "kv/access.h"
#include "service/core/feature.h"

/* 0; or with the failure ERROR_UNAUTHENTICATED, ERROR_PERMISSION_DENIED, or ERROR_UNAVAILABLE when
 * no member vouches for who asks. On any thread. */
int rights_check(const struct kv_access *access, const struct asker *asker,
                 const struct request_handler *handler, const Raftkv__V1__Request *request,
                 struct failure *failure);
/* The same for reading a range of keys. */
int rights_check_reading(const struct kv_access *access, const struct asker *asker,
                         const struct kv_range *range, struct failure *failure);
bool rights_may_read(const struct kv_access *access, const struct asker *asker,
                     ProtobufCBinaryData key);

/* For a handler's keys(): the request needs this right to a key, or to a whole range. */
void look_at_key(struct look *look, enum kv_right right, ProtobufCBinaryData key);
void look_at_range(struct look *look, enum kv_right right, const struct kv_range *range);
/* Refuses a request whose keys cannot be determined. */
void look_at_unknown(struct look *look);

/* Answers a call that is not allowed, and logs it. */
void refuse_call(struct call *call, const struct failure *failure);

/* NULL: nobody that there is, or one who has another password by now. */
const struct kv_user *rights_find_user(const struct kv_access *access, const struct asker *asker);
/* Whether he may do everything. */
bool rights_administers(const struct kv_access *access, const struct asker *asker);
/* Whose leases he may use, as Command.user says it. */
uint64_t rights_lease_owner(const struct kv_access *access, const struct asker *asker);
/* What Command.access is for him. */
uint64_t rights_version(const struct kv_access *access, const struct asker *asker);
