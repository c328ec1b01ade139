/* A turn of the loop stays short however many tasks are queued, and neither queue starves the
 * other. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/memory.h"
#include "net/network.h"

enum { CROWD = 2000, SHORT_TURN = CROWD / 20, LARGE = 256 * 1024 };

struct job {
    struct turn_task task;
    size_t size; /* that each run sends */
    bool hurries_again;
    unsigned runs;
};

static uv_loop_t loop;
static struct network network;
static struct job crowd[CROWD], lone;
static unsigned runs;

static void run_job(struct turn_task *task) {
    struct job *job = container_of(task, struct job, task);

    job->runs++;
    runs++;
    network.sent += job->size;
    if (job->hurries_again)
        network_hurry(&network, task);
}

/* Returns the number of tasks that ran. */
static unsigned turn(void) {
    runs = 0;
    uv_run(&loop, UV_RUN_NOWAIT);
    return runs;
}

static void queue_crowd(struct job job, void (*queue)(struct network *, struct turn_task *)) {
    for (size_t i = 0; i < CROWD; i++) {
        crowd[i] = job;
        crowd[i].task.run = run_job;
        queue(&network, &crowd[i].task);
    }
}

static void small_tasks_are_spread_over_short_turns_and_each_runs_once(void **) {
    queue_crowd((struct job){.size = 100}, network_at_turn_end);
    while (uv_loop_alive(&loop))
        assert_in_range(turn(), 1, SHORT_TURN);
    for (size_t i = 0; i < CROWD; i++)
        assert_int_equal(crowd[i].runs, 1);
}

static void a_turn_has_few_large_tasks(void **) {
    queue_crowd((struct job){.size = LARGE}, network_at_turn_end);
    assert_in_range(turn(), 1, 2);
}

static void an_urgent_task_overtakes_the_crowd_and_leaves_its_old_place(void **) {
    queue_crowd((struct job){.size = 100}, network_at_turn_end);
    network_at_turn_end(&network, &lone.task);
    network_hurry(&network, &lone.task);
    network_at_turn_end(&network, &lone.task);
    turn();
    assert_int_equal(lone.runs, 1);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(lone.runs, 1);
}

static void endless_urgent_tasks_do_not_starve_a_large_one(void **) {
    queue_crowd((struct job){.size = 100, .hurries_again = true}, network_hurry);
    lone.size = LARGE;
    for (unsigned turns = 1; turns <= CROWD; turns++) {
        network_at_turn_end(&network, &lone.task);
        assert_in_range(turn(), 2, SHORT_TURN);
        assert_int_equal(lone.runs, turns);
    }
    for (size_t i = 0; i < CROWD; i++)
        assert_in_range(crowd[i].runs, crowd[0].runs - 1, crowd[0].runs);
}

static void a_forgotten_urgent_task_does_not_run(void **) {
    network_hurry(&network, &lone.task);
    network_forget(&network, &lone.task);
    assert_int_equal(turn(), 0);
    assert_false(uv_loop_alive(&loop));
}

static int start(void **) {
    assert_int_equal(uv_loop_init(&loop), 0);
    network_init(&network, &loop);
    lone = (struct job){.task.run = run_job};
    return 0;
}

static void on_closed(void *) {
}

static int stop(void **) {
    network_close(&network, on_closed, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    return uv_loop_close(&loop);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(small_tasks_are_spread_over_short_turns_and_each_runs_once),
        TEST(a_turn_has_few_large_tasks),
        TEST(an_urgent_task_overtakes_the_crowd_and_leaves_its_old_place),
        TEST(endless_urgent_tasks_do_not_starve_a_large_one),
        TEST(a_forgotten_urgent_task_does_not_run),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
