/* Users and roles in the state: how they change, and what they allow. */
#include "tests/support/store/latest.h"
#include "tests/support/store/kv_fixture.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/limits.h"
#include "base/memory.h"
#include "base/without_const.h"
#include "kv/access/access_write.h"
#include "kv/kv.h"
#include "proto/bytes.h"
#include "proto/copy.h"

static enum error_code apply_data(struct kv_fixture *fixture, uint8_t *data, size_t size) {
    struct kv_result result = kv_fixture_apply(fixture, (struct command){data, size});

    kv_result_deinit(&result);
    return result.code;
}

static enum error_code apply(struct kv_fixture *fixture, const Raftkv__V1__Command *command) {
    uint8_t *data;
    size_t size;

    data = pack(&command->base, 0, &size);
    return apply_data(fixture, data, size);
}

enum { ADMINISTER = 1, READ = 2, WRITE = 4 };

/* Sets a role. If `prefix` is NULL, the role has access to no keys. */
static enum error_code set_role(struct kv_fixture *fixture, const char *name, const char *prefix,
                                unsigned what) {
    Raftkv__V1__Command command = RAFTKV__V1__COMMAND__INIT;
    Raftkv__V1__AccessRole role;
    Raftkv__V1__Permission permission = RAFTKV__V1__PERMISSION__INIT, *permissions = &permission;
    Raftkv__V1__KeyRange range = RAFTKV__V1__KEY_RANGE__INIT;

    raftkv__v1__access_role__init(&role);
    role.name = without_const(name);
    role.administer = what & ADMINISTER;
    if (prefix) {
        range.prefix = bytes_field_of(prefix);
        permission.range = &range;
        permission.read = what & READ;
        permission.write = what & WRITE;
        role.n_permissions = 1;
        role.permissions = &permissions;
    }
    command.body_case = RAFTKV__V1__COMMAND__BODY_SET_ROLE;
    command.set_role = &role;
    return apply(fixture, &command);
}

static enum error_code remove_role(struct kv_fixture *fixture, const char *name) {
    Raftkv__V1__Command command = RAFTKV__V1__COMMAND__INIT;
    Raftkv__V1__RemoveRoleCommand remove;

    raftkv__v1__remove_role_command__init(&remove);
    remove.name = without_const(name);
    command.body_case = RAFTKV__V1__COMMAND__BODY_REMOVE_ROLE;
    command.remove_role = &remove;
    return apply(fixture, &command);
}

static enum error_code set_user(struct kv_fixture *fixture, const char *name, uint32_t account,
                                const char *role, const char *other_role) {
    Raftkv__V1__Command command = RAFTKV__V1__COMMAND__INIT;
    Raftkv__V1__SetUserCommand set = RAFTKV__V1__SET_USER_COMMAND__INIT;
    Raftkv__V1__User user;
    char *roles[] = {without_const(role), without_const(other_role)};

    raftkv__v1__user__init(&user);
    user.name = without_const(name);
    user.account = account;
    user.roles = roles;
    user.n_roles = (role != NULL) + (other_role != NULL);
    set.user = &user;
    command.body_case = RAFTKV__V1__COMMAND__BODY_SET_USER;
    command.set_user = &set;
    return apply(fixture, &command);
}

static enum error_code remove_user(struct kv_fixture *fixture, const char *name) {
    Raftkv__V1__Command command = RAFTKV__V1__COMMAND__INIT;
    Raftkv__V1__RemoveUserCommand remove;

    raftkv__v1__remove_user_command__init(&remove);
    remove.name = without_const(name);
    command.body_case = RAFTKV__V1__COMMAND__BODY_REMOVE_USER;
    command.remove_user = &remove;
    return apply(fixture, &command);
}

static void set_administrator(struct kv_fixture *fixture) {
    assert_int_equal(set_user(fixture, "root", 1000, "admin", NULL), ERROR_OK);
    assert_int_equal(set_role(fixture, "admin", NULL, ADMINISTER), ERROR_OK);
}

static struct kv_access *get_access(struct kv_fixture *fixture) {
    struct kv_access *access;

    assert_int_equal(kv_get_access(fixture->state, &access), 0);
    return access;
}

