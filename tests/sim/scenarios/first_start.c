/*
 * The first start of two to five machines with InitialCluster=: in any order, with crashes, pauses,
 * partitions and wiped disks. Exactly one cluster must form, and all machines must become voters.
 */
#include <string.h>

#include "node/parts.h"
#include "oracle.h"
#include "scenario.h"

static struct {
    uint64_t cluster_id;          /* the first cluster ID that any node had */
    bool wiped[MACHINES_MAX + 1]; /* its present disk is not its first */
    bool changing;                /* a request of the administrator is in flight */
} story;

static const struct identity *identity_of(const struct machine *machine) {
    return node_identity(machine->node);
}

void scenario_check(void) {
    for (unsigned i = 1; i <= machine_count; i++) {
        uint64_t id = machines[i].node ? identity_of(&machines[i])->cluster_id : 0;

        if (story.cluster_id == 0)
            story.cluster_id = id;
        must(id == 0 || id == story.cluster_id, "%s is in a second cluster", machines[i].name);
    }
}

/* ---- faults ---- */

/* Whether the guarantee covers wiping this disk: either the node has not yet taken part in forming
 * the cluster, or a majority of other machines has the cluster. */
static bool may_wipe(const struct machine *victim) {
    unsigned others = 0, wiped = 0;

    for (unsigned i = 1; i <= machine_count; i++) {
        others += &machines[i] != victim && scenario_own_server(&machines[i]);
        wiped += story.wiped[i];
    }
    if (!victim->node || wiped >= (machine_count - 1) / 2)
        return false;
    return others > machine_count / 2 ||
           (wiped == 0 && identity_of(victim)->cluster_id == 0 &&
            identity_of(victim)->formation.promised == 0 && !records_busy(victim->node));
}

static void inject_fault(bool wipes) {
    struct machine *victim = &machines[chance_between(1, machine_count)];

    if (wipes && chance_one_in(8) && may_wipe(victim)) {
        machine_wipe(victim);
        story.wiped[victim->number] = true;
    } else {
        scenario_inject_fault();
    }
}

/* Isolates a node that has just proposed the initial cluster, or has just learned the outcome. The
 * agreement is most fragile at those moments. */
static bool isolate_initial_member(bool at_proposal) {
    for (unsigned i = 1; i <= machine_count; i++) {
        const struct formation *own =
            machines[i].node ? &identity_of(&machines[i])->formation : NULL;

        if (own && (at_proposal ? own->accepted : own->existing_id) != 0) {
            scenario_isolate(i, true);
            return true;
        }
    }
    return false;
}

static void run_with_faults(bool wipes) {
    uint64_t end = world_now() + chance_between(2, 25) * SECOND;
    uint64_t rarity = chance_latency(3, 100);
    bool strikes = chance_one_in(2), at_proposal = chance_one_in(2);

    while (world_now() < end) {
        scenario_start_those_due();
        if (strikes && story.cluster_id == 0)
            strikes = !isolate_initial_member(at_proposal);
        if (chance_one_in(rarity))
            inject_fault(wipes);
        if (chance_one_in(20))
            scenario_write();
        scenario_pass(20 * MS);
    }
    scenario_heal();
    memset(scenario_start_at, 0, sizeof scenario_start_at);
}

/* ---- the end ---- */

static const struct server *server_of(const struct machine *machine) {
    return configuration_find_name(member_configuration(node_member(oracle_leader()->node)),
                                   machine->name);
}

static bool is_voter(const struct machine *machine) {
    const struct server *server = server_of(machine);

    return machine->node && server && server->role == MEMBER_VOTER &&
           server->id == identity_of(machine)->member_id &&
           server_is_at(server, machine->address, machine->client_address);
}

static bool is_lost(const struct machine *machine) {
    const struct server *server = server_of(machine);

    return story.wiped[machine->number] && machine->node && server && !server_is_vacant(server) &&
           server->id != identity_of(machine)->member_id;
}

static bool all_are_voters_or_lost(void) {
    for (unsigned i = 1; i <= machine_count; i++)
        if (!oracle_leader() || (!is_voter(&machines[i]) && !is_lost(&machines[i])))
            return false;
    return true;
}

static void changed(void *data, const Raftkv__V1__Response *response) {
    (void)data, (void)response;
    story.changing = false;
}

static void replace(struct machine *machine) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__RemoveServerRequest removal;
    Raftkv__V1__AddVoterRequest addition;

    raftkv__v1__remove_server_request__init(&removal);
    raftkv__v1__add_voter_request__init(&addition);
    removal.name = addition.name = machine->name;
    addition.peer_address = machine->address;
    if (is_lost(machine)) {
        request.body_case = RAFTKV__V1__REQUEST__BODY_REMOVE_SERVER;
        request.remove_server = &removal;
    } else {
        request.body_case = RAFTKV__V1__REQUEST__BODY_ADD_VOTER;
        request.add_voter = &addition;
    }
    story.changing = true;
    scenario_ask(oracle_leader(), &request, changed);
}

