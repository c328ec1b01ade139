/*
 * libraftkv: a client for raftkv, the replicated key-value store. See libraftkv(3) for an
 * introduction and examples.
 *
 * A client connects to one cluster. A function such as raftkv_put() creates a request, setters add
 * options to it, and raftkv_call() (blocking) or raftkv_call_async() executes it:
 *
 *     r = raftkv_call(client, raftkv_put(raftkv_text("rooms/hall"), raftkv_text("cold")), NULL);
 *
 * Use a client, and all objects created with it, from one thread at a time. Clients share no state.
 * If memory runs out, the library calls abort(3).
 *
 * Later versions may add members to the end of the structures that the library returns. Access them
 * through the pointer; do not copy them or put them in arrays.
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

/* A reference to bytes; it does not own them. */
struct raftkv_bytes {
    const void *data;
    size_t size;
};

/* The keys that start with `prefix` and are >= `from` and < `to`, in byte order. An empty member
 * sets no bound, so a zeroed range contains all keys. */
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

/* Why a request failed. The numbers are those of ErrorCode in raftkv.proto; newer nodes may return
 * others. */
enum raftkv_error {
    RAFTKV_ERROR_INVALID_ARGUMENT = 1, /* the message says what is allowed */
    RAFTKV_ERROR_NOT_FOUND = 2,        /* the key or lease does not exist */
    RAFTKV_ERROR_ALREADY_EXISTS = 3,
    RAFTKV_ERROR_COMPARE_FAILED = 4, /* a condition did not hold, and nothing happened */
    RAFTKV_ERROR_NO_LEADER = 5,      /* no leader was known before the deadline; nothing happened */
    RAFTKV_ERROR_NOT_LEADER = 6,
    RAFTKV_ERROR_TIMEOUT = 7,
    RAFTKV_ERROR_TOO_LARGE = 8,
    RAFTKV_ERROR_BUSY = 9, /* a limit on concurrent work was reached; nothing happened */
    RAFTKV_ERROR_NO_SPACE = 10,
    RAFTKV_ERROR_COMPACTED = 11,   /* the revision is no longer in the history */
    RAFTKV_ERROR_UNAVAILABLE = 12, /* no node could be reached, or the node cannot serve now */
    RAFTKV_ERROR_UNAUTHENTICATED = 13,
    RAFTKV_ERROR_PERMISSION_DENIED = 14,
    RAFTKV_ERROR_CONFIGURATION_CONFLICT = 15,
    RAFTKV_ERROR_WOULD_LOSE_QUORUM = 16,
    RAFTKV_ERROR_UNSUPPORTED = 17, /* the node does not support this request */
    RAFTKV_ERROR_INTERNAL = 18,
    RAFTKV_ERROR_SESSION_ENDED = 19
};

/* Describes why a request has failed. If `outcome_unknown` is set, `code` is TIMEOUT, UNAVAILABLE,
 * INTERNAL or SESSION_ENDED. */
struct raftkv_failure {
    int code; /* enum raftkv_error */
    /* Nonzero if the write may or may not take effect; 0 if nothing happened. */
    int outcome_unknown;
    const char *message; /* one human-readable sentence */
};

/* Returns the name of an error, such as "NotFound". */
const char *raftkv_error_name(int code);
/* Whether the error is caused by the state of the cluster or the network, so that a later attempt
 * may succeed. Before you repeat a write, check outcome_unknown. */
int raftkv_error_is_temporary(int code);
/* Returns the version of the library, such as "0.1.0". */
const char *raftkv_library_version(void);

/* ---- clients ---- */

struct raftkv_client;

/*
 * Creates a client for the cluster with these endpoints, "HOST:PORT,HOST:PORT". If `endpoints` is
 * NULL, the client uses the environment variable RAFTKV_ENDPOINTS. Without that variable, it uses
 * 127.0.0.1:4711 and then the endpoints that raftkvctl keeps next to the TLS files. The client
 * connects only when it has a request. It uses the first node that responds, and fails over to the
 * others.
 *
 * If `endpoints` is NULL and the variable RAFTKV_CLUSTER is set, the client uses the endpoints and
 * TLS files of the cluster with that name; see raftkv-client.conf(5).
 *
 * Returns 0, -EINVAL if the list or the named cluster's settings are empty or invalid, -ENOENT if
 * no cluster has that name, or another negative errno if no file descriptor is available.
 */
