#include "images.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "advice.h"
#include "excuses.h"
#include "faults.h"
#include "ledger.h"
#include "node/parts.h"
#include "raft/member_internal.h"
#include "serving.h"
#include "survivors.h"

enum { STEP = 500 * MS, STABLE_STEPS = 6, OFF_MAX = 8 * SECOND };

struct image {
    struct disk *disk;        /* NULL: none was taken */
    struct identity identity; /* zero unless the image is of a running follower */
    bool resumes;             /* the next start continues that process */
    bool has_exited;
    uint64_t off_until;
};

static struct {
    bool forced, active, stopped;
    uint64_t taking_pause, restoring_pause;
    struct image of[MACHINES_MAX + 1];
    struct happening taking, restoring;
    unsigned long count;
} images;

/* ---- the faults ---- */

/* Takes an image of the machine's disk, unless the disk has no cluster yet: restoring such an image
 * would be the same as wiping the disk. */
static void take(const struct machine *machine) {
    struct image *image = &images.of[machine->number];

    if (image->has_exited || image->resumes ||
        (machine->node ? machine->node->member->durable_index == 0 : !image->disk))
        return;
    record("an image is made of %s", machine->name);
    image->disk = image->disk ?: disk_new(MACHINES_MAX + machine->number);
    disk_copy(image->disk, machine->disk);
    image->identity = machine->node && !member_is_leader(machine->node->member)
                          ? machine->node->identity
                          : (struct identity){0};
}

static void take_any(void) {
    bool all = chance_one_in(2);

    for (unsigned i = 1; i <= machine_count; i++)
        if (all || chance_one_in(2))
            take(&machines[i]);
}

static void take_some(struct happening *happening) {
    if (images.stopped)
        return;
    take_any();
    world_after(chance_between(MS, images.taking_pause), happening, take_some);
}

static void restore(struct machine *machine, bool with_memory) {
    struct image *image = &images.of[machine->number];

    if (!image->disk)
        return;
    record("%s is restored from its image%s", machine->name, with_memory ? ", with memory" : "");
    if (machine->node)
        machine_crash(machine, "its image is restored");
    advice_excuse(EXCUSE_IMAGE);
    disk_copy(machine->disk, image->disk);
    image->resumes = with_memory;
    image->has_exited = false;
    image->off_until = world_now() + (chance_one_in(3) ? 0 : chance_below(OFF_MAX));
    images.count++;
    ledger_forget(machine);
}

static void restore_any(void) {
    bool with_memory = chance_one_in(4);
    uint64_t count = with_memory        ? 1
                     : chance_one_in(3) ? machine_count - 1
                                        : chance_between(1, machine_count);
    uint64_t first = chance_below(machine_count);

    for (uint64_t i = 0; i < count; i++)
        restore(&machines[(first + i) % machine_count + 1], with_memory);
}

static void restore_some(struct happening *happening) {
    if (images.stopped)
        return;
    restore_any();
    world_after(chance_between(MS, images.restoring_pause), happening, restore_some);
}

/* Simulates resuming the image's process by giving the new node that process's identity. The other
 * members cannot tell the difference. */
void images_started(struct machine *machine) {
    struct image *image = &images.of[machine->number];
    struct identity *identity = &machine->node->identity;

    if (image->resumes && identity->member_id == image->identity.member_id) {
        identity->incarnation = image->identity.incarnation;
        memcpy(identity->runs, image->identity.runs, sizeof identity->runs);
    }
    image->resumes = false;
}

void images_look(struct machine *machine) {
    ledger_look(machine);
    if (node_exit(machine->node) == NODE_EXIT_COPY) {
        images.of[machine->number].has_exited = true;
        machine_crash(machine, "it has to be replaced");
    } else if (node_exit(machine->node) == NODE_EXIT_REMOVED && !records_busy(machine->node)) {
        machine_crash(machine, "it was removed");
    }
}

/* ---- the outcome ---- */

