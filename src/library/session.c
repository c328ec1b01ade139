/* session: a lease that is kept alive, and writes that take effect once. Each write has a number,
 * which stays the same when it is sent again. */
#include <string.h>
#include <sys/param.h>

#include "base/limits.h"
#include "library/client.h"
#include "library/early_session.h"
#include "library/request.h"

enum { RENEWALS = 3, /* per TTL */ RENEW_AGAIN_MS = 100 };

struct raftkv_session {
    struct raftkv_client *client;
    struct list entry; /* in client->sessions until the program frees the session */
    bool freed;
    bool eager;       /* see session_set_eager() */
    bool is_adopted;  /* see session_adopt() */
    bool refused;     /* a node has answered the grant with an error */
    bool unconfirmed; /* a node was reached, but has not confirmed the grant */
    unsigned users;   /* references from calls and locks */

    bool ends_at_restore; /* see session_end_at_restore() */
    bool must_revoke;     /* the session has ended, but its lease may still exist */

    Raftkv__V1__PendingGrant pending; /* its term is 0 unless the grant was answered early */
    bool replaces_lost;               /* see session_replaces_lost() */

    uint64_t ttl_ms;
    uint64_t lease;
    /* Two fields are atomic: the Python package polls the state of a held lock from a second
     * thread, and keeper.c renews the lease in one. */
    _Atomic enum raftkv_session_state state;
    enum raftkv_session_state told;
    uint64_t changed_at;               /* when the state was last set */
    _Atomic uint64_t confirmed_at;     /* when the last successful grant or renewal was sent */
    struct raftkv_pending *spare_call; /* the renewal in flight through the spare client */
    uint64_t renew_at, spare_at;       /* when each of the two clients renews next */
    uint64_t spare_started;            /* when the spare client was first asked for this renewal */
    /* When the last success on the client's own connection was sent. */
    uint64_t own_confirmed_at;
    /* How long the last grant or renewal took, or had run when its node gave up. The slow line may
     * lie between that node and the leader, where the connection cannot measure it. */
    uint64_t needed_ms;
    struct raftkv_pending *call;     /* the grant or renewal in flight */
    struct late_answer late;         /* the answer to an earlier renewal */
    struct failure failure;          /* why it has ended */
    struct raftkv_failure explained; /* `failure`, converted to the public type */
    raftkv_session_callback callback;
    void *data;

    struct list waiting; /* writes that wait for the grant or for earlier writes */
    uint64_t last_number;
    uint64_t answered;
    /* Which of the writes with numbers above `answered` have ended, indexed by number modulo the
     * array's size. */
    bool ended[SESSION_WRITES_MAX];
};

static void abandon(struct raftkv_session *session, const char *why);
static void revoke_lease(struct raftkv_session *session);

/* ---- writes ---- */

static void number_writes(struct raftkv_session *session) {
    struct raftkv_pending *call;

    while (session->lease && session->last_number - session->answered < SESSION_WRITES_MAX &&
           (call = calls_first(&session->waiting))) {
        call->number = ++session->last_number;
        call_move(call, &session->client->waiting);
    }
}

/* Revokes the lease of an abandoned session once nothing uses the session. While a lock still uses
 * the session, the lease is kept, to give the lock's holder time to stop. */
static void revoke_if_unused(struct raftkv_session *session) {
    if (session->must_revoke && session->users == 0)
        revoke_lease(session);
}

static void free_if_unused(struct raftkv_session *session) {
    revoke_if_unused(session);
    if (session->freed && session->users == 0)
        free(session);
}

void session_keep(struct raftkv_session *session) {
    session->users++;
}

void session_let_go(struct raftkv_session *session) {
    session->users--;
    free_if_unused(session);
}

static void on_write_freed(struct raftkv_pending *call) {
    struct raftkv_session *session = call->owner;
    bool *ended = session->ended;

    if (call->number > 0)
        ended[call->number % SESSION_WRITES_MAX] = true;
    while (ended[(session->answered + 1) % SESSION_WRITES_MAX])
        ended[++session->answered % SESSION_WRITES_MAX] = false;
    session->users--;
    number_writes(session);
    free_if_unused(session);
}

static void on_write_sending(struct raftkv_pending *call) {
    const struct raftkv_session *session = call->owner;

    call->session = session->lease;
    call->answered = session->answered;
}

