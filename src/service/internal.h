/*
 * The service from the inside: a call, the stages it goes through, and what the files of this room
 * give each other. A call is one request on its way. It is in one stage at a time, and in at most
 * one list (`link`), that of its stage; it ends once, by an answer or by cancellation, and its
 * memory goes when nobody else (the member, a lane, a function on the stack) holds it any more.
 */
#pragma once

#include "base/complaints.h"
#include "kv/kv.h"
#include "proto/requests.h"
#include "raft/member.h"
#include "service/core/deadlines.h"
#include "service/lease/leases.h"
#include "base/list.h"
#include "service/core/quotas.h"
#include "service/keys/range_deletes.h"
#include "service/service.h"
#include "service/watch/watches.h"

/* Who asks for what AllowJoin= lets the service do by itself. */
#define DOOR_JOIN "join"

enum {
    RETRY_MS = 50,           /* between two looks for a leader, or at the link to it */
    OBSERVE_MS = 100,        /* between two notices that only indexes have moved */
    COMPLAIN_MS = 60 * 1000, /* between two journal messages about the same state of things */
    STATUS_ANSWER_MS = 2000, /* for another member's own status */
    CLUSTER_STATUS_MAX = 64, /* status requests that ask all members, under way at once */
    READ_BATCH_MAX = 1024,   /* reads in one job */
    READ_BATCH_BYTES_MAX = 16 * 1024 * 1024, /* of answers of one job; then the rest has to wait */
};

struct call;
struct change_run;
struct request_counts;
struct operation;
struct operations;
struct joins;
struct collection;

/* What whoever asks must be, once there are roles. */
enum request_needs {
    NEEDS_UNSAID,        /* which a test refuses, and rights_check() takes for the last one */
    NEEDS_NOTHING,       /* it tells what the nodes do, and nothing of keys */
    NEEDS_USER,          /* any; leases have to be his */
    NEEDS_KEYS,          /* with roles that allow the keys that the request is about */
    NEEDS_ADMINISTRATOR, /* with a role that may administer */
};

struct request_handler {
    enum request_needs needs;
    bool reads_state; /* unless it writes; any member can, once it knows the read index */
    void (*execute)(struct call *call);
    bool own_operation; /* execute() creates the operation, which spans several calls */
};
const struct request_handler *request_handler(const Raftkv__V1__Request *request);

/* What a call waits for: a constant in the file that lets it wait. Functions may be NULL. */
struct stage {
    const char *name;
    bool nothing_begun;   /* the call can end as if it had never come */
    bool may_take_effect; /* what the call writes may happen after the call has ended */
    /* The call ends: releases what it has in this stage. What was begun goes on. */
    void (*leave)(struct call *call);
    /* The deadline has come: answers the call. NULL: with a Timeout. */
    void (*expire)(struct call *call);
    /* The call is an operation: gives operation_report() how far it has come. */
    void (*report)(struct call *call);
};
/* The call waits for nothing. */
extern const struct stage stage_routing;

struct call {
    struct service *service; /* NULL once the service is gone */
    Raftkv__V1__Request *request;
    const struct request_kind *kind;
    const struct request_handler *handler;
    bool writes, grows; /* request_writes(), request_grows() */
    service_reply reply;
    service_reply progress; /* NULL: nobody wants to know */
    void *data;
    const char *asked_by;        /* static; NULL: a member */
    struct operation *operation; /* NULL: it is none, or has ended */
    bool orphaned;               /* the caller is gone, and it goes on as an operation */
    struct asker asker;
    Raftkv__V1__PasswordHash *new_password; /* in the place of that in set_user; NULL: none */
    uint64_t from; /* member that forwarded it; 0: it came in through a door here */
    uint64_t from_forward_id;
    struct deadline deadline;
    uint64_t begun; /* host time */
    uint64_t begun_microseconds;
    size_t bytes; /* counted against REQUESTS_WAITING_BYTES_MAX */
    struct quota_charge charge;
    const struct stage *stage;
    bool ended;
    unsigned holds;
    struct list link; /* in the list of its stage */
    struct list all;  /* in service->calls, or service->lingering once it has ended */