static bool leads(const struct machine *machine) {
    return !serving_obstacle(machine) && member_is_leader(machine->node->member);
}

static bool lists(const struct machine *machine, const struct machine *other) {
    return configuration_find_name(member_configuration(machine->node->member), other->name);
}

/* Whether the machines that have a log disagree on the member list. A node that has exited or is in
 * repair counts as disagreeing. */
static bool member_lists_differ(void) {
    uint64_t index = 0;

    for (unsigned i = 1; i <= machine_count; i++) {
        const struct node *node = machines[i].node;

        if (images.of[i].has_exited || (node && node_is_in_repair(node)))
            return true;
        if (!node || node->member->entries.last_index == 0)
            continue;
        if (index != 0 && index != node->identity.standing.configuration_index)
            return true;
        index = node->identity.standing.configuration_index;
    }
    return false;
}

/* Whether the node asks the administrator to replace it, to add it again, or to choose between two
 * clusters. */
static bool needs_administrator(const struct machine *machine) {
    return images.of[machine->number].has_exited ||
           serving_has_alarm(machine, ALARM_REPAIR_BLOCKED) ||
           (serving_has_alarm(machine, ALARM_OTHER_CLUSTER) &&
            !machine->node->identity.standing.superseded);
}

static bool advises_recovery(const struct machine *machine) {
    const struct node *node = machine->node;

    return needs_administrator(machine) || (node && (node->identity.standing.superseded ||
                                                     node->peers->witnesses.complaints.count > 0 ||
                                                     node->peers->rollback.complaints.count > 0));
}

/* Whether `voter`, from the member list of `node`, is lost. `machine` has the voter's name. */
typedef bool loss_test(const struct machine *machine, const struct server *voter,
                       const struct node *node);

/* Whether at least half of the voters in this node's member list are lost. */
static bool lacks_majority(const struct node *node, loss_test *is_lost) {
    struct configuration members;
    size_t lost = 0;

    member_peers(node->member, &members);
    for (unsigned i = 1; i <= machine_count; i++) {
        const struct server *server = configuration_find_name(&members, machines[i].name);

        lost += server && server->role == MEMBER_VOTER && is_lost(&machines[i], server, node);
    }
    return lost > 0 && 2 * lost >= configuration_voters(&members);
}

static bool knows_its_removal(const struct machine *machine, const struct server *voter,
                              const struct node *node) {
    (void)voter;
    (void)node;
    return machine->node && member_awaits_adding(machine->node->member);
}

/* Whether each remaining member was restored to an old member list, and at least half of the voters
 * in that list have since been removed. No node may advise a recovery then, because a member that
 * only lags sees the same situation. raftkvctl health reports the missing majority. */
static bool majority_was_removed(void) {
    bool has_member = false;

    for (unsigned i = 1; i <= machine_count; i++) {
        const struct node *node = machines[i].node;

        if (!node || node->member->entries.last_index == 0 || member_awaits_adding(node->member))
            continue;
        if (!lacks_majority(node, knows_its_removal))
            return false;
        has_member = true;
    }
    return has_member;
}

/* Whether the machine was overwritten by an image from before the repair that created `voter`, and
 * reports that it is refused. The voter's disk is then lost. */
static bool is_refused_predecessor(const struct machine *machine, const struct server *voter,
                                   const struct node *node) {
    if (!machine->node || machine->node->member->id == voter->id)
        return false;
    return machine->node->identity.standing.configuration_index <
               node->identity.standing.configuration_index &&
           strstr(serving_obstacle(machine) ?: "", "other nodes refuse this one");
}

/* Whether a restored voter waits for the log of a member whose promotion was in progress. That
 * member cannot be elected yet. So the wait ends only if the administrator follows the advice to
 * stop that member, or to recover on it. */
