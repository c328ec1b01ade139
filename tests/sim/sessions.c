#include "sessions.h"

#include <inttypes.h>

#include "base/check.h"
#include "base/memory.h"
#include "clients.h"
#include "model_leases.h"
#include "oracle.h"
#include "raft/member.h"
#include "requests.h"

enum { SESSIONS_MAX = 32 };

/* A client with a lease. All times in this struct come from leaders_time(). */
struct session {
    struct happening happening;
    uint64_t lease;  /* 0: none */
    uint64_t chosen; /* the ID that the last grant asked for; 0: none */
    bool reusable;   /* no grant or revocation of that ID can still take effect */
    uint64_t ttl_ms;
    uint64_t asked;   /* when the request in flight was sent */
    uint64_t renewed; /* when the last successful renewal or grant was sent */
    /* The next request waits for this machine, which is paused; NULL: it goes to any. */
    struct machine *waits_for;
    struct happening going_on;
    bool waits;              /* a request is due, and waits for `waits_for` */
    struct machine *machine; /* the machine that got the last request */
    uint64_t deposed;        /* the outdated term in which `machine` still led; 0: none */
    bool revoked;
    unsigned ended_by; /* the machine that ended the lease; 0: none has */
    uint64_t ended_at;
    uint64_t number;   /* of the last write */
    uint64_t answered; /* the answers up to this number are no longer wanted */
    uint64_t locking;  /* number of the operation that takes the lock; 0: none is under way */
    unsigned lock;     /* the lock that the session takes or holds */
    uint64_t token;    /* the revision at which it was taken; 0: it is not held */
};

static struct {
    struct session sessions[SESSIONS_MAX];
    size_t count;
    uint64_t tokens[LOCK_COUNT]; /* the latest fencing token of each lock */
    uint64_t granted;
    uint64_t chosen; /* the last chosen lease ID; counts down from 2^64 */
    bool stopping;
    const struct machine *leader; /* the leader of the last applied entry */
    uint64_t offset;              /* leaders_time() minus that leader's clock */
} world_sessions;

#define all world_sessions

/* ---- time ---- */

static uint64_t clock_of(const struct machine *machine) {
    return machine_clock(machine) - machine->host.clock_ahead;
}

/* The time in milliseconds, where each interval is measured on the clock of the machine that led
 * during it. This is needed because clocks drift, and several leaders in turn may count the time of
 * one lease. */
static uint64_t leaders_time(void) {
    return all.leader ? clock_of(all.leader) + all.offset : 0;
}

void sessions_note_leader(const struct machine *leader) {
    all.offset = leaders_time() - clock_of(leader);
    all.leader = leader;
}

static bool must_live(const struct session *session) {
    return session->lease != 0 && !session->revoked &&
           leaders_time() < session->renewed + session->ttl_ms;
}

static void check_end(const struct session *session, uint64_t renewed) {
    must(session->revoked || session->ended_at >= renewed + session->ttl_ms,
         "n%u ended lease %" PRIu64 " %" PRIu64 " ms after a renewal was sent, but it lives for "
         "%" PRIu64 " ms",
         session->ended_by, session->lease, session->ended_at - renewed, session->ttl_ms);
}

void sessions_lease_ended(uint64_t lease, const struct machine *leader) {
    record("%s has ended lease %" PRIu64, leader->name, lease);
    for (size_t i = 0; i < all.count; i++) {
        struct session *session = &all.sessions[i];

        if (session->lease != lease)
            continue;
        session->ended_by = leader->number;
        session->ended_at = leaders_time();
        check_end(session, session->renewed);
    }
}

/* The machine's term if it still acts as leader although a later term has had a leader; otherwise
 * 0. */
static uint64_t deposed_term(const struct machine *machine) {
    struct member_view view;

    member_get_view(node_member(machine->node), &view);
    return view.state == MEMBER_LEADER && oracle_is_deposed(machine) ? view.term : 0;
}

/* ---- the lease ---- */

static void take_lease(struct session *session, const Raftkv__V1__GrantLeaseResponse *granted) {
    const struct model_lease *lease = model_lease(granted->lease);

    must(lease && lease->ttl_ms == session->ttl_ms, "lease %" PRIu64 " was not granted",
         granted->lease);
    session->lease = granted->lease;
    session->renewed = session->asked;
    session->revoked = false;
    session->reusable = session->chosen != 0;
    session->ended_by = 0;
    session->number = session->answered = 0;
    all.granted++;
}

static void take_renewal(struct session *session, const Raftkv__V1__RenewLeasesResponse *renewed) {
    if (renewed->n_ended > 0) {
        must(!model_lease_lives(session->lease), "lease %" PRIu64 " is said to have ended",
             session->lease);
        session->lease = session->token = 0;
        return;
    }
    must(session->deposed == 0 || deposed_term(session->machine) != session->deposed,
         "%s renews lease %" PRIu64 ", but was deposed before", session->machine->name,
         session->lease);
    if (session->ended_by > 0)
        check_end(session, session->asked);
    must((int64_t)(leaders_time() - session->asked) + model_lease_inherited_ms(session->lease) >=
             (int64_t)session->ttl_ms,
         "lease %" PRIu64 " is renewed, but a new leader would end it early", session->lease);
    session->renewed = session->asked;
}

static void step(struct happening *happening);

/* Schedules the session's next step. Sometimes the pause is so long that the lease expires, or that
 * its expiry is saved before the renewal. */