    /* Of single stages: */
    struct proposal proposal;
    uint64_t forward_id;
    struct change_run *change;
    struct collection *collection;
    uint64_t read_index;       /* of the leader, for a read on another member; 0: none */
    uint64_t read_index_since; /* host time */
    bool leader_reads; /* this member is too far behind for the read, or can't read its state */
    bool tried;   /* a write of a session that a leader may have carried out without an answer */
    bool doubted; /* it is refused, unless users and roles are others once all is applied */
    uint64_t awaited_lease; /* a renewal waits for the outcome of its end, */
    size_t awaited_place;   /* and it is at this place of the request */
    uint64_t range_delete;  /* revision of the delete whose end it awaits, */
    uint64_t deleted;       /* and how many keys that has removed */
};

/* A question under way to another member. */
struct forward {
    uint64_t id; /* 0: this place is free */
    uint64_t member;
    struct call *call;
    size_t seat; /* of a status request with `cluster`: which member's status */
    uint32_t next_free;
};

struct forwards {
    struct forward *places; /* the low bits of an id say which */
    uint32_t capacity;
    uint32_t first_free;
    uint64_t sequence;  /* the high bits of the next id; begins at random, so that answers to a
                           former run of this node find nothing */
    uint64_t target;    /* member that all of `reads` were sent to */
    struct list reads;  /* calls that may be sent again, writes of sessions too */
    struct list writes; /* calls that may not */
    uint64_t leaving[MEMBERS_MAX]; /* members that stop; 0: the place is free */
    size_t next_leaving;           /* whose place is taken next */
};

/* Leader: the members that ask for the read index, each with the number of its question. */
struct index_questions {
    struct index_question {
        uint64_t member, number;
    } of[MEMBERS_MAX];
    size_t count;
};

/* Other members: the question for the read index that is under way to the leader. */
struct index_asked {
    uint64_t leader;       /* 0: there is none, and no read waits */
    uint64_t number;       /* of the last one; begins at random, as ids of forwards do */
    uint64_t time;         /* host time at which it was sent last */
    bool due;              /* the next one is sent at the end of this turn */
    struct list gathering; /* reads for the next one */
    struct list reads;     /* for which it was asked */
    struct list applying;  /* that know their index, until it is applied here */
};

struct read_index_round;
struct read_batch;

struct service {
    struct host *host;
    struct member *member;
    struct state *state;
    struct kv_access *access; /* users and roles, as of what was applied here last */
    struct quotas quotas;
    struct complaints complaints;
    size_t passwords_waiting; /* on their lane */
    const struct identity *identity;
    const struct service_node *node;
    bool asks_to_join;

    service_observer observer;
    void *observer_data;
    uint64_t observe_at; /* UINT64_MAX: nothing to tell */
    struct member_view seen;
    uint64_t seen_configuration;

    bool draining;
    struct operations *operations;
    struct joins *joins;
    struct request_counts *counts; /* by the number of the kind */
    uint64_t forwarded_to_us;
    service_doors doors;
    void *doors_data;
    const char *alarm; /* NULL: none */
    bool unprotected;

    unsigned replying;    /* reply callbacks on the stack */
    bool beginning;       /* calls in `arrived` are being begun */
    size_t count;         /* calls in memory */
    size_t bytes;         /* of their requests */
    size_t unanswered;    /* calls that have not ended */
    uint64_t complain_at; /* not before that about full queues */
    struct list calls;
    struct list lingering;
    struct list arrived;
    struct deadlines deadlines;

    struct list waiting;           /* came in through a door here */
    struct list waiting_forwarded; /* came from another member */
    uint64_t retry_at;             /* UINT64_MAX: nothing to look for */

    struct forwards forwards;
    struct list read_index_gathering;          /* reads for the next round */
    struct index_questions index_questions;    /* for the next round, too */
    struct read_index_round *read_index_round; /* under way; NULL: none */
    struct index_asked index_asked;
    struct list compacting;
    struct list measuring;
    struct list reads_ready;
    struct list behind;
    struct read_batch *read_batch; /* on the state lane; NULL: none */
    size_t collections;
    struct watches watches;
    struct leases leases;
    struct range_deletes range_deletes;
    struct kv_step delete_step; /* how much of a range one entry removes */
};

/* ---- service.c ---- */

/* Takes a new call through its first steps. NULL when it was answered at once. */
struct call *service_start(struct call *call);
/* Begins what reply callbacks have handed in, unless one is still running. */
void service_begin_arrived(struct service *service);
/* There is something new for the observer. */
void service_notice(struct service *service);