static bool promotion_is_awaited(void) {
    for (unsigned i = 1; i <= machine_count; i++) {
        const struct node *node = machines[i].node;
        struct configuration members;
        const struct server *awaited;

        if (!node || !node->peers->rollback.is_refused)
            continue;
        member_peers(node->member, &members);
        awaited = configuration_find(&members, node->peers->witnesses.awaited);
        if (awaited && awaited->role != MEMBER_VOTER && server_is_to_vote(awaited))
            return true;
    }
    return false;
}

static const char *obstacle_under(const struct machine *leader, const struct machine *machine) {
    const char *obstacle = serving_obstacle(machine);
    const struct member *own = leader->node->member;
    struct member_view view;

    if (obstacle)
        return obstacle;
    member_get_view(machine->node->member, &view);
    if (view.leader != own->id)
        return "it is in a second cluster";
    return view.applied_index != own->applied_index ? "it is behind" : NULL;
}

static bool has_leader(void) {
    for (unsigned i = 1; i <= machine_count; i++)
        if (leads(&machines[i]))
            return true;
    return false;
}

/* Returns the excuse that allows the cluster to stay without a leader, or FIGURE_COUNT if there is
 * none. */
static enum figure excuse_for_no_leader(void) {
    bool has_advice = false;

    for (unsigned i = 1; i <= machine_count; i++)
        has_advice |= advises_recovery(&machines[i]);
    if (has_advice && member_lists_differ())
        return FIGURE_EXCUSED_LISTS;
    if (has_advice && promotion_is_awaited())
        return FIGURE_EXCUSED_PROMOTION;
    if (majority_was_removed() && member_lists_differ())
        return FIGURE_EXCUSED_REMOVALS;
    for (unsigned i = 1; i <= machine_count; i++)
        if (machines[i].node && lacks_majority(machines[i].node, is_refused_predecessor))
            return FIGURE_EXCUSED_LISTS;
    return FIGURE_COUNT;
}

/* Describes why the cluster does not work, or returns NULL if it does. Excuses are accepted only
 * with `at_limit`, when the time is up. */
static const char *find_fault(bool at_limit) {
    static char text[256];

    for (unsigned i = 1; i <= machine_count; i++) {
        for (unsigned k = 1; k <= machine_count && leads(&machines[i]); k++) {
            const char *obstacle = obstacle_under(&machines[i], &machines[k]);

            if (!obstacle || !lists(&machines[i], &machines[k]) ||
                (at_limit && needs_administrator(&machines[k])))
                continue;
            snprintf(text, sizeof text, "n%u does not serve under n%u: %s", k, i, obstacle);
            return text;
        }
    }
    if (has_leader() || (at_limit && excuse_for_no_leader() != FIGURE_COUNT))
        return NULL;
    return "there is no leader";
}

static void describe(const struct machine *machine) {
    const struct standing *standing = &machine->node->identity.standing;
    struct configuration members;
    char list[MEMBERS_MAX * 16] = "", *end = list;

    member_peers(machine->node->member, &members);
    for (size_t i = 0; i < members.count; i++)
        end += sprintf(end, " %.3s:%04x%s", members.servers[i].name,
                       (unsigned)(members.servers[i].id >> 16) & 0xffff,
                       members.servers[i].role == MEMBER_VOTER ? "" : "-");
    remark("at the end, %s:%04x has %" PRIu64 " of term %" PRIu64 ", committed %" PRIu64
           ", list %" PRIu64 "%s; %s",
           machine->name, (unsigned)(machine->node->member->id >> 16) & 0xffff,
           standing->last_index, standing->last_term, standing->commit_index,
           standing->configuration_index, list, serving_obstacle(machine) ?: "it serves");
}

static void check_state(struct machine *machine) {
    uint64_t hash, other;

    for (unsigned i = 1; i <= machine_count; i++)
        if (leads(&machines[i]) && !obstacle_under(&machines[i], machine) &&
            !member_busy(machine->node->member) && !member_busy(machines[i].node->member))
            must(state_hash(machine->node->state, &hash) == 0 &&
                     state_hash(machines[i].node->state, &other) == 0 && hash == other,
                 "%s and its leader disagree silently", machine->name);
}