static void pause_session(struct session *session) {
    uint64_t ttl = session->ttl_ms * MS;
    uint64_t longest = chance_one_in(5) ? ttl : ttl / 3;

    world_after(chance_one_in(10) ? 2 * ttl : chance_between(1, longest), &session->happening,
                step);
}

/* `response` is NULL if the node has crashed. */
static void told(void *data, const Raftkv__V1__Response *response) {
    struct session *session = data;

    pause_session(session);
    if (!response || response->error) {
        must(!response ||
                 response->error->code != RAFTKV__V1__ERROR_CODE__ERROR_CODE_INVALID_ARGUMENT,
             "a request about a lease is refused: %s", response->error->message);
        return;
    }
    if (response->body_case == RAFTKV__V1__RESPONSE__BODY_GRANT_LEASE)
        take_lease(session, response->grant_lease);
    else if (response->body_case == RAFTKV__V1__RESPONSE__BODY_RENEW_LEASES)
        take_renewal(session, response->renew_leases);
    else
        must(!model_lease_lives(session->lease), "lease %" PRIu64 " lives, but was revoked",
             session->lease);
}

static Raftkv__V1__Request *draw_request(struct session *session) {
    if (session->lease == 0) {
        session->ttl_ms =
            chance_one_in(2) ? chance_latency(1000, 10 * 1000) : chance_between(5000, 20 * 1000);
        if (!session->reusable)
            session->chosen = chance_one_in(6) ? --all.chosen : 0;
        session->reusable = false;
        return requests_grant_lease(session->ttl_ms, session->chosen);
    }
    if (chance_one_in(40)) {
        session->revoked = true;
        session->reusable = false;
        return requests_revoke_lease(session->lease);
    }
    return requests_renew_lease(session->lease);
}

static void ask(struct session *session, struct machine *machine) {
    if (all.stopping)
        return;
    if (!machine) {
        world_after(SECOND, &session->happening, step);
        return;
    }
    session->asked = leaders_time();
    session->machine = machine;
    session->deposed = deposed_term(machine);
    clients_ask(machine, draw_request(session), chance_latency(50 * MS, 5 * SECOND), told, session);
}

static void step(struct happening *happening) {
    struct session *session = container_of(happening, struct session, happening);

    if (session->waits_for)
        session->waits = true;
    else
        ask(session, clients_choose_machine());
}

static void go_on(struct happening *happening) {
    struct session *session = container_of(happening, struct session, going_on);
    struct machine *machine = TAKE(session->waits_for);

    if (!session->waits)
        return;
    session->waits = false;
    ask(session, machine_up(machine) ? machine : clients_choose_machine());
}

void sessions_wait_for(struct machine *machine) {
    for (size_t i = 0; i < all.count; i++) {
        struct session *session = &all.sessions[i];

        if (session->waits_for || chance_one_in(2))
            continue;
        session->waits_for = machine;
        world_at(machine->paused_until, &session->going_on, go_on);
    }
}

struct session *session_new(void) {
    struct session *session = &all.sessions[all.count++];

    check(all.count <= SESSIONS_MAX);
    world_after(chance_between(1, SECOND), &session->happening, step);
    return session;
}

void sessions_stop(void) {
    all.stopping = true;
}

uint64_t sessions_count(void) {
    return all.granted;
}

/* ---- writes ---- */

void session_add(struct session *session, Raftkv__V1__Request *write) {
    if (session->lease == 0)
        return;
    if (chance_one_in(3))
        requests_add_lease(write, session->lease);
    if (session->chosen)
        return;
    write->session = session->lease;
    write->number = ++session->number;
    if (chance_one_in(2))
        session->answered = write->number - 1;
    write->answered = session->answered;
}

/* ---- locks ---- */

Raftkv__V1__Request *session_draw(struct session *session, uint64_t number) {
    uint64_t token = session->token;

    if (session->lease == 0 || session->chosen || !chance_one_in(5))
        return NULL;
    if (token > 0) {
        session->token = 0;
        return requests_unlock(number, session->lock, token);
    }
    session->lock = (unsigned)chance_below(LOCK_COUNT);
    session->locking = number;
    return requests_lock(number, session->lock, session->lease);
}

static void take_lock(struct session *session, uint64_t token) {
    uint64_t ended = model_lease(session->lease)->ended;

    /* The response is late: this lease has ended, and another session has taken the lock since. */
    if (token < ended && ended < all.tokens[session->lock])
        return;
    must(token > all.tokens[session->lock],
         "lock %u is taken with token %" PRIu64 ", but was with %" PRIu64 " before", session->lock,
         token, all.tokens[session->lock]);
    all.tokens[session->lock] = token;
    for (size_t i = 0; i < all.count; i++) {
        const struct session *other = &all.sessions[i];

        must(other == session || other->token == 0 || other->lock != session->lock ||
                 !must_live(other),
             "lock %u has two holders: with lease %" PRIu64 " and with %" PRIu64, session->lock,
             other->lease, session->lease);
    }
    session->token = token;
}

void session_written(struct session *session, const Raftkv__V1__Request *write,
                     const Raftkv__V1__Response *response) {
    if (session->locking != write->id)
        return;
    session->locking = 0;
    /* The write's lease may have ended meanwhile, and the session may have a new one. */
    if (response->transaction->succeeded && write->session == session->lease)
        take_lock(session, response->transaction->revision);
}
