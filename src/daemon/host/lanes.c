#include "daemon/host/lanes.h"

#include <malloc.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/progress.h"

enum { LOW_PRIORITY_NICE = 10 };

void lanes_share_memory(void) {
    /* One for the loop, one for the lanes. With one each, every lane would keep what its largest
     * job once needed. */
    mallopt(M_ARENA_MAX, 2);
}

unsigned lanes_count_readers(void) {
    unsigned wanted = READER_LANES_PER_CPU * uv_available_parallelism();

    return MIN(MAX(wanted, READER_LANES_MIN), READER_LANES_MAX);
}

/* Linux applies this to the calling thread. If it is not permitted, writes are only slower. */
static void lower_priority(void) {
    int ignored = nice(LOW_PRIORITY_NICE);

    (void)ignored;
}

static void restart_age(void *data) {
    struct lane_queue *queue = data;

    queue->since = uv_hrtime();
}

/* The semaphore and `finished` order memory between the lane's thread and the loop. */
static void run_lane(void *data) {
    struct lane_queue *queue = data;

    if (queue->low_priority)
        lower_priority();
    if (queue >= &queue->lanes->queues[LANE_READERS])
        progress_listen(restart_age, queue);
    for (uv_sem_wait(&queue->work); queue->running; uv_sem_wait(&queue->work)) {
        for (struct job *job = queue->running; job; job = job->next) {
            restart_age(queue);
            job->run(job);
        }
        queue->since = 0;
        queue->finished = true;
        check(uv_async_send(&queue->lanes->finished) == 0);
    }
}

static void hand_over(struct lane_queue *queue) {
    queue->running = TAKE(queue->waiting);
    queue->waiting_end = &queue->waiting;
    queue->since = uv_hrtime();
    uv_ref((uv_handle_t *)&queue->lanes->finished);
    uv_sem_post(&queue->work);
}

/* Keeps the lane busy first, so jobs that done() submits queue behind those that wait. */
static void finish_jobs(struct lane_queue *queue) {
    struct job *job = TAKE(queue->running);

    if (queue->waiting)
        hand_over(queue);
    while (job) {
        struct job *next = job->next; /* done() may free it or submit it again */

        job->done(job);
        job = next;
    }
}

static void on_finished(uv_async_t *handle) {
    struct lanes *lanes = container_of(handle, struct lanes, finished);

    for (size_t i = 0; i < lanes->count; i++)
        if (lanes->queues[i].finished && atomic_exchange(&lanes->queues[i].finished, false))
            finish_jobs(&lanes->queues[i]);
    if (lanes_idle(lanes))
        uv_unref((uv_handle_t *)handle);
}

/* Negative errno: the process may have no more threads. */
static int add_lane(struct lanes *lanes, bool low_priority) {
    struct lane_queue *queue = &lanes->queues[lanes->count];
    int r;

    *queue = (struct lane_queue){
        .lanes = lanes, .low_priority = low_priority, .waiting_end = &queue->waiting};
    check(uv_sem_init(&queue->work, 0) == 0);
    r = uv_thread_create(&queue->thread, run_lane, queue);
    if (r < 0)
        uv_sem_destroy(&queue->work);
    else
        lanes->count++;
    return r;
}

void lanes_init(struct lanes *lanes, uv_loop_t *loop) {
    check(uv_async_init(loop, &lanes->finished, on_finished) == 0);
    uv_unref((uv_handle_t *)&lanes->finished);
    lanes->count = 0;
}

int lanes_create_threads(struct lanes *lanes) {
    int r = 0;

    while (r == 0 && lanes->count < LANE_COUNT)
        r = add_lane(lanes, false);
    return r;
}

void lanes_close(struct lanes *lanes) {
    check(lanes_idle(lanes));
    for (size_t i = 0; i < lanes->count; i++) {
        struct lane_queue *queue = &lanes->queues[i];

        uv_sem_post(&queue->work);
        check(uv_thread_join(&queue->thread) == 0);
        uv_sem_destroy(&queue->work);
    }
    uv_close((uv_handle_t *)&lanes->finished, NULL);
}

/* An idle one if possible. Preferring the first keeps the number of threads low. */
static struct lane_queue *choose_reader(struct lanes *lanes, bool low_priority) {
    for (size_t i = LANE_READERS; i < lanes->count; i++)
        if (!lanes->queues[i].running && lanes->queues[i].low_priority == low_priority)
            return &lanes->queues[i];
    if (lanes->count < LANE_READERS + 2 * READER_LANES_MAX)
        (void)add_lane(lanes, low_priority);
    return &lanes->queues[lanes->count - 1];
}

void lanes_submit(struct lanes *lanes, enum lane lane, struct job *job) {
    struct lane_queue *queue =
        lane == LANE_READERS ? choose_reader(lanes, job->low_priority) : &lanes->queues[lane];

    job->next = NULL;
    *queue->waiting_end = job;
    queue->waiting_end = &job->next;
    if (!queue->running && (!job->attempt || lane == LANE_READERS))
        hand_over(queue);
}

static bool attempt_first(struct lane_queue *queue) {
    struct job *job = queue->waiting;

    if (!job || !job->attempt || queue->running)
        return false;
    if (!job->attempt(job)) {
        hand_over(queue);
        return false;
    }
    queue->waiting = job->next;
    if (!queue->waiting)
        queue->waiting_end = &queue->waiting;
    job->done(job);
    return true;
}

bool lanes_attempt(struct lanes *lanes) {
    bool any = false;

    for (size_t i = 0; i < LANE_READERS; i++)
        any |= attempt_first(&lanes->queues[i]);
    return any;
}

void lanes_start(struct lanes *lanes) {
    for (size_t i = 0; i < LANE_READERS; i++)
        if (lanes->queues[i].waiting && !lanes->queues[i].running)
            hand_over(&lanes->queues[i]);
}

bool lanes_idle(const struct lanes *lanes) {
    for (size_t i = 0; i < lanes->count; i++)
        if (lanes->queues[i].running || lanes->queues[i].waiting)
            return false;
    return true;
}

uint64_t lanes_job_age(struct lanes *lanes, enum lane lane) {
    size_t end = lane == LANE_READERS ? lanes->count : lane + 1;
    uint64_t now = uv_hrtime(), oldest = now;

    for (size_t i = lane; i < end; i++) {
        uint64_t since = lanes->queues[i].since;

        if (since != 0 && since < oldest)
            oldest = since;
    }
    return now - oldest;
}

uint64_t lanes_longest(struct lanes *lanes) {
    uint64_t longest = 0;

    for (enum lane lane = 0; lane < LANE_COUNT; lane++) {
        uint64_t age = lanes_job_age(lanes, lane);

        if (age > longest)
            longest = age;
    }
    return longest;
}
