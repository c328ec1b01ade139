#include "raftkvctl/lock/holder.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/escape.h"
#include "base/limits.h"
#include "base/shortage.h"
#include "library/internal.h"
#include "proto/bytes.h"
#include "raftkvctl/process/descendants.h"
#include "raftkvctl/process/process.h"

enum {
    OUTAGE_MS = 20000,       /* the longest outage that a waiter survives; see raftkvctl(1) */
    RECONNECT_MS = 1500,     /* how long the library may take to notice that a node is back */
    CHECK_MS = 500,          /* how often to check conditions that raise no event */
    DETACH_MS = 1000,        /* how long a daemon gets to leave the command's process group */
    HOLDER_ANSWER_MS = 2000, /* how long give_up() waits to learn who holds the lock */
};

struct holder {
    struct invocation *invocation;
    struct contender contender;
    struct command_job *job;
    uint64_t connected_at; /* when the client last had a working connection */
    uint64_t attended_at;  /* when the front was last seen running, or suspended by job control */
};

static uint64_t earlier(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

static void step(struct holder *holder, uint64_t until) {
    job_wait(holder->job, raftkv_client_descriptor(holder->contender.client),
             earlier(until, loop_now() + CHECK_MS));
    contender_process(&holder->contender);
}

/* ---- showing who holds the lock ---- */

/* The progress display of a process that waits for the lock. Set `client` and `claim`, and zero the
 * rest. */
struct queue_display {
    struct raftkv_client *client;
    const struct claim *claim;

    struct raftkv_pending *call;
    uint64_t next_at, lease;
    char *holder; /* in quotes, as of the last response; NULL: not known */
};

enum { DISPLAY_INTERVAL_MS = 1000, HOLDER_SHOWN_SIZE = 400 };

static void show_waiting(const struct queue_display *display, const char *detail) {
    _cleanup_free_ char *text =
        xasprintf("waiting for %s/%s%s", display->claim->folder, display->claim->name, detail);

    progress_phase(text);
}

static void show_queue(struct queue_display *display, const Raftkv__V1__ListResponse *queue) {
    size_t folder_size = strlen(display->claim->folder) + strlen(display->claim->name) + 2;
    _cleanup_free_ char *detail = NULL;
    const Raftkv__V1__KeyValue *first = NULL;
    size_t contenders = 0;

    for (size_t i = 0; i < queue->n_items; i++) {
        const struct raftkv_item item = item_of(queue->items[i]);

        if (lock_key_is_nested(&item, folder_size))
            continue;
        contenders++;
        if (!first || item.create_revision < first->create_revision)
            first = queue->items[i];
    }
    if (first && first->lease != display->lease && queue->continuation.len == 0) {
        const ProtobufCBinaryData name = first->value.len > 0 ? first->value : first->key;

        display->holder = escape_quoted(bytes_in(name), HOLDER_SHOWN_SIZE);
        detail = xasprintf(", held by %s, %zu waiting", display->holder, contenders - 1);
    }
    show_waiting(display, detail ?: "");
}

static void take_queue(void *data, Response **response, const struct failure *failure) {
    struct queue_display *display = data;

    display->call = NULL;
    free(TAKE(display->holder));
    if (failure)
        show_waiting(display, failure->code == ERROR_NO_LEADER ? ": there is no leader" : "");
    else
        show_queue(display, (*response)->list);
}

static void request_queue(struct queue_display *display) {
    _cleanup_free_ char *folder = xasprintf("%s/%s/", display->claim->folder, display->claim->name);
    Raftkv__V1__ListRequest list = RAFTKV__V1__LIST_REQUEST__INIT;

    list.prefix = bytes_field_of(folder);
    list.limit = LIST_ITEMS_MAX;
    display->call =
        client_call_new(display->client, REQUEST_OF(LIST, list, &list), 3 * DISPLAY_INTERVAL_MS,
                        (struct receiver){.take = take_queue, .data = display});
    call_set_patient(display->call);
}

/* Refreshes the display if that is due, without blocking. Call this regularly. `lease` is the ID of
 * the waiter's lease, or 0. */
static void queue_display_update(struct queue_display *display, uint64_t lease) {
    display->lease = lease;
    if (!progress_is_enabled() || display->call || loop_now() < display->next_at)
        return;
    if (display->next_at == 0)
        show_waiting(display, "");
    else
        request_queue(display);
    display->next_at = loop_now() + DISPLAY_INTERVAL_MS;
}

static void queue_display_end(struct queue_display *display) {
    if (display->call)
        call_free(TAKE(display->call));
    free(display->holder);
    progress_end();
}

/* ---- waiting for the lock ---- */

static void on_lock(void *data, struct raftkv_lock *, int state) {
    if (state == RAFTKV_LOCK_LOST)
        job_kill(data);
}

/* Keeps the waiter in the lock's queue. A suspended waiter does not join the queue, and leaves it
 * if it gets the lock, so that it neither starts its command nor holds up the others. */
static int stay_in_queue(struct holder *holder) {
    struct contender *contender = &holder->contender;
    int status = 0;

    if (contender->lock || !process_is_stopped(holder->job->front))
        status = contender_stay_in_queue(contender);
    if (status == 0 && contender->lock && raftkv_lock_token(contender->lock) > 0 &&
        process_is_stopped(holder->job->front))
        contender_leave(contender);
    return status;
}

static bool outage_is_too_long(struct holder *holder, uint64_t now) {
    const struct client_status client = client_status(holder->contender.client);

    if (!holder->contender.had_lease || client.is_connected ||
        (!holder->contender.lock && process_is_stopped(holder->job->front)))
        holder->connected_at = now;
    return earlier(now - holder->connected_at, now - client.answered_at) > OUTAGE_MS + RECONNECT_MS;
}

/* Reports that the lock was not acquired, and who holds it. If the cluster is out of reach, it does
 * not ask for the holder, because that would only delay the exit. */
static int give_up(struct holder *holder, struct queue_display *display, const char *why) {
    const struct contender *contender = &holder->contender;
    uint64_t until = loop_now() + HOLDER_ANSWER_MS + client_status(contender->client).round_trip_ms;

    if (client_status(contender->client).is_connected && contender->lease) {
        display->lease = raftkv_session_lease(contender->lease);
        if (!display->call && contender->had_lease)
            request_queue(display);
        while (display->call && loop_now() < until && !holder->job->received)
            step(holder, until);
    }
    if (!display->holder)
        return fail_status(holder->invocation, EXIT_STATUS_WAITED, "lock %s %s.",
                           contender->claim.name, why);
    return fail_status(holder->invocation, EXIT_STATUS_WAITED, "lock %s %s. The holder is %s.",
                       contender->claim.name, why, display->holder);
}

/* Returns 0 when the lock is held, or the exit status. */
static int acquire(struct holder *holder) {
    const struct arguments *arguments = holder->invocation->arguments;
    uint64_t until = arguments->timeout_given ? loop_now() + arguments->timeout_ms : LOOP_NEVER;
    _cleanup_(queue_display_end) struct queue_display display = {.client = holder->contender.client,
                                                                 .claim = &holder->contender.claim};

    (void)contender_stay_in_queue(&holder->contender);
    for (;;) {
        uint64_t before = loop_now();
        int status;

        queue_display_update(
            &display, holder->contender.lease ? raftkv_session_lease(holder->contender.lease) : 0);
        step(holder, until);
        if (job_front_is_gone(holder->job))
            return EXIT_STATUS_LOCAL;
        if (holder->job->received)
            return 128 + holder->job->received;
        status = stay_in_queue(holder);
        if (status != 0 || contender_has_acquired(&holder->contender))
            return status;
        if (arguments->nonblock && holder->contender.lock &&
            raftkv_lock_is_contended(holder->contender.lock))
            return give_up(holder, &display, "is already held");
        if (loop_now() >= until)
            return give_up(holder, &display, "did not become free in time");
        if (loop_now() - before > OUTAGE_MS / 2)
            /* This process has not run for a long time. Do not count that as an outage. */
            holder->connected_at = loop_now();
        if (!arguments->timeout_given && !arguments->retry &&
            outage_is_too_long(holder, loop_now()))
            return fail_local(holder->invocation, "no node could be reached for %d s. %s",
                              OUTAGE_MS / 1000,
                              client_status(holder->contender.client).unreachable);
    }
}

/* ---- holding it ---- */

/* Returns the reason why the lock can no longer be relied on, or NULL if it is still safe. */
static const char *find_loss(struct holder *holder) {
    const char *loss = contender_find_loss(&holder->contender);
    const struct command_job *job = holder->job;
    uint64_t now = loop_now();

    if (job_front_is_gone(job))
        return "raftkvctl was killed.";
    if (loss)
        return loss;
    if (job->shared->suspended || !process_is_stopped(job->front))
        holder->attended_at = now;
    if (now - holder->attended_at >= holder->invocation->arguments->ttl_ms * 4 / 6)
        return "raftkvctl was stopped for too long.";
    return NULL;
}

/* Waits for the command's processes to exit, until the time `until` or as long as the lease allows.
 * Then kills those that are left. */
static void end_processes(struct holder *holder, uint64_t until) {
    until = earlier(until, contender_time(&holder->contender, LEASE_KILL));
    while (holder->job->has_children && loop_now() < until && !job_front_is_gone(holder->job))
        step(holder, until);
    job_kill(holder->job);
}

static int lose(struct holder *holder, const char *why) {
    if (job_front_is_gone(holder->job)) {
        job_kill(holder->job);
        return EXIT_STATUS_LOST;
    }
    if (loop_now() < contender_time(&holder->contender, LEASE_KILL))
        job_terminate(holder->job);
    end_processes(holder, loop_now() + holder->invocation->arguments->ttl_ms / 6);
    fail_status(holder->invocation, EXIT_STATUS_LOST, "lock %s is lost: %s%s",
                holder->contender.claim.name, why,
                holder->contender.claim.words ? " The command was terminated." : "");
    /* The cluster is probably out of reach, so do not wait for the release. */
    holder->invocation->transport = transport_free(holder->invocation->transport);
    holder->contender.lease = NULL;
    return EXIT_STATUS_LOST;
}

/* Deals with the processes that the exited command has left. Returns the command's exit status. */
static int finish(struct holder *holder) {
    struct command_job *job = holder->job;

    if (job_was_interrupted(job))
        end_processes(holder, loop_now() + JOB_GRACE_MS);
    else if (holder->invocation->arguments->kill_descendants)
        job_kill(job);
    else
        job_release_daemons(
            job, earlier(loop_now() + DETACH_MS, contender_time(&holder->contender, LEASE_STOP)));
    return job_exit_status(job->wait_status);
}

static int hold(struct holder *holder) {
    holder->attended_at = loop_now();
    for (;;) {
        const char *loss;

        job_set_deadline(holder->job, contender_time(&holder->contender, LEASE_KILL));
        step(holder, contender_time(&holder->contender, LEASE_STOP));
        loss = find_loss(holder);
        if (loss)
            return lose(holder, loss);
        if (holder->contender.claim.words && holder->job->command == 0)
            return finish(holder);
        if (!holder->contender.claim.words && holder->job->received)
            return 0;
    }
}

/* Starts the command. If descriptors, processes or memory are lacking, retries for as long as the
 * lock is held. */
static int start_job(struct holder *holder) {
    for (bool has_warned = false;; has_warned = true) {
        int r;

        job_set_deadline(holder->job, contender_time(&holder->contender, LEASE_KILL));
        r = job_start(holder->job, holder->contender.claim.words, -1);
        if (!is_shortage(r))
            return r;
        if (!has_warned)
            job_warn_of_shortage(holder->contender.claim.words, r);
        step(holder, loop_now() + JOB_SHORTAGE_PAUSE_MS);
        if (holder->job->received || job_front_is_gone(holder->job) ||
            contender_find_loss(&holder->contender))
            return r;
    }
}

static int start_command(struct holder *holder) {
    _cleanup_free_ char *token = xasprintf("%" PRIu64, raftkv_lock_token(holder->contender.lock));
    int r;

    setenv("RAFTKV_LOCK_TOKEN", token, true);
    setenv("RAFTKV_LOCK_NAME", holder->contender.claim.name, true);
    setenv("RAFTKV_LOCK_KEY", raftkv_lock_key(holder->contender.lock), true);
    route_export(holder->invocation->route);
    route_export_members(holder->contender.client);
    r = start_job(holder);
    if (r == 0)
        return 0;
    return fail_status(holder->invocation, job_start_status(r), "%s: %s",
                       holder->contender.claim.words[0], strerror(-r));
}

static int print_token(const struct holder *holder) {
    const struct output *output = &holder->invocation->output;
    Raftkv__V1__PutResponse put = RAFTKV__V1__PUT_RESPONSE__INIT;

    put.revision = raftkv_lock_token(holder->contender.lock);
    put.created = true;
    output_put(output, &put, false);
    if (fflush(output->file) == 0)
        return 0;
    return fail_local(holder->invocation, "standard output: %s", strerror(errno));
}

/* Prints the failure as main() does for other commands. The supervisor never returns to main(). */
static void print_failure(struct invocation *invocation) {
    struct command_failure *failure = &invocation->failure;
    bool has_route_failed = failure->unreachable || failure->code == ERROR_UNAUTHENTICATED;

    command_failure_print(failure, stderr);
    if (has_route_failed && invocation->route->doubt)
        notice("hint: %s", invocation->route->doubt);
}

static int supervise(struct command_job *job, void *data) {
    struct holder *holder = data;
    int status = contender_open(&holder->contender);

    if (status == 0)
        status = acquire(holder);
    if (status == 0)
        status = holder->contender.claim.words ? start_command(holder) : print_token(holder);
    if (status == 0)
        status = hold(holder);
    print_failure(holder->invocation);
    if (holder->contender.lease && !job_front_is_gone(job))
        contender_release(&holder->contender);
    return status;
}

int holder_run(struct invocation *invocation, struct claim claim) {
    struct command_job job = {.forwards_reload = invocation->arguments->forward_reload};
    struct holder holder = {.invocation = invocation,
                            .contender = {.invocation = invocation,
                                          .claim = claim,
                                          .retries = invocation->arguments->retry,
                                          .on_lock = on_lock,
                                          .data = &job},
                            .job = &job};
    int status;

    sigprocmask(SIG_SETMASK, NULL, &job.mask);
    status = job_run(&job, supervise, &holder);
    if (status < 0)
        return fail_local(invocation, "cannot start a process: %s", strerror(-status));
    /* After Ctrl-C, die of SIGINT instead of exiting. Otherwise the calling shell would continue
     * its script. */
    if (job.received == SIGINT && status == 128 + SIGINT)
        raise(SIGINT);
    return status;
}
