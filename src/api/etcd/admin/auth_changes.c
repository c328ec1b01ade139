/* Changing users and roles. Each method is one atomic native write. */
#include "api/etcd/admin/admin.h"
#include "api/etcd/admin/permission.h"
#include "base/without_const.h"
#include "proto/access_list.h"
#include "proto/requests.h"

#define EDIT(name) RAFTKV__V1__ACCESS_EDIT__ACCESS_EDIT_##name
#define ROOT "root"
#define INVALID_CHANGE "etcdserver: invalid auth management"

/* etcd's texts for the outcomes of a change. Clients match them exactly. */
struct texts {
    const char *not_found, *exists, *compare_failed;
    const char *not_revoked;
    bool may_exist;    /* AlreadyExists counts as success */
    bool has_password; /* PermissionDenied may have to explain PlainPasswords= */
};

static const char *text_of(const struct texts *texts, const Raftkv__V1__Response *response) {
    switch (response->error ? (enum error_code)response->error->code : ERROR_OK) {
    case ERROR_OK:
        return response->edit_access->revoked ? NULL : texts->not_revoked;
    case ERROR_NOT_FOUND:
        return texts->not_found;
    case ERROR_ALREADY_EXISTS:
        return texts->exists;
    case ERROR_COMPARE_FAILED:
        return texts->compare_failed;
    default:
        return NULL;
    }
}

static void reply_changed(struct etcd_call *call, const Raftkv__V1__Response *response) {
    enum error_code code = response->error ? (enum error_code)response->error->code : ERROR_OK;
    const struct texts *texts = call->data;
    const char *text = text_of(texts, response);

    if (code == ERROR_ALREADY_EXISTS && texts->may_exist)
        etcd_reply_header(call, 0);
    else if (text)
        etcd_fail(call, RPC_FAILED_PRECONDITION, text);
    else if (!response->error)
        etcd_reply_header(call, response->edit_access->revision);
    else if (code == ERROR_COMPARE_FAILED)
        etcd_fail(call, RPC_INVALID_ARGUMENT, INVALID_CHANGE);
    else if (code == ERROR_TOO_LARGE)
        etcd_fail(call, RPC_INVALID_ARGUMENT, response->error->message);
    else if (code == ERROR_PERMISSION_DENIED && call->asker.exposed && texts->has_password)
        etcd_fail(call, RPC_PERMISSION_DENIED, response->error->message);
    else
        etcd_fail_native(call, response->error);
}

static void change(struct etcd_call *call, const Raftkv__V1__Request *request, struct texts texts) {
    texts.has_password = request_has_password(request);
    call->data = memcpy(etcd_alloc(call, sizeof texts), &texts, sizeof texts);
    etcd_try(call, request, reply_changed);
}

static void submit_edit(struct etcd_call *call, Raftkv__V1__EditAccessRequest *edit,
                        struct texts texts) {
    change(call, REQUEST_OF(EDIT_ACCESS, edit_access, edit), texts);
}

static Raftkv__V1__EditAccessRequest edit_of(Raftkv__V1__AccessEdit kind, char *role) {
    Raftkv__V1__EditAccessRequest edit;

    raftkv__v1__edit_access_request__init(&edit);
    edit.edit = kind;
    if (role)
        edit.role = role;
    return edit;
}

/* ---- enabling and disabling ---- */

#define NO_ADMINISTRATOR                                                          \
    "raftkv: an administrator needs a password and a role that administers; see " \
    "\"raftkvctl user list\" and \"raftkvctl role list\""

/* Returns the error text to send if authentication cannot be enabled. When etcdctl receives "root
 * user does not have root role", it grants that role automatically. */
static const char *why_no_administrator(const Raftkv__V1__User *root) {
    if (!root)
        return "etcdserver: root user does not exist";
    if (etcd_has_role(root, ROOT))
        return NO_ADMINISTRATOR;
    return "etcdserver: root user does not have root role";
}

static void submit_enable(struct etcd_call *call, const char *refusal) {
    Raftkv__V1__EditAccessRequest edit = edit_of(EDIT(ENABLE), NULL);

    submit_edit(call, &edit, (struct texts){.compare_failed = refusal});
}

/* Enables access control, after lock_password_of_root(). */
static void enable_after_locking(struct etcd_call *call, const Raftkv__V1__Response *) {
    submit_enable(call, NO_ADMINISTRATOR);
}

/* In etcd, a certificate is enough for root. raftkv requires an administrator with a password, so
 * root gets one that no login matches. */
