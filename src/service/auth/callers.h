/* callers: what a port may know about a caller before the request has arrived. */
#pragma once

#include "service/service.h"

/* The name under which a port counts the caller's input: the user's, or the caller's address while
 * access control is off. NULL if the caller is not a user. Valid until the service runs again. */
const char *callers_account(const struct service *service, const struct asker *asker);
/* The name under which a port counts the caller's connections. Like callers_account(), but returns
 * the user of a certificate even while access control is off. */
const char *callers_claimant(const struct service *service, const struct asker *asker);
/* Whether the caller may do everything, by the roles that this node knows. */
bool callers_administer(const struct service *service, const struct asker *asker);
/*
 * Whether to refuse a large request without reading it, because the caller is not a user. Logs the
 * refusal. A node whose roles may be out of date refuses nothing.
 */
bool callers_refuse_upload(struct service *service, const struct asker *asker);