/* Describes how much of a range the user may access: "all", "none", or a part such as "a..b". */
static const char *allowed(struct kv_fixture *fixture, const char *name, enum kv_right right,
                           const char *first, const char *end) {
    static char text[64];
    struct kv_access *access = get_access(fixture);
    const struct kv_user *user = kv_find_user(access, name);
    const struct kv_span wanted = {{(const uint8_t *)first, strlen(first)},
                                   {(const uint8_t *)end, strlen(end)}};
    struct kv_span part;
    bool partly;

    assert_non_null(user);
    if (kv_user_may(user, right, &wanted, &partly, &part))
        strcpy(text, "all");
    else if (!partly)
        strcpy(text, "none");
    else
        snprintf(text, sizeof text, "%.*s..%.*s", (int)part.first.size, part.first.data,
                 (int)part.end.size, part.end.data ? (const char *)part.end.data : "");
    kv_access_unref(access);
    return text;
}

/* ---- tests ---- */

static void the_first_role_needs_somebody_who_can_administer(void **data) {
    struct kv_fixture *fixture = *data;
    struct kv_access *access;

    assert_int_equal(set_role(fixture, "reader", "a/", READ), ERROR_COMPARE_FAILED);
    assert_int_equal(set_role(fixture, "admin", NULL, ADMINISTER), ERROR_COMPARE_FAILED);
    assert_int_equal(set_user(fixture, "nameless", 0, "admin", NULL), ERROR_OK);
    assert_int_equal(set_role(fixture, "admin", NULL, ADMINISTER), ERROR_COMPARE_FAILED);
    access = get_access(fixture);
    assert_true(kv_access_is_open(access));
    kv_access_unref(access);
    set_administrator(fixture);
    access = get_access(fixture);
    assert_false(kv_access_is_open(access));
    kv_access_unref(access);
}

static void the_last_administrator_stays_while_there_are_roles(void **data) {
    struct kv_fixture *fixture = *data;
    struct kv_access *access;

    set_administrator(fixture);
    assert_int_equal(set_role(fixture, "reader", "a/", READ), ERROR_OK);
    assert_int_equal(remove_user(fixture, "root"), ERROR_COMPARE_FAILED);
    assert_int_equal(set_user(fixture, "root", 1000, "reader", NULL), ERROR_COMPARE_FAILED);
    assert_int_equal(set_user(fixture, "root", 0, "admin", NULL), ERROR_COMPARE_FAILED);
    assert_int_equal(remove_role(fixture, "admin"), ERROR_COMPARE_FAILED);
    assert_string_equal(allowed(fixture, "root", KV_WRITE, "", ""), "all");
    assert_int_equal(remove_role(fixture, "reader"), ERROR_OK);
    assert_int_equal(remove_role(fixture, "admin"), ERROR_OK);
    access = get_access(fixture);
    assert_true(kv_access_is_open(access));
    kv_access_unref(access);
}

/* An older member could not apply a command that sets a user, so its state would differ. */
static void the_first_user_keeps_older_members_out(void **data) {
    struct kv_fixture *fixture = *data;
    uint8_t *put;
    size_t size;

    kv_encode_put((const uint8_t *)"key", 3, NULL, 0, &put, &size);
    assert_int_equal(apply_data(fixture, put, size), ERROR_OK);
    assert_true(kv_protocol(fixture->state) < PROTOCOL_V3);
    assert_int_equal(set_user(fixture, "alice", 7, NULL, NULL), ERROR_OK);
    assert_int_equal(kv_protocol(fixture->state), PROTOCOL_V3);
}

static void an_account_belongs_to_one_user(void **data) {
    struct kv_fixture *fixture = *data;
    struct kv_access *access;

    set_administrator(fixture);
    assert_int_equal(set_user(fixture, "alice", 1000, NULL, NULL), ERROR_ALREADY_EXISTS);
    assert_int_equal(set_user(fixture, "alice", 1001, NULL, NULL), ERROR_OK);
    access = get_access(fixture);
    assert_ptr_equal(kv_find_account(access, 1001), kv_find_user(access, "alice"));
    assert_null(kv_find_account(access, 0));
    assert_null(kv_find_account(access, 7));
    kv_access_unref(access);
    assert_int_equal(remove_user(fixture, "bob"), ERROR_NOT_FOUND);
    assert_int_equal(remove_role(fixture, "bob"), ERROR_NOT_FOUND);
}

