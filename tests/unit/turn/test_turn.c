/* When a member may stop. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/without_const.h"
#include "proto/health.h"
#include "turn/decision.h"

#define LED .answers = true, .has_leader = true
#define OF(count) .knows_members = true, .voters = (count), .meant_voters = (count)
#define SPARE LED, OF(3), .is_spare = true
#define LONG .running_ms = TURN_PATIENCE_MS

static void each_case_has_its_verdict(void **state) {
    /* clang-format off */
    static const struct {
        const char *name;
        struct turn_facts facts;
        enum turn_verdict verdict;
    } cases[] = {
        {"all are well", {.cluster = {SPARE}}, TURN_TAKE},
        {"the turn stays taken", {.cluster = {SPARE}, LONG}, TURN_TAKE},
        {"the turn is new", {.cluster = {SPARE}, .has_turn = true, .turn_ms = TURN_STEADY_MS - 1}, TURN_KEEP},
        {"the turn is steady", {.cluster = {SPARE}, .has_turn = true, .turn_ms = TURN_STEADY_MS}, TURN_GO},
        {"another voter falls ill", {.cluster = {LED, OF(3)}, .has_turn = true, .turn_ms = TURN_STEADY_MS, LONG}, TURN_WAIT_HEALTH},
        {"apt runs", {.cluster = {SPARE}, .is_inhibited = true, .has_turn = true, .turn_ms = TURN_STEADY_MS}, TURN_WAIT_INHIBITED},
        {"apt runs on a single node", {.cluster = {LED, OF(1)}, .is_inhibited = true}, TURN_WAIT_INHIBITED},
        {"the node starts", {.is_starting = true, .has_no_bus = true}, TURN_WAIT_STARTING},
        {"it has no bus", {.has_no_bus = true}, TURN_GO},
        {"it is in no cluster", {.cluster = {.answers = true, .is_outsider = true}}, TURN_GO},
        {"one voter", {.cluster = {LED, OF(1)}}, TURN_GO},
        {"one of two voters is off", {.cluster = {.answers = true, OF(2)}}, TURN_GO},
        {"the third voter is replaced", {.cluster = {LED, .knows_members = true, .voters = 2, .meant_voters = 3, .is_spare = true}, LONG}, TURN_WAIT_VOTERS},
        {"the cluster has shrunk", {.cluster = {LED, OF(2), .is_spare = true}, .had_enough_voters = true, LONG}, TURN_WAIT_VOTERS},
        {"its state is damaged", {.cluster = {.answers = true, .is_in_repair = true}, LONG}, TURN_WAIT_REPAIR},
        {"its list of members is old", {.cluster = {LED}, LONG}, TURN_WAIT_MEMBERS},
        {"it is silent", {.running_ms = TURN_PATIENCE_MS - 1}, TURN_WAIT_SILENT},
        {"it has always been silent", {LONG}, TURN_GO},
        {"its machine would reboot", {.reboots = true, LONG}, TURN_WAIT_SILENT},
        {"a restart at the quota", {.cluster = {SPARE, .is_at_quota = true}}, TURN_TAKE},
        {"a reboot at the quota", {.cluster = {SPARE, .is_at_quota = true}, .reboots = true}, TURN_WAIT_HEALTH},
        {"it has no leader", {.cluster = {.answers = true, OF(3)}}, TURN_WAIT_LEADER},
        {"it has never had a leader", {.cluster = {.answers = true, OF(3)}, LONG}, TURN_GO},
        {"it has lost its leader", {.cluster = {.answers = true, OF(3)}, .had_leader = true, LONG}, TURN_WAIT_LEADER},
    };
    /* clang-format on */

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        if (turn_decide(&cases[i].facts) != cases[i].verdict)
            fail_msg("%s: the verdict is %d", cases[i].name, turn_decide(&cases[i].facts));
}

/* ---- the facts, from the view of the last of three voters ---- */

enum { COUNT = 3, SELF = 2 };

static Raftkv__V1__MemberStatus statuses[COUNT];
static Raftkv__V1__Member members[COUNT];