static void lock_password_of_root(struct etcd_call *call) {
    Raftkv__V1__SetUserRequest set;
    Raftkv__V1__User user;

    raftkv__v1__set_user_request__init(&set);
    raftkv__v1__user__init(&user);
    user.name = without_const(ROOT);
    user.has_password = true;
    set.user = &user;
    set.only_password = true;
    etcd_submit(call, REQUEST_OF(SET_USER, set_user, &set), enable_after_locking);
}

static void enable(struct etcd_call *call, const Raftkv__V1__Response *response) {
    const Raftkv__V1__User *root = user_find(response->access, ROOT);

    if (root && !root->has_password && etcd_has_role(root, ROOT))
        lock_password_of_root(call);
    else
        submit_enable(call, why_no_administrator(root));
}

static void handle_enable(struct etcd_call *call) {
    etcd_read_user(call, ROOT, enable);
}

static void handle_disable(struct etcd_call *call) {
    Raftkv__V1__EditAccessRequest edit = edit_of(EDIT(DISABLE), NULL);

    submit_edit(call, &edit, (struct texts){0});
}

/* ---- users ---- */

/* Creates a user if `is_new`, and otherwise changes the user's password. A user without a password
 * can authenticate only by certificate. Under etcd's rules, an empty password counts as none. */
static void set_user(struct etcd_call *call, char *name, char *password, const char *hashed,
                     bool is_new) {
    Raftkv__V1__SetUserRequest set;
    Raftkv__V1__User user;

    raftkv__v1__set_user_request__init(&set);
    raftkv__v1__user__init(&user);
    user.name = name;
    set.user = &user;
    set.only_new = is_new;
    set.only_password = !is_new;
    if (password)
        set.password = password;
    set.remove_password = !is_new && !set.password[0];
    if (!name[0])
        etcd_fail(call, RPC_INVALID_ARGUMENT, "etcdserver: user name is empty");
    else if (hashed[0])
        etcd_fail(call, RPC_UNIMPLEMENTED,
                  "raftkv: bcrypt hashes cannot be imported; use \"raftkvctl user password\"");
    else if (password && !password[0] && !call->etcd->settings.access_rules)
        etcd_fail(call, RPC_INVALID_ARGUMENT,
                  "raftkv: the password is empty; create a user without one with --no-password");
    else
        change(call, REQUEST_OF(SET_USER, set_user, &set),
               (struct texts){.not_found = ETCD_USER_NOT_FOUND,
                              .exists = "etcdserver: user name already exists"});
}

static void handle_user_add(struct etcd_call *call) {
    const Etcd__AuthUserAddRequest *request = call->request;
    bool has_password = !request->options || !request->options->no_password;

    set_user(call, request->name, has_password ? request->password : NULL, request->hashedpassword,
             true);
}

static void handle_password(struct etcd_call *call) {
    const Etcd__AuthUserChangePasswordRequest *request = call->request;

    set_user(call, request->name, request->password, request->hashedpassword, false);
}

static void handle_user_delete(struct etcd_call *call) {
    const Etcd__AuthUserDeleteRequest *request = call->request;
    Raftkv__V1__RemoveUserRequest removal;

    raftkv__v1__remove_user_request__init(&removal);
    removal.name = request->name;
    change(call, REQUEST_OF(REMOVE_USER, remove_user, &removal),
           (struct texts){.not_found = ETCD_USER_NOT_FOUND});
}

/* In etcd, the role "root" allows everything, and can be granted before it has been created. */
static void handle_grant_role(struct etcd_call *call) {
    const Etcd__AuthUserGrantRoleRequest *request = call->request;
    Raftkv__V1__EditAccessRequest edit = edit_of(EDIT(GRANT_ROLE), request->role);

    edit.user = request->user;
    edit.administer = strcmp(edit.role, ROOT) == 0;
    submit_edit(
        call, &edit,
        (struct texts){.not_found = ETCD_USER_NOT_FOUND, .compare_failed = ETCD_ROLE_NOT_FOUND});
}

static void handle_revoke_role(struct etcd_call *call) {
    const Etcd__AuthUserRevokeRoleRequest *request = call->request;
    Raftkv__V1__EditAccessRequest edit = edit_of(EDIT(REVOKE_ROLE), request->role);

    edit.user = request->name;
    submit_edit(call, &edit,
                (struct texts){.not_found = ETCD_USER_NOT_FOUND,
                               .not_revoked = "etcdserver: role is not granted to the user"});
}

/* ---- roles ---- */