int raftkv_client_new(struct raftkv_client **ret, const char *endpoints) RAFTKV_USE_RESULT;
/* Creates a client with the endpoints, the TLS files, the user and the other settings of `model`,
 * but without its connections, sessions and calls. It only reads `model`, so a forked child can
 * pass its parent's client. Returns 0, or a negative errno if no file descriptor is available. */
int raftkv_client_new_like(struct raftkv_client **ret,
                           const struct raftkv_client *model) RAFTKV_USE_RESULT;
/* Frees the client with its sessions, mirrors and calls in flight; their callbacks are not called
 * again. If a forked child frees the client without having used it, the parent's sessions are not
 * affected. Takes NULL; returns NULL. */
struct raftkv_client *raftkv_client_free(struct raftkv_client *client);

/*
 * Configures the client from raftkvctl's environment variables and files (raftkv-client.conf(5)):
 * the endpoints, the TLS directory and the user. Values that the program has set take precedence.
 * `file` is a configuration file as for raftkvctl's --config=, or NULL. Call this function before
 * the first request. Returns 0, or RAFTKV_ERROR_INVALID_ARGUMENT, which raftkv_client_failure()
 * explains.
 */
int raftkv_client_configure(struct raftkv_client *client, const char *file) RAFTKV_USE_RESULT;
/* Like raftkv_client_configure(), for the cluster that raftkvctl selects with --cluster=NAME. Its
 * endpoints replace the client's. If `name` is NULL, it is taken from RAFTKV_CLUSTER. After an
 * error, the client is unchanged, so do not go on to use it. */
int raftkv_client_configure_cluster(struct raftkv_client *client,
                                    const char *name) RAFTKV_USE_RESULT;
/* Sets the total time for a request, including retries on other nodes. The default is 20000 ms. */
void raftkv_client_set_timeout(struct raftkv_client *client, uint32_t milliseconds);
/*
 * Sets the PEM files for TLS: the trusted CAs, and the client's certificate and private key. Pass
 * NULL for the last two to present no certificate, and NULL for `authority` to disable TLS. The
 * files are read for each new connection, so renewed files take effect with the next connection. If
 * they are invalid, requests fail with RAFTKV_ERROR_INVALID_ARGUMENT and the reason. If they can no
 * longer be read, as after setuid(), the client uses those that it has read last.
 *
 * By default, the client uses the user's files, as raftkvctl(1) does, and no TLS if there are none.
 */
void raftkv_client_set_tls(struct raftkv_client *client, const char *authority,
                           const char *certificate, const char *key);
/*
 * Sets the user and the password or token for later connections; both are copied. With NULL for
 * both, the client does not log in, and its certificate identifies it. If the user or the password
 * is wrong, requests fail with RAFTKV_ERROR_UNAUTHENTICATED.
 */
void raftkv_client_set_user(struct raftkv_client *client, const char *user, const char *password);
/* Sets whether requests wait until their timeout if no node can be reached. By default (0), they
 * fail with RAFTKV_ERROR_UNAVAILABLE once all endpoints have been tried. With 1, the sessions,
 * locks, registrations, mirrors and watches that are created afterwards wait for the cluster
 * without a limit. Those that have started always wait. */
void raftkv_client_set_wait_for_nodes(struct raftkv_client *client, int wait);
/* Sets whether the client gives up if the nodes refuse its certificate, as when it has expired or
 * is revoked. By default (0), it waits for a new certificate. With 1, all calls and objects that
 * wait for a node fail with RAFTKV_ERROR_UNAUTHENTICATED. The client assumes a refusal once all
 * endpoints have been failing for 5 s, at least half of them with a TLS error. Two kinds of error
 * do not count as a refusal: unusable TLS files, and a node's certificate that is out of date by
 * this machine's clock. */
void raftkv_client_set_fail_if_refused(struct raftkv_client *client, int fail);
/* Sets whether the client finds the leader and sends its requests there. Every node accepts all
 * requests, but writes are faster on the leader. The default is 0. */
void raftkv_client_set_follow_leader(struct raftkv_client *client, int follow);
/* Sets whether the client learns the addresses of the cluster's members, and uses them as further
 * endpoints. The default is 1. Set 0 before the first request to use only the given endpoints. */
void raftkv_client_set_follow_members(struct raftkv_client *client, int follow);

/*
 * Returns a file descriptor for the caller's event loop. The descriptor stays the same for the life
 * of the client. It becomes readable (POLLIN) on input and on timeouts. Then call
 * raftkv_client_process(), which does pending work and runs callbacks. Do not read from the
 * descriptor or close it.
 */