static void a_part_of_a_range_is_named(void **data) {
    struct kv_fixture *fixture = *data;

    set_administrator(fixture);
    set_role(fixture, "b", "b", READ | WRITE);
    set_role(fixture, "c", "c", READ);
    set_user(fixture, "alice", 0, "b", "c");
    assert_string_equal(allowed(fixture, "alice", KV_READ, "b", "d"), "all");
    assert_string_equal(allowed(fixture, "alice", KV_READ, "bb", "cc"), "all");
    assert_string_equal(allowed(fixture, "alice", KV_WRITE, "bb", "cc"), "bb..c");
    assert_string_equal(allowed(fixture, "alice", KV_READ, "", ""), "b..d");
    assert_string_equal(allowed(fixture, "alice", KV_READ, "a", "bb"), "b..bb");
    assert_string_equal(allowed(fixture, "alice", KV_READ, "cc", ""), "cc..d");
    assert_string_equal(allowed(fixture, "alice", KV_READ, "d", ""), "none");
    assert_string_equal(allowed(fixture, "alice", KV_READ, "a", "b"), "none");
    assert_string_equal(allowed(fixture, "alice", KV_WRITE, "c", "d"), "none");
}

static void all_keys_can_be_allowed(void **data) {
    struct kv_fixture *fixture = *data;

    set_administrator(fixture);
    set_role(fixture, "all", "", READ);
    set_role(fixture, "high", "\xff", WRITE);
    set_user(fixture, "alice", 0, "all", "high");
    assert_string_equal(allowed(fixture, "alice", KV_READ, "", ""), "all");
    assert_string_equal(allowed(fixture, "alice", KV_WRITE, "\xff\xff", ""), "all");
    assert_string_equal(allowed(fixture, "alice", KV_WRITE, "", "z"), "none");
}

static void what_was_refused_leaves_no_trace(void **data) {
    struct kv_fixture *fixture = *data;
    struct kv_access *access;

    set_administrator(fixture);
    assert_int_equal(remove_user(fixture, "root"), ERROR_COMPARE_FAILED);
    access = get_access(fixture);
    assert_non_null(kv_find_user(access, "root"));
    kv_access_unref(access);
    fixture->state = state_close(fixture->state);
    fixture->state = open_state(fixture->directory, 0);
    access = get_access(fixture);
    assert_non_null(kv_find_user(access, "root"));
    assert_true(kv_find_user(access, "root")->administers);
    kv_access_unref(access);
}

/* ---- leases ---- */

static enum error_code as(struct kv_fixture *fixture, uint64_t user, uint8_t *data, size_t size) {
    kv_encode_asker(user, 0, &data, &size);
    return apply_data(fixture, data, size);
}

static enum error_code end_as(struct kv_fixture *fixture, uint64_t user, uint64_t lease) {
    uint8_t *data;
    size_t size;

    kv_encode_end_lease(lease, 0, &data, &size);
    return as(fixture, user, data, size);
}

static enum error_code put_in_session_as(struct kv_fixture *fixture, uint64_t user,
                                         uint64_t lease) {
    const struct kv_session_write write = {.session = lease, .number = 1};
    uint8_t *data;
    size_t size;

    kv_encode_put((const uint8_t *)"key", 3, NULL, 0, &data, &size);
    kv_encode_session(&write, &data, &size);
    return as(fixture, user, data, size);
}

