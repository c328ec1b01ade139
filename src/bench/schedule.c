#include "bench/schedule.h"

constexpr uint64_t SECOND = 1000000000;

/* Returns the time at which the operation with this number is due. The division comes first,
 * because number * SECOND could overflow 64 bits. */
static uint64_t due_at(const struct schedule *schedule, uint64_t number) {
    uint64_t rate = schedule->rate;

    return schedule->start + number / rate * SECOND + number % rate * SECOND / rate;
}

void schedule_start(struct schedule *schedule, uint64_t start, uint64_t end) {
    schedule->start = start;
    schedule->end = end;
    schedule->begun = 0;
}

uint64_t schedule_next(const struct schedule *schedule) {
    uint64_t next;

    if (schedule->rate == 0)
        return UINT64_MAX;
    next = due_at(schedule, schedule->begun);
    return next < schedule->end ? next : UINT64_MAX;
}

bool schedule_is_due(const struct schedule *schedule, uint64_t now) {
    return schedule_next(schedule) <= now;
}

uint64_t schedule_left(const struct schedule *schedule) {
    uint64_t time = schedule->end - schedule->start, rate = schedule->rate;
    uint64_t due = time / SECOND * rate + (time % SECOND * rate + SECOND - 1) / SECOND;

    return due - schedule->begun;
}