/* Abandons the session if the cluster refuses its write with SESSION_ENDED. Renewals would not
 * reveal that: a lease that was restored from an archive can be renewed, but accepts no writes. An
 * early session is left to session_replace(), because its lease may never have existed. */
static bool on_write_answered(struct raftkv_pending *call, Raftkv__V1__Response *response) {
    if (response->error && (int)response->error->code == ERROR_SESSION_ENDED &&
        !session_began_early(call->owner))
        abandon(call->owner, "The cluster no longer knows the session.");
    return false;
}

void session_explain_unsent(const struct raftkv_session *session,
                            Raftkv__V1__Request__BodyCase kind, struct failure *failure) {
    if (session->unconfirmed)
        failure_set(failure, session->failure.code, "%s The %s request was not sent.",
                    session->failure.message, request_kind(kind)->name);
}

static void fail_write(const struct raftkv_session *session, struct raftkv_pending *call) {
    struct failure failure = session->failure;

    session_explain_unsent(session, call->kind, &failure);
    client_call_fail(call, &failure);
}

void session_take(struct raftkv_session *session, struct raftkv_pending *call) {
    static const struct call_hooks hooks = {
        .sending = on_write_sending, .answered = on_write_answered, .freed = on_write_freed};

    if (call->list == &session->client->ended)
        return; /* the call has already failed */
    call->hooks = &hooks;
    call->owner = session;
    call->retry = RETRY_ALWAYS;
    session->users++;
    call_move(call, &session->waiting);
    if (session->state == RAFTKV_SESSION_ENDED)
        fail_write(session, call);
    else
        number_writes(session);
}

void sessions_expire(struct raftkv_client *client, uint64_t now) {
    LIST_EACH (struct raftkv_session, session, &client->sessions, entry)
        calls_expire(&session->waiting, now);
}

/* ---- the lease ---- */

static void check_at(const struct raftkv_session *session, uint64_t when) {
    session->client->sessions_at = MIN(session->client->sessions_at, when);
}

static void set_state(struct raftkv_session *session, enum raftkv_session_state state) {
    if (session->state == state)
        return;
    session->state = state;
    session->changed_at = loop_now();
    session->client->all_locks_due = true;
    check_at(session, 0);
}

static void leave_spare(struct raftkv_session *session) {
    session->spare_call = raftkv_pending_cancel(session->spare_call);
    session->spare_started = 0;
}

static void end(struct raftkv_session *session, const struct failure *failure) {
    struct raftkv_pending *call;

    session->call = raftkv_pending_cancel(session->call);
    late_forget(&session->late);
    leave_spare(session);
    set_state(session, RAFTKV_SESSION_ENDED);
    session->failure = *failure;
    session->explained = failure_for_program(&session->failure);
    while ((call = calls_first(&session->waiting)))
        fail_write(session, call);
}

/* Returns for how long a lease certainly exists. It lasts for its TTL from when
 * the last successful grant or renewal was sent. A sixth of the TTL is reserved for clock drift,
 * and for the program to stop its work. */
static uint64_t certain_for(uint64_t ttl_ms) {
    return ttl_ms - ttl_ms / 6;
}

static uint64_t certain_until(const struct raftkv_session *session) {
    return session->confirmed_at + certain_for(session->ttl_ms);
}

uint64_t lease_certain_until(const struct lease_terms *terms) {
    return *terms->confirmed_at + certain_for(terms->ttl_ms);
}

uint64_t lease_renewal_due(const struct lease_terms *terms) {
    return *terms->confirmed_at + terms->ttl_ms / RENEWALS;
}

/* Returns the time between renewals: a third of the TTL, or a sixth for an eager session. In both
 * cases, half of the TTL is left for a renewal before the program stops its work. */
static uint64_t renewal_interval(const struct raftkv_session *session) {
    return session->ttl_ms / RENEWALS / (session->eager ? 2 : 1);
}

/* A renewal is late a sixth of the TTL after it was due. */
static uint64_t patience(const struct raftkv_session *session) {
    return session->ttl_ms / 6;
}

static uint64_t due_at(const struct raftkv_session *session) {
    return session->confirmed_at + renewal_interval(session);
}

/* The spare client stays while the client's own connection is late. None is opened for a lease that
 * the keeper has renewed while the program was busy. */
static uint64_t late_at(const struct raftkv_session *session) {
    if (!session->client->spare.client)
        return due_at(session) + patience(session);
    return session->own_confirmed_at + renewal_interval(session) + patience(session);
}

