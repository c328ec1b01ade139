/* The records of invitations: their limit, their expiry, and the cluster that they belong to. */
#include "tests/support/store/kv_fixture.h"

#include <stdio.h>

#include "kv/invitations.h"

enum { CLUSTER = 7, NOW = 1000000, TTL = 60 };

static struct {
    uint64_t cluster_id, time;
} leader;

static int set_up(void **state) {
    leader.cluster_id = CLUSTER;
    leader.time = NOW;
    return kv_setup(state);
}

/* Returns the invitation's state afterwards, or the negated error code. */
static int apply(struct kv_fixture *fixture, Raftkv__V1__InvitationCommand *body) {
    Raftkv__V1__Command command = RAFTKV__V1__COMMAND__INIT;
    struct command encoded;
    struct kv_result result;
    int outcome;

    body->cluster_id = leader.cluster_id;
    body->time = leader.time;
    command.body_case = RAFTKV__V1__COMMAND__BODY_INVITATION;
    command.invitation = body;
    encoded.data = pack(&command.base, 0, &encoded.size);
    result = kv_fixture_apply(fixture, encoded);
    outcome = result.code ? -(int)result.code : (int)result.invitation->state;
    kv_result_deinit(&result);
    return outcome;
}

/* Invites a node. Returns the ID, or 0 if there is no room. */
static uint64_t invite(struct kv_fixture *fixture, unsigned node) {
    Raftkv__V1__InvitationCommand command = RAFTKV__V1__INVITATION_COMMAND__INIT;
    Raftkv__V1__StoredInvitation stored = RAFTKV__V1__STORED_INVITATION__INIT;
    Raftkv__V1__Invitation invitation;
    char name[16];

    snprintf(name, sizeof name, "node%u", node);
    raftkv__v1__invitation__init(&invitation);
    invitation.kind = INVITATION_KIND(NODE);
    invitation.name = name;
    invitation.created = leader.time;
    invitation.expires = leader.time + TTL;
    stored.invitation = &invitation;
    command.change_case = RAFTKV__V1__INVITATION_COMMAND__CHANGE_CREATE;
    command.create = &stored;
    return apply(fixture, &command) == -ERROR_BUSY ? 0 : fixture->next - 1;
}

static int advance(struct kv_fixture *fixture, uint64_t id, bool joined) {
    Raftkv__V1__UpdateInvitationRequest update;
    Raftkv__V1__InvitationCommand command = RAFTKV__V1__INVITATION_COMMAND__INIT;

    raftkv__v1__update_invitation_request__init(&update);
    update.id = id;
    update.key = "key";
    update.joined = joined;
    command.change_case = RAFTKV__V1__INVITATION_COMMAND__CHANGE_UPDATE;
    command.update = &update;
    return apply(fixture, &command);
}

static int use(struct kv_fixture *fixture, uint64_t id) {
    return advance(fixture, id, false);
}

static size_t count(struct kv_fixture *fixture) {
    _cleanup_(kv_invitations_deinit) struct kv_invitations list = {0};

    assert_int_equal(kv_read_invitations(fixture->state, 0, &list), 0);
    return list.count;
}

static void the_time_in_the_command_decides_on_expiry(void **state) {
    uint64_t id = invite(*state, 1);

    leader.time = NOW + TTL;
    assert_int_equal(use(*state, id), INVITATION_STATE(EXPIRED));
    leader.time = NOW - 24 * 3600; /* the first leader's clock was far ahead */
    assert_int_equal(use(*state, id), INVITATION_STATE(EXPIRED));
    leader.time = NOW + TTL - 1;
    assert_int_equal(use(*state, id), INVITATION_STATE(USED));
    assert_int_equal(kv_protocol(((struct kv_fixture *)*state)->state), PROTOCOL_V6);
}

static void a_new_invitation_of_a_node_revokes_its_earlier_ones(void **state) {
    uint64_t first = invite(*state, 1), other = invite(*state, 2), second = invite(*state, 1);

    assert_int_equal(use(*state, first), INVITATION_STATE(REVOKED));
    assert_int_equal(use(*state, other), INVITATION_STATE(USED));
    assert_int_equal(use(*state, second), INVITATION_STATE(USED));
}

static void a_recovered_cluster_ignores_and_then_drops_the_invitations(void **state) {
    uint64_t id = invite(*state, 1);

    leader.cluster_id++;
    assert_int_equal(use(*state, id), -ERROR_NOT_FOUND);
    invite(*state, 2);
    assert_int_equal(count(*state), 1);
}

static void only_open_invitations_can_fill_the_table(void **state) {
    uint64_t last = 0;

    for (unsigned i = 0; i < INVITATIONS_MAX; i++)
        last = invite(*state, i);
    assert_int_equal(invite(*state, INVITATIONS_MAX), 0);
    assert_int_equal(use(*state, last), INVITATION_STATE(USED));
    assert_int_not_equal(invite(*state, INVITATIONS_MAX), 0);
    assert_int_equal(use(*state, last), -ERROR_NOT_FOUND);
    assert_int_equal(count(*state), INVITATIONS_MAX);
    leader.time += TTL + INVITATION_KEPT_SEC;
    invite(*state, 0);
    assert_int_equal(count(*state), 1);
}

static void only_a_used_invitation_can_be_completed_and_then_admits_nobody(void **state) {
    uint64_t revoked = invite(*state, 1), id = invite(*state, 1);

    assert_int_equal(advance(*state, revoked, true), INVITATION_STATE(REVOKED));
    assert_int_equal(advance(*state, id, true), INVITATION_STATE(OPEN));
    assert_int_equal(use(*state, id), INVITATION_STATE(USED));
    assert_int_equal(advance(*state, id, true), INVITATION_STATE(JOINED));
    assert_int_equal(use(*state, id), INVITATION_STATE(JOINED));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, kv_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(the_time_in_the_command_decides_on_expiry),
        TEST(a_new_invitation_of_a_node_revokes_its_earlier_ones),
        TEST(a_recovered_cluster_ignores_and_then_drops_the_invitations),
        TEST(only_open_invitations_can_fill_the_table),
        TEST(only_a_used_invitation_can_be_completed_and_then_admits_nobody),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
