/* What a node serves in each of its states. Any change to these expectations should be
 * deliberate. */
#include "service/condition.h"
#include "tests/support/worlds/service_world.h"

/* Asserts that the service allows exactly the uses that `expected` names. */
static void assert_serves(const char *expected) {
    static const struct {
        enum use use;
        const char *name;
    } uses[] = {
        {USE_STALE_READ, " stale"},
        {USE_WATCH, " watch"},
        {USE_CURRENT_REVISION, " backup"},
        {USE_WAIT_FOR_LEADER, " wait"},
        {USE_GRPC, " grpc"},
        {USE_VERDICT, " verdict"},
        {USE_PROBE_LIVE, " live"},
        {USE_PROBE_READY, " ready"},
    };
    char allowed[64] = "", *end = allowed;

    service_member_changed(world.service);
    for (size_t i = 0; i < sizeof uses / sizeof *uses; i++)
        if (!service_refuses(world.service, uses[i].use))
            end = stpcpy(end, uses[i].name);
    assert_string_equal(allowed + 1, expected);
}

static enum port_mode port_after(enum port_mode mode) {
    service_member_changed(world.service);
    return condition_port_mode(service_condition(world.service), mode);
}

static void a_member_serves_less_as_its_disk_gets_worse(void **state) {
    (void)state;
    follow(NODE_B);
    assert_serves("stale watch backup wait grpc verdict live ready");
    world.view.lagging = true;
    assert_serves("stale backup wait grpc verdict live");
    world.view.stalled = true;
    assert_serves("backup wait grpc verdict live");
    world.facts.longest_job_ms = 31000;
    assert_serves("backup wait grpc verdict");
}

static void a_node_without_a_leader_judges_until_it_is_refused(void **state) {
    (void)state;
    world.facts.stranded = true;
    assert_serves("stale watch backup wait grpc verdict live");
    world.facts.turned_away = true;
    assert_serves("stale watch backup wait live");
    world.view.awaits_adding = true;
    assert_serves("backup live");
}

static void a_repair_takes_a_member_out_only_while_it_lacks_its_data(void **state) {
    (void)state;
    follow(NODE_B);
    world.facts.in_repair = true;
    assert_serves("stale watch backup wait grpc verdict live ready");
    world.view.role = MEMBER_NONE;
    assert_serves("live");
}

static void a_survivor_judges_before_it_has_applied_its_own_addition(void **state) {
    (void)state;
    world.view.role = MEMBER_NONE;
    world.view.readable = false;
    world.facts.listed = true;
    assert_serves("watch wait grpc verdict live");
    follow(NODE_B);
    assert_serves("watch wait grpc live");
}

static void an_empty_node_serves_no_data(void **state) {
    (void)state;
    world.identity.cluster_id = 0;
    world.view.role = MEMBER_NONE;
    world.view.readable = false;
    assert_serves("watch grpc live");
    world.facts.turned_away = true;
    assert_serves("live");
}

static void the_etcd_port_answers_once_the_node_has_caught_up_or_is_stranded(void **state) {
    (void)state;
    assert_int_equal(port_after(PORT_MODE_SILENT), PORT_MODE_SILENT);
    assert_int_equal(port_after(PORT_MODE_NO_GRPC), PORT_MODE_SERVING);
    world.facts.stranded = true;
    assert_int_equal(port_after(PORT_MODE_SILENT), PORT_MODE_SERVING);
    world.facts.turned_away = true;
    assert_int_equal(port_after(PORT_MODE_SILENT), PORT_MODE_NO_HTTP);
    assert_int_equal(port_after(PORT_MODE_SERVING), PORT_MODE_NO_GRPC);

    world.facts = (struct node_facts){0};
    world.view.leader_last_index = world.view.applied_index + 1;
    follow(NODE_B);
    assert_int_equal(port_after(PORT_MODE_NO_HTTP), PORT_MODE_NO_HTTP);
    world.view.applied_index++;
    world.view.leader_last_index++;
    assert_int_equal(port_after(PORT_MODE_NO_HTTP), PORT_MODE_SERVING);
}

static void each_obstacle_has_its_texts(void **state) {
    (void)state;
    for (enum obstacle obstacle = 0; obstacle < OBSTACLE_COUNT; obstacle++) {
        const struct node_condition condition = {.obstacles = UINT64_C(1) << obstacle};

        assert_non_null(condition_refuses(condition, USE_PROBE_READY | USE_REPORT_STARTED |
                                                         USE_PROBE_LIVE | USE_PROBE_VOTER));
        assert_int_equal(!condition_refuses(condition, USE_VERDICT),
                         !condition_standing(condition));
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_member_serves_less_as_its_disk_gets_worse, world_setup,
                                        world_teardown),
        cmocka_unit_test_setup_teardown(a_node_without_a_leader_judges_until_it_is_refused,
                                        world_setup, world_teardown),
        cmocka_unit_test_setup_teardown(a_repair_takes_a_member_out_only_while_it_lacks_its_data,
                                        world_setup, world_teardown),
        cmocka_unit_test_setup_teardown(a_survivor_judges_before_it_has_applied_its_own_addition,
                                        world_setup, world_teardown),
        cmocka_unit_test_setup_teardown(an_empty_node_serves_no_data, world_setup, world_teardown),
        cmocka_unit_test_setup_teardown(
            the_etcd_port_answers_once_the_node_has_caught_up_or_is_stranded, world_setup,
            world_teardown),
        cmocka_unit_test_setup_teardown(each_obstacle_has_its_texts, world_setup, world_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