static int setup(void **state) {
    static char names[COUNT][2] = {"a", "b", "c"};

    (void)state;
    for (size_t i = 0; i < COUNT; i++) {
        raftkv__v1__member_status__init(&statuses[i]);
        raftkv__v1__member__init(&members[i]);
        statuses[i].name = names[i];
        statuses[i].id = i + 1;
        statuses[i].cluster_id = 7;
        statuses[i].leader = names[0];
        statuses[i].role = members[i].role = RAFTKV__V1__ROLE__ROLE_VOTER;
        statuses[i].answers = true;
    }
    statuses[0].state = RAFTKV__V1__STATE__STATE_LEADER;
    return 0;
}

static void raise_alarm(size_t member, enum alarm alarm) {
    static Raftkv__V1__Alarm alarms[COUNT], *pointers[COUNT];

    raftkv__v1__alarm__init(pointers[member] = &alarms[member]);
    alarms[member].name = without_const(alarm_name(alarm));
    statuses[member].alarms = &pointers[member];
    statuses[member].n_alarms = 1;
}

static struct cluster_facts facts(bool is_withheld) {
    Raftkv__V1__StatusResponse status = RAFTKV__V1__STATUS_RESPONSE__INIT;
    Raftkv__V1__MembersResponse listed = RAFTKV__V1__MEMBERS_RESPONSE__INIT;
    Raftkv__V1__MemberStatus *all[] = {&statuses[0], &statuses[1], &statuses[2]};
    Raftkv__V1__Member *list[] = {&members[0], &members[1], &members[2]};
    struct cluster_facts found;

    status.self = &statuses[SELF];
    status.members = all;
    listed.members = list;
    status.n_members = listed.n_members = COUNT;
    status.health = is_withheld ? health_withhold(status.self, "away") : health_judge(&status, 0);
    found = cluster_facts_from(&status, &listed);
    raftkv__v1__health__free_unpacked(status.health, NULL);
    return found;
}

static void the_only_ill_voter_is_spare_despite_harmless_alarms(void **state) {
    (void)state;
    assert_true(facts(false).is_spare && facts(false).is_well);
    raise_alarm(0, ALARM_CERTIFICATE_ENDS);
    raise_alarm(1, ALARM_CERTIFICATE_ENDS);
    assert_true(facts(false).is_spare);
    raise_alarm(SELF, ALARM_NO_SPACE);
    assert_true(facts(false).is_spare && !facts(false).is_well);
    raise_alarm(1, ALARM_DISK_SLOW);
    assert_false(facts(false).is_spare);
}

static void the_quota_holds_up_no_voter_unless_another_is_ill(void **state) {
    (void)state;
    raise_alarm(0, ALARM_QUOTA_REACHED);
    assert_true(facts(false).is_spare && facts(false).is_at_quota && facts(false).is_well);
    statuses[1].answers = false;
    assert_false(facts(false).is_spare);
}

static void a_missing_link_makes_nobody_spare(void **state) {
    uint64_t id = statuses[SELF].id;

    (void)state;
    statuses[1].unlinked = &id;
    statuses[1].n_unlinked = 1;
    assert_false(facts(false).is_spare || facts(false).is_well);
}

static void a_successor_counts_as_a_meant_voter(void **state) {
    (void)state;
    statuses[1].role = members[1].role = RAFTKV__V1__ROLE__ROLE_NONVOTER;
    assert_int_equal(facts(false).meant_voters, 2);
    members[1].promoting = true;
    assert_int_equal(facts(false).voters, 2);
    assert_int_equal(facts(false).meant_voters, 3);
}

static void a_node_in_repair_knows_nothing_and_is_no_outsider(void **state) {
    (void)state;
    statuses[SELF].cluster_id = 0;
    assert_true(facts(true).is_outsider);
    raise_alarm(SELF, ALARM_REPAIR_BLOCKED);
    assert_true(facts(true).is_in_repair);
    assert_false(facts(true).is_outsider || facts(true).knows_members);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_case_has_its_verdict),
        cmocka_unit_test_setup(the_only_ill_voter_is_spare_despite_harmless_alarms, setup),
        cmocka_unit_test_setup(the_quota_holds_up_no_voter_unless_another_is_ill, setup),
        cmocka_unit_test_setup(a_missing_link_makes_nobody_spare, setup),
        cmocka_unit_test_setup(a_successor_counts_as_a_meant_voter, setup),
        cmocka_unit_test_setup(a_node_in_repair_knows_nothing_and_is_no_outsider, setup),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
