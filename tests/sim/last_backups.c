#include "last_backups.h"

#include "machine.h"
#include "model_times.h"
#include "oracle.h"
#include "proto/requests.h"
#include "service/core/call.h"

enum {
    TAKEN = 100,   /* the backup's time; plausible even if the wall clock is disabled */
    LIMIT_S = 150, /* the time is sent again every minute */
};

static void recorded(void *data, const Raftkv__V1__Response *response) {
    *(bool *)data = !response->error;
}

static bool lacks_it(const struct machine *machine) {
    Raftkv__V1__MemberStatus *status = service_local_status(node_service(machine->node));
    bool lacks = status->role == RAFTKV__V1__ROLE__ROLE_VOTER && status->leader[0] &&
                 status->last_backup != TAKEN;

    raftkv__v1__member_status__free_unpacked(status, NULL);
    return lacks;
}

static void check_last_write(const struct machine *machine) {
    Raftkv__V1__MemberStatus *status = service_local_status(node_service(machine->node));

    if (status->role == RAFTKV__V1__ROLE__ROLE_VOTER && status->leader[0] &&
        status->applied_index > 0 && status->applied_index == status->last_index)
        must(status->last_write == model_times_of(status->applied_index),
             "%s reports a wrong time of its last write", machine->name);
    raftkv__v1__member_status__free_unpacked(status, NULL);
}

void last_backups_check(void) {
    Raftkv__V1__RecordBackupRequest body = RAFTKV__V1__RECORD_BACKUP_REQUEST__INIT;
    uint64_t limit = world_now() + LIMIT_S * (uint64_t)SECOND;
    struct machine *leader = oracle_leader();
    static bool is_recorded;

    if (!leader)
        return;
    for (unsigned i = 1; i <= machine_count; i++)
        if (machine_up(&machines[i]) && !machines[i].second_cluster)
            check_last_write(&machines[i]);
    body.taken = TAKEN;
    service_submit_as_node(node_service(leader->node), DOOR_NODE,
                           REQUEST_OF(RECORD_BACKUP, record_backup, &body), recorded, &is_recorded);
    machine_turn(leader);
    for (unsigned i = 1; is_recorded && i <= machine_count; i++)
        while (machine_up(&machines[i]) && lacks_it(&machines[i]))
            must(world_now() < limit && world_step(), "%s does not learn of the last backup",
                 machines[i].name);
}