int raftkv_client_descriptor(const struct raftkv_client *client);
/* Does the client's pending work, and runs callbacks. It blocks only if the program has been too
 * busy to renew a session in time, and then for at most 250 ms. Returns 0 or a negative errno,
 * which is -EDEADLK if it is called from a callback of this client. */
int raftkv_client_process(struct raftkv_client *client);
/* For programs without an event loop: waits for pending work, at most `milliseconds` (-1: no
 * limit), and does it. Returns as raftkv_client_process() does. */
int raftkv_client_wait(struct raftkv_client *client, int milliseconds);

/* ---- requests ---- */

struct raftkv_request;

/*
 * Each of these creates a request, and copies the bytes passed to it. The request is freed by the
 * function to which you pass it, such as raftkv_call(). Keys have 1 to 4096 bytes, values at most 4
 * MiB.
 */
struct raftkv_request *raftkv_put(struct raftkv_bytes key,
                                  struct raftkv_bytes value) RAFTKV_USE_RESULT;
/* Reads a key. Fails with RAFTKV_ERROR_NOT_FOUND if the key does not exist. */
struct raftkv_request *raftkv_get(struct raftkv_bytes key) RAFTKV_USE_RESULT;
/* Deletes a key. Succeeds even if the key does not exist. */
struct raftkv_request *raftkv_delete(struct raftkv_bytes key) RAFTKV_USE_RESULT;
/* Deletes all keys of the range atomically. */
struct raftkv_request *raftkv_delete_range(struct raftkv_range range) RAFTKV_USE_RESULT;
/* Lists the keys of the range with their values. The answer holds one page; use
 * raftkv_request_set_continuation() to get the next one. */
struct raftkv_request *raftkv_list(struct raftkv_range range) RAFTKV_USE_RESULT;
/* Creates a transaction, which atomically executes the operations added with
 * raftkv_request_then(). */
struct raftkv_request *raftkv_transaction(void) RAFTKV_USE_RESULT;
/*
 * Watches the range, and the keys and ranges added with raftkv_request_add_key() and
 * raftkv_request_add_range(). For raftkv_call_async() only: the callback is called for each answer,
 * until one is a failure. The first answer has no events; all changes after its revision follow. If
 * the node fails, the watch continues on another one without repeating or losing a change. It waits
 * for a node indefinitely; a timeout applies only to the first answer.
 */
struct raftkv_request *raftkv_watch(struct raftkv_range range) RAFTKV_USE_RESULT;
/* Creates a watch to which keys and ranges still have to be added. */
struct raftkv_request *raftkv_watch_keys(void) RAFTKV_USE_RESULT;
/* Lists the retained puts and deletes of a key, newest first; see raftkv_answer_event(). The answer
 * is paged like a list. Takes RAFTKV_STALE and RAFTKV_KEYS_ONLY. */
struct raftkv_request *raftkv_history(struct raftkv_bytes key) RAFTKV_USE_RESULT;
/* Discards the history before a revision, on all members. */
struct raftkv_request *raftkv_compact(uint64_t revision) RAFTKV_USE_RESULT;
/* Asks when `revision` was written; 0 stands for the latest revision. See raftkv_answer_time().
 * Takes RAFTKV_STALE. */
struct raftkv_request *raftkv_revision_time(uint64_t revision) RAFTKV_USE_RESULT;
/* Asks which revision was current at `time`, in seconds since the epoch. The result,
 * raftkv_answer_revision(), includes all changes before that second. Takes RAFTKV_STALE. */
struct raftkv_request *raftkv_revision_at(uint64_t time) RAFTKV_USE_RESULT;
/* A lease expires unless it is renewed in time; the keys attached to it are then deleted. The TTL
 * is 1000 ms to 285 years. A session (see below) renews its lease automatically. */
struct raftkv_request *raftkv_grant_lease(uint64_t ttl_ms) RAFTKV_USE_RESULT;
struct raftkv_request *raftkv_renew_lease(uint64_t lease) RAFTKV_USE_RESULT;
struct raftkv_request *raftkv_revoke_lease(uint64_t lease) RAFTKV_USE_RESULT;
/* Describes one lease, or all leases if `lease` is 0. */
struct raftkv_request *raftkv_show_leases(uint64_t lease) RAFTKV_USE_RESULT;
/* Requests the status of the node that answers, or with RAFTKV_CLUSTER the status of all
 * members. */
