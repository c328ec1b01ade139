/*
 * nodes: chooses the node that gets a client's calls. The client changes it only after a failure.
 *
 * health.c, second_opinion.c and leader.c decide when to change nodes, search.c finds the next
 * node, failover.c moves the calls, and members.c learns the addresses of further nodes.
 */
#pragma once

#include "library/connection.h"
#include "library/nodes/dial.h"
#include "library/nodes/jitter.h"

enum {
    ATTEMPTS_MAX = 8,             /* further attempts to one address start OVERDUE_MS apart */
    DIALS_MAX = ATTEMPTS_MAX + 1, /* an overdue dial does not count as an attempt */
    LEADER_QUESTION_MS = 1000,    /* the time that a node has to confirm its leader */
    /* A connection attempt or name lookup is reported as timed out after this long, but goes on. */
    OVERDUE_MS = 2000,
};

/* Why an address is in the list of endpoints, from the least trusted to the most. */
enum endpoint_origin {
    ORIGIN_NONE,    /* the address is dialed only once, for endpoints_prefer() */
    ORIGIN_LEARNED, /* a member's address; used only if it still leads to the same cluster */
    ORIGIN_SAVED,   /* saved by raftkvctl; used if the program has named no endpoint */
    ORIGIN_GIVEN,
};

struct endpoint {
    struct list entry;
    struct raftkv_client *client;
    char *address; /* HOST:PORT */
    enum endpoint_origin origin;
    unsigned port;
    char *name;            /* HOST, if it has to be looked up; otherwise NULL */
    struct lookup *lookup; /* the running lookup of the host name, or NULL */
    struct source source;  /* becomes readable when the lookup ends */
    /* When the running lookup started or, if none is running, when the last one ended; 0: never. */
    uint64_t lookup_at;
};

/* A socket address at which the client may find a node. An endpoint has one candidate for each IP
 * address of its host. Until its host name is resolved, the endpoint has a single placeholder
 * candidate with an all-zero address. */
struct candidate {
    struct list entry;
    struct endpoint *endpoint;
    union socket_address address;
    struct dial dials[DIALS_MAX];
    /* The position in the order of attempts: the candidate with the lowest value is tried next. */
    uint64_t tried;
    uint64_t retry_at;
    unsigned failures; /* failed attempts since the client last had a working node */
    /* Connecting to this address has failed, and waiting for it is unlikely to help. Once that is
     * true of all addresses, calls with GIVE_UP_IF_UNREACHABLE can fail before their deadline. */
    bool is_exhausted;
    enum stage stage; /* how far the last failed attempt to connect got */
    struct failure failure;
};

#define CANDIDATES_EACH(item, client) \
    LIST_EACH (struct candidate, item, &(client)->candidates, entry)

/* ---- candidates.c ---- */

static inline bool candidate_is_resolved(const struct candidate *candidate) {
    return candidate->address.any.sa_family != AF_UNSPEC;
}

/* These functions replace the socket addresses (candidates) of an endpoint. An address that is in
 * both the old and the new set keeps its state. */
void candidates_set(struct endpoint *endpoint, const union socket_address *addresses, size_t count);
void candidates_set_found(struct endpoint *endpoint, const struct host_addresses *found);
void candidates_copy(struct endpoint *endpoint, const struct endpoint *other);
size_t candidates_count(const struct raftkv_client *client);
/* Whether a member advertises this address, or a host name that resolves to it. */
bool candidates_have_member(const struct raftkv_client *client,
                            const union socket_address *address);
/* Resets the failure count and retry delay of every address, so that all can be tried again. */
void candidates_forget_failures(struct raftkv_client *client);
/* Counts a connection attempt, and returns a number higher than all that it returned before.
 * Storing it in a candidate's `tried` puts that address last in the order of attempts. */
uint64_t candidates_next_number(struct raftkv_client *client);
void candidates_put_first(struct raftkv_client *client, const union socket_address *address);
void candidates_put_last(const struct connection *connection);
/* After the loss of a node, picks a random address to try early, so that the node's clients spread
 * over the other nodes. The endpoints that the program has given, or that raftkvctl has saved, keep
 * their order among themselves. */
