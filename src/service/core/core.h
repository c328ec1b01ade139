/*
 * service/core: the path that all requests share: admission, routing, forwarding, deadlines,
 * reading and proposing. It never looks into the body of a request, and reaches features only
 * through the tables of feature.h. May use base, proto, raft and kv.
 */
#pragma once

#include "cluster/settings_text.h"
#include "service/condition.h"
#include "service/core/read_queue.h"
#include "service/core/call.h"
#include "service/core/due.h"
#include "service/core/failed_writes.h"
#include "service/core/flow_control.h"
#include "service/core/forward.h"
#include "service/core/forward_answers.h"
#include "service/core/known_roles.h"
#include "service/core/load.h"
#include "service/core/long_reads.h"
#include "service/core/pinning.h"
#include "service/core/read.h"
#include "service/core/read_index.h"
#include "service/core/slow.h"
#include "service/core/write_queue.h"

struct service {
    struct host *host;
    struct member *member;
    struct state *state;
    struct reader_lanes *reader_lanes;
    struct kv_access *access; /* users and roles, as last applied on this node */
    /* Member records (kv/members.h), as last applied; may be NULL. */
    Raftkv__V1__StoredMembers *members;
    uint64_t compacted_revision;
    struct pinning pinning;
    struct known_roles roles;
    struct tenants tenants;
    struct quotas quotas;
    uint64_t data_quota; /* see service_set_data_quota() */
    /* The data size at which the reserve for locks starts. If this is below the quota, the reserve
     * starts at the quota instead. See data_limit.c. */
    uint64_t reserve_start;
    bool data_quota_includes_reserve, data_quota_is_known;
    bool asks_to_join;
    bool etcd_access_rules; /* never changes once there are requests */
    /* The port on which other machines can get the metrics; 0 if there is none. */
    unsigned metrics_port;
    char shared_settings[SETTINGS_TEXT_SIZE];
    char stuck_turn[MEMBER_NAME_MAX + 1]; /* as in MemberStatus; see monitor/turn_age.c */
    const struct identity *identity;
    const struct service_node *node;
    const struct signer *signer; /* NULL: this node cannot sign; a reload replaces it */

    service_observer observer;
    void *observer_data;
    uint64_t observe_at; /* UINT64_MAX: no notification is pending */
    struct member_view seen;
    struct node_condition seen_condition; /* as of `seen` */
    uint64_t seen_configuration;
    struct {
        uint64_t term, end;
    } backlog;         /* see OBSTACLE_BACKLOG */
    bool data_differs; /* this node has the alarm data-differs */
    struct due due;
    struct failed_writes failed_writes;

    bool draining;
    struct operations *operations;
    struct request_counts *counts; /* indexed by the number of the request's kind */
    uint64_t forwarded_to_us;
    struct list clients;
    struct slow_calls slow;

    unsigned replying;    /* the number of reply callbacks on the stack */
    bool beginning;       /* calls in `arrived` are being started */
    size_t count;         /* calls in memory, except those that wait for a quota */
    size_t bytes;         /* the total size of the requests of the calls in `count` */
    size_t unanswered;    /* calls that have not ended */
    uint64_t complain_at; /* the earliest time for the next warning about full queues */
    struct list calls;
    struct list lingering;
    struct list arrived;
    struct deadlines deadlines;

    struct list waiting;           /* calls from this node's clients that wait for a leader */
    struct list waiting_forwarded; /* forwarded calls that wait for a leader */
    uint64_t retry_at;             /* UINT64_MAX: no retry is due */

    struct flow_control flow_control;
    struct forwards forwards;
    struct forward_answers forward_answers;
    struct list read_index_gathering;       /* reads for the next round */
    struct index_questions index_questions; /* other members' requests for the next round */
    struct index_rounds index_rounds;
    struct index_asked index_asked;
    struct reads reads;
    struct list behind;
    struct long_reads long_reads;
    struct read_queue read_queue;
    struct write_queue write_queue;
    struct loads loads;
    struct authors authors;

    const struct feature *const *features; /* ends with NULL */
    bool features_need_flush;              /* see struct feature */
    const struct request_handler *handlers[REQUEST_BODY_LIMIT];
    const struct authorizer *authorizer;

    /* The state of the features. Each type is defined in its feature's folder. */
    struct auth *auth;
    struct cluster *cluster;
    struct inspect *inspect;
    struct invite *invite;
    struct common_start *common_start;
    struct cluster_clock *clock;
    struct list relayed_history_compactions;
    uint64_t archived_time; /* as last reported in a ChangesRequest */
    uint64_t archived_at;   /* host time at which archived_time last changed */
    struct leases *leases;
    struct monitor *monitor;
    struct range_deletes *range_deletes;
    struct totals *totals;
    struct watches *watches;
    struct write_log *write_log;
};

/* Checks a call against this node's roles. Returns 0, or an error code with the failure. */
static inline int call_authorize(const struct call *call, struct failure *failure) {
    return call->service->authorizer->allows_call(call, failure);
}

/* Builds a temporary PeerMessage with this body, as REQUEST_OF() builds a request. */
#define PEER_MESSAGE_OF(KIND, member, body)                                     \
    (&(Raftkv__V1__PeerMessage){                                                \
        .base = PROTOBUF_C_MESSAGE_INIT(&raftkv__v1__peer_message__descriptor), \
        .body_case = RAFTKV__V1__PEER_MESSAGE__BODY_##KIND,                     \
        .member = (body)})
/* Encodes the message, and passes it to the host's send(). */
void service_send(struct service *service, uint64_t member, bool urgent,
                  const Raftkv__V1__PeerMessage *message);

/* Returns the name of the member that received a request from its client. `from` has the same
 * meaning as in struct call, so 0 means this node. The name is valid until the members change. */
const char *service_receiver_name(const struct service *service, uint64_t from);

/* Schedule a notification of the observer: at the next tick, or by the host time `time`. */
void service_notice(struct service *service);
void service_notice_at(struct service *service, uint64_t time);

/* Whether `condition` differs from seen_condition in a way that matters to waiting requests, to
 * watches or to the observer. */
bool service_condition_is_news(const struct service *service, struct node_condition condition);
/* Updates seen_condition from service->seen, and returns service_condition_is_news(). */
bool service_note_condition(struct service *service);
