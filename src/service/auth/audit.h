/* Logs changes to members, users and roles, and refused requests, with the user's name. It never
 * logs a value or a password. */
#pragma once

#include "service/service.h"

struct audit_name {
    char text[USER_NAME_MAX + 1];
};

/* Returns the caller's name for the journal: the user's, or else "root", "account UID" or
 * "nobody". */
struct audit_name audit_name_of(const struct service *service, const struct asker *asker);

/* Logs a refused request, at most once a minute for the same user, address and request. */
void audit_refusal(struct service *service, const struct asker *asker, const char *request,
                   enum error_code code);
/* Like audit_refusal(). If a permission is missing, it also logs the message, which may name a key.
 */
void audit_failure(struct service *service, const struct asker *asker, const char *request,
                   const struct failure *failure);
/* Logs that the call has changed the user or role named `subject`. */
void audit_access(const struct call *call, const char *subject);
/* Logs an administrative request. `subject` is the member that it changes, or the revision to which
 * it has compacted the history. */
void audit_request(const struct call *call, const char *subject);
