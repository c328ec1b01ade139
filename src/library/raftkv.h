/*
 * libraftkv: a client of raftkv, the replicated key-value store. libraftkv(3) introduces it, and
 * has examples.
 *
 * A client reaches one cluster. A function such as raftkv_put() makes a request, setters add to it,
 * and raftkv_call(), which waits, or raftkv_call_async(), which does not, carries it out:
 *
 *     r = raftkv_call(client, raftkv_put(raftkv_text("rooms/hall"), raftkv_text("cold")), NULL);
 *
 * A client and all that was made with it belong to one thread at a time. Clients share nothing.
 * When memory runs out the process ends (abort(3)).
 *
 * Structures that the library hands out may get more members at their end: use them through the
 * pointer, and neither copy them as a whole nor make arrays of them.
 */
#ifndef RAFTKV_H
#define RAFTKV_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#ifdef __cplusplus
extern "C" {
#endif

#define RAFTKV_USE_RESULT __attribute__((warn_unused_result))

/* Some bytes, which stay their owner's. */
struct raftkv_bytes {
    const void *data;
    size_t size;
};

/* Some keys, in the order of their bytes: those with the prefix that are >= from and < to. What is
 * empty bounds nothing, so zeros are all keys. */
struct raftkv_range {
    struct raftkv_bytes prefix, from, to;
};

static inline struct raftkv_bytes raftkv_bytes(const void *data, size_t size) {
    struct raftkv_bytes bytes;

    bytes.data = data;
    bytes.size = size;
    return bytes;
}

/* A C string, without the NUL at its end. */
static inline struct raftkv_bytes raftkv_text(const char *text) {
    return raftkv_bytes(text, strlen(text));
}

/* All keys that begin with a C string. */
static inline struct raftkv_range raftkv_prefix(const char *prefix) {
    struct raftkv_range range;

    memset(&range, 0, sizeof range);
    range.prefix = raftkv_text(prefix);
    return range;
}

/* ---- errors ---- */

/* Why a request failed. The numbers are those of the client protocol (ErrorCode in raftkv.proto),
 * where later nodes may have more of them. */
enum raftkv_error {
    RAFTKV_ERROR_INVALID_ARGUMENT = 1, /* the request is wrong; the message says what is allowed */
    RAFTKV_ERROR_NOT_FOUND = 2,        /* no such key, or lease */
    RAFTKV_ERROR_ALREADY_EXISTS = 3,
    RAFTKV_ERROR_COMPARE_FAILED = 4, /* a condition did not hold, and nothing happened */
    RAFTKV_ERROR_NO_LEADER = 5, /* no node led the cluster up to the deadline; nothing happened */
    RAFTKV_ERROR_NOT_LEADER = 6,
    RAFTKV_ERROR_TIMEOUT = 7,
    RAFTKV_ERROR_TOO_LARGE = 8,
    RAFTKV_ERROR_BUSY = 9, /* a limit on work under way was reached; nothing happened */
    RAFTKV_ERROR_NO_SPACE = 10,
    RAFTKV_ERROR_COMPACTED = 11,   /* the changes that a watch wants are no longer retained */
    RAFTKV_ERROR_UNAVAILABLE = 12, /* no node could be reached, or the one that was asked is gone */
    RAFTKV_ERROR_UNAUTHENTICATED = 13,
    RAFTKV_ERROR_PERMISSION_DENIED = 14,
    RAFTKV_ERROR_CONFIGURATION_CONFLICT = 15,
    RAFTKV_ERROR_WOULD_LOSE_QUORUM = 16,
    RAFTKV_ERROR_UNSUPPORTED = 17, /* the node does not know this request */
    RAFTKV_ERROR_INTERNAL = 18,
    RAFTKV_ERROR_SESSION_ENDED = 19
};

struct raftkv_failure {
    int code;            /* enum raftkv_error */
    int outcome_unknown; /* the write may or may not take effect; 0: nothing happened */
    const char *message; /* one sentence for a person */
};

/* "NotFound" ... */
const char *raftkv_error_name(int code);
/* Of the library: "0.1.0". */
const char *raftkv_library_version(void);

/* ---- clients ---- */

struct raftkv_client;

/*
 * Makes a client of the cluster with these nodes: "HOST:PORT,HOST:PORT" ... NULL: those of the
 * environment variable RAFTKV_ENDPOINTS, or else 127.0.0.1:4711. It connects by itself when there
 * is something to do: to the first node that answers, and to another one when that fails.
 *
 * Returns 0, -EINVAL when there is no endpoint or something else among them, or another negative
 * errno, for want of file descriptors.
 */
int raftkv_client_new(struct raftkv_client **ret, const char *endpoints) RAFTKV_USE_RESULT;
/* Frees it, with its sessions, mirrors and calls under way, whose callbacks are not called any
 * more. In a forked child that has not used the client, the parent's sessions are not affected.
 * Takes NULL; returns NULL. */
struct raftkv_client *raftkv_client_free(struct raftkv_client *client);

/* How long a request may take in all, on however many nodes; 20000 ms unless set. */
void raftkv_client_set_timeout(struct raftkv_client *client, uint32_t milliseconds);
/*
 * The files with which the client speaks TLS with the nodes, in PEM: authorities that it trusts,
 * and the certificate and the private key that it shows, or NULL for both to show none. `authority`
 * NULL: no TLS. They are read for each connection, so that renewed ones are used from the next one
 * on; when something is wrong with them, requests fail with RAFTKV_ERROR_INVALID_ARGUMENT and say
 * what.
 *
 * Not called: the files of the user, where raftkvctl(1) has them too; without those there is no
 * TLS.
 */
void raftkv_client_set_tls(struct raftkv_client *client, const char *authority,
                           const char *certificate, const char *key);
/*
 * The user as whom the client logs in on each connection from now on, and his password or token;
 * both are copied. NULL for both: it does not, and is who its certificate says. When they are
 * wrong, requests fail with RAFTKV_ERROR_UNAUTHENTICATED.
 */
void raftkv_client_set_user(struct raftkv_client *client, const char *user, const char *password);
/* Whether requests wait, within their timeout, when no node can be reached. Not set (0), they fail
 * at once, with RAFTKV_ERROR_UNAVAILABLE, when all endpoints have been tried. What has begun once,
 * a watch, a mirror or a lock, waits in any case. */
void raftkv_client_set_wait_for_nodes(struct raftkv_client *client, int wait);
/* Whether to look for the leader and send requests there. Every node answers all requests, but the
 * leader answers writes sooner. Not set: 0. */
void raftkv_client_set_follow_leader(struct raftkv_client *client, int follow);

/*
 * For the caller's event loop: a file descriptor, the same for the life of the client. Whenever it
 * is readable (POLLIN), also because time has passed, call raftkv_client_process(), which does what
 * can be done without waiting, and calls callbacks. Neither read from the descriptor nor close it.
 */
int raftkv_client_descriptor(const struct raftkv_client *client);
/* Returns 0 or a negative errno; -EDEADLK in a callback of this client. */
int raftkv_client_process(struct raftkv_client *client);
/* For programs without an event loop: waits until there is something to process, but at most so
 * long (-1: without a limit), and does it. Returns as raftkv_client_process() does. */
int raftkv_client_wait(struct raftkv_client *client, int milliseconds);

/* ---- requests ---- */

struct raftkv_request;

/*
 * Each makes a request, with copies of the bytes that are passed. It is freed by the function that
 * it is given to. Keys have 1 to 4096 bytes, values at most 4 MiB.
 */
struct raftkv_request *raftkv_put(struct raftkv_bytes key,
                                  struct raftkv_bytes value) RAFTKV_USE_RESULT;
/* Fails with RAFTKV_ERROR_NOT_FOUND when there is no such key. */
struct raftkv_request *raftkv_get(struct raftkv_bytes key) RAFTKV_USE_RESULT;
/* Deleting what is not there succeeds. */
struct raftkv_request *raftkv_delete(struct raftkv_bytes key) RAFTKV_USE_RESULT;
/* Deletes all keys of the range at once. */
struct raftkv_request *raftkv_delete_range(struct raftkv_range range) RAFTKV_USE_RESULT;
/* Lists keys with their values, page by page: raftkv_request_set_continuation(). */
struct raftkv_request *raftkv_list(struct raftkv_range range) RAFTKV_USE_RESULT;
/* Does all or nothing of what raftkv_request_then() adds. */
struct raftkv_request *raftkv_transaction(void) RAFTKV_USE_RESULT;
/*
 * Follows the changes of the range, and of what raftkv_request_add_key() and ..._add_range() add.
 * For raftkv_call_async() only: the callback is called for each answer, until one is a failure. The
 * first one has no events, and says from behind which revision on every change comes. When its node
 * fails the watch goes on at another one, and neither repeats nor loses a change. It waits for a
 * node as long as it takes; a timeout, where one is set, is for the first answer.
 */
struct raftkv_request *raftkv_watch(struct raftkv_range range) RAFTKV_USE_RESULT;
/* A watch of nothing yet. */
struct raftkv_request *raftkv_watch_keys(void) RAFTKV_USE_RESULT;
/* The retained puts and deletes of a key, newest first: raftkv_answer_event(). Paged like a list;
 * takes RAFTKV_STALE and RAFTKV_KEYS_ONLY. */
struct raftkv_request *raftkv_history(struct raftkv_bytes key) RAFTKV_USE_RESULT;
/* Discards the history before a revision, on all members. */
struct raftkv_request *raftkv_compact(uint64_t revision) RAFTKV_USE_RESULT;
/* A lease lives as long as somebody renews it in time, and keys that were put with it are deleted
 * when it ends. From 1000 ms to 285 years. A session (see below) renews its own. */
struct raftkv_request *raftkv_grant_lease(uint64_t ttl_ms) RAFTKV_USE_RESULT;
struct raftkv_request *raftkv_renew_lease(uint64_t lease) RAFTKV_USE_RESULT;
struct raftkv_request *raftkv_revoke_lease(uint64_t lease) RAFTKV_USE_RESULT;
/* What there is to know of one lease, or of all (0). */
struct raftkv_request *raftkv_show_leases(uint64_t lease) RAFTKV_USE_RESULT;
/* The status of the node that answers; with RAFTKV_CLUSTER that of all members. */
struct raftkv_request *raftkv_status(void) RAFTKV_USE_RESULT;
/*
 * Any request of the client protocol, also those that no function here makes: changes of the
 * membership, backups, statistics ... It is an encoded raftkv.v1.Request of raftkv.proto, without
 * an id, and raftkv_answer_encoded() gives the Response. When it has `progress` set, and is given
 * to raftkv_call_async(), the callback is called for each answer that says how the request comes
 * on, with raftkv_answer_has_more(), before it is called for the last one.
 */
struct raftkv_request *raftkv_encoded_request(struct raftkv_bytes message) RAFTKV_USE_RESULT;

/* Only for requests that are not used after all. Takes NULL; returns NULL. */
struct raftkv_request *raftkv_request_free(struct raftkv_request *request);

/*
 * Setters. One that does not belong to the request makes it fail with RAFTKV_ERROR_INVALID_ARGUMENT
 * and a message that names the setter.
 */
enum raftkv_flag {
    RAFTKV_STALE = 1 << 0,      /* get, list: from the asked node's own state, however old */
    RAFTKV_PREVIOUS = 1 << 1,   /* put, delete, watch: also what was there before */
    RAFTKV_KEYS_ONLY = 1 << 2,  /* list, watch: without the values */
    RAFTKV_COUNT_ONLY = 1 << 3, /* list: only how many keys there are */
    RAFTKV_REVERSE = 1 << 4,    /* list: the last keys first */
    RAFTKV_WITHOUT_PUTS = 1 << 5,
    RAFTKV_WITHOUT_DELETES = 1 << 6, /* watch */
    RAFTKV_CLUSTER = 1 << 7          /* status */
};
void raftkv_request_set_flags(struct raftkv_request *request, unsigned flags);
/* Instead of the client's; at most an hour. */
void raftkv_request_set_timeout(struct raftkv_request *request, uint32_t milliseconds);
/* get, list: wait until the state that answers has come that far. */
void raftkv_request_set_min_revision(struct raftkv_request *request, uint64_t revision);
/* get, list, also in a transaction: reads the data as it was at this revision. Fails with
 * RAFTKV_ERROR_COMPACTED if the history starts later, and with RAFTKV_ERROR_INVALID_ARGUMENT if the
 * revision is in the future. To read all pages of a list at one revision, pass
 * raftkv_answer_revision() of the first page. */
void raftkv_request_set_revision(struct raftkv_request *request, uint64_t revision);
/* watch: the first one that is wanted. */
void raftkv_request_set_from_revision(struct raftkv_request *request, uint64_t revision);
/* put: delete the key when this lease ends. */
void raftkv_request_set_lease(struct raftkv_request *request, uint64_t lease);
/* list, leases: how many in one page, at most 10000; 1000 unless set. */
void raftkv_request_set_limit(struct raftkv_request *request, uint32_t items);
/* list, leases: go on behind the page that this is of (raftkv_answer_continuation()). */
void raftkv_request_set_continuation(struct raftkv_request *request,
                                     struct raftkv_bytes continuation);
/* watch: at most 128 keys and ranges, which do not overlap. */
void raftkv_request_add_key(struct raftkv_request *request, struct raftkv_bytes key);
void raftkv_request_add_range(struct raftkv_request *request, struct raftkv_range range);

/*
 * Conditions: one of a put or a delete of a key, for that key, or up to 128 of a transaction. The
 * condition holds when what the key has now stands in this relation to what is given.
 */
enum raftkv_relation {
    RAFTKV_EQUAL = 0,
    RAFTKV_NOT_EQUAL = 1,
    RAFTKV_LESS = 2,
    RAFTKV_GREATER = 3
};
/* All are 0 for a missing key. */
enum raftkv_number {
    RAFTKV_CREATE_REVISION = 0, /* the write that created the key */
    RAFTKV_MODIFY_REVISION = 1, /* the last write of it */
    RAFTKV_KEY_VERSION = 2      /* writes since its creation, from 1 */
};
void raftkv_request_if_exists(struct raftkv_request *request, struct raftkv_bytes key, int exists);
/* Does not hold for a missing key. */
void raftkv_request_if_value(struct raftkv_request *request, struct raftkv_bytes key,
                             enum raftkv_relation relation, struct raftkv_bytes value);
void raftkv_request_if_number(struct raftkv_request *request, struct raftkv_bytes key,
                              enum raftkv_number number, enum raftkv_relation relation,
                              uint64_t value);

/* transaction: takes a get, list, put or delete, and carries it out when all conditions hold, or
 * when one does not. At most 128 each. */
void raftkv_request_then(struct raftkv_request *request, struct raftkv_request *operation);
void raftkv_request_otherwise(struct raftkv_request *request, struct raftkv_request *operation);

/* ---- calls ---- */

struct raftkv_answer;
struct raftkv_pending;

/*
 * Carries out a request and waits for its answer. Meanwhile callbacks of other calls may come.
 * Returns 0 and the answer, unless `ret` is NULL; an enum raftkv_error, which
 * raftkv_client_failure() explains; -EDEADLK in a callback of this client; or -ECANCELED if a
 * callback has freed the client or the object waited for. Frees the request in any case.
 */
int raftkv_call(struct raftkv_client *client, struct raftkv_request *request,
                struct raftkv_answer **ret);
/* Why a function that waits failed last; valid until the next one is called. */
const struct raftkv_failure *raftkv_client_failure(const struct raftkv_client *client);

/* The answer, or the failure, is valid until the callback returns. */
typedef void (*raftkv_callback)(void *data, const struct raftkv_answer *answer);

/*
 * Carries out a request and calls the callback once with its answer (that of a watch: see there),
 * never within this call. What is sent together goes to the node together. Frees the request.
 * The call that is returned is gone when its callback has been called with its only answer, or with
 * a failure; it need not be kept.
 */
struct raftkv_pending *raftkv_call_async(struct raftkv_client *client,
                                         struct raftkv_request *request, raftkv_callback callback,
                                         void *data);
/* No callback follows. Ends a watch; a write that was sent may still take effect. Takes NULL;
 * returns NULL. */
struct raftkv_pending *raftkv_pending_cancel(struct raftkv_pending *pending);
/* Requests a progress mark for a watch: an answer without events, as soon as the node has applied
 * `min_revision` (may be 0) and has sent everything that it has applied. Replaces an earlier
 * request. Returns 0, or -EINVAL if the call is not a running watch. */
int raftkv_pending_request_progress(struct raftkv_pending *pending, uint64_t min_revision);

/* ---- answers ---- */

struct raftkv_item {
    struct raftkv_bytes key, value;
    uint64_t create_revision; /* the write that created the key */
    uint64_t modify_revision; /* the last write of it */
    uint64_t version;         /* writes since its creation, from 1 */
    uint64_t lease;           /* that the key is deleted with; 0: none */
};

struct raftkv_event {
    int deleted;
    /* Of a delete only its key, and the delete's revision as modify_revision. */
    const struct raftkv_item *item;
    const struct raftkv_item *previous; /* where it was asked for, and there was one; else NULL */
    int previous_lost;                  /* its value is no longer retained */
    uint64_t ended_lease;               /* that has deleted the key; 0: a client did it */
};

struct raftkv_lease {
    uint64_t id;
    uint64_t ttl_ms;
    uint64_t remaining_ms;
    uint64_t key_count;
    const struct raftkv_bytes *keys; /* where one lease was asked for: the first 1000 */
    size_t keys_count;
};

struct raftkv_member {
    const char *name;
    const char *client_address;
    const char *peer_address;
    const char *version;
    const char *leader; /* the name of the leader as this member sees it; empty: none known */
    int is_leader;
    int is_voter;
    int answers;
    const char *error;      /* why it does not answer */
    uint64_t applied_index; /* the revision of its state */
    uint64_t commit_index;
    uint64_t term;
};

/* Of raftkv_call() only. Takes NULL; returns NULL. */
struct raftkv_answer *raftkv_answer_free(struct raftkv_answer *answer);
/* NULL: the request succeeded. */
const struct raftkv_failure *raftkv_answer_failure(const struct raftkv_answer *answer);
/* Of the write, or of the state that was read. Of a watch, also of its failure: everything up to it
 * has come; 0: nothing is known. */
uint64_t raftkv_answer_revision(const struct raftkv_answer *answer);
/* Of history, compact and status: the oldest revision that can be read and watched from. */
uint64_t raftkv_answer_compacted_revision(const struct raftkv_answer *answer);
/* Of a watch: there may be further events of the last event's revision. Of the delete of a range:
 * it had more keys than were counted in time. Of an encoded request: this is not its last answer.
 */
int raftkv_answer_has_more(const struct raftkv_answer *answer);
/* Of a watch: its node has no leader, so changes may be delayed. The watch stays open, and gets an
 * answer whenever this flag changes. */
int raftkv_answer_no_leader(const struct raftkv_answer *answer);
/* Each gives the one of this number, from 0, or NULL behind the last one. Items: what was read; of
 * a put or a delete with RAFTKV_PREVIOUS what was there before. */
const struct raftkv_item *raftkv_answer_item(const struct raftkv_answer *answer, size_t number);
const struct raftkv_event *raftkv_answer_event(const struct raftkv_answer *answer, size_t number);
const struct raftkv_lease *raftkv_answer_lease(const struct raftkv_answer *answer, size_t number);
const struct raftkv_member *raftkv_answer_member(const struct raftkv_answer *answer, size_t number);
/* Of the operations of a transaction that were carried out, in their order. */
const struct raftkv_answer *raftkv_answer_result(const struct raftkv_answer *answer, size_t number);
/* Of a put and a delete: whether the key was there. Of a transaction: whether all conditions held.
 */
int raftkv_answer_existed(const struct raftkv_answer *answer);
int raftkv_answer_conditions_held(const struct raftkv_answer *answer);
/* How many keys were deleted, or counted on this page. */
uint64_t raftkv_answer_count(const struct raftkv_answer *answer);
/* Of a list: empty when there is no further page. */
struct raftkv_bytes raftkv_answer_continuation(const struct raftkv_answer *answer);
/* The whole raftkv.v1.Response of raftkv.proto; empty when no node has answered. */
struct raftkv_bytes raftkv_answer_encoded(const struct raftkv_answer *answer);

/* ---- sessions ---- */

struct raftkv_session;

enum raftkv_session_state {
    RAFTKV_SESSION_BEGINS = 0,
    RAFTKV_SESSION_ALIVE = 1,  /* it certainly lives */
    RAFTKV_SESSION_UNSURE = 2, /* it could not be renewed for five sixths of its time to live, and
                                * may end now, or have ended; ALIVE or ENDED follows */
    RAFTKV_SESSION_ENDED = 3
};

/* Whenever the state has changed. */
typedef void (*raftkv_session_callback)(void *data, struct raftkv_session *session, int state);

/*
 * Begins a session: a lease that the client renews by itself, as long as its descriptor is served.
 * Keys that are put with raftkv_session_lease() are deleted when it ends, and writes of the session
 * (raftkv_request_set_session()) take effect once, however often they have to be sent. It ends when
 * it is freed, or could not be renewed for the time to live (1000 ms to 285 years); or at once,
 * when it can't begin within the client's timeout. `callback` may be NULL.
 */
struct raftkv_session *raftkv_session_new(struct raftkv_client *client, uint64_t ttl_ms,
                                          raftkv_session_callback callback, void *data);
/* Ends it, and deletes its keys, as soon as the client's descriptor has been served, or the client
 * is freed. Takes NULL; returns NULL. */
struct raftkv_session *raftkv_session_free(struct raftkv_session *session);
/* Waits until it has begun. Returns as raftkv_call() does. */
int raftkv_session_wait(struct raftkv_session *session);
int raftkv_session_get_state(const struct raftkv_session *session);
/* Why it has ended; NULL: it has not. */
const struct raftkv_failure *raftkv_session_failure(const struct raftkv_session *session);
/* 0: it has not begun yet. */
uint64_t raftkv_session_lease(const struct raftkv_session *session);
/* Writes, those of leases too: makes it a write of the session, which waits for that to begin. Its
 * answer has at most 64 KiB. */
void raftkv_request_set_session(struct raftkv_request *request, struct raftkv_session *session);

/* ---- locks and elections ---- */

struct raftkv_lock;

enum raftkv_lock_state {
    RAFTKV_LOCK_WAITS = 0,
    RAFTKV_LOCK_HELD = 1,   /* no other session has it */
    RAFTKV_LOCK_UNSURE = 2, /* its session is unsure, and another one may have it; HELD or LOST
                             * follows */
    RAFTKV_LOCK_LOST = 3    /* or it could not be had: raftkv_lock_failure() */
};

/* Whenever the state has changed. */
typedef void (*raftkv_lock_callback)(void *data, struct raftkv_lock *lock, int state);

/*
 * Waits for a lock, which its session has until it is freed or the session ends. Who comes first
 * gets it first. A lock is a name such as "locks/printer": `raftkvctl lock printer` waits for that
 * one, too. An election is the same: who has the lock "elections/NAME" is elected, and `value`, at
 * most 4 MiB, tells the others who that is. `callback` may be NULL.
 *
 * What the lock protects may still get requests of an earlier holder, which was suspended or cut
 * off. Where that matters, send raftkv_lock_token() along, and refuse requests with a lower one.
 */
struct raftkv_lock *raftkv_lock_new(struct raftkv_session *session, const char *name,
                                    struct raftkv_bytes value, raftkv_lock_callback callback,
                                    void *data);
/* Gives it back, as raftkv_session_free() ends a session. Takes NULL; returns NULL. */
struct raftkv_lock *raftkv_lock_free(struct raftkv_lock *lock);
/* Waits until it is held, at most so long (-1: without a limit). Returns as raftkv_call() does. */
int raftkv_lock_wait(struct raftkv_lock *lock, int milliseconds);
int raftkv_lock_get_state(const struct raftkv_lock *lock);
/* Higher for each holder of the lock; 0: it was not held yet. */
uint64_t raftkv_lock_token(const struct raftkv_lock *lock);
/* Why it is lost; NULL: it is not. */
const struct raftkv_failure *raftkv_lock_failure(const struct raftkv_lock *lock);

/* ---- mirrors ---- */

struct raftkv_mirror;

/*
 * What has changed in the copy: the key is new (before is NULL), has another value, or is gone
 * (after is NULL). Both are NULL when the copy has become exact, or can't be continued
 * (raftkv_mirror_failure()).
 */
typedef void (*raftkv_mirror_callback)(void *data, const struct raftkv_item *before,
                                       const struct raftkv_item *after);

/*
 * Keeps an exact copy of a range in memory: lists its keys, and follows their changes as long as
 * the client's descriptor is served, at whichever node. `callback` may be NULL.
 */
struct raftkv_mirror *raftkv_mirror_new(struct raftkv_client *client, struct raftkv_range range,
                                        raftkv_mirror_callback callback, void *data);
/* Takes NULL; returns NULL. */
struct raftkv_mirror *raftkv_mirror_free(struct raftkv_mirror *mirror);
/* Waits until the copy is exact, at most so long (-1: without a limit). Returns as raftkv_call()
 * does. */
int raftkv_mirror_wait(struct raftkv_mirror *mirror, int milliseconds);
/* The copy is exact as of this revision; 0: not yet. */
uint64_t raftkv_mirror_revision(const struct raftkv_mirror *mirror);
/* NULL: there is no such key, or none behind it. Valid until the client's descriptor is served. */
const struct raftkv_item *raftkv_mirror_get(const struct raftkv_mirror *mirror,
                                            struct raftkv_bytes key);
/* The first one behind this key; of an empty key: the first one. */
const struct raftkv_item *raftkv_mirror_next(const struct raftkv_mirror *mirror,
                                             struct raftkv_bytes key);
/* The one that was created first. With a mirror of "elections/NAME/" that is the elected candidate;
 * the keys of "elections/NAME/OTHER" are skipped. */
const struct raftkv_item *raftkv_mirror_oldest(const struct raftkv_mirror *mirror);
/* Why it can't be continued; NULL: it can. */
const struct raftkv_failure *raftkv_mirror_failure(const struct raftkv_mirror *mirror);
/* Whether its node has no leader, so that the copy may be out of date. No callback announces this.
 */
int raftkv_mirror_no_leader(const struct raftkv_mirror *mirror);

#ifdef __cplusplus
}
#endif

#endif
