/*
 * A user without a role uses up their leases, and then requests more from any member. Each refusal
 * must give the limit as its reason. The leader must log the user once, and count every refusal.
 */
#include <inttypes.h>

#include "advice.h"
#include "base/message_ids.h"
#include "metrics/statistics.h"
#include "oracle.h"
#include "proto/reason.h"
#include "requests.h"
#include "scenario.h"
#include "service/core/quotas.h"

enum { VOTERS = 3, REFUSALS = 10, TTL_MS = 3600 * 1000 };

static char administrator[] = "admin", hoarder[] = "hoarder";

static struct {
    unsigned unanswered, refused, logged;
} story;

void scenario_check(void) {
}

static bool has_field(const char *const *fields, size_t count, const char *wanted) {
    for (size_t i = 0; i < count; i++)
        if (strcmp(fields[i], wanted) == 0)
            return true;
    return false;
}

static void read_journal(void *data, int priority, const char *message, const char *const *fields,
                         size_t count) {
    (void)data, (void)priority;
    if (!has_field(fields, count, MESSAGE_USER_AT_LIMIT))
        return;
    must(has_field(fields, count, "RAFTKV_USER=hoarder") && strstr(message, hoarder),
         "the journal does not name the user: %s", message);
    story.logged++;
}

static uint64_t counted_refusals(void) {
    struct statistics statistics = {0};
    uint64_t sum = 0;

    for (unsigned i = 1; i <= VOTERS; i++)
        quotas_add_statistics(node_service(machines[i].node), &statistics);
    for (struct sample *each = statistics.first[STATISTIC_LIMIT_REFUSALS]; each; each = each->next)
        sum += each->number;
    statistics_deinit(&statistics);
    return sum;
}

/* ---- requests ---- */

static void create_user(char *name, uint32_t account) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__SetUserRequest set;
    Raftkv__V1__User user;

    raftkv__v1__set_user_request__init(&set);
    raftkv__v1__user__init(&user);
    user.name = name;
    user.account = account;
    user.roles = &name;
    user.n_roles = name == administrator;
    set.user = &user;
    request.body_case = RAFTKV__V1__REQUEST__BODY_SET_USER;
    request.set_user = &set;
    scenario_complete(requests_copy(&request));
}

static void enable_access_control(void) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__SetRoleRequest set = RAFTKV__V1__SET_ROLE_REQUEST__INIT;
    Raftkv__V1__AccessRole role;

    raftkv__v1__access_role__init(&role);
    role.name = administrator;
    role.administer = true;
    set.role = &role;
    request.body_case = RAFTKV__V1__REQUEST__BODY_SET_ROLE;
    request.set_role = &set;
    scenario_complete(requests_copy(&request));
}

static void answered(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    story.unanswered--;
    if (!response->error)
        return;
    must(response->error->reason == REASON(LEASE_LIMIT), "a grant fails for another reason: %s",
         response->error->message);
    story.refused++;
}

static bool is_answered(void) {
    return story.unanswered == 0;
}

static void request_leases(struct machine *machine, unsigned count) {
    struct service_caller caller = {.door = "", .reply = answered};

    strcpy(caller.asker.user, hoarder);
    story.unanswered = count;
    for (unsigned i = 0; i < count; i++)
        service_handle_for(node_service(machine->node), requests_grant_lease(TTL_MS, 0), &caller);
    machine_turn(machine);
    scenario_wait_for(is_answered, 10, "a grant is not answered");
}

/* ---- one seed ---- */

void scenario_run(void) {
    advice_share_journal(read_journal);
    scenario_form_cluster(VOTERS, NULL);
    create_user(administrator, 1);
    create_user(hoarder, 2);
    enable_access_control();
    request_leases(oracle_leader(), ROLELESS_LEASES_MAX);
    must(story.refused == 0 && story.logged == 0, "the user is refused below the limit");

    for (unsigned i = 0; i < REFUSALS; i++)
        request_leases(&machines[chance_between(1, VOTERS)], 1);
    must(story.refused == REFUSALS, "the user gets leases above the limit");
    must(story.logged == 1, "the user at the limit is logged %u times", story.logged);
    must(counted_refusals() == REFUSALS, "the metric counts %" PRIu64 " of %d refusals",
         counted_refusals(), REFUSALS);
}
