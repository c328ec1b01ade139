#include "second_clusters.h"

#include <string.h>

#include "admin.h"
#include "advice.h"
#include "proto/health.h"

static struct {
    struct machine *original; /* NULL: no second cluster runs */
    bool unrelated;           /* it has a name of its own, and only reuses the address */
    char spare_address[sizeof machines[0].address];
} second;

static struct machine *spare(void) {
    return &machines[machine_count + 1];
}

void second_clusters_start(struct machine *original) {
    struct machine *machine = spare();

    if (!admin_formed() || !machine_up(original))
        return;
    machine_crash(original, "it boots without its disk");
    if (!machine->disk)
        machine_init(machine, machine_count + 1);
    advice_excuse(EXCUSE_SECOND_NODE);
    disk_wipe(machine->disk);
    second.original = original;
    second.unrelated = chance_one_in(4);
    strcpy(second.spare_address, machine->address);
    strcpy(machine->address, original->address);
    strcpy(machine->name, second.unrelated ? "other" : original->name);
    machine->bootstrap = machine->second_cluster = true;
    machine_start(machine);
}

void second_clusters_stop(void) {
    struct machine *machine = spare();

    if (!second.original)
        return;
    second.original = NULL;
    if (machine->node)
        machine_crash(machine, "the second cluster is taken away");
    strcpy(machine->address, second.spare_address);
    machine->bootstrap = machine->second_cluster = false;
}

void second_clusters_make_way(const struct machine *original) {
    if (second.original == original)
        second_clusters_stop();
}

static bool has_alarm(const struct machine *machine) {
    Raftkv__V1__MemberStatus *status = service_local_status(node_service(machine->node));
    bool is_raised = health_has_alarm(status, ALARM_OTHER_CLUSTER);

    raftkv__v1__member_status__free_unpacked(status, NULL);
    return is_raised;
}

void second_clusters_check_refusal(const struct machine *machine, const struct failure *failure) {
    if (failure->reason == RAFTKV__V1__ERROR_REASON__ERROR_REASON_OTHER_CLUSTER)
        must(has_alarm(machine), "%s has no alarm, although its peer is in another cluster",
             machine->name);
}

void second_clusters_check_call(const struct machine *machine, const struct peer *expected) {
    struct member_view view;

    member_get_view(node_member(machine->node), &view);
    must(!view.serving || strcmp(expected->name, machine->name) != 0,
         "%s serves a second cluster, although the first one has called it", machine->name);
    must(!second.unrelated || !has_alarm(machine), "an unrelated cluster has raised an alarm");
}

void second_clusters_look(struct machine *machine) {
    const struct node_options options = {.name = machine->name,
                                         .data_directory = machine->directory};
    struct failure failure;
    struct node *node;

    if (node_exit(machine->node) != NODE_EXIT_SECOND_CLUSTER)
        return;
    must(!second.unrelated, "an unrelated cluster stops at the address of %s",
         second.original->name);
    machine_crash(machine, "it is a second cluster");
    must(node_open(&node, &machine->host.base, &options, &failure) == ERROR_ALREADY_EXISTS,
         "the second cluster of %s is not refused after a power failure", machine->name);
}
