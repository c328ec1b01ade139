#include "world.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/personality.h>
#include <unistd.h>

#include "base/memory.h"
#include "symptom.h"

enum { KEPT = 400 };

struct line {
    uint64_t time;
    char text[240];
};

static struct {
    uint64_t seed;
    bool trace;
    uint64_t now;
    uint64_t random[4];
    uint64_t order, events;
    struct happening **heap; /* from 1 */
    size_t count, capacity;
    uint64_t hash;
    struct line *lines;
    uint64_t line_count;
} world;

/* ---- chance: xoshiro256**, seeded by splitmix64 ---- */

static uint64_t splitmix(uint64_t *state) {
    uint64_t z = *state += 0x9e3779b97f4a7c15u;

    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

static uint64_t rotate(uint64_t x, unsigned bits) {
    return x << bits | x >> (64 - bits);
}

uint64_t chance(void) {
    uint64_t *s = world.random, result = rotate(s[1] * 5, 7) * 9, t = s[1] << 17;

    s[2] ^= s[0];
    s[3] ^= s[1];
    s[1] ^= s[2];
    s[0] ^= s[3];
    s[2] ^= t;
    s[3] = rotate(s[3], 45);
    return result;
}

uint64_t chance_below(uint64_t limit) {
    return chance() % limit;
}

uint64_t chance_between(uint64_t low, uint64_t high) {
    return low + chance_below(high - low + 1);
}

bool chance_one_in(uint64_t n) {
    return chance_below(n) == 0;
}

uint64_t chance_latency(uint64_t low, uint64_t high) {
    uint64_t span = high - low;

    for (unsigned i = 0; i < 5 && !chance_one_in(4); i++)
        span /= 3;
    return low + chance_below(span + 1);
}

/* Berkeley DB orders some of its work by address. */
void world_fix_addresses(char **argv) {
    int current = personality(0xffffffff);

    if (current >= 0 && !(current & ADDR_NO_RANDOMIZE) &&
        personality((unsigned long)current | ADDR_NO_RANDOMIZE) >= 0)
        execv("/proc/self/exe", argv);
}

uint64_t world_seed(void) {
    return world.seed;
}

void world_init(uint64_t seed, bool trace) {
    uint64_t state = seed;

    world.seed = seed;
    world.trace = trace;
    world.now = 1000 * (uint64_t)SECOND;
    for (int i = 0; i < 4; i++)
        world.random[i] = splitmix(&state);
    world.hash = 0xcbf29ce484222325u;
    free(world.lines);
    world.lines = xcalloc(KEPT, sizeof *world.lines);
}

uint64_t world_now(void) {
    return world.now;
}

/* ---- events: a binary heap ---- */

static bool before(const struct happening *a, const struct happening *b) {
    return a->time != b->time ? a->time < b->time : a->order < b->order;
}

void world_at(uint64_t time, struct happening *happening,
              void (*happen)(struct happening *happening)) {
    size_t i;

    *happening = (struct happening){
        .time = time < world.now ? world.now : time,
        .order = ++world.order,
        .happen = happen,
    };
    if (world.count + 2 > world.capacity) {
        world.capacity = world.capacity ? world.capacity * 2 : 1024;
        world.heap = xrealloc(world.heap, world.capacity * sizeof(struct happening *));
    }
    for (i = ++world.count; i > 1 && before(happening, world.heap[i / 2]); i /= 2)
        world.heap[i] = world.heap[i / 2];
    world.heap[i] = happening;
}

static struct happening *take_first(void) {
    struct happening *first = world.heap[1], *last = world.heap[world.count--];
    size_t i = 1;

    for (;;) {
        size_t child = 2 * i;

        if (child > world.count)
            break;
        if (child < world.count && before(world.heap[child + 1], world.heap[child]))
            child++;
        if (!before(world.heap[child], last))
            break;
        world.heap[i] = world.heap[child];
        i = child;
    }
    world.heap[i] = last;
    return first;
}

bool world_step(void) {
    struct happening *happening;

    if (world.count == 0)
        return false;
    happening = take_first();
    world.now = happening->time;
    world.events++;
    happening->happen(happening);
    return true;
}

uint64_t world_event_count(void) {
    return world.events;
}

/* ---- the record ---- */

static void print_line(const struct line *line) {
    printf("%11.6f %s\n", (double)(line->time - 1000 * (uint64_t)SECOND) / SECOND, line->text);
}

__attribute__((format(printf, 1, 0))) static const char *keep(const char *format,
                                                              va_list arguments) {
    struct line *line = &world.lines[world.line_count++ % KEPT];

    line->time = world.now;
    vsnprintf(line->text, sizeof line->text, format, arguments);
    if (world.trace) {
        int number = errno;

        print_line(line);
        errno = number;
    }
    return line->text;
}

void record(const char *format, ...) {
    va_list arguments;

    va_start(arguments, format);
    for (const char *p = keep(format, arguments); *p; p++)
        world.hash = (world.hash ^ (uint8_t)*p) * 0x100000001b3u;
    va_end(arguments);
    world.hash = (world.hash ^ world.now) * 0x100000001b3u;
}

void remark(const char *format, ...) {
    va_list arguments;

    va_start(arguments, format);
    keep(format, arguments);
    va_end(arguments);
}

uint64_t record_hash(void) {
    return world.hash;
}

void record_print_last(void) {
    uint64_t first = world.line_count > KEPT ? world.line_count - KEPT : 0;

    if (world.trace || !world.lines || symptom_is_chosen())
        return;
    for (uint64_t i = first; i < world.line_count; i++)
        print_line(&world.lines[i % KEPT]);
}

void world_fail(const char *format, ...) {
    char message[4096];
    va_list arguments;

    record_print_last();
    printf("seed %" PRIu64 " at %.6f s: ", world.seed,
           (double)(world.now - 1000 * (uint64_t)SECOND) / SECOND);
    va_start(arguments, format);
    vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    puts(message);
    fflush(stdout);
    _Exit(symptom_exit_status(message));
}
