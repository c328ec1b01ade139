/* Users and roles: changed on the leader, and looked at with the state of any member. */
#include <stdio.h>

#include "base/memory.h"
#include "service/auth/audit.h"
#include "base/without_const.h"
#include "service/auth/rights.h"
#include "service/internal.h"
#include "service/auth/passwords.h"

void refuse_call(struct call *call, const struct failure *failure) {
    const Raftkv__V1__Request *request = call->request;
    struct asker asker = call->asker;

    /* Whose password was wrong; but no name that nobody has, as it may be a password in its place.
     */
    if (request->body_case == RAFTKV__V1__REQUEST__BODY_AUTHENTICATE &&
        kv_find_user(call->service->access, request->authenticate->user))
        snprintf(asker.user, sizeof asker.user, "%s", request->authenticate->user);
    audit_refusal(call->service, &asker, call->kind->name, failure->code);
    call_fail(call, failure);
}

/* ---- changes ---- */

static const char *changed_name(const Raftkv__V1__Request *request) {
    switch (request->body_case) {
    case RAFTKV__V1__REQUEST__BODY_SET_ROLE:
        return request->set_role->role->name;
    case RAFTKV__V1__REQUEST__BODY_REMOVE_ROLE:
        return request->remove_role->name;
    case RAFTKV__V1__REQUEST__BODY_SET_USER:
        return request->set_user->user->name;
    default:
        return request->remove_user->name;
    }
}

static bool is_about_role(const Raftkv__V1__Request *request) {
    return request->body_case == RAFTKV__V1__REQUEST__BODY_SET_ROLE ||
           request->body_case == RAFTKV__V1__REQUEST__BODY_REMOVE_ROLE;
}

static void propose(struct call *call, const Raftkv__V1__Command *command) {
    uint8_t *data;
    size_t size;

    kv_encode_access(command, &data, &size);
    write_propose(call, data, size);
}

static void propose_user(struct call *call) {
    Raftkv__V1__Command command = RAFTKV__V1__COMMAND__INIT;
    Raftkv__V1__SetUserCommand set = RAFTKV__V1__SET_USER_COMMAND__INIT;
    Raftkv__V1__User user = *call->request->set_user->user;

    user.has_password = false; /* that is for answers */
    set.user = &user;
    set.password = call->new_password;
    set.only_password = call->request->set_user->only_password;
    set.remove_password = call->request->set_user->remove_password;
    command.body_case = RAFTKV__V1__COMMAND__BODY_SET_USER;
    command.set_user = &set;
    propose(call, &command);
}

static void fail_for_administrator(struct call *call) {
    call_fail_with(call, ERROR_COMPARE_FAILED,
                   "Nobody could administer the cluster after that, so nothing happened. While "
                   "there are roles, a user with a password or an account needs one that may "
                   "administer; make the user first, then the role.");
}

/* The first role makes a difference between users. Writes that were let in before this leader knew
 * of any do not say by whom they are allowed, so the role has to come behind them in the log. */
static bool may_be_first_role(const struct call *call) {
    return kv_access_version(call->service->access) > 0;
}

void execute_change_of_access(struct call *call) {
    const Raftkv__V1__Request *request = call->request;
    Raftkv__V1__Command command = RAFTKV__V1__COMMAND__INIT;
    Raftkv__V1__RemoveRoleCommand remove_role;
    Raftkv__V1__RemoveUserCommand remove_user;

    if (!members_speak(call, PROTOCOL_OF_USERS, "users and roles"))
        return;
    switch (request->body_case) {
    case RAFTKV__V1__REQUEST__BODY_SET_ROLE:
        if (!may_be_first_role(call)) {
            fail_for_administrator(call);
            return;
        }
        command.body_case = RAFTKV__V1__COMMAND__BODY_SET_ROLE;
        command.set_role = request->set_role->role;
        break;
    case RAFTKV__V1__REQUEST__BODY_REMOVE_ROLE:
        raftkv__v1__remove_role_command__init(&remove_role);
        remove_role.name = request->remove_role->name;
        command.body_case = RAFTKV__V1__COMMAND__BODY_REMOVE_ROLE;
        command.remove_role = &remove_role;
        break;
    case RAFTKV__V1__REQUEST__BODY_SET_USER:
        propose_user(call);
        return;
    default:
        raftkv__v1__remove_user_command__init(&remove_user);
        remove_user.name = request->remove_user->name;
        command.body_case = RAFTKV__V1__COMMAND__BODY_REMOVE_USER;
        command.remove_user = &remove_user;
        break;
    }
    propose(call, &command);
}