struct raftkv_request *raftkv_status(void) RAFTKV_USE_RESULT;
/*
 * Creates any request of the client protocol, including those without a function here, such as
 * membership changes, backups and statistics. `message` is an encoded raftkv.v1.Request
 * (raftkv.proto) without an ID; raftkv_answer_encoded() returns the Response. If the request has
 * `progress` set and is passed to raftkv_call_async(), the callback also gets progress reports
 * before the final answer. raftkv_answer_has_more() is true for them.
 */
struct raftkv_request *raftkv_encoded_request(struct raftkv_bytes message) RAFTKV_USE_RESULT;

/* Frees a request that was not passed to another function. Takes NULL; returns NULL. */
struct raftkv_request *raftkv_request_free(struct raftkv_request *request);

/*
 * Flags and setters add options to a request. If a setter does not apply to that kind of request,
 * the request fails with RAFTKV_ERROR_INVALID_ARGUMENT and a message that names the setter.
 */
enum raftkv_flag {
    RAFTKV_STALE = 1 << 0,      /* get, list: read the node's own state, however old */
    RAFTKV_PREVIOUS = 1 << 1,   /* put, delete, watch: return the previous item too */
    RAFTKV_KEYS_ONLY = 1 << 2,  /* list, watch: without the values */
    RAFTKV_COUNT_ONLY = 1 << 3, /* list: only count the keys */
    RAFTKV_REVERSE = 1 << 4,    /* list: in descending order */
    RAFTKV_WITHOUT_PUTS = 1 << 5,
    RAFTKV_WITHOUT_DELETES = 1 << 6, /* watch: report no deletes */
    RAFTKV_CLUSTER = 1 << 7          /* status: ask all members */
};
void raftkv_request_set_flags(struct raftkv_request *request, unsigned flags);
/* Overrides the client's timeout for this request. The timeout can be at most an hour. */
void raftkv_request_set_timeout(struct raftkv_request *request, uint32_t milliseconds);
/* get, list: makes the node delay its answer until it has applied this revision. */
void raftkv_request_set_min_revision(struct raftkv_request *request, uint64_t revision);
/* get, list, also in a transaction: reads the data as it was at this revision. Fails with
 * RAFTKV_ERROR_COMPACTED if the history starts later, and with RAFTKV_ERROR_INVALID_ARGUMENT if the
 * revision is in the future. To read all pages of a list at one revision, pass
 * raftkv_answer_revision() of the first page. */
void raftkv_request_set_revision(struct raftkv_request *request, uint64_t revision);
/* watch: sets the first revision to report. */
void raftkv_request_set_from_revision(struct raftkv_request *request, uint64_t revision);
/* put: attaches the key to a lease, so that it is deleted when the lease ends.
 * grant_lease: chooses the lease's ID. Fails with RAFTKV_ERROR_ALREADY_EXISTS if it is in use. */
void raftkv_request_set_lease(struct raftkv_request *request, uint64_t lease);
/* put: deletes the key this long after its last successful put; at least 1000 ms. The cluster gives
 * the key a lease of its own. In a transaction, such a put must be the only operation. */
void raftkv_request_set_ttl(struct raftkv_request *request, uint64_t ttl_ms);
/* put: keeps the key's lease, even if the lease belongs to another user. Fails with
 * RAFTKV_ERROR_NOT_FOUND if the key does not exist. */
void raftkv_request_keep_lease(struct raftkv_request *request);
/* list, leases, history: sets the number of items on a page, at most 10000. The default is 1000. */
void raftkv_request_set_limit(struct raftkv_request *request, uint32_t items);
/* list, leases, history: requests the next page. Pass raftkv_answer_continuation() of the previous
 * page. */
void raftkv_request_set_continuation(struct raftkv_request *request,
                                     struct raftkv_bytes continuation);
/* watch: adds a key or a range. A watch can have at most 128, which must not overlap. */
void raftkv_request_add_key(struct raftkv_request *request, struct raftkv_bytes key);
void raftkv_request_add_range(struct raftkv_request *request, struct raftkv_range range);

/*
 * Conditions. A put or a delete of one key takes one condition on that key; a transaction takes up
 * to 128. The key's current value or number is the left operand, and the argument is the right one.
 */