static void the_lease_of_another_user_is_not_there(void **data) {
    struct kv_fixture *fixture = *data;
    uint64_t lease = fixture->next;
    uint8_t *grant;
    size_t size;

    kv_encode_grant_lease(5000, 0, &grant, &size);
    assert_int_equal(as(fixture, 7, grant, size), ERROR_OK);
    assert_int_equal(end_as(fixture, 8, lease), ERROR_NOT_FOUND);
    assert_int_equal(put_in_session_as(fixture, 8, lease), ERROR_SESSION_ENDED);
    assert_int_equal(put_in_session_as(fixture, 7, lease), ERROR_OK);
    assert_int_equal(end_as(fixture, 7, lease), ERROR_OK);
    lease = fixture->next;
    kv_encode_grant_lease(5000, 0, &grant, &size);
    assert_int_equal(as(fixture, 7, grant, size), ERROR_OK);
    assert_int_equal(end_as(fixture, 0, lease), ERROR_OK);
}

static enum error_code put_with_lease_as(struct kv_fixture *fixture, uint64_t user, const char *key,
                                         uint64_t lease) {
    Raftkv__V1__TransactionRequest request = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__TransactionOperation operation = RAFTKV__V1__TRANSACTION_OPERATION__INIT;
    Raftkv__V1__TransactionOperation *operations = &operation;
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    uint8_t *data;
    size_t size;

    put.key = bytes_field_of(key);
    put.lease = lease;
    operation.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT;
    operation.put = &put;
    request.operations = &operations;
    request.n_operations = 1;
    kv_encode_transaction(&request, &data, &size);
    return as(fixture, user, data, size);
}

static void who_may_not_delete_a_key_does_not_do_it_by_a_lease(void **data) {
    struct kv_fixture *fixture = *data;
    uint64_t alice, bob = 1, lease;
    uint8_t *grant;
    size_t size;

    set_administrator(fixture);
    set_role(fixture, "writer", "a/", WRITE);
    alice = fixture->next;
    set_user(fixture, "alice", 7, "writer", NULL);
    lease = fixture->next;
    kv_encode_grant_lease(5000, 0, &grant, &size);
    assert_int_equal(as(fixture, alice, grant, size), ERROR_OK);
    assert_int_equal(put_with_lease_as(fixture, bob, "a/x", lease), ERROR_NOT_FOUND);
    assert_int_equal(put_with_lease_as(fixture, alice, "a/x", lease), ERROR_OK);
    set_role(fixture, "writer", "b/", WRITE);
    assert_int_equal(end_as(fixture, alice, lease), ERROR_PERMISSION_DENIED);
    set_role(fixture, "writer", "a/", WRITE);
    assert_int_equal(end_as(fixture, alice, lease), ERROR_OK);
}

enum { SHARED_PUTS = 100 };

/* Puts SHARED_PUTS keys with the lease in one transaction, and returns the transaction's work. */
static uint64_t share_lease(struct kv_fixture *fixture, uint64_t user, uint64_t lease) {
    Raftkv__V1__TransactionRequest request = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__TransactionOperation operations[SHARED_PUTS], *pointers[SHARED_PUTS];
    Raftkv__V1__PutRequest puts[SHARED_PUTS];
    char keys[SHARED_PUTS][16];
    struct kv_result result;
    uint8_t *data;
    size_t size;

    for (int i = 0; i < SHARED_PUTS; i++) {
        snprintf(keys[i], sizeof keys[i], "a/%d", i);
        raftkv__v1__put_request__init(&puts[i]);
        puts[i].key = bytes_field_of(keys[i]);
        puts[i].lease = lease;
        raftkv__v1__transaction_operation__init(&operations[i]);
        operations[i].body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT;
        operations[i].put = &puts[i];
        pointers[i] = &operations[i];
    }
    request.operations = pointers;
    request.n_operations = SHARED_PUTS;
    kv_encode_transaction(&request, &data, &size);
    kv_encode_asker(user, 0, &data, &size);
    kv_encode_sharing(&data, &size);
    result = kv_fixture_apply(fixture, (struct command){data, size});
    kv_result_deinit(&result);
    assert_int_equal(result.code, ERROR_OK);
    return result.work;
}

