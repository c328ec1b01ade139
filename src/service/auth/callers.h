/* callers: what a port may know about a caller before the request has arrived. */
#pragma once

#include "service/service.h"

/* Whether this node's state has a user or a role, even if the roles are not enforced. */
bool callers_have_accounts(const struct service *service);

/* Returns the name to which a port charges the caller's input. That is the user's name, or NULL if
 * the caller is not a user. While access control is off, it is the caller's address. The result is
 * valid until the service runs again. */
const char *callers_account(const struct service *service, const struct asker *asker);
/* Returns the name to which a port charges the caller's connections. Like callers_account(), but
 * returns the user of a certificate even while access control is off. */
const char *callers_claimant(const struct service *service, const struct asker *asker);
/* Whether the caller may do everything, by the roles that this node knows. */
bool callers_administer(const struct service *service, const struct asker *asker);
/* Whether the caller's statistics, metrics and status may name users. */
bool callers_may_see_users(const struct service *service, const struct asker *asker);
/*
 * Whether to refuse a large request without reading it, because the caller is not a user. Logs the
 * refusal. A node whose roles may be out of date refuses nothing.
 */
bool callers_refuse_upload(struct service *service, const struct asker *asker);

/* ---- expiring_clients.c ---- */

struct call;
struct statistics;

/* Fills in MemberStatus.expiring_clients for the caller of a status request. */
void expiring_clients_fill_status(const struct call *call, Raftkv__V1__MemberStatus *status);
void expiring_clients_add_statistics(const struct service *service, struct statistics *statistics);
