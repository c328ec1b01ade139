#include "scenario.h"

#include "admin.h"
#include "base/memory.h"
#include "network.h"
#include "oracle.h"
#include "proto/copy.h"
#include "requests.h"

uint64_t scenario_start_at[MACHINES_MAX + 1];

static void nothing(struct happening *happening) {
    free(happening);
}

void scenario_pass(uint64_t time) {
    uint64_t end = world_now() + time;

    world_at(end, xcalloc(1, sizeof(struct happening)), nothing);
    while (world_now() < end) {
        must(world_step(), "nothing is left to happen");
        scenario_check();
    }
}

void scenario_start_those_due(void) {
    for (unsigned i = 1; i <= machine_count; i++)
        if (!machines[i].node && world_now() >= scenario_start_at[i])
            machine_start(&machines[i]);
}

void scenario_wait_for(bool (*condition)(void), unsigned seconds, const char *complaint) {
    for (unsigned i = 0; !condition(); i++) {
        must(i < seconds * 10, "%s", complaint);
        scenario_start_those_due();
        scenario_pass(100 * MS);
    }
}

void scenario_form_cluster(unsigned voters, void (*configure)(struct machine *machine)) {
    machine_count = voters;
    for (unsigned i = 1; i <= voters; i++) {
        machine_init(&machines[i], i);
        machines[i].bootstrap = i == 1;
        if (configure)
            configure(&machines[i]);
    }
    scenario_start_those_due();
    admin_start(voters, false);
    scenario_wait_for(admin_settled, 60, "the cluster does not form");
}

void scenario_isolate(unsigned number, bool isolated) {
    for (unsigned i = 1; i <= machine_count; i++) {
        network_block(number, i, isolated && i != number);
        network_block(i, number, isolated && i != number);
    }
}

void scenario_inject_fault(void) {
    unsigned number = (unsigned)chance_between(1, machine_count);
    unsigned other = (unsigned)chance_between(1, machine_count);
    struct machine *machine = &machines[number];
    uint64_t kind = chance_below(7);

    if (kind == 0 && machine->node) {
        machine_crash(machine, "the power fails");
        scenario_start_at[number] = world_now() + chance_latency(MS, 8 * (uint64_t)SECOND);
    } else if (kind == 1 && machine->node) {
        machine_crash_at_write(machine, chance_between(1, 20));
    } else if (kind == 2 && other != number) {
        network_block(number, other, true);
    } else if (kind == 3) {
        scenario_isolate(number, chance_one_in(2));
    } else if (kind == 4 && machine_up(machine)) {
        machine_pause(machine, chance_latency(MS, 3 * (uint64_t)SECOND));
    } else if (kind >= 5) {
        network_heal();
    }
}

void scenario_heal(void) {
    network_heal();
    for (unsigned i = 1; i <= machine_count; i++)
        machine_crash_at_write(&machines[i], 0);
}

static void ignore_response(void *data, const Raftkv__V1__Response *response) {
    (void)data, (void)response;
}

void scenario_ask(struct machine *machine, Raftkv__V1__Request *request, service_reply reply) {
    service_handle_for(node_service(machine->node), message_copy(&request->base),
                       &(struct service_caller){.door = "", .asker.machine = true, .reply = reply});
    machine_turn(machine);
}

static bool has_succeeded;

static void note_success(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    must(!response->error, "a request fails: %s", response->error->message);
    has_succeeded = true;
}

void scenario_complete(Raftkv__V1__Request *request) {
    must(oracle_leader(), "there is no leader");
    has_succeeded = false;
    scenario_ask(oracle_leader(), request, note_success);
    requests_free(request);
    while (!has_succeeded)
        scenario_pass(MS);
}

void scenario_write(void) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__BarrierRequest barrier = RAFTKV__V1__BARRIER_REQUEST__INIT;

    request.body_case = RAFTKV__V1__REQUEST__BODY_BARRIER;
    request.barrier = &barrier;
    if (oracle_leader())
        scenario_ask(oracle_leader(), &request, ignore_response);
}

const struct server *scenario_own_server(const struct machine *machine) {
    if (!machine->node)
        return NULL;
    return configuration_find(member_configuration(node_member(machine->node)),
                              node_identity(machine->node)->member_id);
}

bool scenario_all_linked(void) {
    for (unsigned i = 1; i <= machine_count; i++) {
        struct host *host = &machines[i].host.base;

        for (unsigned k = 1; k <= machine_count; k++)
            if (k != i && !host->linked(host, node_identity(machines[k].node)->member_id))
                return false;
    }
    return true;
}
