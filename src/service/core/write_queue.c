/*
 * A write's cost decides how it is treated:
 *
 * - A cheap write, such as a small put, bypasses the leader's queue, unless it would overtake an
 *   earlier write of its own connection.
 * - Several writes of medium cost may be in flight at once, until their estimated work adds up to
 *   about 30 ms.
 * - Only one large write is in flight at a time.
 *
 * The cost of some writes, such as range deletes, depends on the stored data. The leader measures
 * that cost before it lets the write enter the log.
 *
 * If the leader changes while a write waits in its queue, the write goes to the new leader. A
 * queued write is dropped without effect at its deadline, or when its caller disconnects. A request
 * to revoke a lease stays queued after a disconnection, because programs revoke their leases as
 * they exit.
 */
#include "service/core/write_queue.h"

#include <sys/param.h>

#include "service/core/core.h"
#include "service/core/lease_sharing.h"

/* Marks a write that touches more than a slice of stored data. One such write is in flight at a
 * time. */
constexpr uint64_t WORK_LARGE = WORK_UNKNOWN - 1;

enum {
    /* Writes up to this work are limited only by their number. */
    LIGHT_WORK_MAX = 64,
    WORK_IN_FLIGHT = 32 * KV_SLICE_WORK, /* about 30 ms, or 32 MiB */
    MEASURED_MAX = 512,                  /* the most writes that one job measures */
    MEASURED_OF_TENANT_MAX = 128,
    MEASURED_SLICES = 4, /* the most work of that job, in slices */
};

static struct call *next_write(const struct tenant *tenant) {
    return container_of(tenant->writes.calls.next, struct call, link);
}

static bool is_large(const struct call *call) {
    return call->turn.work >= WORK_LARGE;
}

static bool fits(const struct write_queue *queue, const struct call *call) {
    return is_large(call) ? !queue->has_large
                          : call->turn.work == 0 || queue->work < WORK_IN_FLIGHT;
}

/* ---- turns ---- */

/* Updates the tenant's position in the queue. Call it when the tenant's next write or its work has
 * changed. */
static void schedule(struct write_queue *queue, struct tenant *tenant) {
    const struct call *next;

    deadlines_remove(&queue->ready, &tenant->write_turn);
    list_remove(&tenant->writes.link);
    if (list_empty(&tenant->writes.calls))
        return;
    next = next_write(tenant);
    if (next->turn.work == WORK_UNKNOWN) {
        list_append(&queue->unmeasured, &tenant->writes.link);
        return;
    }
    tenant->write_turn.time =
        tenant->write_work + (is_large(next) ? WORK_IN_FLIGHT : next->turn.work);
    deadlines_add(&queue->ready, &tenant->write_turn);
}

/* Charges work to a tenant. The queue's virtual clock advances too, or a stream of new tenants
 * could overtake a waiting one forever. */
static void charge(struct write_queue *queue, struct tenant *tenant, uint64_t work) {
    tenant->write_work += work;
    queue->clock += work / (queue->ready.count + 1);
    schedule(queue, tenant);
}

/* ---- waiting ---- */

static uint32_t *ordered_writes(const struct call *call) {
    return &call->service->write_queue
                .ordered[(call->from + call->connection) % WRITE_QUEUE_BUCKETS];
}

static void leave_queue(struct call *call) {
    struct write_queue *queue = &call->service->write_queue;

    list_remove(&call->link);
    queue->count--;
    *ordered_writes(call) -= !call->unordered;
    schedule(queue, call->tenant);
}

static void expire(struct call *call) {
    call_fail_with(call, ERROR_TIMEOUT,
                   "The %s request waited %llu ms for earlier writes, and had no effect.",
                   call->kind->name, (unsigned long long)call_time_allowed(call));
}

static const struct phase phase_queued = {
    .name = "waiting for expensive writes",
    .nothing_begun = true,
    .leave = leave_queue,
    .expire = expire,
};

