/*
 * Runs read jobs on the reader lanes. Only the state lane can open a view of the state. The newest
 * view is kept here while there is work, and each job gets a copy when it starts.
 *
 * An in-memory table cannot be freed while a reader's view refers to it, even after the table has
 * been flushed. Two rules limit that memory. First, a read holds no view while it waits for a
 * thread. Second, if two flushes have happened since a running read got its view, no other read
 * gets a view until the running read has released its view. Reads that the state lane answers from
 * memory need no view, and continue.
 */
#include <sys/param.h>

#include "base/check.h"
#include "base/memory.h"
#include "service/service.h"
#include "store/state/view.h"

enum {
    BULK_SHARE = 4,
    /* While a running job's view is this many flushes old, no other job gets a view. That bounds
     * the tables that views hold when reads are slow and writes are not. */
    FLUSHES_MAX = 2,
};

struct reader_lanes {
    struct host *host;
    struct state *state;
    struct reader_lanes_load load;
    struct list quick, bulk, running;
    unsigned running_bulk;

    struct state *view;   /* may be NULL */
    uint64_t view_number; /* the number of `view` */
    uint64_t requested;   /* the number of the last view that the state lane was asked for */
    struct job open_job;
    struct state *opened; /* the result of the job that opens a view */
};

static struct reader_job *job_of(struct list *link) {
    return container_of(link, struct reader_job, link);
}

static void advance(struct reader_lanes *lanes);

/* ---- views ---- */

static void open_work(struct job *job) {
    struct reader_lanes *lanes = container_of(job, struct reader_lanes, open_job);

    lanes->opened = state_view_open(lanes->state);
}

static void open_done(struct job *job) {
    struct reader_lanes *lanes = container_of(job, struct reader_lanes, open_job);

    state_view_close(lanes->view);
    lanes->view = TAKE(lanes->opened);
    lanes->view_number = lanes->requested;
    advance(lanes);
}

static void request_view(struct reader_lanes *lanes) {
    if (lanes->requested > lanes->view_number)
        return;
    lanes->requested++;
    lanes->open_job = (struct job){.run = open_work, .done = open_done};
    lanes->host->submit(lanes->host, LANE_STATE, &lanes->open_job);
}

static bool has_view_for(const struct reader_lanes *lanes, const struct reader_job *job) {
    return job->has_own_view || (lanes->view && job->view_number <= lanes->view_number);
}

static bool holds_old_tables(const struct reader_lanes *lanes) {
    uint64_t flushes = state_flushes(lanes->state);

    for (struct list *each = lanes->running.next; each != &lanes->running; each = each->next)
        if (!job_of(each)->has_own_view && flushes - job_of(each)->flushes >= FLUSHES_MAX)
            return true;
    return false;
}

/* ---- jobs ---- */

static void job_work(struct job *base) {
    struct reader_job *job = container_of(base, struct reader_job, job);
    struct state *state = job->lanes->state;

    state_enter_views(state);
    job->has_run = !job->view || !state_view_is_stale(job->view);
    if (job->has_run)
        job->run(job, job->view);
    state_leave_views(state);
    job->view = state_view_close(job->view);
}

static void job_done(struct job *base) {
    struct reader_job *job = container_of(base, struct reader_job, job);
    struct reader_lanes *lanes = job->lanes;

    list_remove(&job->link);
    lanes->load.running--;
    lanes->running_bulk -= job->is_bulk;
    if (job->has_run) {
        lanes->load.jobs++;
        job->done(job);
        advance(lanes);
    } else { /* the state was replaced */
        job->view_number = 0;
        reader_lanes_submit(lanes, job);
    }
}

static void start(struct reader_lanes *lanes, struct reader_job *job) {
    list_remove(&job->link);
    list_append(&lanes->running, &job->link);
    lanes->load.waiting--;
    lanes->load.running++;
    lanes->running_bulk += job->is_bulk;
    if (!job->has_own_view) {
        job->view = state_view_open(lanes->view);
        job->view_number = lanes->view_number;
        job->flushes = state_flushes(job->view);
    }
    /* Run quick jobs at low priority: they wake up many threads, and every step of a write would
     * queue behind them for a CPU. Bulk jobs keep the normal priority, because they are few and
     * must make progress on a busy machine. SCHED_IDLE would go too far, because these threads hold
     * locks that the state lane needs. */
    job->job = (struct job){.run = job_work, .done = job_done, .low_priority = !job->is_bulk};
    lanes->host->submit(lanes->host, LANE_READERS, &job->job);
}

/* Starts jobs in their order, while fewer than `most` are running. */
static void start_queued(struct reader_lanes *lanes, struct list *queue, size_t most) {
    while (!list_empty(queue) && lanes->load.running < MIN(most, lanes->load.lanes) &&
           !holds_old_tables(lanes)) {
        if (!has_view_for(lanes, job_of(queue->next))) {
            request_view(lanes);
            return;
        }
        start(lanes, job_of(queue->next));
    }
}

/* Bulk jobs go first, because the others could keep all lanes busy indefinitely. */
static void advance(struct reader_lanes *lanes) {
    struct reader_lanes_load *load = &lanes->load;

    start_queued(lanes, &lanes->bulk, load->running - lanes->running_bulk + load->bulk_lanes);
    start_queued(lanes, &lanes->quick, load->lanes);
    if (lanes->view && (load->running + load->waiting == 0 || state_view_is_outdated(lanes->view)))
        lanes->view = state_view_close(lanes->view);
}

void reader_lanes_submit(struct reader_lanes *lanes, struct reader_job *job) {
    job->lanes = lanes;
    if (job->view_number == 0)
        job->view_number = lanes->requested + 1;
    list_append(job->is_bulk ? &lanes->bulk : &lanes->quick, &job->link);
    lanes->load.waiting++;
    advance(lanes);
}

/* ---- the pool ---- */

struct reader_lanes *reader_lanes_new(struct host *host, struct state *state) {
    struct reader_lanes *lanes = xcalloc(1, sizeof *lanes);

    lanes->host = host;
    lanes->state = state;
    lanes->load.lanes = host->reader_lanes;
    lanes->load.bulk_lanes = howmany(host->reader_lanes, BULK_SHARE);
    list_init(&lanes->quick);
    list_init(&lanes->bulk);
    list_init(&lanes->running);
    return lanes;
}

struct reader_lanes *reader_lanes_free(struct reader_lanes *lanes) {
    check(!lanes || (lanes->load.running + lanes->load.waiting == 0 &&
                     lanes->requested == lanes->view_number));
    free(lanes);
    return NULL;
}

const struct reader_lanes_load *reader_lanes_load(const struct reader_lanes *lanes) {
    return &lanes->load;
}