enum raftkv_relation {
    RAFTKV_EQUAL = 0,
    RAFTKV_NOT_EQUAL = 1,
    RAFTKV_LESS = 2,
    RAFTKV_GREATER = 3
};
/* The numeric properties of a key that a condition can compare. All are 0 for a missing key. */
enum raftkv_number {
    RAFTKV_CREATE_REVISION = 0, /* the revision at which the key was created */
    RAFTKV_MODIFY_REVISION = 1, /* the revision of the last write to the key */
    RAFTKV_KEY_VERSION = 2      /* how often the key was put since creation; 1 if new */
};
void raftkv_request_if_exists(struct raftkv_request *request, struct raftkv_bytes key, int exists);
/* Compares the key's value. The condition is false for a missing key. */
void raftkv_request_if_value(struct raftkv_request *request, struct raftkv_bytes key,
                             enum raftkv_relation relation, struct raftkv_bytes value);
void raftkv_request_if_number(struct raftkv_request *request, struct raftkv_bytes key,
                              enum raftkv_number number, enum raftkv_relation relation,
                              uint64_t value);

/* transaction: adds a get, list, put or delete to a branch, and takes ownership of it. The `then`
 * branch runs if all conditions hold, and the `otherwise` branch if not. Each branch takes at most
 * 128 operations. */
void raftkv_request_then(struct raftkv_request *request, struct raftkv_request *operation);
void raftkv_request_otherwise(struct raftkv_request *request, struct raftkv_request *operation);

/* ---- calls ---- */

struct raftkv_answer;
struct raftkv_pending;

/*
 * Executes a request and waits for its answer. Callbacks of other calls may run meanwhile. Always
 * frees the request. On success, returns 0 and stores the answer in *ret, unless `ret` is NULL. If
 * the request fails, returns an enum raftkv_error, which raftkv_client_failure() explains. Returns
 * -EDEADLK if it is called from a callback of this client, and -ECANCELED if a callback has freed
 * the client or the object waited for.
 */
int raftkv_call(struct raftkv_client *client, struct raftkv_request *request,
                struct raftkv_answer **ret);
/* Why the last blocking function failed. The result is valid until the next blocking call. */
const struct raftkv_failure *raftkv_client_failure(const struct raftkv_client *client);

/* Receives a call's answer, which may be a failure. The answer is valid until the callback
 * returns. */
typedef void (*raftkv_callback)(void *data, const struct raftkv_answer *answer);

/*
 * Executes and frees a request. The callback is called once with the answer (for a watch, see
 * raftkv_watch()), and never from within this function. Requests that are submitted together are
 * sent together. The returned handle becomes invalid when the callback gets the final answer or a
 * failure; the caller need not keep it.
 */
struct raftkv_pending *raftkv_call_async(struct raftkv_client *client,
                                         struct raftkv_request *request, raftkv_callback callback,
                                         void *data);
/* Cancels a call; its callback is not called again. A watch ends, but a write that was sent may
 * still take effect. Takes NULL; returns NULL. */
struct raftkv_pending *raftkv_pending_cancel(struct raftkv_pending *pending);
/* Asks a watch to report its progress with an answer that has no events. The node sends that answer
 * once it has applied `min_revision` (may be 0) and has sent all changes so far. A new request for
 * progress replaces an unanswered one. Returns 0, or -EINVAL if the call is not a running watch. */
int raftkv_pending_request_progress(struct raftkv_pending *pending, uint64_t min_revision);

/* ---- answers ---- */

struct raftkv_item {
    struct raftkv_bytes key, value;
    uint64_t create_revision; /* the revision at which the key was created */
    uint64_t modify_revision; /* the revision of the last write to the key */
    uint64_t version;         /* how often the key was put since creation; 1 if new */
    uint64_t lease;           /* the lease to which the key is attached; 0: none */
};

struct raftkv_event {
    int deleted;
    /* The key that has changed. For a delete, only `key` and `modify_revision` are set, and the
     * latter is the revision of the delete. */
    const struct raftkv_item *item;
    const struct raftkv_item *previous; /* NULL if not requested, or if the key did not exist */
    int previous_lost;                  /* the previous value is no longer retained */
    uint64_t ended_lease;               /* the lease whose end deleted the key; otherwise 0 */
};

struct raftkv_lease {
    uint64_t id;
    uint64_t ttl_ms;
    uint64_t remaining_ms;
    uint64_t key_count;
    /* The lease's first 1000 keys; set only if a single lease was requested. */
    const struct raftkv_bytes *keys;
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
    const char *error;      /* why the member does not answer */
    uint64_t applied_index; /* the last revision that the member has applied */
    uint64_t commit_index;
    uint64_t term;
};

