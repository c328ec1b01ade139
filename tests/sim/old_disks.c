#include "old_disks.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "admin.h"
#include "advice.h"
#include "copies.h"
#include "node/parts.h"
#include "own_reads.h"

static struct {
    struct disk *image;
    struct machine *machine; /* the machine that the image is of; NULL: no image */
    uint64_t member_id, incarnation;
    struct machine *set_back; /* the machine that runs on an old disk; NULL: none */
    unsigned long count;
} old_disks;

static void keep(struct machine *machine) {
    const struct identity *identity = node_identity(machine->node);

    if (!old_disks.image)
        old_disks.image = disk_new(0);
    disk_copy(old_disks.image, machine->disk);
    old_disks.machine = machine;
    old_disks.member_id = identity->member_id;
    old_disks.incarnation = identity->incarnation;
}

/* Whether `other` has saved this identity's incarnation on its disk. */
static bool remembers(const struct machine *other, const struct identity *identity) {
    const struct incarnations *file = &other->node->peers->incarnations;
    char line[80];

    snprintf(line, sizeof line, "%016" PRIx64 "=%" PRIu64 " %" PRIx64 " ", identity->member_id,
             identity->incarnation, identity->runs[0]);
    return !other->node->records && file->text && strstr(file->text, line);
}

static bool may_set_back(const struct machine *machine) {
    const struct identity *identity = node_identity(machine->node);

    if (!admin_may_wipe(machine))
        return false;
    for (unsigned i = 1; i <= machine_count; i++)
        if (&machines[i] != machine &&
            (!machine_up(&machines[i]) || !remembers(&machines[i], identity)))
            return false;
    return true;
}

/* Whether to take an image of this machine. A node that knows no other member could not learn that
 * its disk is old, and a removed node only waits to be added again. */
static bool is_worth_keeping(const struct machine *machine) {
    return machine_up(machine) && copies_need_others(machine) &&
           machine->node->directory.removed_index == 0;
}

static void put_back(struct machine *machine) {
    record("%s gets its disk of run %" PRIu64 " back, and all are restarted", machine->name,
           old_disks.incarnation);
    old_disks.count++;
    old_disks.set_back = machine;
    old_disks.machine = NULL;
    admin_wiped(machine);
    for (unsigned i = 1; i <= machine_count; i++)
        machine_crash(&machines[i], "an old disk is put back");
    advice_excuse(EXCUSE_IMAGE);
    disk_copy(machine->disk, old_disks.image);
    own_reads_forget(machine);
}

void old_disks_happen(void) {
    struct machine *machine = old_disks.machine;

    if (old_disks.set_back || (machine && !machine_up(machine)))
        return;
    if (!machine || node_identity(machine->node)->member_id != old_disks.member_id) {
        machine = &machines[chance_between(1, machine_count)];
        if (is_worth_keeping(machine))
            keep(machine);
    } else if (node_identity(machine->node)->incarnation == old_disks.incarnation) {
        machine_crash(machine, "power, after an image was made of its disk");
    } else if (may_set_back(machine)) {
        put_back(machine);
    }
}

bool old_disks_runs_on_one(const struct machine *machine) {
    return old_disks.set_back == machine;
}

bool old_disks_found(const struct machine *machine) {
    struct member_view view;

    if (old_disks.set_back != machine)
        return false;
    member_get_view(node_member(machine->node), &view);
    must(view.leader == 0, "%s takes part with the disk of an earlier run", machine->name);
    return node_exit(machine->node) == NODE_EXIT_COPY ||
           node_exit(machine->node) == NODE_EXIT_REMOVED;
}

void old_disks_end(const struct machine *machine) {
    if (old_disks.set_back == machine)
        old_disks.set_back = NULL;
}

unsigned long old_disks_count(void) {
    return old_disks.count;
}
