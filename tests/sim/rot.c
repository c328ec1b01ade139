#include "rot.h"

#include <stdio.h>
#include <string.h>

#include "advice.h"
#include "node/parts.h"
#include "store/lsm/file/page_format.h"
#include "store/scrub/inventory.h"

enum { ROTS_MAX = 16, LIMIT_S = 300 };

static struct {
    bool active, stopped;
    struct happening happening;
    struct machine *machine; /* the machine whose disk decayed last */
    char names[ROTS_MAX + 1][ITEM_NAME_SIZE];
    size_t count;
} rot;

void rot_configure(const struct machine *machine, struct node_options *options) {
    if (machine->never_scrubs)
        return;
    options->scrub_ms = rot.active || machine->repair != REPAIR_NO ? ROT_SCRUB_MS : 0;
    options->scrub_step_bytes = 8 * (size_t)machine->state_file_size;
}

/* Chooses the byte that decays. It avoids the unused rest of a sorted file's first page. */
static size_t choose_offset(const struct node *node, const struct item *item) {
    struct position end = log_store_durable_end(node->log);

    if (item->kind == ITEM_SORTED)
        return chance_one_in(4) ? chance_below(PAGE_SIZE_MIN)
                                : item->file->size - 1 - chance_below(item->file->size / 2);
    return chance_below(item->number == end.file ? end.offset : 100);
}

static void mend(void) {
    if (rot.machine)
        disk_rot(rot.machine->disk, NULL, 0);
}

static bool decay(struct machine *machine) {
    _cleanup_(inventory_deinit) struct inventory inventory = {.directory =
                                                                  &machine->node->directory};
    _cleanup_free_ char *path = NULL;
    const struct item *item;

    inventory_load(&inventory);
    item = inventory_seek(&inventory, ITEM_SORTED, 0);
    if (!item || log_store_durable_end(machine->node->log).offset < 100)
        return false;
    item += chance_below(inventory.count - (size_t)(item - inventory.items));
    path = xasprintf("%s/%s", machine->directory, item->name);
    mend();
    advice_excuse(EXCUSE_DAMAGE);
    disk_rot(machine->disk, path, choose_offset(machine->node, item));
    record("%s decays", path);
    rot.machine = machine;
    memcpy(rot.names[rot.count++], item->name, ITEM_NAME_SIZE);
    return true;
}

static void next(struct happening *happening) {
    struct machine *machine = &machines[chance_between(1, machine_count)];

    if (rot.stopped || rot.count == ROTS_MAX)
        return;
    if (machine_up(machine))
        decay(machine);
    world_after(chance_between(SECOND, 15 * SECOND), happening, next);
}

void rot_start(uint64_t seed) {
    rot.active = seed % 4 == 1;
    if (rot.active)
        world_after(5 * SECOND, &rot.happening, next);
}

void rot_stop(void) {
    rot.stopped = true;
    mend();
}

static const char *alarm_of(const struct machine *machine) {
    return machine->node->storage->scrubbing.status.damage;
}

void rot_check(const struct machine *machine) {
    bool expected = !alarm_of(machine)[0] || disk_figures(machine->disk)->failures > 0;

    for (size_t i = 0; !expected && i < rot.count; i++)
        expected = strstr(alarm_of(machine), rot.names[i]);
    must(expected, "a false alarm of %s: %s", machine->name, alarm_of(machine));
}

static bool is_in_use(const struct machine *machine, const char *name) {
    _cleanup_(inventory_deinit) struct inventory inventory = {.directory =
                                                                  &machine->node->directory};

    inventory_load(&inventory);
    return inventory_find(&inventory, name);
}

/* Waits for two passes of the scrub, because the pass in progress may already be past the file. */
static void await_two_passes(const struct machine *machine) {
    uint64_t passes = machine->node->storage->scrubbing.status.passes + 2;
    uint64_t end = world_now() + LIMIT_S * (uint64_t)SECOND;

    while (machine->node->storage->scrubbing.status.passes < passes) {
        must(world_now() < end, "%s does not finish its scrub", machine->name);
        must(world_step(), "nothing is left to happen");
    }
}

void rot_converge(void) {
    struct machine *machine = rot.active ? &machines[chance_between(1, machine_count)] : NULL;
    const char *name = rot.names[rot.count];

    if (!machine || !machine_up(machine) || machine->node->stopping || !decay(machine))
        return;
    await_two_passes(machine);
    must(strstr(alarm_of(machine), name) || !is_in_use(machine, name),
         "%s has not found the damage in %s", machine->name, name);
    machine_crash(machine, "power, with a damaged file");
    machine_start(machine);
    must(strstr(alarm_of(machine), name) || !is_in_use(machine, name),
         "%s has forgotten the damage in %s", machine->name, name);
    mend();
    await_two_passes(machine);
    must(!alarm_of(machine)[0], "the alarm of %s outlasts the damage", machine->name);
}
