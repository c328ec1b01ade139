/*
 * A machine takes the turn to reboot, and another one takes it later and keeps it. Each member must
 * name the second holder after an hour of its turn, not earlier, and stop once the key is deleted.
 */
#include <string.h>

#include "cluster/turn_key.h"
#include "oracle.h"
#include "proto/bytes.h"
#include "proto/requests.h"
#include "requests.h"
#include "scenario.h"
#include "service/core/core.h"
#include "service/monitor/probes.h"

enum { VOTERS = 3 };

#define MINUTE (60 * (uint64_t)SECOND)

static uint64_t warning_allowed_at = UINT64_MAX;

static unsigned count_warnings(void) {
    unsigned count = 0;

    for (unsigned i = 1; i <= VOTERS; i++)
        count +=
            machines[i].node && strcmp(node_service(machines[i].node)->stuck_turn, "second") == 0;
    return count;
}

void scenario_check(void) {
    must(world_now() >= warning_allowed_at || count_warnings() == 0,
         "a turn is called stuck too early");
}

static void take_turn(const char *value) {
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;

    put.key = bytes_field_of(TURN_KEY);
    put.value = bytes_field_of(value);
    scenario_complete(requests_copy(REQUEST_OF(PUT, put, &put)));
}

static void release_turn(void) {
    Raftkv__V1__DeleteRequest delete = RAFTKV__V1__DELETE_REQUEST__INIT;

    delete.key = bytes_field_of(TURN_KEY);
    scenario_complete(requests_copy(REQUEST_OF(DELETE, delete_, &delete)));
}

void scenario_run(void) {
    scenario_form_cluster(VOTERS, NULL);
    oracle_stop(); /* its model knows only the clients' keys */
    for (unsigned i = 1; i <= VOTERS; i++)
        service_watch_turn(node_service(machines[i].node));
    take_turn("first machine boot");
    scenario_pass(chance_between(5 * MINUTE, 8 * MINUTE));
    release_turn();
    warning_allowed_at = world_now() + 59 * MINUTE; /* the machines' clocks drift */
    take_turn("second machine boot");
    scenario_pass(64 * MINUTE);
    must(count_warnings() == VOTERS, "a stuck turn is not reported");
    release_turn();
    scenario_pass(5 * SECOND);
    must(count_warnings() == 0, "the warning outlasts the turn");
}
