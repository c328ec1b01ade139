#include "service/auth/validate_access.h"

#include <string.h>

#include "service/auth/auth.h"
#include "service/core/validate.h"

static int validate_user_name(const char *what, const char *name, struct failure *failure) {
    if (!user_name_valid(name))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "'%s' is not a valid %s name; use 1 to %d letters, digits and the "
                           "characters . _ - @ +",
                           excerpt_of(name).text, what, USER_NAME_MAX);
    return 0;
}

static int validate_password(const char *password, struct failure *failure) {
    if (strlen(password) > PASSWORD_MAX)
        return failure_set(failure, ERROR_TOO_LARGE, "The password has %zu bytes; the limit is %d.",
                           strlen(password), PASSWORD_MAX);
    return 0;
}

int validate_role(const Raftkv__V1__Request *request, struct failure *failure) {
    const Raftkv__V1__AccessRole *role = request->set_role->role;
    int r;

    if (!role)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "The request has no role.");
    r = validate_user_name("role", role->name, failure);
    if (r == 0 && role->n_permissions > PERMISSIONS_MAX)
        r = failure_set(failure, ERROR_TOO_LARGE, "The role has %zu permissions; the limit is %d.",
                        role->n_permissions, PERMISSIONS_MAX);
    for (size_t i = 0; r == 0 && i < role->n_permissions; i++) {
        const Raftkv__V1__Permission *permission = role->permissions[i];

        if (!permission->read && !permission->write)
            return failure_set(
                failure, ERROR_INVALID_ARGUMENT,
                "Permission %zu of the role allows nothing; set read, write or both.", i + 1);
        r = permission->range ? validate_key_range(permission->range, failure) : 0;
    }
    return r;
}

int validate_set_user(const Raftkv__V1__Request *request, struct failure *failure) {
    const Raftkv__V1__SetUserRequest *set = request->set_user;
    int r;

    if (!set->user)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "The request has no user.");
    r = validate_user_name("user", set->user->name, failure);
    if (r == 0 && set->user->n_roles > ROLES_OF_USER_MAX)
        r = failure_set(failure, ERROR_TOO_LARGE, "The user has %zu roles; the limit is %d.",
                        set->user->n_roles, ROLES_OF_USER_MAX);
    for (size_t i = 0; r == 0 && i < set->user->n_roles; i++)
        r = validate_user_name("role", set->user->roles[i], failure);
    if (r == 0 && set->user->account == UINT32_MAX)
        r = failure_set(failure, ERROR_INVALID_ARGUMENT,
                        "%u is reserved and cannot be used as an account ID.", UINT32_MAX);
    if (r == 0 && set->password[0] && set->remove_password)
        r = failure_set(failure, ERROR_INVALID_ARGUMENT,
                        "A request cannot both set and remove the password.");
    return r != 0 ? r : validate_password(set->password, failure);
}

int validate_remove_role(const Raftkv__V1__Request *request, struct failure *failure) {
    return validate_user_name("role", request->remove_role->name, failure);
}

int validate_remove_user(const Raftkv__V1__Request *request, struct failure *failure) {
    return validate_user_name("user", request->remove_user->name, failure);
}

int validate_authenticate(const Raftkv__V1__Request *request, struct failure *failure) {
    return validate_password(request->authenticate->password, failure);
}

static int validate_edited_permission(const Raftkv__V1__EditAccessRequest *edit,
                                      struct failure *failure) {
    const Raftkv__V1__Permission *permission = edit->permission;

    if (!permission)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "The request has no permission.");
    if (edit->edit == EDIT(GRANT_PERMISSION) && !permission->read && !permission->write)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The permission allows nothing; set read, write or both.");
    return permission->range ? validate_key_range(permission->range, failure) : 0;
}

int validate_edit_access(const Raftkv__V1__Request *request, struct failure *failure) {
    const Raftkv__V1__EditAccessRequest *edit = request->edit_access;
    bool has_role = edit->edit != EDIT(ENABLE) && edit->edit != EDIT(DISABLE);
    bool has_user = edit->edit == EDIT(GRANT_ROLE) || edit->edit == EDIT(REVOKE_ROLE);
    bool has_permission =
        edit->edit == EDIT(GRANT_PERMISSION) || edit->edit == EDIT(REVOKE_PERMISSION);
    bool creates = edit->edit == EDIT(ADD_ROLE) || edit->edit == EDIT(GRANT_ROLE);
    int r;

    if (edit->edit < EDIT(ENABLE) || edit->edit > EDIT(REVOKE_ROLE))
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "%d is not a known kind of edit.",
                           (int)edit->edit);
    if ((edit->role[0] && !has_role) || (edit->user[0] && !has_user) ||
        (edit->permission && !has_permission) || (edit->administer && !creates))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The request sets a field that this kind of edit does not use.");
    r = has_role ? validate_user_name("role", edit->role, failure) : 0;
    if (r == 0 && has_user)
        r = validate_user_name("user", edit->user, failure);
    return r == 0 && has_permission ? validate_edited_permission(edit, failure) : r;
}
