/*
 * api/etcd/admin: etcd's Auth, Cluster and Maintenance services, and its health checks. It keeps no
 * state between calls, and decides no permission. May use api/etcd/core, http and format.
 */
#pragma once

#include "api/etcd/core/call.h"
#include "base/version.h"

extern const struct rpc_method etcd_auth_methods[];
extern const struct rpc_method etcd_auth_changes_methods[];
extern const struct rpc_method etcd_cluster_methods[];
extern const struct rpc_method etcd_member_changes_methods[];
extern const struct rpc_method etcd_maintenance_methods[];
extern const struct rpc_method etcd_snapshot_methods[];
void etcd_add_health(struct etcd *etcd, struct rpc_server *server);

/* ---- private to this folder ---- */

#define ETCD_USER_NOT_FOUND "etcdserver: user name not found"
#define ETCD_ROLE_NOT_FOUND "etcdserver: role name not found"

/* Authorizes a call that reveals the cluster's status, and then calls `next`. Fails the call
 * instead if the status requires a user and the caller is not authenticated as one. */
void etcd_authorize_status(struct etcd_call *call, etcd_handler next);
/* Calls `next` if the caller is an administrator, and fails the call otherwise. */
void etcd_authorize_administrator(struct etcd_call *call, etcd_handler next);
/* Reads the users and roles, which needs the permission inspect. */
void etcd_read_access(struct etcd_call *call, etcd_done done);
/* Like etcd_read_access(), but reads only this user, or no user if `name` is empty. */
void etcd_read_user(struct etcd_call *call, const char *name, etcd_done done);
/* Whether the user has this role. `user` may be NULL. */
bool etcd_has_role(const Raftkv__V1__User *user, const char *role);
/* "http://" or "https://". */
const char *etcd_peer_scheme(const struct etcd *etcd);
/* Converts the members to etcd's messages, in the same order. The result points into `members`. */
Etcd__Member **etcd_list_members(struct etcd_call *call,
                                 const Raftkv__V1__MembersResponse *members);
/* Replies with a MemberListResponse. */
void etcd_reply_members(struct etcd_call *call, const Raftkv__V1__Response *response);
/* Whether the member reports this alarm. */
bool etcd_has_alarm(const Raftkv__V1__MemberStatus *member, Etcd__AlarmType alarm);
const char *etcd_alarm_name(Etcd__AlarmType alarm);
