#include "client/etcd/accounts.h"

#include "base/user_name.h"
#include "client/etcd/keyspace.h"
#include "client/output/text.h"
#include "proto/bytes.h"

#define AUTH "/etcdserverpb.Auth/"
#define ETCDCTL "etcdctl --endpoints=\"${RAFTKV_URL:?}\""

static void append_word(struct buffer *line, const char *before, const void *data, size_t size) {
    _cleanup_free_ char *word = text_shell_word(data, size);

    buffer_append_text(line, before);
    buffer_append_text(line, word);
}

static void add_string(struct json_object *array, const char *text) {
    json_object_array_add(array, json_object_new_string(text));
}

/* Adds `line` to the commands, and frees it. If `problem` is not NULL, the line is commented out,
 * with `problem` as the reason. */
static void add_command(const struct accounts *accounts, struct buffer *line, const char *problem) {
    _cleanup_free_ char *comment = NULL;

    buffer_append(line, "", 1);
    if (problem)
        comment = xasprintf("# %s: %s", problem, (const char *)line->data);
    add_string(accounts->commands, comment ?: (const char *)line->data);
    buffer_deinit(line);
}

static struct buffer start_command(const char *command, const char *name) {
    struct buffer line = BUFFER_NULL;

    buffer_append_text(&line, command);
    append_word(&line, " -- ", name, strlen(name));
    return line;
}

static const char *check_name(const char *name) {
    return user_name_valid(name) ? NULL : "Invalid name";
}

/* ---- roles ---- */

static bool has_nul(ProtobufCBinaryData key) {
    return key.len > 0 && memchr(key.data, 0, key.len);
}

static bool as_prefix(const Etcd__Permission *permission, struct bytes *ret) {
    const ProtobufCBinaryData key = permission->key, end = permission->range_end;
    _cleanup_(buffer_deinit) struct buffer expected = BUFFER_NULL;

    *ret = (struct bytes){key.data, is_unbounded(key) ? 0 : key.len};
    keyspace_prefix_end(*ret, &expected);
    return (ret->size == 0 || !has_nul(key)) &&
           bytes_compare(buffer_bytes(&expected), (struct bytes){end.data, end.len}) == 0;
}

static const char *type_of(const Etcd__Permission *permission, const char *both) {
    if (permission->permtype == ETCD__PERMISSION__TYPE__READWRITE)
        return both;
    return permission->permtype == ETCD__PERMISSION__TYPE__WRITE ? " write" : " read";
}

/* Adds an etcdctl command that grants `role` a range of keys. "raftkvctl role set" accepts only
 * prefixes, but raftkv's etcd port accepts any range. */
static void add_range(const struct accounts *accounts, const char *role,
                      const Etcd__Permission *permission) {
    const ProtobufCBinaryData key = permission->key, end = permission->range_end;
    bool has_end = end.len > 0 && !is_unbounded(end);
    struct buffer line = BUFFER_NULL;

    buffer_append_text(&line, ETCDCTL " role grant-permission");
    append_word(&line, is_unbounded(end) ? " --from-key -- " : " -- ", role, strlen(role));
    buffer_append_text(&line, type_of(permission, " readwrite"));
    append_word(&line, " ", key.data, key.len);
    if (has_end)
        append_word(&line, " ", end.data, end.len);
    add_command(accounts, &line,
                has_nul(key) || (has_end && has_nul(end)) ? "A shell cannot pass NUL"
                                                          : check_name(role));
}