/* Frees an answer that raftkv_call() returned. Takes NULL; returns NULL. */
struct raftkv_answer *raftkv_answer_free(struct raftkv_answer *answer);
/* Why the request failed; NULL if it succeeded. */
const struct raftkv_failure *raftkv_answer_failure(const struct raftkv_answer *answer);
/* Returns the revision of the write, or of the state that was read, or 0 if it is unknown. For a
 * watch, even a failed one, all changes up to this revision have been delivered. */
uint64_t raftkv_answer_revision(const struct raftkv_answer *answer);
/* For history, compact and status: the oldest revision that can be read and watched from. */
uint64_t raftkv_answer_compacted_revision(const struct raftkv_answer *answer);
/* Returns a time in seconds since the epoch, or 0 if it is unknown. For history, it is the time of
 * the event with the index `number`. For raftkv_revision_time() and raftkv_revision_at(), pass
 * index 0 to get the time of the last change up to the revision. */
uint64_t raftkv_answer_time(const struct raftkv_answer *answer, size_t number);
/* Whether the answer is incomplete. For a watch, more events of the last event's revision may
 * follow. For a range delete, the range had more keys than could be counted in time. For an encoded
 * request, another answer follows. */
int raftkv_answer_has_more(const struct raftkv_answer *answer);
/* For a watch: whether changes may be delayed, because the watch's node has no leader, or the watch
 * has had no node for 5 s. The watch stays open, and gets an answer whenever this flag changes. */
int raftkv_answer_no_leader(const struct raftkv_answer *answer);
/* These functions return the answer's element with the index `number`, starting at 0, or NULL after
 * the last one. The items are the keys that a request has read. For a put or delete with
 * RAFTKV_PREVIOUS, they are the keys as they were before the write. */
const struct raftkv_item *raftkv_answer_item(const struct raftkv_answer *answer, size_t number);
const struct raftkv_event *raftkv_answer_event(const struct raftkv_answer *answer, size_t number);
const struct raftkv_lease *raftkv_answer_lease(const struct raftkv_answer *answer, size_t number);
const struct raftkv_member *raftkv_answer_member(const struct raftkv_answer *answer, size_t number);
/* For raftkv_show_leases(): returns a number that identifies the user who owns the lease with the
 * index `number`. It is 0 for all administrators, and for a lease that was granted before any role
 * existed. */
uint64_t raftkv_answer_lease_owner(const struct raftkv_answer *answer, size_t number);
/* For a transaction: returns the result of the executed operation with this index, starting at 0,
 * or NULL after the last one. */
const struct raftkv_answer *raftkv_answer_result(const struct raftkv_answer *answer, size_t number);
/* raftkv_answer_existed() returns whether the key of a put or delete existed.
 * raftkv_answer_conditions_held() returns whether all conditions of a transaction held. */
int raftkv_answer_existed(const struct raftkv_answer *answer);
int raftkv_answer_conditions_held(const struct raftkv_answer *answer);
/* Returns how many keys a delete has removed, or how many keys a list has counted on this page. */
uint64_t raftkv_answer_count(const struct raftkv_answer *answer);
/* For a list: the argument for raftkv_request_set_continuation(); empty on the last page. */
struct raftkv_bytes raftkv_answer_continuation(const struct raftkv_answer *answer);
/* The whole raftkv.v1.Response of raftkv.proto; empty when no node has answered. */
struct raftkv_bytes raftkv_answer_encoded(const struct raftkv_answer *answer);

/* ---- sessions ---- */

struct raftkv_session;

enum raftkv_session_state {
    RAFTKV_SESSION_BEGINS = 0,
    RAFTKV_SESSION_ALIVE = 1,  /* the session's lease is known to exist */
    RAFTKV_SESSION_UNSURE = 2, /* not renewed for five sixths of its TTL, so it may have expired;
                                  ALIVE or ENDED follows */
    RAFTKV_SESSION_ENDED = 3
};

/* Called whenever the session's state changes. */
typedef void (*raftkv_session_callback)(void *data, struct raftkv_session *session, int state);

/*
 * Starts a session: a lease that the client renews automatically, as long as the program processes
 * the client's events. Keys that are put with raftkv_session_lease() are deleted when it ends.
 * Writes in the session (raftkv_request_set_session()) take effect once, however often they are
 * retried. The session ends when it is freed, when it could not be renewed for its TTL (1000 ms to
 * 285 years), or if it cannot start within the client's timeout (see
 * raftkv_client_set_wait_for_nodes()). A restore of the cluster can
 * end it too; see libraftkv(3). `callback` may be NULL.
 */