/* Queues a write. A tenant earns no credit for the time in which it was idle. */
static void enter_queue(struct write_queue *queue, struct call *call) {
    struct tenant *tenant = tenant_of_call(call);
    bool was_idle = list_empty(&tenant->writes.calls);

    call_wait(call, &phase_queued, &tenant->writes.calls);
    queue->count++;
    *ordered_writes(call) += !call->unordered;
    if (!was_idle)
        return;
    tenant->write_work = MAX(tenant->write_work, queue->clock);
    schedule(queue, tenant);
}

static bool is_large_for_a_feature(const struct call *call) {
    for (const struct feature *const *feature = call->service->features; *feature; feature++)
        if ((*feature)->write_is_large && (*feature)->write_is_large(call))
            return true;
    return false;
}

/* Returns the estimated work of a write, or 0 if the write is light. */
static uint64_t estimate(const struct call *call) {
    uint64_t work = call->handler->work ? call->handler->work(call->request) : 0;

    if (write_shares_leases(call) && is_large_for_a_feature(call))
        return WORK_LARGE;
    if (work == WORK_UNKNOWN)
        return work;
    work += call->bytes / KV_BYTES_PER_WORK;
    return work > LIGHT_WORK_MAX ? work : 0;
}

/* If no other write waits, a write of unknown work is not measured, but counts as large. A
 * deferrable write is always measured, so that it need not wait for the single slot for large
 * writes. */
bool write_queue_delays(struct call *call) {
    struct write_queue *queue = &call->service->write_queue;

    if (call->turn.has_come || queue->term == 0 || (call->kind->flags & REQUEST_OPERATION))
        return false;
    call->turn.work = estimate(call);
    if (queue->count == 0 ? fits(queue, call) && !request_is_deferrable(call->request)
                          : call->turn.work == 0 && (call->unordered || *ordered_writes(call) == 0))
        return false;
    enter_queue(queue, call);
    return true;
}

/* ---- measuring ---- */

struct write_measurement {
    struct job job;
    struct service *service; /* NULL once the service is freed */
    struct state *state;
    uint64_t slice_work;
    size_t count;
    struct {
        struct call *call; /* this job holds a reference */
        uint64_t work;
    } writes[MEASURED_MAX];
};

/* Measures the work of each write, on the state lane. If the state cannot be read, the write counts
 * as large, and the error is reported when it is applied. */
static void measurement_work(struct job *job) {
    struct write_measurement *batch = container_of(job, struct write_measurement, job);
    uint64_t total = 0;

    for (size_t i = 0; i < batch->count && total < MEASURED_SLICES * batch->slice_work; i++) {
        const struct call *call = batch->writes[i].call;
        struct kv_slice slice = kv_slice_latest(batch->state);
        uint64_t work;
        int r;

        slice.work = batch->slice_work;
        r = call->handler->measure(&slice, call->request);
        work = batch->slice_work - slice.work;
        total += work;
        batch->writes[i].work =
            r != 0 || slice.work == 0 ? WORK_LARGE : work + call->bytes / KV_BYTES_PER_WORK;
    }
}

static void measurement_done(struct job *job) {
    struct write_measurement *batch = container_of(job, struct write_measurement, job);

    if (batch->service)
        batch->service->write_queue.job = NULL;
    for (size_t i = 0; i < batch->count; i++) {
        struct call *call = batch->writes[i].call;

        if (!call->ended && call->phase == &phase_queued && batch->writes[i].work != WORK_UNKNOWN) {
            call->turn.work = batch->writes[i].work;
            schedule(&call->service->write_queue, call->tenant);
        }
        call_release(call);
    }
    free(batch);
}

/* Adds a tenant's next few writes to the measurement. It takes only a few, because the data may
 * change before a write has its turn. */