static int add_role(struct remote *remote, const struct accounts *accounts, char *name) {
    _cleanup_(remote_response_free) Etcd__AuthRoleGetResponse *role = NULL;
    Etcd__AuthRoleGetRequest request;
    struct buffer line;
    struct bytes prefix;
    bool has_prefix = false;
    int r;

    add_string(accounts->roles, name);
    if (strcmp(name, "root") == 0)
        return 0;
    etcd__auth_role_get_request__init(&request);
    request.role = name;
    r = remote_call(remote, AUTH "RoleGet", &request.base,
                    &etcd__auth_role_get_response__descriptor, &role);
    if (r != 0)
        return r;
    for (size_t i = 0; i < role->n_perm; i++)
        has_prefix |= as_prefix(role->perm[i], &prefix);
    line = start_command(has_prefix ? "raftkvctl role set" : ETCDCTL " role add", name);
    for (size_t i = 0; i < role->n_perm; i++) {
        if (!as_prefix(role->perm[i], &prefix))
            continue;
        buffer_append_text(&line, type_of(role->perm[i], " read-write"));
        append_word(&line, ":", prefix.data, prefix.size);
    }
    add_command(accounts, &line,
                role->n_perm > PERMISSIONS_MAX ? "Too many permissions" : check_name(name));
    for (size_t i = 0; i < role->n_perm; i++)
        if (!as_prefix(role->perm[i], &prefix))
            add_range(accounts, name, role->perm[i]);
    return 0;
}

/* ---- users ---- */

static void add_omitted_role(const struct accounts *accounts, const char *user, const char *role) {
    struct buffer line = BUFFER_NULL;

    append_word(&line, "the role ", role, strlen(role));
    append_word(&line, " is left out for the user ", user, strlen(user));
    add_command(accounts, &line, check_name(role));
}

static int add_user(struct remote *remote, const struct accounts *accounts, char *name) {
    _cleanup_(remote_response_free) Etcd__AuthUserGetResponse *user = NULL;
    Etcd__AuthUserGetRequest request;
    const char *problem;
    struct buffer line;
    size_t roles = 0;
    int r;

    add_string(accounts->users, name);
    etcd__auth_user_get_request__init(&request);
    request.name = name;
    r = remote_call(remote, AUTH "UserGet", &request.base,
                    &etcd__auth_user_get_response__descriptor, &user);
    if (r != 0)
        return r;
    line = start_command("raftkvctl user set", name);
    for (size_t i = 0; i < user->n_roles; i++) {
        if (!user_name_valid(user->roles[i])) {
            add_omitted_role(accounts, name, user->roles[i]);
            continue;
        }
        append_word(&line, " ", user->roles[i], strlen(user->roles[i]));
        roles++;
    }
    problem = roles > ROLES_OF_USER_MAX ? "Too many roles" : check_name(name);
    add_command(accounts, &line, problem);
    line = start_command("raftkvctl user password", name);
    add_command(accounts, &line, problem);
    return 0;
}

int accounts_read(struct remote *remote, const struct accounts *accounts) {
    _cleanup_(remote_response_free) Etcd__AuthRoleListResponse *roles = NULL;
    _cleanup_(remote_response_free) Etcd__AuthUserListResponse *users = NULL;
    const Etcd__Empty request = ETCD__EMPTY__INIT;
    int r = remote_call(remote, AUTH "RoleList", &request.base,
                        &etcd__auth_role_list_response__descriptor, &roles);

    if (r == 0)
        r = remote_call(remote, AUTH "UserList", &request.base,
                        &etcd__auth_user_list_response__descriptor, &users);
    if (r != 0 || roles->n_roles + users->n_users == 0)
        return r;
    /* Create the role root with etcdctl, because "raftkvctl role set" would turn access control on
     * before the remaining commands. Always create it, because etcd's users can have this role even
     * if it was never added. */
    add_string(accounts->commands, ETCDCTL " role add root");
    for (size_t i = 0; r == 0 && i < roles->n_roles; i++)
        r = add_role(remote, accounts, roles->roles[i]);
    for (size_t i = 0; r == 0 && i < users->n_users; i++)
        r = add_user(remote, accounts, users->users[i]);
    if (r == 0 && remote_has_auth_enabled(remote))
        add_string(accounts->commands, "raftkvctl auth enable");
    return r;
}