/* Any success counts from the time at which it was sent. */
static void note_confirmed(struct raftkv_session *session, uint64_t sent_at) {
    /* The session may have become UNSURE just because time has passed. Record that state first,
     * because a lock may already have reported it. */
    set_state(session, (enum raftkv_session_state)raftkv_session_get_state(session));
    if (sent_at > session->confirmed_at) {
        session->needed_ms = loop_now() - sent_at;
        session->confirmed_at = sent_at;
    }
    check_at(session, sent_at + renewal_interval(session));
    set_state(session,
              certain_until(session) > loop_now() ? RAFTKV_SESSION_ALIVE : RAFTKV_SESSION_UNSURE);
}

/* Notes a success on the client's own connection. */
static void note_renewed(struct raftkv_session *session, uint64_t sent_at) {
    session->own_confirmed_at = MAX(session->own_confirmed_at, sent_at);
    session->renew_at = session->own_confirmed_at + renewal_interval(session);
    note_confirmed(session, sent_at);
}

/* Ends the session unless the response confirms its lease. */
static bool is_confirmed(struct raftkv_session *session, const Raftkv__V1__Response *response) {
    struct failure ended = {0};

    if (response->renew_leases->n_ended == 0)
        return true;
    if (response->renew_leases->n_refused > 0)
        failure_set(&ended, ERROR_SESSION_ENDED,
                    "The session's lease was not renewed: it has a key that you may not write, or "
                    "belongs to another user.");
    else
        failure_set(&ended, ERROR_SESSION_ENDED, LEASE_HAS_ENDED);
    end(session, &ended);
    return false;
}

static uint32_t renewal_timeout(const struct raftkv_session *session) {
    uint64_t share =
        MAX(renewal_interval(session), MIN(2 * session->needed_ms, session->ttl_ms / 2));

    return share < session->client->timeout_ms ? (uint32_t)share : session->client->timeout_ms;
}

static void take_renewed(void *data, Raftkv__V1__Response **response,
                         const struct failure *failure) {
    struct raftkv_session *session = data;

    session->call = NULL;
    if (failure) {
        session->renew_at = loop_now() + RENEW_AGAIN_MS;
        check_at(session, session->renew_at);
        if (*response && failure->code == ERROR_TIMEOUT)
            session->needed_ms = loop_now() - session->client->sent_at;
        return;
    }
    late_forget(&session->late);
    if (is_confirmed(session, *response))
        note_renewed(session, session->client->sent_at);
}

/* A renewal counts from when it was sent, however late its answer is. */
static void take_late_renewed(struct late_answer *late, struct connection *,
                              Raftkv__V1__Response *response) {
    struct raftkv_session *session = container_of(late, struct raftkv_session, late);

    if (!response->error &&
        response_fits(RAFTKV__V1__REQUEST__BODY_RENEW_LEASES, false, response) &&
        is_confirmed(session, response))
        note_renewed(session, late->sent_at);
    response_release(response);
}

static void take_spare_renewed(void *data, Raftkv__V1__Response **response,
                               const struct failure *failure) {
    struct raftkv_session *session = data;
    const uint64_t sent_at = session->client->spare.client->sent_at;

    session->spare_call = NULL;
    session->spare_at = loop_now() + RENEW_AGAIN_MS;
    check_at(session, session->spare_at);
    if (failure || !is_confirmed(session, *response))
        return;
    session->spare_started = 0;
    if (loop_now() - sent_at < patience(session) / 2)
        spare_note_quick(session->client);
    note_confirmed(session, sent_at);
}

/* Ends a session whose lease could not be granted. If the node has timed out or left the outcome
 * open, its message is about the grant request, and may say that it can still take effect. Such a
 * message is replaced with just the cause, because the program did not request a lease, and an
 * unused lease expires. */
static void fail_to_start(struct raftkv_session *session, const struct failure *failure) {
    const bool has_timed_out = failure->code == ERROR_TIMEOUT;
    const bool is_about_grant =
        (has_timed_out && session->refused) ||
        (session->client->was_in_doubt &&
         (has_timed_out || failure->code == ERROR_UNAVAILABLE || failure->code == ERROR_INTERNAL));
    struct failure reason = *failure;

    session->unconfirmed = is_about_grant || (has_timed_out && session->client->reached_node);
    if (is_about_grant)
        failure_set(&reason, failure->code, "%s",
                    has_timed_out
                        ? "The cluster did not respond in time; it may have lost its majority."
                        : "The cluster is unavailable: a node stopped, or the leader was lost.");
    end(session, &reason);
}

