#include "net/network.h"

#include "base/check.h"
#include "base/memory.h"

/* After this much work for one queue the loop polls again, so that requests and heartbeats are not
 * delayed. Work is counted in bytes sent. A task's system call and TLS record count as well. */
enum { TURN_WORK_MAX = 512 * 1024, TASK_WORK = 8 * 1024 };

static struct turn_queue *queue_of(struct network *network, const struct turn_task *task) {
    return task->is_urgent ? &network->urgent : &network->ordinary;
}

/* What these tasks ask for comes in the next turn, so that reading is not starved. */
static void run_queue(struct network *network, struct turn_queue *queue, size_t count) {
    uint64_t sent_before = network->sent;

    for (size_t done = 0; done < count && queue->count > 0; done++) {
        struct turn_task *task = TAILQ_FIRST(&queue->tasks);

        if (network->sent - sent_before + done * TASK_WORK >= TURN_WORK_MAX)
            return;
        network_forget(network, task);
        task->run(task);
    }
}

static void finish_turn(uv_idle_t *idle) {
    struct network *network = idle->data;
    size_t ordinary = network->ordinary.count;

    run_queue(network, &network->urgent, network->urgent.count);
    run_queue(network, &network->ordinary, ordinary);
    if (network->urgent.count + network->ordinary.count == 0 && !network->closing)
        uv_idle_stop(idle);
}

static void enqueue(struct network *network, struct turn_task *task, bool is_urgent) {
    struct turn_queue *queue;

    task->queued = true;
    task->is_urgent = is_urgent;
    queue = queue_of(network, task);
    TAILQ_INSERT_TAIL(&queue->tasks, task, entry);
    queue->count++;
    /* That is after this round of input and all that the node makes of it, and before the loop
     * waits. */
    check(uv_idle_start(&network->idle, finish_turn) == 0);
}

void network_at_turn_end(struct network *network, struct turn_task *task) {
    if (!task->queued && !network->closing)
        enqueue(network, task, false);
}

void network_hurry(struct network *network, struct turn_task *task) {
    if ((task->queued && task->is_urgent) || network->closing)
        return;
    network_forget(network, task);
    enqueue(network, task, true);
}

void network_forget(struct network *network, struct turn_task *task) {
    struct turn_queue *queue = queue_of(network, task);

    if (!task->queued)
        return;
    task->queued = false;
    TAILQ_REMOVE(&queue->tasks, task, entry);
    queue->count--;
}

static struct deadline *earliest(struct network *network) {
    struct deadline *deadline, *first = NULL;

    LIST_FOREACH(deadline, &network->deadlines, entry)
    if (!first || deadline->time < first->time)
        first = deadline;
    return first;
}

static void on_timer(uv_timer_t *timer) {
    struct network *network = timer->data;
    struct deadline *deadline;

    while ((deadline = earliest(network)) && deadline->time <= uv_now(network->loop)) {
        deadline_stop(deadline);
        deadline->passed(deadline);
    }
    if (deadline && !network->closing)
        check(uv_timer_start(timer, on_timer, deadline->time - uv_now(network->loop), 0) == 0);
}

void deadline_start(struct network *network, struct deadline *deadline, uint64_t milliseconds) {
    uint64_t now = uv_now(network->loop);

    deadline_stop(deadline);
    deadline->time = now + milliseconds;
    deadline->active = true;
    LIST_INSERT_HEAD(&network->deadlines, deadline, entry);
    if (network->closing)
        return;
    if (!uv_is_active((uv_handle_t *)&network->timer) ||
        uv_timer_get_due_in(&network->timer) > milliseconds)
        check(uv_timer_start(&network->timer, on_timer, milliseconds, 0) == 0);
}

void deadline_stop(struct deadline *deadline) {
    if (!deadline->active)
        return;
    deadline->active = false;
    LIST_REMOVE(deadline, entry);
}

void network_init(struct network *network, uv_loop_t *loop) {
    *network = (struct network){.loop = loop, .held_max = SIZE_MAX};
    accounts_init(&network->accounts, loop);
    network->scratch = xmalloc(NETWORK_SCRATCH_SIZE);
    TAILQ_INIT(&network->urgent.tasks);
    TAILQ_INIT(&network->ordinary.tasks);
    LIST_INIT(&network->deadlines);
    LIST_INIT(&network->connections);
    check(uv_idle_init(loop, &network->idle) == 0);
    check(uv_timer_init(loop, &network->timer) == 0);
    network->idle.data = network;
    network->timer.data = network;
    network->live = 2;
}

void network_hold(struct network *network) {
    network->live++;
}

void network_release(struct network *network) {
    check(network->live > 0);
    if (--network->live > 0)
        return;
    check(network->closing && network->held == 0 && network_unsent(network) == 0);
    free(network->scratch);
    buffer_deinit(&network->plain);
    network->closed(network->closed_data);
}

static void on_handle_closed(uv_handle_t *handle) {
    network_release(handle->data);
}

void network_close(struct network *network, void (*closed)(void *data), void *data) {
    check(!network->closing);
    network->closing = true;
    network->closed = closed;
    network->closed_data = data;
    uv_close((uv_handle_t *)&network->idle, on_handle_closed);
    uv_close((uv_handle_t *)&network->timer, on_handle_closed);
}