static void a_transaction_checks_the_keys_of_a_shared_lease_once(void **data) {
    struct kv_fixture *fixture = *data;
    uint64_t alice, lease, unchecked;
    uint8_t *grant;
    size_t size;

    set_administrator(fixture);
    set_role(fixture, "writer", "a/", WRITE);
    alice = fixture->next;
    set_user(fixture, "alice", 7, "writer", NULL);
    lease = fixture->next;
    kv_encode_grant_lease(5000, 0, &grant, &size);
    assert_int_equal(as(fixture, 0, grant, size), ERROR_OK);
    unchecked = share_lease(fixture, 0, lease);
    assert_int_equal(share_lease(fixture, alice, lease), unchecked + SHARED_PUTS);
}

/* ---- writes authorized by outdated users and roles ---- */

static enum error_code put_allowed_at(struct kv_fixture *fixture, uint64_t access) {
    uint8_t *data;
    size_t size;

    kv_encode_put((const uint8_t *)"key", 3, NULL, 0, &data, &size);
    kv_encode_asker(0, access, &data, &size);
    return apply_data(fixture, data, size);
}

static void a_write_allowed_by_older_roles_does_not_happen(void **data) {
    struct kv_fixture *fixture = *data;
    struct kv_access *access;
    uint64_t version;
    struct kv_item item;
    uint64_t revision;

    set_administrator(fixture);
    access = get_access(fixture);
    version = kv_access_version(access);
    kv_access_unref(access);
    assert_int_equal(set_role(fixture, "reader", "a/", READ), ERROR_OK);
    assert_int_equal(put_allowed_at(fixture, version), ERROR_PERMISSION_DENIED);
    assert_int_equal(latest_get(fixture->state, (const uint8_t *)"key", 3, &item, &revision),
                     ERROR_NOT_FOUND);
    /* A refused change does not count as a change. */
    version = fixture->next - 2;
    assert_int_equal(remove_role(fixture, "admin"), ERROR_COMPARE_FAILED);
    assert_int_equal(put_allowed_at(fixture, version), ERROR_OK);
    assert_int_equal(put_allowed_at(fixture, 0), ERROR_OK);
}

/* ---- passwords ---- */

static enum error_code set_password(struct kv_fixture *fixture, const char *name, uint8_t content) {
    Raftkv__V1__Command command = RAFTKV__V1__COMMAND__INIT;
    Raftkv__V1__SetUserCommand set = RAFTKV__V1__SET_USER_COMMAND__INIT;
    Raftkv__V1__PasswordHash hash = RAFTKV__V1__PASSWORD_HASH__INIT;
    Raftkv__V1__User user;

    raftkv__v1__user__init(&user);
    user.name = without_const(name);
    hash.hash = bytes_field(&content, 1);
    set.user = &user;
    set.password = &hash;
    set.only_password = true;
    command.body_case = RAFTKV__V1__COMMAND__BODY_SET_USER;
    command.set_user = &set;
    return apply(fixture, &command);
}

static void a_password_is_set_alone_and_stays_when_the_roles_change(void **data) {
    struct kv_fixture *fixture = *data;
    const struct kv_user *user;
    struct kv_access *access;
    uint64_t revision;

    set_administrator(fixture);
    assert_int_equal(set_password(fixture, "alice", 1), ERROR_NOT_FOUND);
    assert_int_equal(set_user(fixture, "alice", 7, "admin", NULL), ERROR_OK);
    revision = fixture->next;
    assert_int_equal(set_password(fixture, "alice", 1), ERROR_OK);
    assert_int_equal(set_user(fixture, "alice", 8, "admin", NULL), ERROR_OK);
    access = get_access(fixture);
    user = kv_find_user(access, "alice");
    assert_int_equal(user->stored->user->account, 8);
    assert_true(user->administers);
    assert_int_equal(user->stored->password->hash.data[0], 1);
    assert_int_equal(user->stored->password_revision, revision);
    assert_ptr_equal(kv_find_user_id(access, user->stored->id), user);
    kv_access_unref(access);
}

