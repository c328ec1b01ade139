#include "world.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/list.h"
#include "base/memory.h"
#include "tests/sim/symptom.h"

struct event {
    struct list entry;
    uint64_t when;
    void (*run)(void *data);
    void *data;
};

struct world world;

static struct list events; /* in the order in which they run */
static uint64_t random_state;

void world_init(uint64_t seed, bool traces) {
    world = (struct world){.seed = seed, .now = WORLD_START, .traces = traces};
    random_state = seed;
    list_init(&events);
}

static struct event *event_of(struct list *entry) {
    return container_of(entry, struct event, entry);
}

void world_at(uint64_t when, void (*run)(void *data), void *data) {
    struct event *event = xmalloc(sizeof *event);
    struct list *next = events.next;

    *event = (struct event){.when = MAX(when, world.now), .run = run, .data = data};
    while (next != &events && event_of(next)->when <= event->when)
        next = next->next;
    list_append(next, &event->entry);
}

bool world_step(uint64_t until) {
    _cleanup_free_ struct event *event = NULL;

    if (list_empty(&events) || event_of(events.next)->when > until) {
        world.now = MAX(world.now, until);
        return false;
    }
    event = event_of(list_pop(&events));
    world.now = event->when;
    event->run(event->data);
    return true;
}

/* SplitMix64. */
static uint64_t random_bits(void) {
    uint64_t bits = random_state += 0x9e3779b97f4a7c15;

    bits = (bits ^ bits >> 30) * 0xbf58476d1ce4e5b9;
    bits = (bits ^ bits >> 27) * 0x94d049bb133111eb;
    return bits ^ bits >> 31;
}

uint32_t between(uint32_t low, uint32_t high) {
    return low + (uint32_t)(random_bits() % ((uint64_t)high - low + 1));
}

bool chance(unsigned percent) {
    return between(0, 99) < percent;
}

static double seconds(void) {
    return (double)(world.now - WORLD_START) / SECOND;
}

void trace(const char *format, ...) {
    va_list arguments;

    if (!world.traces)
        return;
    printf("%8.3f ", seconds());
    va_start(arguments, format);
    vprintf(format, arguments);
    va_end(arguments);
    putchar('\n');
}

void must(bool condition, const char *format, ...) {
    char message[512];
    va_list arguments;

    if (condition)
        return;
    va_start(arguments, format);
    vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    printf("seed %" PRIu64 ", at %.3f s: %s\n", world.seed, seconds(), message);
    fflush(stdout);
    _exit(symptom_exit_status(message));
}
