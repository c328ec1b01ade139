/* Each tenant's reads start in the order of their arrival, even under overload. Serving the newest
 * first would starve the callers that are willing to wait. Of a read that returns several pages,
 * only the first page waits. If many callers cancel their reads before the timeout, the time that
 * they really wait takes the place of the timeout. */
#include "service/core/read_queue.h"

#include <sys/param.h>

#include "base/journal.h"
#include "base/memory.h"
#include "base/message_ids.h"
#include "service/core/core.h"

enum {
    CHECK_MS = 20,
    /* An admitted read that takes this many times the typical duration, and at least
     * OUTLIER_MIN_MS, no longer keeps other reads waiting. A few huge reads must not block the
     * rest. */
    OUTLIER_FACTOR = 4,
    OUTLIER_MIN_MS = 100,
    /* A cancelled read raises patience.abandoned by ABANDONED_WEIGHT, and an admitted read lowers
     * it by 1. Callers count as impatient only at ABANDONED_LIMIT, so a few cancellations change
     * nothing.
     * 1. Callers count as impatient only at ABANDONED_LIMIT, so a few cancellations change
     *    nothing. */
    ABANDONED_WEIGHT = 2,
    ABANDONED_LIMIT = 16,
    PATIENCE_VALID_MS = 5000,
    /* A refusal counts as overload only if the caller was willing to wait at least this long. */
    OVERLOAD_WAIT_MS = 100,
    OVERLOAD_LASTS_MS = 5000,
};

static uint64_t now_of(const struct service *service) {
    return service->host->now(service->host);
}

void read_queue_init(struct read_queue *queue) {
    list_init(&queue->waiting);
    list_init(&queue->admitted);
}

/* Reads that are still on a lane release their admissions later. */
void read_queue_deinit(struct read_queue *queue) {
    while (list_pop(&queue->admitted))
        continue;
}

/* ---- admitted reads ---- */

static bool has_room(struct service *service) {
    const struct read_queue *queue = &service->read_queue;
    uint64_t outlier_ms = MAX(OUTLIER_FACTOR * queue->typical_ms, OUTLIER_MIN_MS);
    struct list *each = &service->read_queue.admitted;

    for (unsigned i = 0; i < reader_lanes_load(service->reader_lanes)->bulk_lanes; i++) {
        each = each->previous;
        if (each == &queue->admitted)
            return true;
    }
    return now_of(service) - container_of(each, struct admitted_read, link)->since >= outlier_ms;
}

static struct admitted_read *admit(struct service *service) {
    struct admitted_read *admission = xmalloc(sizeof *admission);

    admission->since = now_of(service);
    list_append(&service->read_queue.admitted, &admission->link);
    return admission;
}

struct admitted_read *read_queue_try_admit(struct service *service) {
    return read_queue_is_empty(&service->read_queue) && has_room(service) ? admit(service) : NULL;
}

void read_queue_release(struct service *service, struct admitted_read *admission) {
    if (service) {
        uint64_t *typical = &service->read_queue.typical_ms;
        /* Cap the sample, so that one outlier cannot move the average far. */
        uint64_t sample = MIN(now_of(service) - admission->since, 2 * *typical + CHECK_MS);

        *typical = (3 * *typical + sample) / 4;
    }
    list_remove(&admission->link);
    free(admission);
}

/* ---- waiting reads ---- */

/* Each user's timeouts are tracked separately, so that one user's short timeout does not shorten
 * another user's wait. */
static struct patience *patience_of(const struct call *call) {
    return call->tenant->key.user[0] ? &call->tenant->patience
                                     : &call->service->read_queue.patience;
}

static void leave(struct call *call) {
    rotation_remove(&call->tenant->queued_reads, &call->link);
}

static void log_overload(const struct service *service, int priority, const char *message) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_OVERLOAD_CHANGED);

    journal_field(&event, "RAFTKV_TERM=%llu", (unsigned long long)service->seen.term);
    journal_with(priority, event.fields, "%s", message);
}

static void note_overload(struct service *service) {
    if (service->read_queue.overloaded_until == 0)
        log_overload(service, LOG_WARNING,
                     "The node is overloaded, and refuses some large reads as Busy.");
    service->read_queue.overloaded_until = now_of(service) + OVERLOAD_LASTS_MS;
}