static void more_than_a_thousand_roles_need_protocol_8(void **state) {
    struct kv_fixture *fixture = *state;
    Raftkv__V1__Command command = RAFTKV__V1__COMMAND__INIT;
    Raftkv__V1__AccessRole role;
    char name[16];

    assert_int_equal(set_user(fixture, "admin", 1, "0", NULL), ERROR_OK);
    for (unsigned i = 0; i <= ROLES_V7_MAX; i++) {
        snprintf(name, sizeof name, "%u", i);
        assert_int_equal(set_role(fixture, name, NULL, ADMINISTER),
                         i < ROLES_V7_MAX ? ERROR_OK : ERROR_TOO_LARGE);
    }
    raftkv__v1__access_role__init(&role);
    role.name = name;
    command.body_case = RAFTKV__V1__COMMAND__BODY_SET_ROLE;
    command.set_role = &role;
    command.protocol = PROTOCOL_V8;
    assert_int_equal(apply(fixture, &command), ERROR_OK);
    assert_int_equal(kv_protocol(fixture->state), PROTOCOL_V8);
}

static void a_change_does_not_load_the_other_users_and_roles_again(void **data) {
    struct kv_fixture *fixture = *data;
    struct kv_access *before, *after;

    set_administrator(fixture);
    before = get_access(fixture);
    assert_int_equal(set_user(fixture, "shop", 0, "app", NULL), ERROR_OK);
    assert_int_equal(set_role(fixture, "app", "app/", READ), ERROR_OK);
    assert_int_equal(remove_user(fixture, "shop"), ERROR_OK);
    after = get_access(fixture);
    assert_ptr_equal(kv_find_user(before, "root"), kv_find_user(after, "root"));
    assert_ptr_equal(kv_find_role(before, "admin"), kv_find_role(after, "admin"));
    assert_null(kv_find_role(before, "app"));
    kv_access_unref(before);
    kv_access_unref(after);
}

static void a_change_touches_few_of_many_users(void **data) {
    struct kv_fixture *fixture = *data;
    const Raftkv__V1__StoredUser *stored;
    struct kv_access *before;
    size_t touched = 0;
    char name[16];

    set_administrator(fixture);
    for (int i = 0; i < 500; i++) {
        sprintf(name, "u%d", i);
        assert_int_equal(set_user(fixture, name, 0, name, NULL), ERROR_OK);
    }
    before = get_access(fixture);
    assert_int_equal(set_role(fixture, "u77", "app/", READ), ERROR_OK);
    for (size_t i = 0; (stored = kv_user_at(before, i)); i++)
        touched += kv_find_user(before, stored->user->name)->references > 1;
    assert_in_range(touched, 1, 40);
    kv_access_unref(before);
}

/* Builds a table in which two users have each ID. `step` selects the order in which they are
 * added. */
static struct kv_access *with_duplicate_ids(unsigned count, unsigned step) {
    Raftkv__V1__StoredUser stored = RAFTKV__V1__STORED_USER__INIT;
    struct kv_access *access = access_new(1);
    Raftkv__V1__User user;
    char name[16];

    raftkv__v1__user__init(&user);
    user.name = name;
    stored.user = &user;
    for (unsigned i = 0; i < count; i++) {
        sprintf(name, "u%u", i * step % count);
        stored.id = i * step % count / 2;
        access_add_user(access, message_copy(&stored.base));
    }
    return access;
}

static void a_duplicate_id_finds_the_same_user_after_any_order_of_changes(void **data) {
    enum { COUNT = 31 };
    struct kv_access *first = with_duplicate_ids(COUNT, 1);

    (void)data;
    for (unsigned step = 2; step < COUNT; step++) {
        struct kv_access *other = with_duplicate_ids(COUNT, step);

        for (uint64_t id = 0; id <= COUNT / 2; id++)
            assert_string_equal(kv_find_user_id(first, id)->stored->user->name,
                                kv_find_user_id(other, id)->stored->user->name);
        kv_access_unref(other);
    }
    kv_access_unref(first);
}

static const char *random_name(struct kv_fixture *fixture) {
    static const char *const names[] = {"a", "ab", "b", "c", "s", "t"};

    return names[kv_fixture_random(fixture, 6)];
}

static void change_at_random(struct kv_fixture *fixture) {
    const char *name = random_name(fixture), *other = random_name(fixture);
    unsigned kind = kv_fixture_random(fixture, 6), number = kv_fixture_random(fixture, 16);

    if (kind == 0)
        remove_user(fixture, name);
    else if (kind == 1)
        remove_role(fixture, name);
    else if (kind <= 3)
        set_role(fixture, name, other, number);
    else
        set_user(fixture, name, number < 8 ? number : 0, other, random_name(fixture));
}