struct raftkv_session *raftkv_session_new(struct raftkv_client *client, uint64_t ttl_ms,
                                          raftkv_session_callback callback, void *data);
/* Frees the session. The session ends, and its keys are deleted, when the client's events are next
 * processed or the client is freed. During an outage, the client keeps trying to end the session
 * until the client itself is freed; the lease is then left to expire. Takes NULL; returns NULL. */
struct raftkv_session *raftkv_session_free(struct raftkv_session *session);
/* Waits until the session has started. Returns as raftkv_call() does. */
int raftkv_session_wait(struct raftkv_session *session);
int raftkv_session_get_state(const struct raftkv_session *session);
/* Why the session has ended; NULL if it has not. */
const struct raftkv_failure *raftkv_session_failure(const struct raftkv_session *session);
/* The ID of the session's lease; 0 until the session has started. */
uint64_t raftkv_session_lease(const struct raftkv_session *session);
/* For writes, including those of leases: executes the request in the session, once the session has
 * started. The request's answer is limited to 64 KiB. */
void raftkv_request_set_session(struct raftkv_request *request, struct raftkv_session *session);

/* ---- registrations ---- */

struct raftkv_registration;

/* Called when the registration becomes active or inactive, when a changed value has been put, and
 * when it fails. */
typedef void (*raftkv_registration_callback)(void *data, struct raftkv_registration *registration);

/*
 * Puts a key with a lease of its own, and keeps it there as long as the program processes the
 * client's events. If the lease expires or the key is deleted, the key is put again. Any error in
 * the first attempt makes the registration fail. After the first attempt, or with
 * raftkv_client_set_wait_for_nodes(), temporary errors are retried, and only other errors make the
 * registration fail. `callback` may be NULL.
 */
struct raftkv_registration *raftkv_registration_new(struct raftkv_client *client,
                                                    struct raftkv_bytes key,
                                                    struct raftkv_bytes value, uint64_t ttl_ms,
                                                    raftkv_registration_callback callback,
                                                    void *data);
/* Frees the registration. Its key is deleted as with raftkv_session_free(). Takes NULL; returns
 * NULL. */
struct raftkv_registration *raftkv_registration_free(struct raftkv_registration *registration);
/* Whether the key has been put, and its lease is known to exist. */
int raftkv_registration_is_active(const struct raftkv_registration *registration);
/* Changes the value, which is copied. The key is put as soon as possible and keeps its lease, and
 * the registration stays active meanwhile. Returns 0, or RAFTKV_ERROR_TOO_LARGE if the value is
 * larger than 4 MiB. */
int raftkv_registration_set_value(struct raftkv_registration *registration,
                                  struct raftkv_bytes value) RAFTKV_USE_RESULT;
/* Whether the registration is active, and the key has been put with the latest value. */
int raftkv_registration_is_current(const struct raftkv_registration *registration);
/* The ID of the registration's current lease; 0 while it has none. */
uint64_t raftkv_registration_lease(const struct raftkv_registration *registration);
/* Why the registration has failed; NULL if it has not. */
const struct raftkv_failure *
raftkv_registration_failure(const struct raftkv_registration *registration);

/* ---- locks and elections ---- */

struct raftkv_lock;

enum raftkv_lock_state {
    RAFTKV_LOCK_WAITS = 0,
    RAFTKV_LOCK_HELD = 1, /* no other session holds it */
    /* The lock's session may have expired, so another session may hold the lock. The next state is
     * RAFTKV_LOCK_HELD or RAFTKV_LOCK_LOST. */
    RAFTKV_LOCK_UNSURE = 2,
    RAFTKV_LOCK_LOST = 3 /* lost or never acquired; see raftkv_lock_failure() */
};

/* Called whenever the lock's state changes. */
typedef void (*raftkv_lock_callback)(void *data, struct raftkv_lock *lock, int state);

/*
 * Joins the queue for a lock. Waiters get the lock in order of arrival. The session then holds it
 * until the lock is freed or the session ends. A lock has a name such as "locks/printer";
 * `raftkvctl lock printer` takes that same lock. An election is a lock named "elections/NAME": its
 * holder is elected, and `value`, at most 4 MiB, identifies the holder to others. `callback` may be
 * NULL.
 *
 * The protected resource may still get requests from an earlier holder that was suspended or
 * disconnected. To fence them off, send raftkv_lock_token() with each request, and make the
 * resource refuse a token that is lower than one it has already seen.
 *
 * If neither the lock nor its session has a callback, a thread keeps the lock while the program
 * works outside the library. If the lock is lost then, the process ends with status 75; see
 * libraftkv(3).
 */
