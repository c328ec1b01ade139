#include "survivors.h"

#include "damage.h"
#include "ledger.h"
#include "node/parts.h"
#include "serving.h"
#include "store/fs/directory_internal.h"
#include "store/fs/sync.h"
#include "store/scrub/inventory.h"

enum harm { HARM_NONE, HARM_FILES, HARM_STATE, HARM_LOG, HARM_IDENTITY, HARM_READS, HARM_COUNT };

static struct {
    struct machine *machine;
    struct happening end;
} outage;

struct machine *survivors_choose(void) {
    struct machine *machine = &machines[chance_between(1, machine_count)];
    struct member_view view;

    if (serving_obstacle(machine) || serving_has_alarm(machine, ALARM_WRITES_LOST))
        return NULL;
    member_get_view(machine->node->member, &view);
    if (view.role != MEMBER_VOTER)
        return NULL;
    return configuration_voters(member_configuration(machine->node->member)) >= 3 ? machine : NULL;
}

static void end_outage(struct happening *happening) {
    (void)happening;
    record("the disk of %s can be read again", outage.machine->name);
    disk_faults(outage.machine->disk)->unreadable = false;
}

static void begin_outage(struct machine *machine) {
    record("the disk of %s cannot be read", machine->name);
    disk_faults(machine->disk)->unreadable = machine->disk_trouble = machine->damaged = true;
    outage.machine = machine;
    world_after(chance_between(SECOND, 30 * SECOND), &outage.end, end_outage);
}

static void remove_sorted_files(struct machine *machine, const struct inventory *inventory) {
    for (size_t i = 0; i < inventory->count; i++)
        if (inventory->items[i].kind == ITEM_SORTED)
            damage_remove(machine, inventory->items[i].name);
    check(store_sync_directory(inventory->state_path) == 0);
}

void survivors_harm(struct machine *machine, uint64_t applied) {
    _cleanup_(directory_deinit) struct directory directory = directory_at(machine->directory);
    _cleanup_(inventory_deinit) struct inventory inventory = {.directory = &directory};
    enum harm harm = chance_below(HARM_COUNT);

    /* If the log is destroyed, only the state is left, which is durable up to the log's last
     * compaction. */
    ledger_entrust(machine,
                   harm == HARM_LOG ? machine->node->storage->compaction.stats.index : applied,
                   harm == HARM_NONE || harm == HARM_FILES || harm == HARM_STATE);
    machine_crash(machine, "its power or its disk fails");
    if (harm == HARM_FILES) {
        inventory_load(&inventory);
        remove_sorted_files(machine, &inventory);
    } else if (harm == HARM_READS) {
        begin_outage(machine);
    } else if (harm != HARM_NONE) {
        damage_remove(machine, harm == HARM_LOG        ? "log"
                               : harm == HARM_IDENTITY ? "identity"
                                                       : "state");
    }
    machine_start(machine);
}