static void check_users_with_role(const struct kv_access *access, const char *role) {
    const Raftkv__V1__StoredUser *stored;
    size_t count = 0;

    for (size_t i = 0; (stored = kv_user_at(access, i)); i++) {
        bool has_role = false;

        for (size_t j = 0; j < stored->user->n_roles; j++)
            has_role |= strcmp(stored->user->roles[j], role) == 0;
        if (has_role)
            assert_ptr_equal(kv_user_with_role_at(access, role, count++), stored);
    }
    assert_null(kv_user_with_role_at(access, role, count));
}

/* Describes the users and roles as text, and checks their indexes. */
static void describe(const struct kv_access *access, char *text) {
    struct kv_access_limits limits = {.roles = ROLES_MAX};
    const Raftkv__V1__StoredUser *stored;

    while (!access_is_within(access, limits))
        assert_true(++limits.bytes < 1000);
    text += sprintf(text, "%zu bytes", (size_t)limits.bytes);
    for (size_t i = 0; kv_role_at(access, i); i++)
        text += sprintf(text, ", role %s", kv_role_at(access, i)->name);
    for (size_t i = 0; (stored = kv_user_at(access, i)); i++) {
        const struct kv_user *user = kv_find_user(access, stored->user->name);
        uint32_t account = stored->user->account;

        assert_ptr_equal(kv_find_user_id(access, stored->id), user);
        assert_ptr_equal(kv_find_account(access, account), account ? user : NULL);
        text += sprintf(text, ", user %s %u %d %d", stored->user->name, account, user->administers,
                        kv_may_write(access, stored->id, bytes_in(bytes_field_of("ab"))));
        for (size_t j = 0; j < user->role_count; j++)
            text += sprintf(text, " %s", kv_role_name(user->roles[j]));
    }
}

static void changed_users_and_roles_equal_those_that_are_loaded(void **data) {
    struct kv_fixture *fixture = *data;

    set_administrator(fixture);
    for (unsigned round = 0; round < 300; round++) {
        char texts[2][512];

        for (unsigned i = 0; i <= round % 4; i++)
            change_at_random(fixture);
        for (unsigned loads = 0; loads < 2; loads++) {
            struct state_memory *cached = state_lasting_memory(fixture->state);
            struct kv_access *access;

            if (loads)
                cached->data = kv_access_unref(cached->data);
            access = get_access(fixture);
            describe(access, texts[loads]);
            check_users_with_role(access, random_name(fixture));
            kv_access_unref(access);
        }
        assert_string_equal(texts[0], texts[1]);
    }
}

/* Skipping the only role would turn access control off, and skipping a user would lose that user's
 * revocations. */
static void a_role_or_user_that_cannot_be_decoded_is_an_error(void **data) {
    static const uint8_t names[][2] = {{SHARED_ROLE, 'x'}, {SHARED_USER, 'x'}};

    (void)data;
    for (size_t i = 0; i < 2; i++) {
        _cleanup_(kv_fixture_deinit) struct kv_fixture fixture = {0};
        struct kv_access *access;

        kv_fixture_init(&fixture);
        assert_int_equal(state_begin(fixture.state), 0);
        assert_int_equal(
            state_put_shared(fixture.state, (struct bytes){names[i], 2}, text_bytes("\xff")), 0);
        assert_int_equal(state_commit(fixture.state, 1, 1), 0);
        assert_int_equal(kv_get_access(fixture.state, &access), -EIO);
    }
}

/* Applies a transaction as the first write of a session. It lists `prefix` or, with `gets`, gets
 * that key. */
