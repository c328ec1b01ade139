#include "model_times.h"

#include <inttypes.h>
#include <sys/param.h>

#include "model_history.h"
#include "node/parts.h"

enum { RESET_SEC = 3600, SAMPLES = 16 };

struct timed_entry {
    uint64_t time;
    /* The indexes of the last entry that changed the time, and of the last that set it back. */
    uint64_t changed_at, reset_at;
    uint64_t stepped_at;
};

static struct {
    bool disabled;
    struct timed_entry *entries; /* by index */
    size_t capacity;
    uint64_t known_change; /* the oldest change that the last check saw; it is discarded next */
} times;

void model_times_disable(void) {
    times.disabled = true;
}

bool model_times_enabled(void) {
    return !times.disabled;
}

uint64_t model_times_wall_clock(const struct machine *machine) {
    int64_t right = FAKE_HOST_EPOCH + (int64_t)(world_now() / MS);

    return times.disabled ? 0 : (uint64_t)(right + machine->host.wall_clock_error);
}

void model_times_apply(uint64_t index, uint64_t time, bool clock_step) {
    struct timed_entry entry = index > 1 ? times.entries[index - 1] : (struct timed_entry){0};
    bool resets = time > 0 && time + RESET_SEC < entry.time &&
                  model_history_compacted(index - 1) > entry.changed_at;

    if (index >= times.capacity) {
        times.capacity = 2 * index;
        times.entries = xrealloc(times.entries, times.capacity * sizeof entry);
    }
    if (time > entry.time || resets || clock_step)
        entry = (struct timed_entry){time, index, resets ? index : entry.reset_at,
                                     clock_step ? index : entry.stepped_at};
    times.entries[index] = entry;
}

uint64_t model_times_of(uint64_t index) {
    return times.entries[index].time;
}

uint64_t model_times_step(uint64_t index) {
    return times.entries[index].stepped_at;
}

static uint64_t time_of(uint64_t revision, uint64_t applied) {
    uint64_t time = times.entries[revision].time, reset_at = times.entries[applied].reset_at;

    return revision < reset_at ? MIN(time, times.entries[reset_at].time) : time;
}

static int check_search(const struct machine *machine, struct kv_moment moment, uint64_t applied) {
    struct state *state = machine->node->state;
    struct kv_moment next;
    uint64_t found;
    int r = kv_revision_at(state, moment.time, &found) ?: kv_moment_after(state, found, &next);

    must(r != 0 || (found >= moment.revision && time_of(found, applied) == moment.time &&
                    (next.revision == 0 || next.time > moment.time)),
         "%s finds a wrong revision for the time %" PRIu64, machine->name, moment.time);
    return r;
}

static int check_known_change(const struct machine *machine, uint64_t applied) {
    uint64_t revision = times.known_change;
    struct kv_found_moment found = {0};
    int r;

    if (revision == 0 || revision > applied || revision < model_times_step(applied))
        return 0;
    r = kv_find_time(machine->node->state, time_of(revision, applied), &found);
    must(r != 0 || found.moment.revision < revision,
         "on %s, the data at a time includes the later change %" PRIu64, machine->name, revision);
    return r == ERROR_NOT_FOUND ? 0 : r;
}

static int check_changes(const struct machine *machine, struct state *state) {
    uint64_t applied, term, floor = state_floor(state);
    struct kv_moment first = {0}, moment = {0};

    state_applied(state, &applied, &term);
    for (uint64_t after = floor; after < applied; after += 1 + (applied - floor) / SAMPLES) {
        uint64_t earlier = moment.time;
        int r = kv_moment_after(state, after, &moment);

        if (r != 0)
            return r;
        if (moment.revision == 0)
            break;
        must(moment.revision >= model_times_step(applied),
             "on %s, revision %" PRIu64 " keeps its time after a step of the clock", machine->name,
             moment.revision);
        must(moment.time >= earlier, "on %s, time runs backwards before revision %" PRIu64,
             machine->name, moment.revision);
        must(moment.time == time_of(moment.revision, applied),
             "on %s, revision %" PRIu64 " has the time %" PRIu64 ", not %" PRIu64, machine->name,
             moment.revision, moment.time, time_of(moment.revision, applied));
        if (after == floor)
            first = moment;
    }

    int r = check_known_change(machine, applied);

    times.known_change = first.revision ?: times.known_change;
    return r == 0 && first.revision > 0 ? check_search(machine, first, applied) : r;
}

void model_times_check(const struct machine *machine) {
    struct disk_faults *faults = disk_faults(machine->disk);
    uint64_t read_fails = faults->read_fails;
    int r;

    faults->read_fails = 0;
    r = check_changes(machine, machine->node->state);
    faults->read_fails = read_fails;
    must(r == 0 || machine->disk_trouble, "%s cannot read the times of revisions", machine->name);
}