/* Whether all machines are voters and agree. While they are not, it acts as the administrator, and
 * replaces the members whose disks were wiped. */
static bool all_are_voters(void) {
    for (unsigned i = 1; i <= machine_count; i++) {
        if (!oracle_leader() || story.changing)
            return false;
        if (is_voter(&machines[i]))
            continue;
        if (story.wiped[i])
            replace(&machines[i]);
        return false;
    }
    return oracle_agree();
}

/* Wipes all disks but one. The survivor tells the empty nodes that the cluster exists, and they
 * must remember that after the survivor is gone too. */
static void lose_majority(void) {
    unsigned survivor = (unsigned)chance_between(1, machine_count);

    for (unsigned i = 1; i <= machine_count; i++)
        if (i != survivor)
            machine_wipe(&machines[i]);
    scenario_start_those_due();
    scenario_pass(10 * SECOND);
    for (unsigned i = 1; i <= machine_count; i++)
        machine_crash(&machines[i], "the power fails");
    scenario_start_at[survivor] = UINT64_MAX;
    scenario_start_those_due();
    scenario_pass(15 * SECOND);
    for (unsigned i = 1; i <= machine_count; i++)
        must(i == survivor || identity_of(&machines[i])->cluster_id == 0,
             "%s has joined by itself after the loss of its disk", machines[i].name);
}

static bool has_proposal(void) {
    for (unsigned i = 1; i <= machine_count; i++)
        if (identity_of(&machines[i])->cluster_id == 0 &&
            identity_of(&machines[i])->formation.accepted != 0 &&
            identity_of(&machines[i])->formation.existing_id == 0)
            return true;
    return false;
}

/* Wipes the machines one by one, and gives them a new cluster token. The run ends with the first
 * proposal of a new cluster, because the oracle knows only one cluster. */
static void rebuild_with_new_token(void) {
    for (unsigned i = 1; i <= machine_count; i++) {
        must(!has_proposal(), "a new cluster is proposed while a member of the old one runs");
        machine_wipe(&machines[i]);
        machines[i].token = "new";
        scenario_start_those_due();
        if (i < machine_count)
            scenario_pass(chance_below(5 * SECOND));
    }
    for (uint64_t deadline = world_now() + 60 * SECOND; !has_proposal();)
        must(world_step() && world_now() < deadline, "nodes with a new token form no cluster");
}

/* Moves all machines to new addresses, and gives each the updated InitialCluster=. */
static void move_all(void) {
    for (unsigned i = 1; i <= machine_count; i++) {
        machine_move(&machines[i]);
        scenario_start_at[i] = world_now() + chance_below(5 * SECOND);
    }
    memset(story.wiped, 0, sizeof story.wiped);
    run_with_faults(false);
    scenario_wait_for(all_are_voters, 300, "the cluster does not return at its new addresses");
}

static bool has_leader(void) {
    return oracle_leader();
}

static void start_bare_majority(void) {
    for (unsigned late = 0; late < (machine_count - 1) / 2; late++)
        scenario_start_at[chance_between(1, machine_count)] = UINT64_MAX;
    scenario_wait_for(has_leader, 30, "a majority is up, and forms no cluster");
    memset(scenario_start_at, 0, sizeof scenario_start_at);
}

void scenario_run(void) {
    machine_count = chance_one_in(2) ? 3 : (unsigned)chance_between(2, 5);
    for (unsigned i = 1; i <= machine_count; i++) {
        machine_init(&machines[i], i);
        machines[i].initial_cluster = true;
        machines[i].allow_join = chance_one_in(2) ? JOIN_NO : JOIN_ASK;
        machines[i].snapshot_entries = machines[i].trailing_entries = chance_between(2, 30);
        scenario_start_at[i] = world_now() + chance_below(chance_one_in(2) ? SECOND : 10 * SECOND);
    }
    if (chance_one_in(5))
        start_bare_majority();
    run_with_faults(chance_one_in(2));
    scenario_wait_for(all_are_voters_or_lost, 300, "not all nodes become voters by themselves");
    scenario_wait_for(all_are_voters, 120, "a member that lost its disk cannot be replaced");
    if (chance_one_in(4))
        move_all();
    if (chance_one_in(4))
        lose_majority();
    else if (chance_one_in(4))
        rebuild_with_new_token();
}