static void take_granted(void *data, Raftkv__V1__Response **response,
                         const struct failure *failure) {
    struct raftkv_session *session = data;

    session->call = NULL;
    if (failure) {
        session->refused = *response != NULL;
        fail_to_start(session, failure);
        return;
    }
    session->lease = (*response)->grant_lease->lease;
    session->replaces_lost = (*response)->grant_lease->lost != NULL;
    if ((*response)->grant_lease->pending) {
        session->pending.term = (*response)->grant_lease->pending->term;
        session->pending.index = (*response)->grant_lease->pending->index;
    }
    note_renewed(session, session->client->sent_at);
    number_writes(session);
}

/* Restarts the renewal's timeout when the renewal is first sent. If the time spent searching for a
 * node counted, the renewal could time out while its answer is on the way. Retries keep the
 * deadline: a new renewal is better than further retries, because the delays between retries
 * grow. */
static void on_renewal_sending(struct raftkv_pending *call) {
    if (call->tries <= 1)
        call_set_deadline(call,
                          loop_now() + renewal_timeout(call->receiver.data) + call_allowance(call));
}

static struct raftkv_pending *renew(struct raftkv_session *session, struct raftkv_client *through,
                                    call_taker take) {
    static const struct call_hooks hooks = {.sending = on_renewal_sending};
    Raftkv__V1__RenewLeasesRequest body = RAFTKV__V1__RENEW_LEASES_REQUEST__INIT;
    struct raftkv_pending *call;

    body.leases = &session->lease;
    body.n_leases = 1;
    call =
        client_call_new(through, REQUEST_OF(RENEW_LEASES, renew_leases, &body),
                        renewal_timeout(session), (struct receiver){.take = take, .data = session});
    call->hooks = &hooks;
    if (through == session->client)
        call->late = &session->late;
    return call;
}

/* Revokes the session's lease. The request is repeated until the cluster answers it, or the client
 * is freed. It has no timeout, because a lease does not run out while the cluster is down. */
static void revoke_lease(struct raftkv_session *session) {
    Raftkv__V1__RevokeLeaseRequest body = RAFTKV__V1__REVOKE_LEASE_REQUEST__INIT;
    struct raftkv_pending *call;

    if (!session->lease || session->is_adopted ||
        (session->state == RAFTKV_SESSION_ENDED && !session->must_revoke))
        return;
    session->must_revoke = false;
    body.lease = session->lease;
    body.deferrable = session_began_early(session);
    call = client_call_new(session->client, REQUEST_OF(REVOKE_LEASE, revoke_lease, &body),
                           CALL_WITHOUT_TIMEOUT, (struct receiver){.take = call_ignore});
    call_set_policy(call, RETRY_ALWAYS, GIVE_UP_AT_DEADLINE);
    call->send_on_close = true;
}

/* ---- restores ---- */

/* Ends a session whose lease may still exist. */
static void abandon(struct raftkv_session *session, const char *why) {
    struct failure failure;

    if (session->state == RAFTKV_SESSION_ENDED)
        return;
    failure_set(&failure, ERROR_SESSION_ENDED, "%s", why);
    end(session, &failure);
    session->must_revoke = true;
    revoke_if_unused(session);
}

void session_end_at_restore(struct raftkv_session *session) {
    session->ends_at_restore = session->client->detects_restores = true;
}

static void end_outdated(struct raftkv_client *client) {
    LIST_EACH (struct raftkv_session, session, &client->sessions, entry) {
        if (session->ends_at_restore && session->lease)
            abandon(session,
                    "The cluster was restored, and may have outdated keys of the session.");
    }
}

/* ---- time ---- */

static bool is_due(const struct raftkv_session *session, uint64_t when, uint64_t now) {
    if (when > now)
        check_at(session, when);
    return when <= now;
}