static void refuse(struct call *call) {
    if (now_of(call->service) - call->begun >= OVERLOAD_WAIT_MS)
        note_overload(call->service);
    call_fail_with(call, ERROR_BUSY,
                   "Member %s is overloaded with large reads, and cannot answer this one in time; "
                   "try again later, or use another member.",
                   call->service->identity->name);
}

const struct phase phase_read_queue = {
    .name = "waiting for other large reads",
    .leave = leave,
    .expire = refuse,
};

void read_queue_add(struct call *call) {
    struct read_queue *queue = &call->service->read_queue;

    if (read_queue_is_empty(queue))
        queue->check_at = now_of(call->service) + CHECK_MS;
    call->phase = &phase_read_queue;
    call->read.was_queued = true;
    rotation_add(&queue->waiting, &call->tenant->queued_reads, &call->link);
}

/* Whether a waiting read can no longer be answered in time. The time that remains must be at least
 * half of the caller's timeout, and at least twice the typical duration of a read. */
static bool is_too_late(const struct call *call, uint64_t now) {
    const struct read_queue *queue = &call->service->read_queue;
    uint64_t allowed = MIN(call_time_allowed(call), call->caller.client_timeout_ms ?: UINT64_MAX);

    if (now < patience_of(call)->until)
        allowed = MIN(allowed, patience_of(call)->ms);
    return now - call->begun + MAX(allowed / 2, 2 * queue->typical_ms) > allowed;
}

/* Takes the next waiting read if there is room. Only read_queue_tick() refuses calls, so the read
 * may be overdue by up to CHECK_MS. */
struct call *read_queue_take(struct service *service, struct admitted_read **ret_admission) {
    struct call *call;

    if (read_queue_is_empty(&service->read_queue) || !has_room(service))
        return NULL;
    call = container_of(rotation_take(&service->read_queue.waiting), struct call, link);
    call->phase = &phase_routing;
    patience_of(call)->abandoned -= patience_of(call)->abandoned > 0;
    *ret_admission = admit(service);
    return call;
}

void read_queue_note_cancelled(struct call *call) {
    uint64_t now = now_of(call->service);
    struct patience *patience;

    if (!call->read.was_queued || now - call->begun < OVERLOAD_WAIT_MS)
        return;
    patience = patience_of(call);
    /* A connection that closes counts once, however many calls it had. */
    if (call->connection != 0 && call->connection == patience->connection && now == patience->time)
        return;
    patience->connection = call->connection;
    patience->time = now;
    patience->abandoned = MIN(patience->abandoned + ABANDONED_WEIGHT, ABANDONED_LIMIT);
    if (patience->abandoned < ABANDONED_LIMIT)
        return;
    patience->ms = now - call->begun;
    patience->until = now + PATIENCE_VALID_MS;
    note_overload(call->service);
}

/* ---- time ---- */

uint64_t read_queue_deadline(const struct service *service) {
    const struct read_queue *queue = &service->read_queue;

    return read_queue_is_empty(queue) ? queue->overloaded_until ?: UINT64_MAX : queue->check_at;
}

/* Answering one call may cancel others, so the late calls are collected first. */
static void refuse_late(struct service *service, uint64_t now) {
    struct list late;

    list_init(&late);
    LIST_EACH (struct call, call, &service->calls, all) {
        if (call->phase != &phase_read_queue || !is_too_late(call, now))
            continue;
        leave(call);
        call->phase = &phase_routing;
        list_append(&late, &call->link);
    }
    LIST_DRAIN (struct call, call, &late, link)
        refuse(call);
}

bool read_queue_tick(struct service *service) {
    struct read_queue *queue = &service->read_queue;
    uint64_t now = now_of(service);

    if (queue->overloaded_until != 0 && queue->overloaded_until <= now) {
        queue->overloaded_until = 0;
        log_overload(service, LOG_NOTICE, "The node is no longer overloaded.");
    }
    if (read_queue_is_empty(queue) || now < queue->check_at)
        return false;
    queue->check_at = now + CHECK_MS;
    refuse_late(service, now);
    return true;
}
