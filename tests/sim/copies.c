#include "copies.h"

#include <string.h>

#include "advice.h"
#include "base/check.h"
#include "raft/configuration.h"
#include "raft/member_internal.h"
#include "bounds.h"
#include "names.h"
#include "network.h"

static struct {
    struct machine *original; /* the machine whose copy is running; NULL: no copy runs */
    unsigned long count;
    struct happening happening;
    bool planned;
} copies;

static struct machine *place(void) {
    check(machine_count < MACHINES_MAX);
    return &machines[machine_count + 1];
}

void copies_stop(void) {
    struct machine *copy = place();

    if (!copies.original)
        return;
    copies.original = NULL;
    if (copy->node)
        machine_crash(copy, "the copy is taken away");
}

void copies_lose(const struct machine *original) {
    if (copies.original == original)
        copies_stop();
}

static void end(struct happening *happening) {
    (void)happening;
    copies.planned = false;
    copies_stop();
}

static bool is_reached_by_all(const struct machine *machine) {
    for (unsigned i = 1; i <= machine_count; i++)
        if (network_blocked(i, machine->number) || network_blocked(machine->number, i))
            return false;
    return names_all_resolve();
}

static bool is_member_with_other_voters(const struct raft_configuration *configuration,
                                        uint64_t id) {
    unsigned voters = 0;
    bool found = false;

    for (unsigned i = 0; i < configuration->n; i++) {
        voters += configuration->servers[i].role == RAFT_VOTER;
        found |= configuration->servers[i].id == id;
    }
    return found && voters > 1;
}

/* The copy of a sole voter would elect itself. Check both the newest configuration and the applied
 * one for other voters, because the disk may hold either. */
bool copies_need_others(const struct machine *machine) {
    const struct member *member = node_member(machine->node);
    uint64_t id = node_identity(machine->node)->member_id;

    return is_member_with_other_voters(&member->raft.configuration, id) &&
           configuration_voters(member_configuration(member)) > 1 &&
           configuration_find(member_configuration(member), id);
}

/* Gives the copy the original's name and settings. The copy keeps its own addresses. */
static void take_over(struct machine *copy, const struct machine *original) {
    if (!copy->disk)
        machine_init(copy, machine_count + 1);
    strcpy(copy->name, original->name);
    copy->log_file_size = original->log_file_size;
    copy->log_batch_bytes = original->log_batch_bytes;
    copy->state_file_size = original->state_file_size;
    copy->snapshot_entries = original->snapshot_entries;
    copy->trailing_entries = original->trailing_entries;
    copy->snapshot_chunk_bytes = original->snapshot_chunk_bytes;
}

static struct machine *make_copy(struct machine *original) {
    struct machine *copy = place();

    take_over(copy, original);
    advice_excuse(EXCUSE_SECOND_NODE);
    disk_copy(copy->disk, original->disk);
    bounds_inherit(copy, original);
    record("a copy of %s starts", original->name);
    copies.original = original;
    copies.count++;
    return copy;
}

void copies_start_at_same_address(struct machine *original) {
    struct machine *copy = make_copy(original);

    strcpy(copy->address, original->address);
    advice_excuse(EXCUSE_IMAGE); /* the copy looks like a machine that was restored in its place */
    machine_start(copy);
}

void copies_start(struct machine *original) {
    struct machine *copy;

    if (copies.original || copies.planned || !machine_up(original) || original->dying_of ||
        !is_reached_by_all(original) || !copies_need_others(original))
        return;
    copy = make_copy(original);
    copies.planned = true;
    world_after(chance_latency(100 * MS, 10 * SECOND), &copies.happening, end);
    machine_start(copy);
}

unsigned long copies_count(void) {
    return copies.count;
}