void candidates_shuffle(const struct connection *lost);
/* Returns the candidate with the connection's address, or NULL if no candidate has it any more. */
struct candidate *candidate_of(const struct connection *connection);
/* An endpoint whose host name is not resolved yet has one placeholder candidate. Returns that
 * placeholder, or NULL if the endpoint has addresses. */
struct candidate *candidate_unresolved(const struct endpoint *endpoint);
/* Returns the oldest new connection to this address that is still being tested, or NULL. */
struct connection *candidate_attempt(const struct candidate *candidate);
void candidate_stop_dials(struct candidate *candidate);

/* ---- endpoints.c ---- */

/* Parses the list of endpoints, or uses the default if it is NULL. Returns 0 or -EINVAL. */
[[nodiscard]] int endpoints_init(struct raftkv_client *client, const char *text);
/* Replaces the endpoints of a client that has not started. The list must be valid. */
void endpoints_replace(struct raftkv_client *client, const char *text);
/* Copies the endpoints of `other` to `client`. */
void endpoints_copy(struct raftkv_client *client, const struct raftkv_client *other);
/* Updates the endpoints from the addresses that raftkvctl has saved and from the last list of
 * members. This may free any endpoint except those that the program has given. */
void endpoints_refresh(struct raftkv_client *client);
void endpoints_deinit(struct raftkv_client *client);
struct endpoint *endpoints_find(const struct raftkv_client *client, const char *address);

static inline const struct endpoint *endpoints_first(const struct raftkv_client *client) {
    return LIST_FRONT(struct endpoint, &client->endpoints, entry);
}

void endpoint_stop_lookup(struct endpoint *endpoint);
/* Makes the client switch to the node at this address. It keeps using the current node until the
 * new connection works. Returns false if the address is invalid. */
bool endpoints_prefer(struct raftkv_client *client, const char *address);
/* Moves the client from this connection to the leader, whose address the connection's node has
 * reported. */
void leader_follow(struct connection *connection, const char *address);
/* Stops using the connection for new calls. */
void client_release(struct connection *connection);
/* Stops using the connection for new calls. If its address is that of a known member, it stays open
 * for 5 s, so that the client can return to that member without a new handshake. */
void client_keep(struct connection *connection);
/* Stops using the connection as client_keep() does, if the client has another address to try. */
void client_leave(struct connection *connection);

/* ---- names.c ---- */

/* Starts a lookup of each endpoint's host name that is due for one. Set `is_searching` while the
 * client looks for a node: lookups are then more frequent, and slow ones count as timed out. */
void names_refresh(struct raftkv_client *client, bool is_searching, uint64_t now);
void name_look_up(struct endpoint *endpoint);
/* While a host name is being looked up, the client briefly delays connecting to its endpoint.
 * Returns the time at which that delay ends, or 0 if no lookup is running. */
uint64_t name_awaited_until(const struct endpoint *endpoint);

/* ---- pace.c ---- */

enum pace { PACE_PATIENT, PACE_NORMAL, PACE_URGENT };

/* Connection attempts are spaced out, so that they do not overload busy nodes. These functions
 * return when the next attempt may start, or LOOP_NEVER: the first for the client as a whole, the
 * second for one address. A search for a node waits for both times. */
uint64_t pace_next_attempt(const struct raftkv_client *client, enum pace pace);
uint64_t pace_next_attempt_at(const struct candidate *candidate, enum pace pace);

/* ---- trial.c ---- */

void trial_begin(struct connection *connection);
/* Starts and advances the tests of connections. Call it in each loop iteration, before sending. */
void trials_turn(struct raftkv_client *client, uint64_t now);
/* Asks each node under test again to confirm its leader, if it has failed to do so. A node is asked
 * every 500 ms. */
void trials_ask_again(struct raftkv_client *client, uint64_t now);
/* Cancels all connection attempts. Their connections close at the end of the loop iteration. */
void trials_stop(struct raftkv_client *client);
/* Call this when the current connection has logged in. It ends the tests of older connections. */
void trials_note_login(struct connection *current);

/* ---- search.c ---- */

/* Starts a connection attempt if one is needed and due. Call it in each loop iteration. */
void search_turn(struct raftkv_client *client, uint64_t now);
/* Checks each pending connect(2) for a result or a timeout. Call it from the loop's woken(). */
void search_woken(struct raftkv_client *client);

/* ---- failover.c ---- */

void client_dial_failed(struct candidate *candidate, enum stage stage,
                        const struct failure *failure);