static enum error_code read_in_session(struct kv_fixture *fixture, uint64_t session,
                                       const char *prefix, bool gets) {
    Raftkv__V1__TransactionRequest request = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__TransactionOperation operation = RAFTKV__V1__TRANSACTION_OPERATION__INIT,
                                     *operations[] = {&operation};
    Raftkv__V1__ListRequest list = RAFTKV__V1__LIST_REQUEST__INIT;
    Raftkv__V1__GetRequest get = RAFTKV__V1__GET_REQUEST__INIT;
    uint8_t *data;
    size_t size;

    list.prefix = get.key = bytes_field_of(prefix);
    if (gets) {
        operation.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET;
        operation.get = &get;
    } else {
        operation.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST;
        operation.list = &list;
    }
    request.operations = operations;
    request.n_operations = 1;
    kv_encode_transaction(&request, &data, &size);
    kv_encode_session(&(struct kv_session_write){.session = session, .number = 1}, &data, &size);
    return apply_data(fixture, data, size);
}

/* The permissions are checked against the request, not against the stored answer. */
static void a_repeated_write_gets_no_keys_that_it_does_not_ask_for(void **state) {
    struct kv_fixture *fixture = *state;
    const uint64_t session = fixture->next;
    uint8_t *data;
    size_t size;

    kv_encode_grant_lease(5000, 0, &data, &size);
    assert_int_equal(apply_data(fixture, data, size), ERROR_OK);
    kv_encode_put((const uint8_t *)"a/x", 3, NULL, 0, &data, &size);
    assert_int_equal(apply_data(fixture, data, size), ERROR_OK);
    assert_int_equal(read_in_session(fixture, session, "a/", false), ERROR_OK);
    assert_int_equal(read_in_session(fixture, session, "b/", false), ERROR_INVALID_ARGUMENT);
    assert_int_equal(read_in_session(fixture, session, "b/", true), ERROR_INVALID_ARGUMENT);
    assert_int_equal(read_in_session(fixture, session, "a/", false), ERROR_OK);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_first_role_needs_somebody_who_can_administer, kv_setup,
                                        kv_teardown),
        cmocka_unit_test_setup_teardown(more_than_a_thousand_roles_need_protocol_8, kv_setup,
                                        kv_teardown),
        cmocka_unit_test_setup_teardown(the_last_administrator_stays_while_there_are_roles,
                                        kv_setup, kv_teardown),
        cmocka_unit_test_setup_teardown(the_first_user_keeps_older_members_out, kv_setup,
                                        kv_teardown),
        cmocka_unit_test_setup_teardown(an_account_belongs_to_one_user, kv_setup, kv_teardown),
        cmocka_unit_test_setup_teardown(a_part_of_a_range_is_named, kv_setup, kv_teardown),
        cmocka_unit_test_setup_teardown(all_keys_can_be_allowed, kv_setup, kv_teardown),
        cmocka_unit_test_setup_teardown(what_was_refused_leaves_no_trace, kv_setup, kv_teardown),
        cmocka_unit_test_setup_teardown(the_lease_of_another_user_is_not_there, kv_setup,
                                        kv_teardown),
        cmocka_unit_test_setup_teardown(who_may_not_delete_a_key_does_not_do_it_by_a_lease,
                                        kv_setup, kv_teardown),
        cmocka_unit_test_setup_teardown(a_transaction_checks_the_keys_of_a_shared_lease_once,
                                        kv_setup, kv_teardown),
        cmocka_unit_test_setup_teardown(a_write_allowed_by_older_roles_does_not_happen, kv_setup,
                                        kv_teardown),
        cmocka_unit_test_setup_teardown(a_password_is_set_alone_and_stays_when_the_roles_change,
                                        kv_setup, kv_teardown),
        cmocka_unit_test_setup_teardown(a_change_does_not_load_the_other_users_and_roles_again,
                                        kv_setup, kv_teardown),
        cmocka_unit_test_setup_teardown(a_change_touches_few_of_many_users, kv_setup, kv_teardown),
        cmocka_unit_test(a_duplicate_id_finds_the_same_user_after_any_order_of_changes),
        cmocka_unit_test_setup_teardown(changed_users_and_roles_equal_those_that_are_loaded,
                                        kv_setup, kv_teardown),
        cmocka_unit_test(a_role_or_user_that_cannot_be_decoded_is_an_error),
        cmocka_unit_test_setup_teardown(a_repeated_write_gets_no_keys_that_it_does_not_ask_for,
                                        kv_setup, kv_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
