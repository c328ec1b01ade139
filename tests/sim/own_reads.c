#include "own_reads.h"

#include <sys/param.h>

#include "raft/member_internal.h"
#include "rights.h"

static struct record {
    uint64_t floor;
    uint64_t applied; /* the highest index that the machine has applied in any life */
    uint64_t life;
    uint64_t started, shown; /* in that life: its clock at the start, and its highest answer */
} records[MACHINES_MAX + 1];

void own_reads_look(struct machine *machine) {
    struct record *record = &records[machine->number];
    const struct member *member = node_member(machine->node);

    if (record->life != machine->life) {
        record->life = machine->life;
        record->started = machine_clock(machine);
        record->shown = 0;
    }
    record->applied = MAX(record->applied, member->applied_index);
    if (machine_clock(machine) >=
        MAX(record->started, member->leader_heard) + member->election_timeout)
        record->floor = MAX(record->shown, rights_last_change(record->applied));
}

void own_reads_note(struct machine *machine, uint64_t revision) {
    struct record *record = &records[machine->number];

    record->floor = MAX(record->floor, revision);
    record->shown = MAX(record->shown, revision);
}

uint64_t own_reads_floor(struct machine *machine) {
    if (machine->node && !machine->ghost)
        own_reads_look(machine);
    return records[machine->number].floor;
}

void own_reads_forget(const struct machine *machine) {
    records[machine->number] = (struct record){0};
}