/* ---- call.c: the life of a call ---- */

struct call *call_new(struct service *service, Raftkv__V1__Request *request, service_reply reply,
                      void *data);
void call_hold(struct call *call);
/* The memory goes with the last hold of an ended call. */
void call_release(struct call *call);
/* Ends it without an answer. */
void call_end(struct call *call);
/* Ends it with this answer; the id is filled in. The call may be gone afterwards. */
void call_answer(struct call *call, Raftkv__V1__Response *response);
void call_fail(struct call *call, const struct failure *failure);
void call_fail_with(struct call *call, enum error_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Whether it may be sent to a leader again while it is not known what became of it. */
bool call_is_repeatable(const struct call *call);
/* A leader has not answered it, or only that the outcome is unknown: whether it is to be routed
 * again. */
bool call_tries_again(struct call *call, bool outcome_unknown);
/* How long it had until its deadline, in milliseconds. */
uint64_t call_time_allowed(const struct call *call);
/* Its deadline has come. */
void call_expire(struct call *call);
/* The service goes down. */
void call_abort(struct call *call);

/* ---- route.c: where a call is carried out ---- */

void route_call(struct call *call);
/* Carries it out here, if whoever asks may have that. */
void call_execute(struct call *call);
/* The same for one with `doubted`, now that everything acknowledged before it came is applied. */
void call_execute_doubted(struct call *call);
/* Nothing happened so far, because `refused_by` was not the leader: looks for the right one. */
void route_call_again(struct call *call, uint64_t refused_by);
/* Puts it into the queue for a leader. */
void route_wait(struct call *call);
/* Something about the leader may have changed. */
void route_waiting(struct service *service);
void route_arm_retry(struct service *service);

/* ---- forward.c: questions to other members ---- */

void forward_call(struct call *call, uint64_t leader);
/* Asks a member in the name of a call; returns the id of the question. */
uint64_t forward_send(struct call *call, Raftkv__V1__Request *request, uint64_t timeout,
                      uint64_t member, size_t seat);
/* Forgets a question; its answer will be ignored. */
void forward_forget(struct service *service, uint64_t id);
/* Takes back the reads that were sent to a member that is not the leader or out of reach; they wait
 * for a leader then. */
void forward_recall_reads(struct service *service, uint64_t leader);
/* Ends the writes whose answer can't come any more, because the link to the leader has broken. */
void forward_give_up_writes(struct service *service);
/* Whether nothing may be forwarded to this member, because it stops. */
bool forward_is_leaving(const struct service *service, uint64_t member);

/* ---- execute_*.c: what the serving leader does, or any member where no leader is needed ---- */

void execute_put(struct call *call);
void execute_delete(struct call *call);
void execute_get(struct call *call);
void execute_list(struct call *call);
void execute_transaction(struct call *call);
void execute_grant_lease(struct call *call);
void execute_renew_leases(struct call *call);
void execute_revoke_lease(struct call *call);
void execute_leases(struct call *call);
void execute_members(struct call *call);
void execute_change(struct call *call);
void execute_status(struct call *call);
void execute_snapshot(struct call *call);
void execute_stats(struct call *call);
void execute_backup(struct call *call);
void execute_barrier(struct call *call);
void execute_verify_leader(struct call *call);

/* operations.c */
void operations_init(struct service *service);
void operations_deinit(struct service *service);
void operations_tick(struct service *service);
uint64_t operations_deadline(const struct service *service);
/* False: there are too many, which the call was answered. */
bool operation_begin(struct call *call);
/* Its call was answered with that. */
void operation_end(struct service *service, struct operation *operation,
                   const Raftkv__V1__Response *response);
/* Its caller is gone, and the call has ended without an answer. */
void operation_abandoned(struct service *service, struct operation *operation,
                         bool outcome_unknown);
/* The caller is gone: whether the call goes on without it. */
bool operation_outlives(struct call *call);
/* How far the call has come, if it is an operation. Without a total the unit (static) does not
 * count. */
void operation_report(struct call *call, const char *phase, uint64_t done, uint64_t total,
                      const char *unit);
void execute_operation(struct call *call);
void execute_operations(struct call *call);

/* execute_backup.c: an end before the last chunk. The reader is told why. */
void backup_cancel(struct service *service, struct operation *operation);

/* joins.c */
void joins_init(struct service *service);
void joins_deinit(struct service *service);
/* Forgets those that are members now, or have stopped asking. */
void joins_forget_old(struct service *service);
/* Where the node of this name that asks to join listens for peers; NULL: none asks. Valid until the
 * next call. */
const char *joins_address(struct service *service, const char *name);
void execute_pending(struct call *call);
void execute_accept(struct call *call);
void execute_reject(struct call *call);

/* execute_stats.c: counting. */
void stats_init(struct service *service);
void stats_deinit(struct service *service);
/* A call is answered, with an error or (NULL) not. */
void stats_count(const struct call *call, const Raftkv__V1__Error *error);

/* Proposes an encoded command (taken over); answer_written() is called when it is applied. */
void write_propose(struct call *call, uint8_t *data, size_t size);
/* Answers a delete; at_least: there were more keys than are counted. */
void answer_deleted(struct call *call, uint64_t revision, uint64_t deleted, bool at_least);
/* Proposes a put or delete with more to it than a command of its own can say, or a transaction. */
void transaction_propose(struct call *call);
/* Answers with what that did; its continuations are completed in place. */
void answer_transacted(struct call *call, Raftkv__V1__TransactionResponse *response);
/* All members understand transactions (proto/command.proto), leases and sessions. */
bool service_has_transactions(const struct service *service);
/* False: they do not, which the call was answered; `what` of it the call needs. */
bool members_understand(struct call *call, const char *what);
/* The same for what came with this version of the peers' protocol. */
bool members_speak(struct call *call, uint32_t protocol, const char *what);

/* execute_leases.c */
void answer_granted(struct call *call, const struct kv_result *result);
void answer_revoked(struct call *call, const struct kv_result *result);
/* A majority has confirmed that this member leads, or the end of a lease is decided. */
void answer_renewed(struct call *call);
/* What the state says of leases. Zero-initialised is empty. */
struct leases_read {
    struct kv_lease *leases;
    size_t count;
    uint64_t next; /* the first one that does not fit; 0: there is none */
    struct kv_list keys;
};
/* On the state lane. 0, ERROR_NOT_FOUND or a negative errno. */
int read_leases(struct state *state, const Raftkv__V1__LeasesRequest *request, uint64_t user,
                struct leases_read *ret);
void leases_read_deinit(struct leases_read *read);
void answer_leases(struct call *call, const struct leases_read *read);

/* execute_access.c: users and roles. */
void execute_change_of_access(struct call *call);
void answer_access_changed(struct call *call, const struct kv_result *result);
void execute_who_am_i(struct call *call);
/* access and authenticate, which read; and their answers, by the state that was read. */
void execute_look_at_access(struct call *call);
void answer_look_at_access(struct call *call, struct kv_access *access);
/* Answers a call that is not allowed, and logs it. */
void refuse_call(struct call *call, const struct failure *failure);

/* Reads that wait for a revision may have it now. */
void read_wake_behind(struct service *service);
/* Has call_read() called when everything acknowledged before now is applied here. */
void read_index_wait(struct call *call);
void read_index_deinit(struct service *service);
/* read_index_ask.c: the same on a member that does not lead. */
void read_index_ask(struct call *call);
/* Sends the question for the reads that have gathered, if one is due. */
void read_index_ask_flush(struct service *service);
/* Whether this member can answer a call itself while another one leads. */
bool read_index_suffices(const struct call *call);
/* The leader is another one now (0: none is within reach), or is to be asked once more. False:
 * nothing waits for it or for its index. */
bool read_index_look_again(struct service *service, uint64_t leader);
/* More is applied here. */
void read_index_applied(struct service *service);
/* Has the leader answer a read. */
void read_leave_to_leader(struct call *call);
/* The read index is there (or none is needed): reads. */
void call_read(struct call *call);
/* Puts a get or list into the queue for the state lane; read_submit() has the queue worked off. */
void read_enqueue(struct call *call);
void read_submit(struct service *service);
void read_deinit(struct service *service);
void answer_members(struct call *call);
void answer_verified(struct call *call);
/* A member's answer to a question of forward_send(). NULL: the answer makes no sense. */
void collection_answered(struct call *call, size_t seat, const Raftkv__V1__Response *response);
