/*
 * commands: the table of all commands, and those that have no folder of their own. A command builds
 * requests from its arguments and shows the responses, and never opens a socket itself. May use all
 * other folders of the client.
 */
#pragma once

#include "raftkvctl/core/invocation.h"

enum { HEALTH_TIMEOUT_MS = 5000 }; /* for health, unless --timeout= is given */

/* All commands; ends with a NULL name. */
extern const struct command commands[];

/* exchanges.c: every command that is one request. */
int run_exchange(struct invocation *invocation, const struct arguments *arguments);
int run_member_add(struct invocation *invocation, const struct arguments *arguments);
int run_member_remove(struct invocation *invocation, const struct arguments *arguments);
int run_member_list(struct invocation *invocation, const struct arguments *arguments);

/* keys.c */
int run_put(struct invocation *invocation, const struct arguments *arguments);
int run_get(struct invocation *invocation, const struct arguments *arguments);
int run_delete(struct invocation *invocation, const struct arguments *arguments);

/* list.c */
int run_list(struct invocation *invocation, const struct arguments *arguments);

/* transaction.c */
int run_transaction(struct invocation *invocation, const struct arguments *arguments);

/* diff.c */
int run_diff(struct invocation *invocation, const struct arguments *arguments);

/* watch.c */
int run_watch(struct invocation *invocation, const struct arguments *arguments);

/* history.c */
int run_history(struct invocation *invocation, const struct arguments *arguments);
int run_compact(struct invocation *invocation, const struct arguments *arguments);

/* lease.c */
int run_lease_grant(struct invocation *invocation, const struct arguments *arguments);
int run_lease_renew(struct invocation *invocation, const struct arguments *arguments);
int run_lease_revoke(struct invocation *invocation, const struct arguments *arguments);
int run_lease_show(struct invocation *invocation, const struct arguments *arguments);
int run_lease_list(struct invocation *invocation, const struct arguments *arguments);

/* access.c */
int run_auth_disable(struct invocation *invocation, const struct arguments *arguments);
int run_auth_enable(struct invocation *invocation, const struct arguments *arguments);
int run_auth_status(struct invocation *invocation, const struct arguments *arguments);
int run_role_set(struct invocation *invocation, const struct arguments *arguments);
int run_role_remove(struct invocation *invocation, const struct arguments *arguments);
int run_role_list(struct invocation *invocation, const struct arguments *arguments);
int run_user_set(struct invocation *invocation, const struct arguments *arguments);
int run_user_password(struct invocation *invocation, const struct arguments *arguments);
int run_user_token(struct invocation *invocation, const struct arguments *arguments);
int run_user_remove(struct invocation *invocation, const struct arguments *arguments);
int run_user_list(struct invocation *invocation, const struct arguments *arguments);

/* health.c */
int run_health(struct invocation *invocation, const struct arguments *arguments);
/* Names the problems on standard error, unless standard output is a terminal that shows them. */
void report_health(const struct invocation *invocation, const Raftkv__V1__StatusResponse *status,
                   const Raftkv__V1__Health *health);
/* Prints those warnings of `health` that are on these topics (enum health_topic). */
void report_health_warnings(const Raftkv__V1__StatusResponse *status,
                            const Raftkv__V1__Health *health, unsigned topics);

/* monitor.c */
int run_metrics(struct invocation *invocation, const struct arguments *arguments);
int run_clients(struct invocation *invocation, const struct arguments *arguments);

/* bug_report.c */
int run_bug_report(struct invocation *invocation, const struct arguments *arguments);

/* inspect.c */
int run_usage(struct invocation *invocation, const struct arguments *arguments);
int run_verify(struct invocation *invocation, const struct arguments *arguments);
