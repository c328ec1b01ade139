/* Logging in, and reading users and roles. */
#include "api/etcd/admin/admin.h"
#include "kv/access/etcd_role.h"
#include "proto/access_list.h"

static void reply_authenticate(struct etcd_call *call, const Raftkv__V1__Response *response) {
    enum error_code code = response->error ? (enum error_code)response->error->code : ERROR_OK;
    Etcd__AuthenticateResponse reply;

    if (code == ERROR_UNAUTHENTICATED) {
        etcd_fail(call, RPC_INVALID_ARGUMENT,
                  "etcdserver: authentication failed, invalid user ID or password");
    } else if (code == ERROR_PERMISSION_DENIED) { /* the message explains PlainPasswords= */
        etcd_fail(call, RPC_PERMISSION_DENIED, response->error->message);
    } else if (response->error) {
        etcd_fail_native(call, response->error);
    } else if (!response->authenticate->ticket[0]) {
        etcd_fail(call, RPC_FAILED_PRECONDITION, "etcdserver: authentication is not enabled");
    } else {
        etcd__authenticate_response__init(&reply);
        reply.header = etcd_header(call, 0);
        reply.token = response->authenticate->ticket;
        etcd_reply(call, &reply.base);
    }
}

static void handle_authenticate(struct etcd_call *call) {
    const Etcd__AuthenticateRequest *request = call->request;
    Raftkv__V1__AuthenticateRequest login;

    raftkv__v1__authenticate_request__init(&login);
    login.user = request->name;
    login.password = request->password;
    login.ticket = true;
    etcd_try(call, REQUEST_OF(AUTHENTICATE, authenticate, &login), reply_authenticate);
}

static void on_identified(struct etcd_call *call, const Raftkv__V1__Response *response) {
    const etcd_handler *next = TAKE(call->data);
    Raftkv__V1__Error error;

    raftkv__v1__error__init(&error);
    error.code = RAFTKV__V1__ERROR_CODE__ERROR_CODE_UNAUTHENTICATED;
    if (response->who_am_i->open || response->who_am_i->user[0])
        (*next)(call);
    else
        etcd_fail_native(call, &error);
}

/* Identifying the caller needs no leader, so the method Status still works without one. */
void etcd_authorize_status(struct etcd_call *call, etcd_handler next) {
    Raftkv__V1__WhoAmIRequest request;

    if (!call->etcd->settings.status_requires_user && !call->etcd->settings.access_rules) {
        next(call);
        return;
    }
    call->data = memcpy(etcd_alloc(call, sizeof next), &next, sizeof next);
    raftkv__v1__who_am_irequest__init(&request);
    etcd_submit(call, REQUEST_OF(WHO_AM_I, who_am_i, &request), on_identified);
}

static void on_rights_known(struct etcd_call *call, const Raftkv__V1__Response *response) {
    const etcd_handler *next = TAKE(call->data);
    _cleanup_free_ char *message = NULL;
    Raftkv__V1__Error error;

    if (response->who_am_i->administers || response->who_am_i->open) {
        (*next)(call);
        return;
    }
    message = xasprintf("User %s is not an administrator, and lacks the permission administer.",
                        response->who_am_i->user);
    raftkv__v1__error__init(&error);
    error.code = RAFTKV__V1__ERROR_CODE__ERROR_CODE_PERMISSION_DENIED;
    error.message = message;
    etcd_fail_native(call, &error);
}

static void on_roles_current(struct etcd_call *call, const Raftkv__V1__Response *response) {
    const Raftkv__V1__Error *error = response->error;
    Raftkv__V1__WhoAmIRequest request;

    if (error && (error->code != RAFTKV__V1__ERROR_CODE__ERROR_CODE_PERMISSION_DENIED ||
                  !call->asker.user[0])) {
        etcd_fail_native(call, error);
        return;
    }
    raftkv__v1__who_am_irequest__init(&request);
    etcd_submit(call, REQUEST_OF(WHO_AM_I, who_am_i, &request), on_rights_known);
}