static void fail_change(struct call *call, const struct kv_result *result) {
    const char *what = is_about_role(call->request) ? "role" : "user";
    const char *name = changed_name(call->request);

    switch (result->code) {
    case ERROR_NOT_FOUND:
        call_fail_with(call, ERROR_NOT_FOUND, "There is no %s %s.", what, name);
        break;
    case ERROR_ALREADY_EXISTS:
        call_fail_with(call, ERROR_ALREADY_EXISTS, "Another user has the account %u.",
                       call->request->set_user->user->account);
        break;
    case ERROR_TOO_LARGE:
        call_fail_with(call, ERROR_TOO_LARGE,
                       "There would be more than %d roles, %d users or %d bytes of both.",
                       ROLES_MAX, USERS_MAX, ACCESS_BYTES_MAX);
        break;
    case ERROR_COMPARE_FAILED:
        fail_for_administrator(call);
        break;
    default:
        call_fail_with(call, result->code, "The %s %s could not be changed.", what, name);
        break;
    }
}

void answer_access_changed(struct call *call, const struct kv_result *result) {
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__AccessChangedResponse changed = RAFTKV__V1__ACCESS_CHANGED_RESPONSE__INIT;

    if (result->code != ERROR_OK) {
        fail_change(call, result);
        return;
    }
    audit_access(call, changed_name(call->request));
    changed.revision = result->revision;
    response.body_case = call->kind->answer;
    response.set_role = &changed; /* the pointers to all four are one */
    call_answer(call, &response);
}

/* ---- looking ---- */

void execute_look_at_access(struct call *call) {
    read_index_wait(call);
}

static void answer_access(struct call *call, const struct kv_access *access) {
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__AccessResponse list;

    kv_access_list(access, &list);
    response.body_case = RAFTKV__V1__RESPONSE__BODY_ACCESS;
    response.access = &list;
    call_answer(call, &response);
    kv_access_list_deinit(&list);
}

/* As this node knows it, also while there is no leader. */
void execute_who_am_i(struct call *call) {
    const struct kv_access *access = call->service->access;
    const struct kv_user *user = rights_find_user(access, &call->asker);
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    char *roles[ROLES_OF_USER_MAX];
    Raftkv__V1__WhoAmIResponse answer;

    raftkv__v1__who_am_iresponse__init(&answer);
    if (user) {
        answer.user = user->stored->user->name;
        for (; answer.n_roles < user->role_count; answer.n_roles++)
            roles[answer.n_roles] = without_const(kv_role_name(user->roles[answer.n_roles]));
        answer.roles = roles;
    }
    answer.administers = rights_administers(access, &call->asker);
    answer.open = kv_access_is_open(access);
    response.body_case = RAFTKV__V1__RESPONSE__BODY_WHO_AM_I;
    response.who_am_i = &answer;
    call_answer(call, &response);
}

static void answer_authenticated(struct call *call, uint64_t revision) {
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__AuthenticateResponse answer;
    struct failure failure;

    if (revision == 0) {
        failure_set(&failure, ERROR_UNAUTHENTICATED,
                    "There is no such user, or he has another password.");
        refuse_call(call, &failure);
        return;
    }
    raftkv__v1__authenticate_response__init(&answer);
    answer.user = call->request->authenticate->user;
    answer.password_revision = revision;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_AUTHENTICATE;
    response.authenticate = &answer;
    call_answer(call, &response);
}

static void authenticate(struct call *call, const struct kv_access *access) {
    const Raftkv__V1__AuthenticateRequest *request = call->request->authenticate;
    const struct kv_user *user = kv_find_user(access, request->user);

    password_check(call, request->password, user ? user->stored : NULL, answer_authenticated);
}

void answer_look_at_access(struct call *call, struct kv_access *access) {
    if (call->request->body_case == RAFTKV__V1__REQUEST__BODY_ACCESS)
        answer_access(call, access);
    else
        authenticate(call, access);
}