struct raftkv_lock *raftkv_lock_new(struct raftkv_session *session, const char *name,
                                    struct raftkv_bytes value, raftkv_lock_callback callback,
                                    void *data);
/* Frees the lock object. The lock in the cluster is released when the client's events are next
 * processed, or when the client is freed. Takes NULL; returns NULL. */
struct raftkv_lock *raftkv_lock_free(struct raftkv_lock *lock);
/* Waits until the lock is held, at most `milliseconds` (-1: no limit). Returns as raftkv_call()
 * does. */
int raftkv_lock_wait(struct raftkv_lock *lock, int milliseconds);
int raftkv_lock_get_state(const struct raftkv_lock *lock);
/* Whether another contender is ahead of this lock in the queue. No callback announces this. */
int raftkv_lock_is_contended(const struct raftkv_lock *lock);
/* The key that represents this lock in the queue of contenders. Its create revision is the fencing
 * token. NULL until the lock's session has started. */
const char *raftkv_lock_key(const struct raftkv_lock *lock);
/* The fencing token, which increases with each holder; 0 until the lock is acquired. */
uint64_t raftkv_lock_token(const struct raftkv_lock *lock);
/* Why the lock was lost; NULL if it was not. */
const struct raftkv_failure *raftkv_lock_failure(const struct raftkv_lock *lock);

/* ---- mirrors ---- */

struct raftkv_mirror;

/*
 * Reports a change to the copy: a key was created (`before` is NULL), modified, or deleted (`after`
 * is NULL). Both are NULL when the copy has become complete, or when the mirror has failed
 * (raftkv_mirror_failure()).
 */
typedef void (*raftkv_mirror_callback)(void *data, const struct raftkv_item *before,
                                       const struct raftkv_item *after);

/*
 * Keeps an exact copy of a range in memory. It lists the keys and then watches them, on any node,
 * as long as the program processes the client's events. `callback` may be NULL.
 */
struct raftkv_mirror *raftkv_mirror_new(struct raftkv_client *client, struct raftkv_range range,
                                        raftkv_mirror_callback callback, void *data);
/* The same, but the first copy is the node's own state, however old, so that it needs no leader.
 * The copy follows the cluster once that has one. */
struct raftkv_mirror *raftkv_mirror_new_stale(struct raftkv_client *client,
                                              struct raftkv_range range,
                                              raftkv_mirror_callback callback, void *data);
/* Stops and frees the mirror. Takes NULL; returns NULL. */
struct raftkv_mirror *raftkv_mirror_free(struct raftkv_mirror *mirror);
/* Waits until the copy is complete, at most `milliseconds` (-1: no limit). Returns as raftkv_call()
 * does. */
int raftkv_mirror_wait(struct raftkv_mirror *mirror, int milliseconds);
/* The revision that the copy reflects; 0 until it is complete. */
uint64_t raftkv_mirror_revision(const struct raftkv_mirror *mirror);
/* Returns the item with this key from the copy, or NULL. Items are valid until the client's events
 * are next processed. */
const struct raftkv_item *raftkv_mirror_get(const struct raftkv_mirror *mirror,
                                            struct raftkv_bytes key);
/* Returns the first item after `key`, or the copy's first item if `key` is empty. Returns NULL if
 * there is none. */
const struct raftkv_item *raftkv_mirror_next(const struct raftkv_mirror *mirror,
                                             struct raftkv_bytes key);
/* Returns the mirror's item with the lowest create revision, or NULL if there is none. In a mirror
 * of "elections/NAME/", that item is the elected candidate. Keys that belong to a nested election,
 * such as "elections/NAME/OTHER", are skipped. */
const struct raftkv_item *raftkv_mirror_oldest(const struct raftkv_mirror *mirror);
/* Why the mirror has failed; NULL if it has not. */
const struct raftkv_failure *raftkv_mirror_failure(const struct raftkv_mirror *mirror);
/* Whether the copy may be out of date, because the mirror's node has no leader, or the mirror has
 * had no node for 5 s. No callback announces this. */
int raftkv_mirror_no_leader(const struct raftkv_mirror *mirror);

#ifdef __cplusplus
}
#endif

#endif