static void pass(uint64_t time) {
    for (uint64_t end = world_now() + time; world_now() < end;)
        must(world_step(), "nothing is left to happen");
}

static bool settles(uint64_t limit, bool at_limit, unsigned steps) {
    uint64_t end = world_now() + limit;

    for (unsigned good = 0; good < steps; good = find_fault(at_limit) ? 0 : good + 1) {
        if (good == 0 && world_now() >= end)
            return false;
        pass(STEP);
    }
    return true;
}

void images_check_outcome(uint64_t limit) {
    bool is_settled;

    ledger_stop();
    is_settled = settles(limit, false, STABLE_STEPS) || settles(limit, true, 1);
    for (unsigned i = 1; i <= machine_count; i++)
        if (machines[i].node)
            describe(&machines[i]);
    must(is_settled, "after the faults, %s", find_fault(true));
    if (find_fault(false))
        excuses_note(has_leader() ? FIGURE_EXCUSED_MEMBER : excuse_for_no_leader());
    for (unsigned i = 1; i <= machine_count; i++)
        if (!serving_obstacle(&machines[i])) {
            check_state(&machines[i]);
            ledger_check(&machines[i]);
        }
}

/* Harms the survivor, and usually restores the other machines. Without that restore, this is an
 * ordinary repair, which must raise no alarm. */
static void harm_survivor(struct machine *survivor, uint64_t limit) {
    bool restores = !chance_one_in(5);
    uint64_t applied;

    pass(2 * SECOND); /* the ledger's last pause ends */
    ledger_start();
    for (unsigned i = 1; i <= machine_count; i++)
        take(&machines[i]);
    pass(chance_between(SECOND, 5 * SECOND));
    if (serving_obstacle(survivor))
        return;
    if (chance_one_in(2))
        compaction_start(survivor->node);
    applied = survivor->node->member->applied_index;
    pass(2 * SECOND); /* the commit index is synced about once a second */
    if (serving_obstacle(survivor))
        return;
    for (unsigned i = 1; i <= machine_count && restores; i++)
        if (&machines[i] != survivor && lists(survivor, &machines[i]))
            restore(&machines[i], false);
    survivors_harm(survivor, applied);
    pass(OFF_MAX);
    images_check_outcome(limit);
    must(restores || !serving_has_alarm(survivor, ALARM_WRITES_LOST), "%s raises a false alarm",
         survivor->name);
}

void images_converge(uint64_t limit) {
    struct machine *survivor;

    images.stopped = true;
    /* Often end with a restore, because a later crash or election would free a member that is
     * stuck. */
    if (images.count == 0 || chance_one_in(3)) {
        pass(5 * SECOND);
        if (chance_one_in(4))
            take_any();
        pass(10 * SECOND);
        restore_any();
        pass(OFF_MAX);
    }
    images_check_outcome(limit);
    survivor = find_fault(false) || member_lists_differ() ? NULL : survivors_choose();
    if (survivor)
        harm_survivor(survivor, limit);
    if (!find_fault(false) && !member_lists_differ())
        serving_check_links();
}

/* ---- the seed ---- */

void images_force(void) {
    images.forced = true;
}

void images_choose(uint64_t seed) {
    images.active = images.forced || (seed % 10 == 6 && !faults_are_named());
}

bool images_are_active(void) {
    return images.active;
}

void images_start(void) {
    images.taking_pause = chance_between(10, 120) * SECOND;
    images.restoring_pause = chance_between(20, 120) * SECOND;
    world_after(chance_one_in(3) ? chance_below(SECOND) : chance_below(20 * SECOND), &images.taking,
                take_some);
    world_after(chance_between(10 * SECOND, 100 * SECOND), &images.restoring, restore_some);
    ledger_start();
}

bool images_keep_off(const struct machine *machine) {
    const struct image *image = &images.of[machine->number];

    return image->has_exited || world_now() < image->off_until;
}

unsigned long images_count(void) {
    return images.count;
}
