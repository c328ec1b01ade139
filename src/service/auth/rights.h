/*
 * All authorization decisions. A request's handler declares what it needs, and which keys it
 * touches. Requests are checked as follows:
 *
 * - A read is checked against the users and roles of the state that answers it (core/read.c).
 * - Any other request is checked in call_execute(), against the users and roles last applied here.
 *   A write records the revision of the users and roles. If these change before the write is
 *   applied, the state machine refuses the write, and it is checked again.
 * - Watches and leases are checked again whenever users or roles change (watcher.c, lease.c).
 */
#pragma once

#include "kv/access/access.h"
#include "service/core/feature.h"

/* Checks whether the asker may make the request. Returns 0 if so. Otherwise fills in the failure
 * and returns ERROR_UNAUTHENTICATED or ERROR_PERMISSION_DENIED, or ERROR_UNAVAILABLE if a
 * non-member forwarded the request. Safe on any thread. */
[[nodiscard]] int rights_check(const struct kv_access *access, const struct asker *asker,
                               const struct request_handler *handler,
                               const Raftkv__V1__Request *request, struct failure *failure);
/* Like rights_check(), for reading a range of keys. */
[[nodiscard]] int rights_check_reading(const struct kv_access *access, const struct asker *asker,
                                       const struct kv_range *range, struct failure *failure);
bool rights_may_read(const struct kv_access *access, const struct asker *asker,
                     ProtobufCBinaryData key);

/* A handler's keys() hook calls these to declare that the request needs `right` to a key, or to a
 * whole range. */
void look_at_key(struct look *look, enum kv_right right, ProtobufCBinaryData key);
void look_at_range(struct look *look, enum kv_right right, const struct kv_range *range);
/* Refuses a request whose keys cannot be determined. */
void look_at_unknown(struct look *look);

/* Fails a call that is not allowed, and logs it. */
void refuse_call(struct call *call, const struct failure *failure);

/* Returns the asker's user. Returns NULL if the user does not exist, if the password has changed
 * since the login, or if the connection's certificate is revoked. */
const struct kv_user *rights_find_user(const struct kv_access *access, const struct asker *asker);
/* Whether the caller may do everything. */
bool rights_administers(const struct kv_access *access, const struct asker *asker);
/* Whether the caller may read everything. */
bool rights_inspects(const struct kv_access *access, const struct asker *asker);
/* Returns the caller's Command.user, which determines the leases that it may use. */
uint64_t rights_lease_owner(const struct kv_access *access, const struct asker *asker);
/* Returns Command.access for the caller's writes. */
uint64_t rights_version(const struct kv_access *access, const struct asker *asker);
