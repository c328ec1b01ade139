/*
 * service/cluster: administration: members, leadership, status, readiness, alarms, snapshots,
 * backups and operations. It never reads or writes a key; the member and the node do the work. May
 * use the core and auth.
 */
#pragma once

#include "cluster/crl_summary.h"
#include "base/list.h"
#include "service/cluster/member_records.h"
#include "service/core/feature.h"

extern const struct feature cluster_feature;

struct member_descriptions {
    Raftkv__V1__Member members[MEMBERS_MAX], *pointers[MEMBERS_MAX];
};

/* Describes the members for a response, and returns their number. The strings are not copied. */
size_t members_describe(struct service *service, struct member_descriptions *ret);

/* ---- private to this folder ---- */

extern const struct request_handler backup_handlers[];
extern const struct request_handler create_handlers[];
extern const struct request_handler join_handlers[];
extern const struct request_handler member_handlers[];
extern const struct request_handler office_handlers[];
extern const struct request_handler operation_handlers[];
extern const struct request_handler snapshot_handlers[];
extern const struct request_handler status_handlers[];

/* How long a member takes to answer a status request. One request is timed at a time. */
struct answer_time {
    uint64_t member_id;
    uint64_t question; /* the forward id of the timed request; 0: none */
    uint64_t asked_at;
    uint64_t took_ms; /* of the last timed request; 0 if it got no answer */
};

/* The last failure to reach a member. */
struct link_failure {
    uint64_t member_id;
    uint64_t at;       /* host time */
    const char *cause; /* static; NULL: none that the status shows */
};

struct cluster {
    struct joins *joins;
    struct member_records records;
    struct list creating;      /* calls that wait for service_cluster_created() */
    struct list compacting;    /* calls that wait for service_compacted() */
    size_t collections;        /* calls that wait for the status of all members */
    char *alarms[ALARM_COUNT]; /* the message of each alarm; NULL if it is not raised */
    bool unprotected;
    struct link_failure link_failures[MEMBERS_MAX]; /* by position in the configuration */
    struct link_failure unlisted_failure;           /* with a member that is not listed there */
    struct crl_summary revocations;                 /* for MemberStatus */
    /* By position in the configuration. */
    struct answer_time answer_times[MEMBERS_MAX];
};

struct operation;

/* alarms.c */
void alarms_fill_status(const struct service *service, Raftkv__V1__MemberStatus *status);
void alarms_add_statistics(struct service *service, struct statistics *statistics);
void alarms_deinit(struct service *service);

/* execute_members.c */
/* The name of the member that a change of membership or leadership is about. */
const char *subject_of_change(const Raftkv__V1__Request *request);
/* Starts the change of membership or leadership that the call requests. */
void execute_membership_change(struct call *call);

/* execute_backup.c: ends a backup before its last chunk, and reports the reason to its reader. */
void backup_cancel(struct service *service, struct operation *operation);
void backups_client_closed(struct service *service, struct service_client *client);

/* joins.c */
void joins_init(struct service *service);
void joins_deinit(struct service *service);
/* Drops the join requests of nodes that have become members or have stopped repeating them. */
void joins_forget_old(struct service *service);
/* Returns the peer address from the join request of the node called `name`, or NULL if there is no
 * such request. Valid until the next call. */
const char *joins_address(struct service *service, const char *name);
