#include "raftkvctl/lock/contender.h"

#include <inttypes.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/limits.h"
#include "library/internal.h"

enum { REJOIN_MS = 500, GRANT_MIN_MS = 5000 };
enum { SLOW_LINE_MS = 10000 }; /* a line that is too slow for this long has not just had a gap */

char *contender_describe(const char *what) {
    char host[256] = "";

    gethostname(host, sizeof host - 1);
    return xasprintf("%s %d %s", host, (int)getpid(), what);
}

int contender_open(struct contender *contender) {
    struct invocation *invocation = contender->invocation;
    struct failure failure = {0};
    int r = transport_tcp_client(invocation->transport, &contender->client, &failure);

    if (r < 0)
        return fail_call(invocation, r, NULL, &failure);
    return 0;
}

void contender_process(struct contender *contender) {
    login_refresh(&contender->invocation->route->login, contender->client);
    raftkv_client_process(contender->client);
    route_export_members(contender->client);
}

/* ---- the queue ---- */

static void join_queue(struct contender *contender) {
    const struct arguments *arguments = contender->invocation->arguments;
    _cleanup_free_ char *name = xasprintf("%s/%s", contender->claim.folder, contender->claim.name);
    uint64_t timeout_ms = arguments->timeout_ms;

    /* Shorten the timeout, so that a request that was lost in an outage does not delay the next
     * attempt for long. */
    if (contender->retries)
        timeout_ms = MIN(timeout_ms, MAX(arguments->ttl_ms / 2, GRANT_MIN_MS));
    /* Let the request for the lease fail a little before --timeout= is over, because its error says
     * more than a plain timeout. */
    raftkv_client_set_timeout(contender->client,
                              (uint32_t)(timeout_ms - answer_margin(timeout_ms)));
    contender->lease = raftkv_session_new(contender->client, arguments->ttl_ms, NULL, NULL);
    raftkv_client_set_timeout(contender->client, REQUEST_TIMEOUT_DEFAULT_MS);
    session_set_give_up(contender->lease, GIVE_UP_IF_UNAVAILABLE);
    session_set_eager(contender->lease);
    contender->lock = raftkv_lock_new(contender->lease, name, raftkv_text(contender->claim.value),
                                      contender->on_lock, contender->data);
    contender->rejoin_at = loop_now() + REJOIN_MS;
}

void contender_leave(struct contender *contender) {
    contender->lease = raftkv_session_free(contender->lease);
    contender->lock = raftkv_lock_free(contender->lock);
}

static bool may_rejoin(const struct contender *contender, int code) {
    switch (code) {
    case ERROR_SESSION_ENDED:
    case ERROR_NOT_FOUND:
    case ERROR_UNAVAILABLE:
    case ERROR_NO_LEADER:
    case ERROR_NOT_LEADER:
    case ERROR_TIMEOUT:
    case ERROR_BUSY:
        return contender->retries || contender->had_lease;
    case ERROR_NO_SPACE:
    case ERROR_INTERNAL:
        return contender->retries;
    default:
        return false;
    }
}

/* Whether the line is too slow to keep the lock. A renewal counts from when it was sent, and the
 * next one follows its answer, so two round trips must fit into the time until LEASE_STOP. */
static bool is_line_too_slow(const struct contender *contender) {
    return 2 * client_status(contender->client).round_trip_ms >=
           contender->invocation->arguments->ttl_ms * LEASE_STOP / LEASE_END;
}

/* Keeps a contender from waiting silently for a lock that it cannot use. Returns an exit status. */
static int check_line(struct contender *contender) {
    struct failure failure = {0};

    contender->slow_since = is_line_too_slow(contender) ? contender->slow_since ?: loop_now() : 0;
    if (!contender->slow_since || loop_now() < contender->slow_since + SLOW_LINE_MS)
        return 0;
    failure_set(&failure, ERROR_TIMEOUT,
                "The line is too slow for the lock's TTL: a round trip takes %" PRIu64
                " ms, and --ttl= must be more than three times that.",
                client_status(contender->client).round_trip_ms);
    if (!contender->retries)
        return fail_call(contender->invocation, ERROR_TIMEOUT, NULL, &failure);
    if (!contender->has_warned_of_line)
        warning("still waiting for lock %s: %s", contender->claim.name, failure.message);
    contender->has_warned_of_line = true;
    contender->obstacle = failure;
    contender->slow_since = 0;
    contender_leave(contender); /* to let the others in */
    return 0;
}

int contender_stay_in_queue(struct contender *contender) {
    const struct raftkv_failure *lost;
    struct failure failure = {0};
    int r;

    if (!contender->lock) {
        if (loop_now() >= contender->rejoin_at)
            join_queue(contender);
        return 0;
    }
    contender->had_lease |= raftkv_session_lease(contender->lease) > 0;
    lost = raftkv_lock_failure(contender->lock);
    if (!lost) {
        if (raftkv_session_lease(contender->lease) > 0)
            contender->obstacle = (struct failure){0};
        return check_line(contender);
    }
    r = transport_tcp_result(contender->client, lost, &failure);
    if (!may_rejoin(contender, lost->code))
        return fail_call(contender->invocation, r, NULL, &failure);
    if (contender->retries && !contender->obstacle.code)
        warning("still waiting for lock %s: %s", contender->claim.name, failure.message);
    contender->obstacle = failure;
    contender_leave(contender);
    return 0;
}

void contender_release(const struct contender *contender) {
    uint64_t expiry = contender_time(contender, LEASE_END), left = (uint64_t)loop_timeout(expiry);
    Raftkv__V1__RevokeLeaseRequest body = RAFTKV__V1__REVOKE_LEASE_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    struct failure failure = {0};
    int r;

    body.lease = raftkv_session_lease(contender->lease);
    if (body.lease == 0 || left == 0)
        return;
    r = transport_call_again(contender->invocation->transport,
                             transport_now() + MIN(left, REQUEST_TIMEOUT_DEFAULT_MS),
                             REQUEST_OF(REVOKE_LEASE, revoke_lease, &body), &response, &failure);
    if (r == 0 && (!response->error || (int)response->error->code == ERROR_NOT_FOUND))
        return;
    warning("lock %s could not be released; its lease expires in %d s.", contender->claim.name,
            loop_timeout(expiry) / 1000 + 1);
}

/* ---- the lease ---- */

uint64_t contender_time(const struct contender *contender, enum lease_mark mark) {
    return session_confirmed_at(contender->lease) +
           contender->invocation->arguments->ttl_ms * mark / LEASE_END;
}

bool contender_has_acquired(const struct contender *contender) {
    return contender->lock && raftkv_lock_get_state(contender->lock) == RAFTKV_LOCK_HELD &&
           loop_now() < contender_time(contender, LEASE_LATE);
}

const char *contender_find_loss(const struct contender *contender) {
    const struct raftkv_failure *lost = raftkv_lock_failure(contender->lock);
    struct client_status status = client_status(contender->client);

    if (lost)
        return lost->message;
    if (loop_now() < contender_time(contender, LEASE_STOP))
        return NULL;
    if (is_line_too_slow(contender))
        return "Its lease could not be renewed in time. The line is too slow for its TTL.";
    if (!status.is_connected && status.answered_at < contender_time(contender, LEASE_LATE))
        return "Its lease could not be renewed in time. The nodes are down, or the line has gaps "
               "that are too long for its TTL.";
    return "Its lease could not be renewed in time.";
}