/* While there is a spare client, it gets each renewal too. */
static void renew_through_spare(struct raftkv_session *session, uint64_t now) {
    struct raftkv_client *client = session->client;

    if (is_due(session, late_at(session), now)) {
        spare_need(client, session->ttl_ms);
        check_at(session, now + RENEW_AGAIN_MS);
    }
    if (!client->spare.client || !is_due(session, due_at(session), now))
        return;
    session->spare_started = session->spare_started ?: now;
    if (!session->spare_call && is_due(session, session->spare_at, now))
        session->spare_call = renew(session, client->spare.client, take_spare_renewed);
    if (is_due(session, session->spare_started + patience(session), now))
        spare_search_again(client, session->ttl_ms);
}

static bool has_lease(const struct raftkv_session *session) {
    return session->lease && session->state != RAFTKV_SESSION_ENDED;
}

static void check_time(struct raftkv_session *session, uint64_t now) {
    if (!has_lease(session))
        return;
    if (is_due(session, certain_until(session), now))
        set_state(session, RAFTKV_SESSION_UNSURE);
    /* A renewal that is nearly due goes with the others. Otherwise each of many sessions would
     * cause a walk over all of them. */
    if (session->renew_at == session->own_confirmed_at + renewal_interval(session) &&
        session->renew_at <= now + renewal_interval(session) / 16)
        session->renew_at = now;
    if (is_due(session, session->renew_at, now) && !session->call)
        session->call = renew(session, session->client, take_renewed);
    renew_through_spare(session, now);
}

/* Returns the first session whose state has not been reported to its callback, or NULL. Searches
 * from the start each time, because a callback may free any session. */
static struct raftkv_session *first_untold(const struct raftkv_client *client) {
    LIST_EACH (struct raftkv_session, session, &client->sessions, entry)
        if (session->told != session->state)
            return session;
    return NULL;
}

static void check_all(struct raftkv_client *client, uint64_t now) {
    client->sessions_at = LOOP_NEVER;
    LIST_EACH (struct raftkv_session, session, &client->sessions, entry)
        check_time(session, now);
    for (struct raftkv_session *session; (session = first_untold(client));) {
        session->told = session->state;
        if (session->callback)
            session->callback(session->data, session, (int)session->state);
    }
}

void sessions_turn(struct raftkv_client *client, uint64_t now) {
    if (client->was_restored)
        end_outdated(client);
    client->was_restored = false;
    if (client->sessions_at <= now)
        check_all(client, now);
    loop_wake(&client->loop, client->sessions_at);
}

bool sessions_any_alive(const struct raftkv_client *client) {
    LIST_EACH (const struct raftkv_session, session, &client->sessions, entry) {
        if (session->state == RAFTKV_SESSION_ALIVE)
            return true;
    }
    return false;
}

bool sessions_any_late(const struct raftkv_client *client, uint64_t now) {
    LIST_EACH (const struct raftkv_session, session, &client->sessions, entry) {
        if (has_lease(session) && now >= late_at(session))
            return true;
    }
    return false;
}

bool sessions_await_renewal(const struct raftkv_client *client, uint64_t since, uint64_t now) {
    bool is_any_unsure = false, is_any_due = false, is_used_one_due = false;

    LIST_EACH (const struct raftkv_session, session, &client->sessions, entry) {
        if (session->state == RAFTKV_SESSION_UNSURE) {
            if (session->changed_at >= since)
                return false;
            is_any_unsure = true;
        } else if (has_lease(session) && now >= due_at(session)) {
            is_any_due = true;
            is_used_one_due |= session->users > 0;
        }
    }
    return is_any_unsure ? is_used_one_due : is_any_due;
}

void sessions_leave_spare(struct raftkv_client *client) {
    LIST_EACH (struct raftkv_session, session, &client->sessions, entry)
        leave_spare(session);
}

/* ---- lifetime ---- */

static struct raftkv_session *create(struct raftkv_client *client, uint64_t ttl_ms) {
    struct raftkv_session *session = xcalloc(1, sizeof *session);

    session->client = client;
    session->ttl_ms = ttl_ms;
    session->late.take = take_late_renewed;
    raftkv__v1__pending_grant__init(&session->pending);
    list_init(&session->waiting);
    list_prepend(&client->sessions, &session->entry);
    return session;
}

struct raftkv_session *session_adopt(struct raftkv_client *client,
                                     const struct lease_terms *terms) {
    struct raftkv_session *session = create(client, terms->ttl_ms);

    session->is_adopted = true;
    session->lease = terms->lease;
    note_renewed(session, *terms->confirmed_at);
    loop_wake(&client->loop, 0);
    return session;
}

