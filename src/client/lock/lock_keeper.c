#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#include "base/memory.h"
#include "client/lock/lock.h"
#include "library/client.h"

enum { PAUSE_MS = 50 }; /* after a request that failed at once */

struct keeper {
    const struct lock *lock;
    char **endpoints; /* the next one to ask is the first */
    size_t count;
    struct transport *transport;
    timer_t timer;
};

static void kill_group(int number) {
    (void)number;
    kill(0, SIGKILL); /* itself, too */
}

/* From now on the command dies with raftkvctl, or when nothing confirms the lease in time. */
static int prepare(struct keeper *keeper) {
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGALRM};
    struct sigaction action = {.sa_handler = kill_group};
    sigset_t others;

    /* What the command's group gets is not meant for it. */
    sigfillset(&others);
    sigdelset(&others, SIGALRM);
    sigaction(SIGALRM, &action, NULL);
    sigprocmask(SIG_SETMASK, &others, NULL);
    if (prctl(PR_SET_PDEATHSIG, SIGALRM) < 0 ||
        timer_create(CLOCK_BOOTTIME, &event, &keeper->timer) < 0)
        return -errno;
    return getppid() == keeper->lock->owner ? 0 : -ESRCH;
}

static void confirm(struct keeper *keeper, uint64_t since) {
    struct itimerspec end = {0};
    uint64_t at;

    keeper->lock->state->confirmed = since;
    at = lock_time(keeper->lock, 5);
    end.it_value.tv_sec = (time_t)(at / 1000);
    end.it_value.tv_nsec = (long)(at % 1000) * 1000000;
    timer_settime(keeper->timer, TIMER_ABSTIME, &end, NULL);
}

static void sleep_until(uint64_t at) {
    const struct timespec end = {.tv_sec = (time_t)(at / 1000),
                                 .tv_nsec = (long)(at % 1000) * 1000000};

    while (clock_nanosleep(CLOCK_BOOTTIME, TIMER_ABSTIME, &end, NULL) == EINTR)
        continue;
}

static void connect_to_first(struct keeper *keeper) {
    keeper->transport =
        transport_tcp_new((const char *const *)keeper->endpoints, keeper->count, transport_now());
    keeper->transport->login = &keeper->lock->session->arguments->login;
}

/* After an endpoint that was no help, whatever it said. */
static void turn_to_next(struct keeper *keeper) {
    char *first = keeper->endpoints[0];

    memmove(keeper->endpoints, keeper->endpoints + 1,
            (keeper->count - 1) * sizeof *keeper->endpoints);
    keeper->endpoints[keeper->count - 1] = first;
    transport_free(keeper->transport);
    connect_to_first(keeper);
}

/* A grant that was lost on the way back ends by itself. Returns an exit status. */
static int grant(struct keeper *keeper, uint64_t *ret_lease) {
    struct session *session = keeper->lock->session;
    uint64_t wait = session->arguments->timeout_ms;
    Raftkv__V1__GrantLeaseRequest body = RAFTKV__V1__GRANT_LEASE_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    _cleanup_(response_free) Raftkv__V1__Response *response = NULL;
    struct failure failure = {0};
    uint64_t since = lock_now();
    int r;

    body.ttl_ms = keeper->lock->ttl_ms;
    request.body_case = RAFTKV__V1__REQUEST__BODY_GRANT_LEASE;
    request.grant_lease = &body;
    /* Before the time for the whole lock is over, which says less. */
    r = transport_call_again(keeper->transport, transport_now() + wait - answer_margin(wait),
                             &request, &response, &failure);
    if (r != 0 || response->error)
        return report_call(session, r, response, &failure);
    *ret_lease = response->grant_lease->lease;
    keeper->lock->state->lease = *ret_lease;
    /* While there was no leader, its time may have passed: the next one is granted faster. */
    if (lock_now() - since >= keeper->lock->ttl_ms / 2)
        return EXIT_STATUS_LOST;
    confirm(keeper, since);
    return 0;
}

/* A raftkvctl that is stopped does not keep the lock: then nothing is renewed. */
static void wait_for_owner(const struct lock *lock) {
    while (lock_now() - lock->state->alive > lock->ttl_ms / 2)
        sleep_until(lock_now() + PAUSE_MS);
}

/* Returns 0, or EXIT_STATUS_LOST when there is no such lease any more. */
static int renew(struct keeper *keeper, uint64_t lease) {
    Raftkv__V1__RenewLeasesRequest body = RAFTKV__V1__RENEW_LEASES_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;

    body.leases = &lease;
    body.n_leases = 1;
    request.body_case = RAFTKV__V1__REQUEST__BODY_RENEW_LEASES;
    request.renew_leases = &body;
    for (;;) {
        _cleanup_(response_free) Raftkv__V1__Response *response = NULL;
        struct failure failure;
        uint64_t since;
        int r;

        wait_for_owner(keeper->lock);
        since = lock_now();
        /* An endpoint may be silent, and a connection dead: there is time for more than one try. */
        transport_set_deadline(keeper->transport, transport_now() + keeper->lock->ttl_ms / 6);
        r = transport_call(keeper->transport, &request, &response, &failure);
        if (r == 0 && !response->error) {
            if (response->renew_leases->n_ended > 0)
                return EXIT_STATUS_LOST;
            confirm(keeper, since);
            return 0;
        }
        turn_to_next(keeper);
        sleep_until(lock_now() + PAUSE_MS);
    }
}

int lock_keep(const struct lock *lock, int pipe) {
    struct session *session = lock->session;
    const struct arguments *arguments = session->arguments;
    struct keeper keeper = {.lock = lock, .count = arguments->endpoints_count};
    uint64_t lease = 0;
    int r, status;

    r = prepare(&keeper);
    if (r < 0) {
        fprintf(session->errors, "raftkvctl: %s\n", strerror(-r));
        return EXIT_STATUS_LOCAL;
    }
    keeper.endpoints = xmemdup(arguments->endpoints, keeper.count * sizeof *keeper.endpoints);
    connect_to_first(&keeper);
    status = grant(&keeper, &lease);
    if (status == 0 && write(pipe, &lease, sizeof lease) != sizeof lease)
        status = EXIT_STATUS_LOST; /* the waiter has gone */
    while (status == 0) {
        sleep_until(lock_time(lock, 2));
        status = renew(&keeper, lease);
    }
    return status;
}