/* who-am-i uses this node's roles as they are, so a linearizable read of them comes first. */
void etcd_authorize_administrator(struct etcd_call *call, etcd_handler next) {
    Raftkv__V1__AccessRequest access = access_request_for("", "");

    call->data = memcpy(etcd_alloc(call, sizeof next), &next, sizeof next);
    etcd_try(call, REQUEST_OF(ACCESS, access, &access), on_roles_current);
}

void etcd_read_access(struct etcd_call *call, etcd_done done) {
    Raftkv__V1__AccessRequest access = access_request_for_all();

    etcd_submit(call, REQUEST_OF(ACCESS, access, &access), done);
}

void etcd_read_user(struct etcd_call *call, const char *name, etcd_done done) {
    Raftkv__V1__AccessRequest access = access_request_for(name, "");

    etcd_submit(call, REQUEST_OF(ACCESS, access, &access), done);
}

static void reply_status(struct etcd_call *call, const Raftkv__V1__Response *response) {
    Etcd__AuthStatusResponse reply = ETCD__AUTH_STATUS_RESPONSE__INIT;

    reply.header = etcd_header(call, 0);
    reply.enabled = roles_are_enforced(response->access);
    reply.authrevision = response->access->revision ?: 1;
    etcd_reply(call, &reply.base);
}

/* Under etcd's rules, a client may ask whether it has to log in. The node then reads the users and
 * roles with its own rights, and the reply reveals none of them. */
static void handle_status(struct etcd_call *call) {
    if (call->etcd->settings.access_rules)
        call->asker.machine = true;
    etcd_read_user(call, "", reply_status);
}

struct own_access {
    Raftkv__V1__AccessRequest request;
    etcd_done done;
};

/* Handles the response to a native access request, which needs the permission inspect. Under etcd's
 * rules, other users may read their own record and roles. So if a logged-in user was denied, the
 * node repeats the request with the node's rights. `done` must then check with is_denied() that it
 * reveals only the user's own data. */
static void on_access_tried(struct etcd_call *call, const Raftkv__V1__Response *response) {
    struct own_access *own = call->data;

    if (!response->error) {
        own->done(call, response);
    } else if (response->error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_PERMISSION_DENIED &&
               call->etcd->settings.access_rules && call->asker.user[0]) {
        call->asker.machine = true;
        etcd_submit(call, REQUEST_OF(ACCESS, access, &own->request), own->done);
    } else {
        etcd_fail_native(call, response->error);
    }
}

static void read_own_access(struct etcd_call *call, const char *user, const char *role,
                            etcd_done done) {
    struct own_access *own = call->data = etcd_alloc(call, sizeof *own);

    *own = (struct own_access){access_request_for(user, role), done};
    etcd_try(call, REQUEST_OF(ACCESS, access, &own->request), on_access_tried);
}

/* Fails the call and returns true if the record was read with the node's rights, and is not the
 * caller's own. */
static bool is_denied(struct etcd_call *call, bool is_own) {
    Raftkv__V1__Error error;

    if (is_own || !call->asker.machine)
        return false;
    raftkv__v1__error__init(&error);
    error.code = RAFTKV__V1__ERROR_CODE__ERROR_CODE_PERMISSION_DENIED;
    etcd_fail_native(call, &error);
    return true;
}

bool etcd_has_role(const Raftkv__V1__User *user, const char *role) {
    for (size_t i = 0; user && i < user->n_roles; i++)
        if (strcmp(user->roles[i], role) == 0)
            return true;
    return false;
}