struct lease_terms session_terms(struct raftkv_session *session) {
    return (struct lease_terms){session->lease, session->ttl_ms, &session->confirmed_at};
}

bool session_has_callback(const struct raftkv_session *session) {
    return session->callback != NULL;
}

static struct raftkv_session *start(struct raftkv_client *client,
                                    Raftkv__V1__GrantLeaseRequest *grant) {
    struct raftkv_session *session = create(client, grant->ttl_ms);

    session->call =
        client_call_new(client, REQUEST_OF(GRANT_LEASE, grant_lease, grant),
                        client->waits_for_nodes ? CALL_WITHOUT_TIMEOUT : client->timeout_ms,
                        (struct receiver){.take = take_granted, .data = session});
    session->call->retry = RETRY_ALWAYS;
    call_set_harmless(session->call);
    return session;
}

struct raftkv_session *raftkv_session_new(struct raftkv_client *client, uint64_t ttl_ms,
                                          raftkv_session_callback callback, void *data) {
    Raftkv__V1__GrantLeaseRequest grant = RAFTKV__V1__GRANT_LEASE_REQUEST__INIT;
    struct raftkv_session *session;

    grant.ttl_ms = ttl_ms;
    session = start(client, &grant);
    session->callback = callback;
    session->data = data;
    return session;
}

struct raftkv_session *session_new_early(struct raftkv_client *client, uint64_t ttl_ms) {
    Raftkv__V1__GrantLeaseRequest grant = RAFTKV__V1__GRANT_LEASE_REQUEST__INIT;

    grant.ttl_ms = ttl_ms;
    grant.early = true;
    return start(client, &grant);
}

bool session_began_early(const struct raftkv_session *session) {
    return session->pending.term != 0;
}

struct raftkv_session *session_replace(struct raftkv_session *ended) {
    Raftkv__V1__GrantLeaseRequest grant = RAFTKV__V1__GRANT_LEASE_REQUEST__INIT;
    struct raftkv_session *session;

    grant.ttl_ms = ended->ttl_ms;
    grant.replaces = &ended->pending;
    session = start(ended->client, &grant);
    ended->lease = 0; /* there is nothing to revoke */
    raftkv_session_free(ended);
    return session;
}

bool session_replaces_lost(const struct raftkv_session *session) {
    return session->replaces_lost;
}

void session_set_give_up(struct raftkv_session *session, enum call_give_up give_up) {
    session->call->give_up = give_up;
}

void session_set_eager(struct raftkv_session *session) {
    session->eager = true;
}

uint64_t session_confirmed_at(const struct raftkv_session *session) {
    return session->confirmed_at;
}

uint64_t session_round_trip(const struct raftkv_session *session) {
    return session->needed_ms;
}

bool session_was_refused(const struct raftkv_session *session) {
    return session->refused;
}

struct raftkv_session *raftkv_session_free(struct raftkv_session *session) {
    struct failure freed = {0};

    if (!session)
        return NULL;
    revoke_lease(session);
    if (session->client->keeper)
        locks_give_up(session);
    failure_set(&freed, ERROR_SESSION_ENDED, "The program freed the session.");
    end(session, &freed);
    list_remove(&session->entry);
    client_forget(session->client, session);
    session->freed = true;
    free_if_unused(session);
    return NULL;
}

void sessions_drop(struct raftkv_client *client) {
    LIST_EACH (struct raftkv_session, session, &client->sessions, entry) {
        raftkv_session_free(session);
    }
}

struct raftkv_client *session_client(const struct raftkv_session *session) {
    return session->client;
}

int raftkv_session_get_state(const struct raftkv_session *session) {
    /* The program may not have run the client's loop for a while. */
    if (session->state == RAFTKV_SESSION_ALIVE && loop_now() >= certain_until(session))
        return RAFTKV_SESSION_UNSURE;
    return (int)session->state;
}

const struct raftkv_failure *raftkv_session_failure(const struct raftkv_session *session) {
    return session->state == RAFTKV_SESSION_ENDED ? &session->explained : NULL;
}

uint64_t raftkv_session_lease(const struct raftkv_session *session) {
    return session->lease;
}

void raftkv_request_set_session(struct raftkv_request *request, struct raftkv_session *session) {
    if (fits_a_session(request->message.body_case))
        request->session = session;
    else
        request_refuse_setter(request, "set_session", "a write");
}
