/*
 * The leader stops in order, or transfers its leadership. Meanwhile no other member may call the
 * cluster unavailable or fail its probes. A real outage must still be reported.
 */
#include "admin.h"
#include "oracle.h"
#include "scenario.h"
#include "service/cluster/leader_probe.h"
#include "service/condition.h"

#define UNAVAILABLE RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_UNAVAILABLE

enum { HANDOVERS = 6, CHECKS = 60 };

static unsigned unanswered;
static bool is_outage;

void scenario_check(void) {
}

static void judge_status(void *, const Raftkv__V1__Response *response) {
    const Raftkv__V1__Health *health;

    unanswered--;
    if (response->error) /* too many are in flight */
        return;
    health = response->status->health;
    must(is_outage || health->state != UNAVAILABLE, "a handover is called an outage: %s",
         health->problems[0]);
    must(!is_outage || health->state == UNAVAILABLE, "an outage is not reported");
}

static void judge_probe(void *data, const Raftkv__V1__Response *) {
    const struct machine *machine = data;
    const char *reason = service_refuses(node_service(machine->node), USE_PROBE_LINEARIZABLE);

    unanswered--;
    must(is_outage || !reason, "a probe fails during a handover: %s", reason);
    must(!is_outage || reason, "a probe passes during an outage");
}

static void check_health(struct machine *machine) {
    Raftkv__V1__StatusRequest body = RAFTKV__V1__STATUS_REQUEST__INIT;
    struct service *service = node_service(machine->node);

    unanswered += 2;
    if (service_may_be_in_handover(service))
        service_await_handover(
            service, &(struct service_caller){.door = "", .reply = judge_probe, .data = machine});
    else
        judge_probe(machine, NULL);
    body.cluster = true;
    scenario_ask(machine, REQUEST_OF(STATUS, status, &body), judge_status);
}

static void await_answers(void) {
    while (unanswered > 0)
        scenario_pass(10 * MS);
}

static bool is_settled(void) {
    return oracle_agree() && scenario_all_linked() && admin_settled();
}

static void hand_over(void) {
    struct machine *stopping = chance_one_in(2) ? oracle_leader() : NULL;

    if (stopping)
        machine_stop(stopping);
    else
        admin_transfer();
    for (unsigned i = 0; i < CHECKS; i++) {
        struct machine *machine = &machines[chance_between(1, machine_count)];

        if (machine != stopping)
            check_health(machine);
        scenario_pass(chance_latency(100, 10 * MS));
    }
    await_answers();
    while (stopping && stopping->node)
        scenario_pass(10 * MS);
    scenario_wait_for(is_settled, 60, "the members do not agree");
    scenario_pass(SECOND);
}

static void lose_majority(void) {
    for (unsigned i = 1; i <= machine_count / 2 + 1; i++)
        machine_crash(&machines[i], "the power fails");
    scenario_pass(5 * SECOND);
    is_outage = true;
    check_health(&machines[machine_count]);
    await_answers();
}

void scenario_run(void) {
    scenario_form_cluster(chance_one_in(2) ? 3 : 5, NULL);
    scenario_wait_for(is_settled, 60, "the members do not agree");
    scenario_pass(SECOND);
    for (unsigned i = 0; i < HANDOVERS; i++)
        hand_over();
    lose_majority();
}