static void add_role(struct etcd_call *call, bool may_exist) {
    const Etcd__AuthRoleAddRequest *request = call->request;
    Raftkv__V1__EditAccessRequest edit = edit_of(EDIT(ADD_ROLE), request->name);

    edit.administer = strcmp(edit.role, ROOT) == 0;
    submit_edit(
        call, &edit,
        (struct texts){.exists = "etcdserver: role name already exists", .may_exist = may_exist});
}

/* Adds the role "root". In raftkv, granting that role creates it. etcd lets a client add the role
 * after granting it, so an existing role is then no error. */
static void add_root_role(struct etcd_call *call, const Raftkv__V1__Response *response) {
    bool is_granted = false;

    for (size_t i = 0; i < response->access->n_users; i++)
        is_granted |= etcd_has_role(response->access->users[i], ROOT);
    add_role(call, is_granted || !call->etcd->settings.access_rules);
}

static void handle_role_add(struct etcd_call *call) {
    const Etcd__AuthRoleAddRequest *request = call->request;

    if (!request->name[0])
        etcd_fail(call, RPC_INVALID_ARGUMENT, "etcdserver: role name is empty");
    else if (strcmp(request->name, ROOT) == 0)
        etcd_read_access(call, add_root_role);
    else
        add_role(call, false);
}

static void handle_role_delete(struct etcd_call *call) {
    const Etcd__AuthRoleDeleteRequest *request = call->request;
    Raftkv__V1__EditAccessRequest edit = edit_of(EDIT(DELETE_ROLE), request->role);

    submit_edit(call, &edit, (struct texts){.not_found = ETCD_ROLE_NOT_FOUND});
}

static void edit_permission(struct etcd_call *call, Raftkv__V1__EditAccessRequest *edit,
                            const Etcd__Permission *permission, const char *not_revoked) {
    edit->permission = permission_from_etcd(call, permission);
    if (edit->permission)
        submit_edit(call, edit,
                    (struct texts){.not_found = ETCD_ROLE_NOT_FOUND, .not_revoked = not_revoked});
    else
        etcd_fail(call, RPC_INVALID_ARGUMENT, INVALID_CHANGE);
}

static void handle_grant_permission(struct etcd_call *call) {
    const Etcd__AuthRoleGrantPermissionRequest *request = call->request;
    Raftkv__V1__EditAccessRequest edit = edit_of(EDIT(GRANT_PERMISSION), request->name);

    if (request->perm)
        edit_permission(call, &edit, request->perm, NULL);
    else
        etcd_fail(call, RPC_INVALID_ARGUMENT, "etcdserver: permission not given");
}

static void handle_revoke_permission(struct etcd_call *call) {
    const Etcd__AuthRoleRevokePermissionRequest *request = call->request;
    Raftkv__V1__EditAccessRequest edit = edit_of(EDIT(REVOKE_PERMISSION), request->role);
    const Etcd__Permission permission = {.key = request->key, .range_end = request->range_end};

    edit_permission(call, &edit, &permission, "etcdserver: permission is not granted to the role");
}

const struct rpc_method etcd_auth_changes_methods[] = {
    ETCD_UNARY("/etcdserverpb.Auth/AuthEnable", empty, handle_enable, "auth/enable"),
    ETCD_UNARY("/etcdserverpb.Auth/AuthDisable", empty, handle_disable, "auth/disable"),
    ETCD_UNARY("/etcdserverpb.Auth/UserAdd", auth_user_add_request, handle_user_add,
               "auth/user/add"),
    ETCD_UNARY("/etcdserverpb.Auth/UserDelete", auth_user_delete_request, handle_user_delete,
               "auth/user/delete"),
    ETCD_UNARY("/etcdserverpb.Auth/UserChangePassword", auth_user_change_password_request,
               handle_password, "auth/user/changepw"),
    ETCD_UNARY("/etcdserverpb.Auth/UserGrantRole", auth_user_grant_role_request, handle_grant_role,
               "auth/user/grant"),
    ETCD_UNARY("/etcdserverpb.Auth/UserRevokeRole", auth_user_revoke_role_request,
               handle_revoke_role, "auth/user/revoke"),
    ETCD_UNARY("/etcdserverpb.Auth/RoleAdd", auth_role_add_request, handle_role_add,
               "auth/role/add"),
    ETCD_UNARY("/etcdserverpb.Auth/RoleDelete", auth_role_delete_request, handle_role_delete,
               "auth/role/delete"),
    ETCD_UNARY("/etcdserverpb.Auth/RoleGrantPermission", auth_role_grant_permission_request,
               handle_grant_permission, "auth/role/grant"),
    ETCD_UNARY("/etcdserverpb.Auth/RoleRevokePermission", auth_role_revoke_permission_request,
               handle_revoke_permission, "auth/role/revoke"),
    {0},
};