/* Records a timeout error for a slow connection attempt, but lets the attempt continue. If
 * `is_hopeless` is set, the address counts as unreachable, so waiting calls may give up. */
void client_attempt_is_overdue(const struct connection *connection, bool is_hopeless);
/* Stops using the connection for new calls, and moves the calls that are safe to repeat to another
 * connection at once. */
void client_abandon(struct connection *connection, const struct failure *failure);
/* Stops using the connection to a silent node. The node may only be busy, so the connection stays
 * open, and is tested again like a new one. The first connection that passes its test is used. */
void client_suspect(struct connection *connection, const struct failure *failure);
/* Call this before switching to `next` in search of a leader. It abandons the current connection,
 * if there is one, and tests it again if `next` has yet to log in. Writes that cannot leave an
 * abandoned connection get 750 ms more, plus `allowance`, so that they do not block the program for
 * their whole timeout. */
void client_evacuate(const struct connection *next, uint64_t allowance);
/* Fails the watches after the client has moved to another cluster, because their revisions are
 * those of the old cluster. */
void client_fail_watches(struct raftkv_client *client, const struct failure *failure);
/* Closes a connection, and retries or fails its calls. Set `untouched` if it is certain that the
 * node has executed none of the unanswered requests. */
void client_lost(struct connection *connection, const struct failure *failure, bool untouched);
/* Closes an unneeded connection. It must not be client->current, or carry the program's calls. */
void client_close(struct connection *connection);

/* ---- health.c ---- */

/* Detects a node that hangs or is cut off: if answers are late, this asks the node to confirm its
 * leader (a "leader check"). Call it in each loop iteration. */
void connection_check(struct connection *connection, uint64_t now);

/* ---- second_opinion.c ---- */

/* Notes who leads according to the node's list of members. */
void second_opinion_learn(struct connection *connection,
                          const Raftkv__V1__MembersResponse *response);
/* Probes the current node if a request is late. Call it in each loop iteration, before the search.
 */
void second_opinion_turn(struct raftkv_client *client, uint64_t now);
/* Whether the client looks for a second node only to ask it who leads. */
bool second_opinion_is_wanted(const struct raftkv_client *client);
/* Whether that question needs no attempt at this address: it is the silent leader's, or another
 * node has answered. */
bool second_opinion_excludes(const struct candidate *candidate);
/* Takes the name of the leader that the second node has confirmed. Returns true if the client must
 * move there. Otherwise it ends all trials. */
bool second_opinion_judge(const struct connection *second, const char *leader);

/* ---- leader.c ---- */

/* Implements raftkv_client_set_follow_leader(): checks every few seconds whether the current node
 * is the leader, and connects to the leader if not. Call it in each loop iteration. */
void leader_check(struct raftkv_client *client, uint64_t now);

/* ---- members.c ---- */

/* Asks the node for the cluster's members if the client's list is due for a refresh. Call it before
 * sending on the connection. */
void members_check(struct connection *connection);
/* Asks the node for its list of members. take() gets the answer, with the connection as `data`. */
struct raftkv_pending *members_ask(struct connection *connection, uint32_t timeout_ms,
                                   call_taker take);
/* Records the cluster ID in a node's list of members, and detects a restore by a change of that ID.
 * If `follow_members` is set, it also makes the members' addresses endpoints. */
void members_learn(struct connection *connection, const Raftkv__V1__MembersResponse *response);

/* ---- replaced.c ---- */

/* After a restore or recovery, a node's first response lists the old clusters that its cluster
 * replaces. This records them in memory and on disk, so that the client refuses their nodes. */
void replaced_learn(struct connection *connection, const Raftkv__V1__Response *response);
/* Whether the client may have a record, in memory or on disk, of a cluster that a restore has
 * replaced. If so, it must check each node's cluster ID before it sends calls. This function also
 * imports the records that a parent process has passed on. */
bool replaced_are_known(struct raftkv_client *client);
/* Records the cluster ID that the connection's node has reported. If a restore has replaced that
 * cluster, closes the connection and returns true. */
bool replaced_refuse(struct connection *connection, uint64_t cluster_id);
/* Closes the connections to clusters that are now known to be replaced by a restore. Call it in
 * each loop iteration, before sending. */
void replaced_turn(struct raftkv_client *client);
