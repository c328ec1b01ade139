#include "kv/access/access_edit.h"

#include <string.h>

#include "base/limits.h"
#include "kv/access/access_write.h"

#define EDIT(name) RAFTKV__V1__ACCESS_EDIT__ACCESS_EDIT_##name

struct edit {
    const struct writer *writer;
    struct kv_access *before;
    const Raftkv__V1__EditAccessRequest *request;
    bool existed;
};

static struct kv_range range_of(const Raftkv__V1__Permission *permission) {
    return permission->range ? kv_range_of(permission->range) : (struct kv_range){0};
}

static bool cover_same_keys(const Raftkv__V1__Permission *a, const Raftkv__V1__Permission *b) {
    const struct kv_range left = range_of(a), right = range_of(b);
    _cleanup_free_ uint8_t *left_end = NULL, *right_end = NULL;

    return bytes_compare(range_first(&left), range_first(&right)) == 0 &&
           bytes_compare(range_end(&left, &left_end), range_end(&right, &right_end)) == 0;
}

static int set_permission(struct edit *edit, bool granted) {
    const Raftkv__V1__AccessRole *old = kv_find_role(edit->before, edit->request->role);
    Raftkv__V1__Permission *permissions[PERMISSIONS_MAX + 1];
    Raftkv__V1__AccessRole role;

    if (!old)
        return ERROR_NOT_FOUND;
    if (!edit->request->permission || old->n_permissions > PERMISSIONS_MAX)
        return ERROR_INTERNAL;
    role = *old;
    role.permissions = permissions;
    role.n_permissions = 0;
    for (size_t i = 0; i < old->n_permissions; i++)
        if (!cover_same_keys(old->permissions[i], edit->request->permission))
            permissions[role.n_permissions++] = old->permissions[i];
    if (granted)
        permissions[role.n_permissions++] = edit->request->permission;
    else
        edit->existed = role.n_permissions < old->n_permissions;
    if (role.n_permissions > PERMISSIONS_MAX)
        return ERROR_TOO_LARGE;
    return access_put(edit->writer, SHARED_ROLE, role.name, &role.base);
}

static int set_role_of(struct edit *edit, const Raftkv__V1__StoredUser *old, bool granted) {
    Raftkv__V1__StoredUser stored = *old;
    Raftkv__V1__User user = *old->user;
    char *roles[ROLES_OF_USER_MAX + 1];

    if (user.n_roles > ROLES_OF_USER_MAX)
        return ERROR_INTERNAL;
    stored.user = &user;
    user.roles = roles;
    user.n_roles = 0;
    for (size_t i = 0; i < old->user->n_roles; i++)
        if (strcmp(old->user->roles[i], edit->request->role) != 0)
            roles[user.n_roles++] = old->user->roles[i];
    if (granted == (user.n_roles < old->user->n_roles))
        return 0;
    if (granted)
        roles[user.n_roles++] = edit->request->role;
    else
        edit->existed = true;
    if (user.n_roles > ROLES_OF_USER_MAX)
        return ERROR_TOO_LARGE;
    return access_put(edit->writer, SHARED_USER, user.name, &stored.base);
}

static int add_role(const struct edit *edit) {
    Raftkv__V1__AccessRole role;

    if (kv_find_role(edit->before, edit->request->role))
        return ERROR_ALREADY_EXISTS;
    raftkv__v1__access_role__init(&role);
    role.name = edit->request->role;
    role.administer = edit->request->administer;
    return access_put(edit->writer, SHARED_ROLE, role.name, &role.base);
}

static int delete_role(struct edit *edit) {
    const char *role = edit->request->role;
    int r = access_remove(edit->writer, SHARED_ROLE, role);
    const Raftkv__V1__StoredUser *user;

    for (size_t i = 0; r == 0 && (user = kv_user_with_role_at(edit->before, role, i)); i++)
        r = set_role_of(edit, user, false);
    return r;
}

static int set_role(struct edit *edit, bool granted) {
    const struct kv_user *user = kv_find_user(edit->before, edit->request->user);
    int r = 0;

    if (!user)
        return ERROR_NOT_FOUND;
    if (granted && !kv_find_role(edit->before, edit->request->role))
        r = edit->request->administer ? add_role(edit) : ERROR_COMPARE_FAILED;
    return r != 0 ? r : set_role_of(edit, user->stored, granted);
}

static int write_records(struct edit *edit) {
    switch (edit->request->edit) {
    case EDIT(ENABLE):
    case EDIT(DISABLE):
        return 0;
    case EDIT(ADD_ROLE):
        return add_role(edit);
    case EDIT(DELETE_ROLE):
        return delete_role(edit);
    case EDIT(GRANT_PERMISSION):
        return set_permission(edit, true);
    case EDIT(REVOKE_PERMISSION):
        return set_permission(edit, false);
    case EDIT(GRANT_ROLE):
        return set_role(edit, true);
    case EDIT(REVOKE_ROLE):
        return set_role(edit, false);
    default:
        return ERROR_INTERNAL;
    }
}

int access_edit(const struct writer *writer, const Raftkv__V1__EditAccessRequest *request,
                struct kv_result *result) {
    struct edit edit = {.writer = writer, .request = request};
    int r = kv_get_access(writer->state, &edit.before);
    bool open;

    if (r != 0)
        return r;
    open = request->edit == EDIT(DISABLE) ||
           (request->edit != EDIT(ENABLE) && kv_access_is_open(edit.before));
    r = write_records(&edit);
    kv_access_unref(edit.before);
    if (r == 0)
        r = access_put_disabled(writer, open);
    if (r == 0)
        r = access_finish(writer, &result->access);
    if (r != 0)
        return r;
    result->existed = edit.existed;
    /* Fail if access control should now be on, but stays off because no role exists. */
    return kv_access_is_open(result->access) == open ? 0 : ERROR_COMPARE_FAILED;
}