static void reply_user_get(struct etcd_call *call, const Raftkv__V1__Response *response) {
    const Etcd__AuthUserGetRequest *request = call->request;
    const Raftkv__V1__User *user = user_find(response->access, request->name);
    Etcd__AuthUserGetResponse reply = ETCD__AUTH_USER_GET_RESPONSE__INIT;
    char *roles[ROLES_OF_USER_MAX];

    if (is_denied(call, strcmp(request->name, call->asker.user) == 0))
        return;
    if (!user) {
        etcd_fail(call, RPC_FAILED_PRECONDITION, ETCD_USER_NOT_FOUND);
        return;
    }
    for (; reply.n_roles < user->n_roles && reply.n_roles < ROLES_OF_USER_MAX; reply.n_roles++)
        roles[reply.n_roles] = user->roles[reply.n_roles];
    qsort(roles, reply.n_roles, sizeof *roles, compare_strings);
    reply.header = etcd_header(call, 0);
    reply.roles = roles;
    etcd_reply(call, &reply.base);
}

static void handle_user_get(struct etcd_call *call) {
    const Etcd__AuthUserGetRequest *request = call->request;

    read_own_access(call, request->name, "", reply_user_get);
}

static void reply_user_list(struct etcd_call *call, const Raftkv__V1__Response *response) {
    Etcd__AuthUserListResponse reply = ETCD__AUTH_USER_LIST_RESPONSE__INIT;

    reply.header = etcd_header(call, 0);
    reply.n_users = response->access->n_users;
    reply.users = etcd_alloc(call, reply.n_users * sizeof *reply.users);
    for (size_t i = 0; i < reply.n_users; i++)
        reply.users[i] = response->access->users[i]->name;
    etcd_reply(call, &reply.base);
}

static void handle_user_list(struct etcd_call *call) {
    etcd_read_access(call, reply_user_list);
}

static void reply_role_list(struct etcd_call *call, const Raftkv__V1__Response *response) {
    Etcd__AuthRoleListResponse reply = ETCD__AUTH_ROLE_LIST_RESPONSE__INIT;

    reply.header = etcd_header(call, 0);
    reply.n_roles = response->access->n_roles;
    reply.roles = etcd_alloc(call, reply.n_roles * sizeof *reply.roles);
    for (size_t i = 0; i < reply.n_roles; i++)
        reply.roles[i] = response->access->roles[i]->name;
    etcd_reply(call, &reply.base);
}

static void handle_role_list(struct etcd_call *call) {
    etcd_read_access(call, reply_role_list);
}

static void reply_role_get(struct etcd_call *call, const Raftkv__V1__Response *response) {
    Etcd__AuthRoleGetResponse reply = ETCD__AUTH_ROLE_GET_RESPONSE__INIT;
    const Etcd__AuthRoleGetRequest *request = call->request;
    const Raftkv__V1__User *caller = user_find(response->access, call->asker.user);
    const Raftkv__V1__AccessRole *role = role_find(response->access, request->role);

    if (is_denied(call, etcd_has_role(caller, request->role)))
        return;
    if (!role) {
        etcd_fail(call, RPC_FAILED_PRECONDITION, ETCD_ROLE_NOT_FOUND);
        return;
    }
    reply.header = etcd_header(call, 0);
    reply.perm = kv_role_to_etcd(role, rpc_arena(call->rpc), &reply.n_perm);
    etcd_reply(call, &reply.base);
}

static void handle_role_get(struct etcd_call *call) {
    const Etcd__AuthRoleGetRequest *request = call->request;

    read_own_access(call, call->asker.user, request->role, reply_role_get);
}

const struct rpc_method etcd_auth_methods[] = {
    ETCD_UNARY("/etcdserverpb.Auth/Authenticate", authenticate_request, handle_authenticate,
               "auth/authenticate"),
    ETCD_UNARY("/etcdserverpb.Auth/AuthStatus", empty, handle_status, "auth/status"),
    ETCD_UNARY("/etcdserverpb.Auth/UserGet", auth_user_get_request, handle_user_get,
               "auth/user/get"),
    ETCD_UNARY("/etcdserverpb.Auth/UserList", empty, handle_user_list, "auth/user/list"),
    ETCD_UNARY("/etcdserverpb.Auth/RoleGet", auth_role_get_request, handle_role_get,
               "auth/role/get"),
    ETCD_UNARY("/etcdserverpb.Auth/RoleList", empty, handle_role_list, "auth/role/list"),
    {0},
};
