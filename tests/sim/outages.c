#include "outages.h"

#include <stdlib.h>

#include "faults.h"
#include "machine.h"
#include "node/parts.h"
#include "oracle.h"
#include "rot.h"

static struct {
    bool active, stopped;
    /* A separate random generator, so that other changes to the simulator do not alter a seed's
     * outages. */
    unsigned short random[3];
    struct happening next;
    struct happening ends[MACHINES_MAX + 1];
} outages;

static uint64_t between(uint64_t low, uint64_t high) {
    return low + (uint64_t)nrand48(outages.random) % (high - low + 1);
}

static void end(struct happening *happening) {
    struct machine *machine = &machines[happening - outages.ends];

    record("the disk of %s can be read again", machine->name);
    disk_faults(machine->disk)->unreadable = false;
    if (machine->node)
        machine->node->storage->scrubbing.interval = 0;
}

static void strike(struct machine *machine, uint64_t time, bool restarts) {
    if (disk_faults(machine->disk)->unreadable)
        return;
    record("the disk of %s cannot be read", machine->name);
    if (restarts && machine_up(machine)) {
        if (between(0, 1))
            disk_kill(machine->disk);
        machine_crash(machine, "its storage fails");
    }
    disk_faults(machine->disk)->unreadable = machine->disk_trouble = machine->damaged = true;
    world_after(time, &outages.ends[machine->number], end);
    if (restarts && !machine->node)
        machine_start(machine);
    else if (machine->node && between(0, 3) > 0) /* make the scrub run during the outage */
        machine->node->storage->scrubbing.interval = ROT_SCRUB_MS;
}

/* Starts an outage. Half of the outages hit all machines, because machines often share storage. */
static void begin(struct happening *happening) {
    bool strikes_all = between(0, 1), restarts = between(0, 1);
    uint64_t time = between(100 * MS, 10 * SECOND);

    if (outages.stopped)
        return;
    for (unsigned i = 1; i <= machine_count; i++)
        if (strikes_all || between(0, 2) == 0)
            strike(&machines[i], time + between(0, 2 * SECOND), restarts);
    world_after(between(SECOND, 30 * SECOND), happening, begin);
}

void outages_start(uint64_t seed) {
    uint64_t mixed = seed * UINT64_C(0x9e3779b97f4a7c15);

    outages.active = seed % 8 == 3 && !faults_are_named();
    if (!outages.active)
        return;
    for (unsigned i = 0; i < 3; i++)
        outages.random[i] = (unsigned short)(mixed >> 16 * (i + 1));
    for (unsigned i = 1; i <= machine_count; i++) {
        machines[i].repair = REPAIR_YES;
        machines[i].never_scrubs = true;
    }
    world_after(between(5 * SECOND, 50 * SECOND), &outages.next, begin);
}

bool outages_are_active(void) {
    return outages.active;
}

void outages_stop(void) {
    outages.stopped = true;
}

bool outages_linger(void) {
    const struct machine *leader = oracle_leader();

    if (!outages.active || !leader)
        return outages.active;
    for (unsigned i = 1; i <= machine_count; i++) {
        const struct node *node = machines[i].node;

        if (disk_faults(machines[i].disk)->unreadable)
            return true;
        if (configuration_find_name(member_configuration(leader->node->member), machines[i].name) &&
            (!node || node_is_in_repair(node) || node->storage->scrubbing.status.damaged_files > 0))
            return true;
    }
    return false;
}

void outages_finish(void) {
    for (unsigned i = 1; outages.active && i <= machine_count; i++) {
        struct node *node = machines[i].node;

        /* A member that was removed during its repair would refuse to start with Repair=no. */
        if (node && !node_is_in_repair(node))
            node->repair_policy = machines[i].repair = REPAIR_NO;
    }
}

void outages_strike_leader(void) {
    if (outages.active && oracle_leader())
        strike(oracle_leader(), 5 * SECOND, false);
}