static void add_writes(struct write_measurement *batch, const struct list *calls) {
    struct list *link = calls->next;

    for (size_t i = 0; i < MEASURED_OF_TENANT_MAX && link != calls && batch->count < MEASURED_MAX;
         i++, link = link->next) {
        struct call *call = container_of(link, struct call, link);

        if (call->turn.work != WORK_UNKNOWN)
            continue;
        call_hold(call);
        batch->writes[batch->count].call = call;
        batch->writes[batch->count++].work = WORK_UNKNOWN;
    }
}

static void start_measurement(struct service *service) {
    struct write_queue *queue = &service->write_queue;
    struct write_measurement *batch = queue->job = xmalloc(sizeof *batch);

    batch->job = (struct job){.run = measurement_work, .done = measurement_done};
    batch->service = service;
    batch->state = service->state;
    batch->slice_work = service->long_reads.slice_work;
    batch->count = 0;
    for (struct list *link = queue->unmeasured.next;
         link != &queue->unmeasured && batch->count < MEASURED_MAX; link = link->next)
        add_writes(batch, &container_of(link, struct tenant_queue, link)->calls);
    service->host->submit(service->host, LANE_STATE, &batch->job);
}

/* ---- proposing ---- */

static struct tenant *first_ready(const struct write_queue *queue) {
    struct deadline_entry *turn = deadlines_first(&queue->ready);

    return turn ? container_of(turn, struct tenant, write_turn) : NULL;
}

/* Takes the write from the queue and routes it. Routing authorizes it again, because the roles may
 * have changed while it waited. */
static void give_turn(struct write_queue *queue, struct call *call, call_step route) {
    leave_queue(call);
    queue->clock = MAX(queue->clock, call->tenant->write_work);
    if (!is_large(call))
        charge(queue, call->tenant, call->turn.work);
    call->turn.has_come = true;
    call_hold(call);
    route(call);
    call->turn.has_come = false;
    call_release(call);
}

void write_queue_resume(struct service *service, call_step route) {
    struct write_queue *queue = &service->write_queue;
    struct tenant *tenant;

    while ((tenant = first_ready(queue)) && fits(queue, next_write(tenant)))
        give_turn(queue, next_write(tenant), route);
    if (!queue->job && !list_empty(&queue->unmeasured))
        start_measurement(service);
}

void write_queue_proposed(struct call *call) {
    struct write_queue *queue = &call->service->write_queue;

    call->turn.term = queue->term;
    if (queue->term == 0)
        return;
    if (is_large(call))
        queue->has_large = true;
    else
        queue->work += call->turn.work;
}

/* Accounts for a completed write. A large write is charged here, because its work was unknown
 * before. */
void write_queue_completed(struct call *call, const struct kv_result *result) {
    struct write_queue *queue = &call->service->write_queue;

    if (queue->term == 0 || call->turn.term != queue->term)
        return;
    if (!is_large(call)) {
        queue->work -= call->turn.work;
        return;
    }
    queue->has_large = false;
    if (call->tenant && result)
        charge(queue, call->tenant, MAX(result->work, call->service->long_reads.slice_work));
}

/* When the term changes, forgets the work in flight and makes the queued writes wait for a leader.
 * The proposals of an earlier term may stay undecided for long, and must not block others. */
void write_queue_follow(struct service *service, call_step wait_for_leader) {
    struct write_queue *queue = &service->write_queue;
    uint64_t term = service->seen.serving ? service->seen.term : 0;

    if (term == queue->term)
        return;
    queue->term = term;
    queue->work = 0;
    queue->has_large = false;
    while (queue->count > 0) {
        struct call *call = next_write(
            first_ready(queue) ?: container_of(queue->unmeasured.next, struct tenant, writes.link));

        leave_queue(call);
        wait_for_leader(call);
    }
}

void write_queue_init(struct write_queue *queue) {
    list_init(&queue->unmeasured);
}

void write_queue_deinit(struct write_queue *queue) {
    if (queue->job)
        queue->job->service = NULL;
    deadlines_deinit(&queue->ready);
}
