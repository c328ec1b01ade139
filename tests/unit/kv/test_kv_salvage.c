/* A salvage neither restores a revoked right nor lets a repeated write take effect twice. */
#include "tests/support/store/kv_fixture.h"

#include "backup/format/shared_name.h"
#include "kv/salvage.h"

static bool changes_access(const ProtobufCFieldDescriptor *field, void *body) {
    Raftkv__V1__Command command = RAFTKV__V1__COMMAND__INIT;
    uint8_t data[64];
    struct log_entry entry = {.type = ENTRY_COMMAND, .data = data};

    command.body_case = (Raftkv__V1__Command__BodyCase)field->id;
    command.put = body;
    entry.size = raftkv__v1__command__pack(&command, data);
    return kv_salvage_changes_access(&entry);
}

static void every_command_about_users_or_roles_changes_access(void **state) {
    const ProtobufCMessageDescriptor *commands = &raftkv__v1__command__descriptor;

    (void)state;
    for (unsigned i = 0; i < commands->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &commands->fields[i];
        const ProtobufCMessageDescriptor *type = field->descriptor;
        const char *name = field->name;
        _cleanup_free_ void *body = NULL;

        if (!(field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF))
            continue;
        body = xmalloc(type->sizeof_message);
        protobuf_c_message_init(type, body);
        if (changes_access(field, body) !=
            (strstr(name, "user") || strstr(name, "role") || strstr(name, "access")))
            fail_msg("wrong result for the command %s", name);
    }
}

static void a_new_invitation_changes_access(void **state) {
    const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field_by_name(
        &raftkv__v1__command__descriptor, "invitation");
    Raftkv__V1__InvitationCommand command = RAFTKV__V1__INVITATION_COMMAND__INIT;
    Raftkv__V1__StoredInvitation created = RAFTKV__V1__STORED_INVITATION__INIT;

    (void)state;
    command.change_case = RAFTKV__V1__INVITATION_COMMAND__CHANGE_CREATE;
    command.create = &created;
    assert_true(changes_access(field, &command));
}

static struct kv_result put_in_session(struct kv_fixture *fixture, uint64_t session) {
    const struct kv_session_write write = {.session = session, .number = 1};
    struct command command;
    struct kv_result result;

    kv_encode_put((const uint8_t *)"k", 1, (const uint8_t *)"v", 1, &command.data, &command.size);
    kv_encode_session(&write, &command.data, &command.size);
    result = kv_fixture_apply(fixture, command);
    kv_result_deinit(&result);
    return result;
}

static bool add_shared(void *salvage, struct bytes name, struct bytes data) {
    return kv_salvage_add_shared(salvage, name, data, true);
}

/* Replaces the state with its salvaged shared records. Returns how many of them are answers. */
static size_t salvage_state(struct kv_fixture *fixture, bool ends_sessions) {
    _cleanup_(kv_salvage_deinit) struct kv_salvage salvage = {0};
    const uint64_t next = fixture->next;
    size_t answers = 0;

    assert_int_equal(state_walk_shared(fixture->state, (struct bytes){0}, add_shared, &salvage), 0);
    kv_salvage_finish(&salvage, ends_sessions);
    kv_fixture_deinit(fixture);
    kv_fixture_init(fixture);
    fixture->next = next;
    assert_int_equal(state_begin(fixture->state), 0);
    for (size_t i = 0; i < salvage.records.count; i++) {
        const struct snapshot_shared *record = &salvage.records.items[i];

        answers += record->name.data[0] == SHARED_ANSWER;
        assert_int_equal(state_put_shared(fixture->state, record->name, record->data), 0);
    }
    assert_int_equal(state_commit(fixture->state, next - 1, 1), 0);
    return answers;
}

static void a_repeated_write_gets_its_first_answer_or_is_refused(void **state) {
    struct kv_fixture *fixture = *state;
    uint64_t session, revision;
    struct command command;

    kv_encode_grant_lease(5000, 0, &command.data, &command.size);
    session = kv_fixture_apply(fixture, command).revision;
    revision = put_in_session(fixture, session).revision;
    assert_int_equal(salvage_state(fixture, false), 1);
    assert_int_equal(put_in_session(fixture, session).revision, revision);
    assert_int_equal(salvage_state(fixture, true), 0);
    assert_int_not_equal(put_in_session(fixture, session).code, ERROR_OK);
    assert_int_equal(fixture->changes.count, 0);
    kv_encode_end_lease(session, 0, &command.data, &command.size);
    assert_int_equal(kv_fixture_apply(fixture, command).ended_lease, session);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_command_about_users_or_roles_changes_access),
        cmocka_unit_test(a_new_invitation_changes_access),
        cmocka_unit_test_setup_teardown(a_repeated_write_gets_its_first_answer_or_is_refused,
                                        kv_setup, kv_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
