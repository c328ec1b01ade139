#include "probes.h"

#include "machine.h"
#include "proto/bytes.h"
#include "service/condition.h"

static struct {
    uint64_t life;
    struct node_condition condition;
} checked[MACHINES_MAX + 1];

static void answered(void *data, const Raftkv__V1__Response *response) {
    const struct machine *machine = data;
    enum error_code code = response->error ? (enum error_code)response->error->code : ERROR_OK;

    must(code != ERROR_UNAVAILABLE && code != ERROR_NO_LEADER,
         "%s passes a probe, but refuses its read: %s", machine->name, response->error->message);
}

/* Sends a read and cancels it. A read that is not refused at once counts as accepted, although
 * later faults could still make it fail. */
static void try_read(struct machine *machine, bool stale) {
    Raftkv__V1__GetRequest get = RAFTKV__V1__GET_REQUEST__INIT;
    struct service *service = node_service(machine->node);
    struct call *call;

    get.key = bytes_field_of("probe");
    get.stale = stale;
    call = service_submit_as_node(service, "", REQUEST_OF(GET, get, &get), answered, machine);
    if (call)
        service_cancel(service, call);
}

/* Checks the probes against the member's own state. This does not use the table of conditions, so
 * it also finds a wrong row there. */
static void check_facts(const struct machine *machine, struct node_condition condition) {
    const struct identity *identity = node_identity(machine->node);
    struct member_view view;

    member_get_view(node_member(machine->node), &view);
    if (identity->cluster_id == 0 || view.awaits_adding) {
        must(condition_refuses(condition, USE_PROBE_STALE), "%s passes a probe, but is no member",
             machine->name);
        must(condition_standing(condition), "%s judges the cluster, but is no member",
             machine->name);
        must(condition_port_mode(condition, PORT_MODE_SILENT) != PORT_MODE_SERVING,
             "%s would open its etcd port, but is no member", machine->name);
    }
    must(view.leader != 0 || condition_refuses(condition, USE_PROBE_READY),
         "%s is ready without a leader", machine->name);
}

void probes_check(struct machine *machine) {
    const struct node_condition condition = service_condition(node_service(machine->node));

    check_facts(machine, condition);
    if (checked[machine->number].life == machine->life &&
        checked[machine->number].condition.obstacles == condition.obstacles)
        return;
    checked[machine->number].life = machine->life;
    checked[machine->number].condition = condition;
    if (!condition_refuses(condition, USE_PROBE_STALE))
        try_read(machine, true);
    if (!condition_refuses(condition, USE_PROBE_LINEARIZABLE))
        try_read(machine, false);
    node_flush(machine->node);
}
