/* The use of an invitation takes several steps, and the leader may be lost between any two. */
#include "cluster/invitation_token.h"
#include "kv/invitations.h"
#include "proto/bytes.h"
#include "tests/support/fake_signer.h"
#include "tests/support/worlds/service_world.h"

static void present_token(struct caller *caller) {
    static const uint8_t secret[INVITATION_SECRET_SIZE];
    const struct service_caller guest = {
        .door = "TCP", .asker.guest = true, .reply = caller_reply, .data = caller};
    Raftkv__V1__InvitationProof proof = RAFTKV__V1__INVITATION_PROOF__INIT;
    Raftkv__V1__UseInvitationRequest body;

    proof.cluster_id = world.identity.cluster_id;
    proof.id = 1;
    proof.secret = bytes_field(secret, sizeof secret);
    raftkv__v1__use_invitation_request__init(&body);
    body.proof = &proof;
    body.certificate_request = "key";
    service_set_signer(world.service, &fake_signer);
    caller->call = service_handle_for(
        world.service, new_request(RAFTKV__V1__REQUEST__BODY_USE_INVITATION, &body.base), &guest);
}

static uint64_t last_question(void) {
    return question(world.sent_count - 1)->forward_id;
}

/* Presents a token at a follower, and answers the lookup and, with `is_used`, the first write. */
static void begin_use(struct caller *caller, bool is_used) {
    Raftkv__V1__InvitationsResponse found = RAFTKV__V1__INVITATIONS_RESPONSE__INIT;
    Raftkv__V1__InvitationChangedResponse used = RAFTKV__V1__INVITATION_CHANGED_RESPONSE__INIT;
    Raftkv__V1__Invitation invitation;

    raftkv__v1__invitation__init(&invitation);
    invitation.id = 1;
    invitation.kind = INVITATION_KIND(USER);
    invitation.state = INVITATION_STATE(OPEN);
    invitation.name = "alice";
    invitation.expires = UINT32_MAX;
    used.invitation = &invitation;
    found.invitations = &used.invitation;
    found.n_invitations = 1;
    world.view.stalled = true; /* so that the lookup is forwarded too */
    follow(NODE_B);
    present_token(caller);
    answer_question(NODE_B, last_question(), RESPONSE_OF(INVITATIONS, invitations, &found));
    if (is_used)
        answer_question(NODE_B, last_question(),
                        RESPONSE_OF(UPDATE_INVITATION, update_invitation, &used));
}

static void a_used_token_is_not_reported_as_unchanged(void **state) {
    (void)state;
    for (int is_used = 0; is_used <= 1; is_used++) {
        struct caller caller = {0};

        begin_use(&caller, is_used);
        answer_question_with_error(NODE_B, last_question(), ERROR_BUSY);
        assert_int_equal(
            assert_error(&caller, is_used ? ERROR_UNAVAILABLE : ERROR_BUSY)->outcome_unknown,
            is_used);
        caller_clear(&caller);
    }
}

static void a_stop_leaves_a_token_in_doubt_once_its_use_is_forwarded(void **state) {
    struct caller writing = {0}, looking_up = {0};

    (void)state;
    begin_use(&writing, false);
    present_token(&looking_up);
    world.service = service_free(world.service);
    assert_true(assert_error(&writing, ERROR_UNAVAILABLE)->outcome_unknown);
    assert_false(assert_error(&looking_up, ERROR_UNAVAILABLE)->outcome_unknown);
    caller_clear(&writing);
    caller_clear(&looking_up);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_used_token_is_not_reported_as_unchanged, world_setup,
                                        world_teardown),
        cmocka_unit_test_setup_teardown(a_stop_leaves_a_token_in_doubt_once_its_use_is_forwarded,
                                        world_setup, world_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
